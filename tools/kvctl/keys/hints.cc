#include "tools/kvctl/keys/hints.h"

#include "tools/common/output/hint.h"
#include "tools/common/output/text.h"

namespace tools::kvctl {
namespace {

std::string describe_similar_keys(const Context& context, const std::string& key, bool is_prefix,
                                  std::int64_t revision) {
  const auto has_keys = [&](const KeyRange& range) {
    return count_keys(context, range, revision).value_or(0) > 0;
  };
  const auto advice = [is_prefix](const std::string& prefix) {
    return shell_word(prefix) + (is_prefix ? "" : " --prefix");
  };
  if (key.find_first_of("*?") != std::string::npos && context.options.exists("glob"))
    return "* and ? are wildcards only with --glob; instead, write: " + shell_word(key) + " --glob";
  if (const std::string start = key.substr(0, key.size() - 1);
      key.ends_with('*') && has_keys(prefix_range(start)))
    return "* is not a wildcard; instead, write: " + advice(start);
  if (const std::string directory = key.ends_with('/') ? key : key + '/';
      !is_prefix && has_keys(prefix_range(directory)))
    return quote(key) + " is not a key; for the keys below it, write: " + advice(directory);
  const std::string other = key.starts_with('/') ? key.substr(1) : std::string("/").append(key);
  if (is_prefix ? has_keys(prefix_range(other)) : !other.empty() && has_keys({other}))
    return "a leading slash is part of a key; instead, write: " + shell_word(other);
  return "";
}

}  // namespace

Outcome<std::int64_t> count_keys(const Context& context, const KeyRange& range, std::int64_t revision) {
  etcdserverpb::RangeRequest request;
  request.set_key(range.key);
  request.set_range_end(range.range_end);
  request.set_revision(revision);
  request.set_count_only(true);
  request.set_serializable(context.settings.serializable);
  TRY_ASSIGN(const auto response, context.client.call(request));
  return response.count();
}

bool hint_at_similar_keys(const Context& context, const KeyRange& range, std::int64_t revision) {
  const bool is_prefix = !range.range_end.empty();
  if (!shows_hints(context.io.err) || (is_prefix && range.range_end != prefix_range(range.key).range_end))
    return false;
  context.io.out.flush();
  const std::string hint = describe_similar_keys(context, range.key, is_prefix, revision);
  if (!hint.empty()) print_hint(context.io.err, hint);
  return !hint.empty();
}

bool explain_missing_key(const Context& context, const KeyRange& range, std::int64_t revision) {
  const bool is_directory = range.range_end.empty() && range.key.ends_with('/');
  if (!is_directory || context.notices() == nullptr || context.io.follows_etcd)
    return hint_at_similar_keys(context, range, revision);
  context.io.out.flush();
  const std::string hint = describe_similar_keys(context, range.key, false, revision);
  if (!hint.empty()) context.notify("hint: " + hint);
  return !hint.empty();
}

void hint_at_neighbours(const Context& context, const std::string& prefix) {
  if (!shows_hints(context.io.err) || prefix.empty() || prefix.ends_with('/')) return;
  const std::string directory = prefix + '/';
  const std::int64_t inside = count_keys(context, prefix_range(directory), 0).value_or(0);
  if (inside == 0 || count_keys(context, prefix_range(prefix), 0).value_or(0) <= inside) return;
  print_hint(context.io.err, "other keys also begin with " + quote(prefix) +
                                 "; for the directory alone, write: " + shell_word(directory));
}

void hint_at_narrow_permission(const Context& context, const std::string& key) {
  if (!shows_hints(context.io.err) || context.settings.user.empty()) return;
  // Users may read their own roles.
  etcdserverpb::AuthUserGetRequest for_user;
  for_user.set_name(context.settings.user);
  const auto user = context.client.call(for_user);
  if (!user) return;
  for (const std::string& name : user->roles()) {
    etcdserverpb::AuthRoleGetRequest for_role;
    for_role.set_role(name);
    const auto role = context.client.call(for_role);
    if (!role) return;
    for (const auto& permission : role->perm()) {
      const std::string& granted = permission.key();
      if (!permission.range_end().empty() || !granted.ends_with('/') || !key.starts_with(granted)) continue;
      print_hint(context.io.err, "the role " + quote(name) + " has a permission only for the key " +
                                     quote(granted) +
                                     "; for the keys below it, it must be granted with --prefix");
      return;
    }
  }
}

}  // namespace tools::kvctl
