#include "tools/common/keys/key_diff.h"

#include "libraft/base/utf8.h"
#include "tools/common/cluster/connection.h"
#include "tools/common/keys/kubernetes.h"
#include "tools/common/keys/line_diff.h"
#include "tools/common/output/colour.h"
#include "tools/common/output/format.h"
#include "tools/common/output/text.h"

namespace tools {
namespace {

std::string change_json(const MaybeKey& before, const MaybeKey& after, const KeyDiffOptions& options) {
  JsonWriter json;
  json.begin_object();
  json.key("change").string(!before ? "added" : !after ? "removed" : "changed");
  json.member("key", before ? before->key : after->key);
  if (!after && !options.removed_values) return json.end_object().take();
  if (before) json.member("before", before->value);
  if (after) json.member("after", after->value);
  if (options.decode && before) write_decoded(json, before->value, "before_decoded");
  if (options.decode && after) write_decoded(json, after->value, "after_decoded");
  return json.end_object().take();
}

void print_marked(std::ostream& out, const std::string& sign, std::string_view text) {
  const Colour colour = sign.contains('+')   ? Colour::kGreen
                        : sign.contains('-') ? Colour::kRed
                                             : Colour::kYellow;
  out << painted(colours_results(out) ? colour : Colour::kNone, sign + utf8_name_for(out, text)) << '\n';
}

/// Binary data is printed whole, in hexadecimal.
bool is_binary(std::string_view value) {
  return value.contains('\0') && !raft::is_utf8(value);
}

/// A single line is printed as it is. Of longer text, each hunk follows the number of its first line.
void print_values(std::ostream& out, const std::optional<std::string>& before,
                  const std::optional<std::string>& after) {
  const auto has_lines = [](const auto& value) {
    return value && value->contains('\n') && !is_binary(*value);
  };
  const bool is_text = has_lines(before) || has_lines(after);
  const auto lines_of = [&](const std::optional<std::string>& value) -> std::vector<std::string_view> {
    if (!value) return {};
    return has_lines(value) ? split_lines(*value) : std::vector<std::string_view>{*value};
  };
  const auto print_lines = [&](const std::string& sign, std::span<const std::string_view> lines) {
    for (const std::string_view line : lines) {
      const bool has_end = line.ends_with('\n') && !is_binary(line);
      print_marked(out, sign, line.substr(0, line.size() - (has_end ? 1 : 0)));
      if (is_text && !has_end) out << "  \\ no newline at the end\n";
    }
  };
  const auto old_lines = lines_of(before);
  const auto new_lines = lines_of(after);
  for (const Hunk& hunk : diff_lines(old_lines, new_lines)) {
    if (is_text && before && after)
      print_marked(out, "  @ ", "line " + std::to_string(hunk.added.data() - new_lines.data() + 1));
    print_lines("  - ", hunk.removed);
    print_lines("  + ", hunk.added);
  }
}

}  // namespace

void print_change(std::ostream& out, const KeyDiffOptions& options, const MaybeKey& before,
                  const MaybeKey& after) {
  const std::string& key = before ? before->key : after->key;
  if (options.format == Format::kJsonl)
    return JsonList(out, options.format).add(change_json(before, after, options));
  print_marked(out, !before ? "+ " : !after ? "- " : "~ ", key);
  if (!options.values || (!after && !options.removed_values)) return;
  const auto shown = [&options](const MaybeKey& side) -> std::optional<std::string> {
    if (!side) return std::nullopt;
    return (options.decode ? kubernetes_json(side->value) : std::nullopt).value_or(side->value);
  };
  print_values(out, shown(before), shown(after));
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
                             const KeySequence& second, const DifferenceFilter& filter) {
  bool any = false;
  JsonList list(out, options.format);
  TRY(for_each_difference(first, second, [&](const MaybeKey& before, const MaybeKey& after) -> Outcome<void> {
    TRY_ASSIGN(const bool is_shown, filter ? filter(before, after) : Outcome<bool>(true));
    if (!is_shown) return {};
    if (options.format == Format::kJson) {
      list.add(change_json(before, after, options));
    } else {
      print_change(out, options, before, after);
    }
    any = true;
    return {};
  }));
  list.finish();
  return any;
}

}  // namespace tools
