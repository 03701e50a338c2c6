#include "tools/kvwal/selection.h"

#include <algorithm>
#include <iterator>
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

/// Whether an operation is a put or a deletion of a selected key, and a part of the revision if that is
/// known.
bool is_selected_write(const Selection& selection, const auto& operation, const Effect& effect) {
  if (const auto* put = std::get_if<kv::PutOp>(&operation)) {
    if (!selection.matches(kv::key_range(put->key, ""))) return false;
    if (!effect.revision) return true;
    const auto written = effect.written.find(put->key);
    return written != effect.written.end() && (put->ignore_value || written->second == put->value);
  }
  const auto* deletion = std::get_if<kv::DeleteRangeOp>(&operation);
  if (deletion == nullptr) return false;
  const kv::KeyRange range = kv::key_range(deletion->key, deletion->range_end);
  const auto is_in_range = [&](const std::string& key) { return range.contains(key); };
  return selection.matches(range) && (!effect.revision || std::ranges::any_of(effect.deleted, is_in_range));
}

/// Whether a transaction, or one that is nested in it, compares a selected key.
bool compares_key(const Selection& selection, const kv::TxnOp& txn) {
  const auto in_range = [&](const kv::Compare& compare) {
    return selection.matches(kv::key_range(compare.key, compare.range_end));
  };
  const auto in_op = [&](const kv::Op& op) {
    const auto* nested = std::get_if<kv::TxnOp>(&op.value);
    return nested != nullptr && compares_key(selection, *nested);
  };
  return std::ranges::any_of(txn.compares, in_range) || std::ranges::any_of(txn.success, in_op) ||
         std::ranges::any_of(txn.failure, in_op);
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

bool writes_keys(const kv::Operation& operation) {
  return std::holds_alternative<kv::PutOp>(operation) ||
         std::holds_alternative<kv::DeleteRangeOp>(operation) ||
         std::holds_alternative<kv::TxnOp>(operation) || ended_lease(operation);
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

bool Selection::contains(const LogEntry& entry, const Effect& effect) const {
  const raft::Entry& raw = entry.entry;
  if (raw.index < from_ || raw.index > to_ || raw.time < since_ || raw.time > until_) return false;
  if (term_ && raw.term != *term_) return false;
  if (user_ && !(entry.command && entry.command->principal && entry.command->principal->user == *user_))
    return false;
  const auto has_type = [this](std::string_view type) { return std::ranges::count(types_, type) != 0; };
  const bool has_own_type = types_.empty() || has_type(type_of(entry)) || has_type(name_of(raw.type));
  if (has_own_type && !selects_keys()) return true;
  if (!effect.deleted.empty() && (has_own_type || has_type("delete"))) return true;
  if (!entry.command) return false;
  const auto* txn = std::get_if<kv::TxnOp>(&entry.command->operation);
  if (txn == nullptr) return has_own_type && is_selected_write(*this, entry.command->operation, effect);
  if (has_type("txn") && compares_key(*this, *txn)) return true;
  return std::ranges::any_of(writes_in(*txn, effect), [&](const kv::Op* op) {
    return has_own_type ||
           (!effect.nothing && has_type(std::holds_alternative<kv::PutOp>(op->value) ? "put" : "delete"));
  });
}

std::vector<const kv::Op*> Selection::writes_in(const kv::TxnOp& txn, const Effect& effect) const {
  std::vector<const kv::Op*> writes;
  for (const auto* branch : {&txn.success, &txn.failure}) {
    for (const kv::Op& op : *branch) {
      if (const auto* nested = std::get_if<kv::TxnOp>(&op.value)) {
        std::ranges::copy(writes_in(*nested, effect), std::back_inserter(writes));
      } else if (is_selected_write(*this, op.value, effect)) {
        writes.push_back(&op);
      }
    }
  }
  return writes;
}

bool Selection::matches(const kv::KeyRange& range) const {
  if (key_ && !range.contains(*key_)) return false;
  if (prefix_ && !has_prefix(range, *prefix_)) return false;
  // The keys in a range are not known. But if the text is a whole key, it is clear whether it is one of them.
  return !text_ || range.begin.find(*text_) != std::string_view::npos || range.contains(*text_);
}

}  // namespace tools::kvwal
