#include "tools/common/keys/key_diff.h"

#include "tools/common/cluster/connection.h"
#include "tools/common/keys/kubernetes.h"
#include "tools/common/output/colour.h"
#include "tools/common/output/format.h"
#include "tools/common/output/text.h"

namespace tools {
namespace {

std::string change_json(const MaybeKey& before, const MaybeKey& after, bool decode) {
  JsonWriter json;
  json.begin_object();
  json.key("change").string(!before ? "added" : !after ? "removed" : "changed");
  json.member("key", before ? before->key : after->key);
  if (before) json.member("before", before->value);
  if (after) json.member("after", after->value);
  if (decode && before) write_decoded(json, before->value, "before_decoded");
  if (decode && after) write_decoded(json, after->value, "after_decoded");
  return json.end_object().take();
}

}  // namespace

void print_change(std::ostream& out, const KeyDiffOptions& options, const MaybeKey& before,
                  const MaybeKey& after) {
  const std::string& key = before ? before->key : after->key;
  if (options.format == Format::kJsonl)
    return JsonList(out, options.format).add(change_json(before, after, options.decode));
  const auto print_line = [&out](const std::string& sign, const std::string& text) {
    const Colour colour = sign.contains('+')   ? Colour::kGreen
                          : sign.contains('-') ? Colour::kRed
                                               : Colour::kYellow;
    out << painted(colours_results(out) ? colour : Colour::kNone, sign + text) << '\n';
  };
  print_line(!before ? "+ " : !after ? "- " : "~ ", utf8_name_for(out, key));
  if (!options.values) return;
  const auto shown = [&](const std::string& value) {
    const auto decoded = options.decode ? kubernetes_json(value) : std::nullopt;
    return utf8_name_for(out, decoded ? *decoded : value);
  };
  if (before) print_line("  - ", shown(before->value));
  if (after) print_line("  + ", shown(after->value));
}

KeySequence cluster_sequence(kv::client::Client& client, kv::client::PagesOptions options,
                             std::size_t prefix_bytes) {
  return [pages = kv::client::Pages(client, std::move(options)), page = etcdserverpb::RangeResponse(), at = 0,
          prefix_bytes]() mutable -> Outcome<MaybeKey> {
    for (; at == page.kvs_size(); at = 0) {
      if (!pages.more()) return std::nullopt;
      TRY_ASSIGN(page, pages.next());
    }
    mvccpb::KeyValue& kv = *page.mutable_kvs(at++);
    return KeyState{kv.key().substr(prefix_bytes), std::move(*kv.mutable_value()), kv.mod_revision(),
                    kv.lease()};
  };
}

Outcome<void> for_each_difference(
    const KeySequence& first, const KeySequence& second,
    const std::function<Outcome<void>(MaybeKey before, MaybeKey after)>& visit) {
  TRY_ASSIGN(MaybeKey before, first());
  TRY_ASSIGN(MaybeKey after, second());
  while (before || after) {
    const int order = !before ? 1 : !after ? -1 : before->key.compare(after->key);
    if (order != 0 || before->value != after->value) {
      TRY(visit(order <= 0 ? std::move(before) : std::nullopt, order >= 0 ? std::move(after) : std::nullopt));
    }
    if (order <= 0) {
      TRY_ASSIGN(before, first());
    }
    if (order >= 0) {
      TRY_ASSIGN(after, second());
    }
  }
  return {};
}

Outcome<bool> print_key_diff(std::ostream& out, const KeyDiffOptions& options, const KeySequence& first,
                             const KeySequence& second) {
  bool any = false;
  JsonList list(out, options.format);
  TRY(for_each_difference(first, second, [&](const MaybeKey& before, const MaybeKey& after) {
    if (options.format == Format::kJson) {
      list.add(change_json(before, after, options.decode));
    } else {
      print_change(out, options, before, after);
    }
    any = true;
    return Outcome<void>();
  }));
  list.finish();
  return any;
}

}  // namespace tools
