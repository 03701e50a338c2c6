#include "tools/kvwal/selection.h"

#include <algorithm>
#include <utility>

#include "tools/common/output/timestamp.h"
#include "tools/kvwal/operations.h"
#include "tools/kvwal/source.h"

namespace tools::kvwal {
namespace {

template <std::size_t... kIndexes>
std::vector<std::string_view> names_of_operations(std::index_sequence<kIndexes...> /*all*/) {
  return {OperationName()(std::variant_alternative_t<kIndexes, kv::Operation>())...};
}

std::vector<std::string_view> all_types() {
  auto names = names_of_operations(std::make_index_sequence<std::variant_size_v<kv::Operation>>());
  names.insert(names.end(), {"disarm", "noop", "configuration", "unknown"});
  return names;
}

Outcome<std::vector<std::string>> read_types(const std::string& list) {
  const auto known = all_types();
  std::vector<std::string> types;
  for (std::size_t begin = 0; begin < list.size();) {
    const std::size_t end = std::min(list.find(',', begin), list.size());
    types.push_back(list.substr(begin, end - begin));
    begin = end + 1;
    if (std::ranges::count(known, types.back()) != 0) continue;
    std::string text = "--type: '" + types.back() + "' is not a type of entries; the types are";
    for (const std::string_view name : known) text += " " + std::string(name);
    return refuse_usage(text);
  }
  return types;
}

Outcome<std::uint64_t> read_time(const ParsedOptions& parsed, const std::string& option,
                                 std::uint64_t otherwise) {
  if (!parsed.is_set(option)) return otherwise;
  return parse_timestamp(parsed.text(option));
}

/// Calls `visit` for each key or range that an operation compares, writes or deletes, until it returns true.
template <class Visit>
struct KeyFinder {
  const Visit& visit;

  bool operator()(const kv::PutOp& op) const { return visit(kv::key_range(op.key, "")); }
  bool operator()(const kv::DeleteRangeOp& op) const { return visit(kv::key_range(op.key, op.range_end)); }
  bool operator()(const kv::TxnOp& op) const {
    const auto finds = [this](const kv::Op& each) { return std::visit(*this, each.value); };
    return std::ranges::any_of(
               op.compares,
               [this](const kv::Compare& each) { return visit(kv::key_range(each.key, each.range_end)); }) ||
           std::ranges::any_of(op.success, finds) || std::ranges::any_of(op.failure, finds);
  }
  template <class Other>
  bool operator()(const Other& /*op*/) const {
    return false;
  }
};

bool has_prefix(const kv::KeyRange& range, std::string_view prefix) {
  if (range.begin.starts_with(prefix)) return true;
  return range.begin < prefix && range.is_before_end(prefix);
}

}  // namespace

LogEntry::LogEntry(const raft::Entry& of) : entry(of) {
  if (entry.type != raft::EntryType::kCommand) return;
  if (auto decoded = kv::decode_command(entry.bytes())) command = std::move(*decoded);
}

std::string_view type_of(const LogEntry& entry) {
  if (entry.entry.type != raft::EntryType::kCommand) return name_of(entry.entry.type);
  return entry.command ? name_of(entry.command->operation) : "unknown";
}

Outcome<Selection> Selection::make(const ParsedOptions& parsed, std::optional<std::string> text) {
  Selection selection;
  selection.from_ = raft::Index(static_cast<std::uint64_t>(parsed.number("from")));
  if (parsed.is_set("to")) selection.to_ = raft::Index(static_cast<std::uint64_t>(parsed.number("to")));
  if (selection.from_ > selection.to_) return refuse_usage("--from must not be greater than --to");
  TRY_ASSIGN(selection.since_, read_time(parsed, "since", selection.since_));
  TRY_ASSIGN(selection.until_, read_time(parsed, "until", selection.until_));
  if (parsed.is_set("term")) selection.term_ = raft::Term(static_cast<std::uint64_t>(parsed.number("term")));
  TRY_ASSIGN(selection.types_, read_types(parsed.text("type")));
  if (parsed.is_set("key")) selection.key_ = parsed.text("key");
  if (parsed.is_set("prefix")) selection.prefix_ = parsed.text("prefix");
  selection.text_ = std::move(text);
  return selection;
}

bool Selection::contains(const LogEntry& entry, bool deletes) const {
  const raft::Entry& raw = entry.entry;
  if (raw.index < from_ || raw.index > to_ || raw.time < since_ || raw.time > until_) return false;
  if (term_ && raw.term != *term_) return false;
  if (deletes && std::ranges::count(types_, "delete") != 0) return true;
  if (!types_.empty() && std::ranges::count(types_, type_of(entry)) == 0) return false;
  if (deletes) return true;
  if (!key_ && !prefix_ && !text_) return true;
  return entry.command && names_key(*entry.command);
}

bool Selection::names_key(const kv::Command& command) const {
  const auto visit = [this](const kv::KeyRange& range) { return matches(range); };
  return std::visit(KeyFinder<decltype(visit)>{visit}, command.operation);
}

bool Selection::matches(const kv::KeyRange& range) const {
  if (key_ && !range.contains(*key_)) return false;
  if (prefix_ && !has_prefix(range, *prefix_)) return false;
  // The keys in a range are not known. But if the text is a whole key, it is clear whether it is one of them.
  return !text_ || range.begin.find(*text_) != std::string_view::npos || range.contains(*text_);
}

}  // namespace tools::kvwal
