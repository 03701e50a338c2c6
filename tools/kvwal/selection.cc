#include "tools/kvwal/selection.h"

#include <algorithm>
#include <sstream>
#include <utility>

#include "libkv/machine/command_table.h"
#include "libraft/base/text.h"
#include "tools/backups/input.h"
#include "tools/common/output/timestamp.h"
#include "tools/kvwal/source.h"

namespace tools::kvwal {
namespace {

/// The names of the operations in options and output, in the order of kv::Operation, and then the other
/// types.
const std::vector<std::string>& all_types() {
  static const std::vector<std::string> types = [] {
    std::vector<std::string> names;
    for (const kv::CommandInfo& command : kv::kCommands) {
      names.emplace_back(command.kind == kv::DeleteRangeOp::kKind ? "delete" : command.name);
      std::ranges::replace(names.back(), '_', '-');
    }
    names.insert(names.end(), {"disarm", "noop", "configuration", "command", "unknown"});
    return names;
  }();
  return types;
}

/// Also takes the names in the text of entries, such as delete_range.
Outcome<std::vector<std::string>> read_types(const std::string& list) {
  std::vector<std::string> types;
  std::istringstream items(list);
  for (std::string type; std::getline(items, type, ',');) {
    types.push_back(type == kv::kInfoOf<kv::DeleteRangeOp>.name ? "delete" : type);
    std::ranges::replace(types.back(), '_', '-');
    if (std::ranges::count(all_types(), types.back()) != 0) continue;
    return refuse_usage("--type: '" + type + "' is not a type of entries; the types are " +
                        raft::joined(all_types(), " "));
  }
  return types;
}

Outcome<std::uint64_t> read_time(const ParsedOptions& parsed, const std::string& option,
                                 std::uint64_t otherwise) {
  if (!parsed.is_set(option)) return otherwise;
  return parse_timestamp(parsed.text(option));
}

/// Whether an operation, or one in a transaction, compares, writes or deletes a selected key.
bool names_key(const Selection& selection, const auto& operation) {
  const auto in_range = [&](const auto& op) {
    return selection.matches(kv::key_range(op.key, op.range_end));
  };
  const auto in_op = [&](const kv::Op& op) { return names_key(selection, op.value); };
  if (const auto* put = std::get_if<kv::PutOp>(&operation))
    return selection.matches(kv::key_range(put->key, ""));
  if (const auto* deletion = std::get_if<kv::DeleteRangeOp>(&operation)) return in_range(*deletion);
  const auto* txn = std::get_if<kv::TxnOp>(&operation);
  return txn != nullptr &&
         (std::ranges::any_of(txn->compares, in_range) || std::ranges::any_of(txn->success, in_op) ||
          std::ranges::any_of(txn->failure, in_op));
}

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
  if (!entry.command) return "unknown";
  const auto* const alarm = std::get_if<kv::AlarmOp>(&entry.command->operation);
  if (alarm != nullptr && alarm->deactivate) return "disarm";
  return all_types()[entry.command->operation.index()];
}

std::optional<std::int64_t> ended_lease(const kv::Operation& operation) {
  if (const auto* revoke = std::get_if<kv::LeaseRevokeOp>(&operation)) return revoke->lease;
  if (const auto* expire = std::get_if<kv::LeaseExpireOp>(&operation)) return expire->lease;
  return std::nullopt;
}

Outcome<Selection> Selection::make(const ParsedOptions& parsed, std::optional<std::string> text) {
  TRY(check_not_empty(parsed, {"type", "user", "key"}));
  Selection selection;
  selection.from_ = raft::Index(static_cast<std::uint64_t>(parsed.number("from")));
  if (parsed.is_set("to")) selection.to_ = raft::Index(static_cast<std::uint64_t>(parsed.number("to")));
  if (selection.from_ > selection.to_) return refuse_usage("--from must not be greater than --to");
  TRY_ASSIGN(selection.since_, read_time(parsed, "since", selection.since_));
  TRY_ASSIGN(selection.until_, read_time(parsed, "until", selection.until_));
  if (selection.since_ > selection.until_) return refuse_usage("--since must not be later than --until");
  if (parsed.is_set("user")) selection.user_ = parsed.text("user");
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
  if (user_ && !(entry.command && entry.command->principal && entry.command->principal->user == *user_))
    return false;
  const auto has_type = [this](std::string_view type) { return std::ranges::count(types_, type) != 0; };
  if (deletes && has_type("delete")) return true;
  if (!types_.empty() && !has_type(type_of(entry)) && !has_type(name_of(raw.type))) return false;
  if (deletes) return true;
  if (!key_ && !prefix_ && !text_) return true;
  return entry.command && names_key(*this, entry.command->operation);
}

bool Selection::matches(const kv::KeyRange& range) const {
  if (key_ && !range.contains(*key_)) return false;
  if (prefix_ && !has_prefix(range, *prefix_)) return false;
  // The keys in a range are not known. But if the text is a whole key, it is clear whether it is one of them.
  return !text_ || range.begin.find(*text_) != std::string_view::npos || range.contains(*text_);
}

}  // namespace tools::kvwal
