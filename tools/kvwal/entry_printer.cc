#include "tools/kvwal/entry_printer.h"

#include <boost/algorithm/hex.hpp>
#include <cinttypes>
#include <cstdio>
#include <optional>
#include <span>
#include <string>

#include "libkv/machine/encoding/fields.h"
#include "libraft/core/describe.h"
#include "libraft/core/membership.h"
#include "tools/common/output/format.h"
#include "tools/common/output/text.h"
#include "tools/common/output/timestamp.h"
#include "tools/kvwal/commands.h"
#include "tools/kvwal/source.h"

namespace tools::kvwal {
namespace {

using boost::algorithm::hex_lower;

enum class Values { kNone, kShort, kEscaped, kDecoded, kHex };

std::string value_text(std::string_view value, Values values) {
  constexpr std::size_t kShortBytesMax = 256;
  if (values == Values::kHex) return hex_lower(std::string(value));
  if (values != Values::kShort || value.size() <= kShortBytesMax) return quote(value);
  return quote(value.substr(0, kShortBytesMax)) + "...";
}

constexpr auto kNodeText = [](raft::NodeId id) { return raft::describe(id); };

/// As kvctl txn reads them, in the order of the values of kv::Compare::Target and Result.
constexpr auto kCompareTargets =
    std::to_array<std::string_view>({"version", "create", "mod", "value", "lease"});
constexpr auto kCompareOperators = std::to_array<std::string_view>({"=", ">", "<", "!="});

/// In the order of the alternatives of kv::Op.
constexpr auto kBranchOperations = std::to_array<std::string_view>({"range", "put", "delete", "txn"});
static_assert(kBranchOperations.size() == std::variant_size_v<decltype(kv::Op::value)>);

/// The log keeps unknown values that clients have sent. These are written as numbers.
std::string name_in(std::span<const std::string_view> names, auto value) {
  const auto index = static_cast<std::size_t>(value);
  return index < names.size() ? std::string(names[index]) : std::to_string(index);
}

/// Writes the fields of operations. Bytes that are valid UTF-8 are written as text, others in base64 with
/// the suffix _b64 after their name.
class JsonOperations {
 public:
  JsonOperations(JsonWriter& json, Values values) : json_(json), values_(values) {}

  void operator()(const kv::PutOp& op) {
    json_.member("key", op.key);
    value(op.value);
    if (op.lease != 0) json_.key("lease").number(op.lease);
  }
  void operator()(const kv::Is<kv::DeleteRangeOp, kv::RangeOp> auto& op) { key_range(op); }
  void operator()(const kv::TxnOp& op) {
    json_.key("compares").begin_array();
    for (const kv::Compare& compare : op.compares) {
      json_.begin_object();
      key_range(compare);
      json_.key("target").string(name_in(kCompareTargets, compare.target));
      json_.key("operator").string(name_in(kCompareOperators, compare.result));
      if (compare.target == kv::Compare::Target::kValue) {
        value(compare.value);
      } else {
        // As text, because it can be the ID of a lease, and jq rounds numbers above 2^53.
        json_.key("operand").string(std::to_string(compare.number));
      }
      json_.end_object();
    }
    json_.end_array();
    branch("success", op.success);
    branch("failure", op.failure);
  }
  void operator()(const kv::CompactOp& op) { json_.key("revision").number(op.revision); }
  void operator()(const kv::PublishMemberOp& op) {
    json_.key("member").string(raft::describe(op.member)).key("name").string(op.name);
    json_.strings("client_urls", op.client_urls);
  }
  void operator()(const kv::AddMemberOp& op) {
    json_.key("member").string(raft::describe(op.member.id));
    json_.strings("peer_urls", op.member.peer_urls);
    json_.key("learner").boolean(op.member.learner);
    if (op.member.promote_when_caught_up) json_.key("promote_when_caught_up").boolean(true);
    if (op.member.replaces) json_.key("replaces").string(raft::describe(*op.member.replaces));
  }
  void operator()(const kv::Is<kv::RemoveMemberOp, kv::PromoteMemberOp, kv::PublishKeyOp> auto& op) {
    json_.key("member").string(raft::describe(op.member));
  }
  void operator()(const kv::UpdateMemberOp& op) {
    json_.key("member").string(raft::describe(op.member));
    json_.strings("peer_urls", op.peer_urls);
  }
  void operator()(const kv::LeaseGrantOp& op) {
    json_.key("lease").number(op.lease);
    json_.key("ttl").number(op.ttl);
  }
  void operator()(const kv::LeaseRevokeOp& op) { json_.key("lease").number(op.lease); }
  void operator()(const kv::LeaseExpireOp& op) {
    json_.key("lease").number(op.lease);
    json_.key("term").unsigned_number(op.term.value());
  }
  void operator()(const kv::LeaseCheckpointOp& op) {
    json_.key("term").unsigned_number(op.term.value());
    json_.key("leases").begin_array();
    for (const kv::LeaseRemaining& one : op.leases) json_.number(one.lease);
    json_.end_array();
  }

  void operator()(const kv::AlarmOp& op) {
    json_.key("member").string(raft::describe(op.alarm.member));
    json_.key("alarm").string(op.alarm.type == kv::AlarmType::kNoSpace ? "NOSPACE" : "CORRUPT");
    if (op.alarm.automatic) json_.key("automatic").boolean(true);
  }

  void operator()(const kv::RaiseVersionOp& op) {
    json_.key("version").number(op.version);
    json_.strings("members", op.members, kNodeText);
  }

  void operator()(const kv::Is<kv::AuthEnableOp, kv::AuthDisableOp> auto&) {}
  void operator()(const kv::UserAddOp& op) {
    json_.member("user", op.name);
    if (op.no_password) json_.key("no_password").boolean(true);
  }
  void operator()(const kv::Is<kv::UserDeleteOp, kv::UserChangePasswordOp> auto& op) {
    json_.member("user", op.name);
  }
  void operator()(const kv::Is<kv::UserGrantRoleOp, kv::UserRevokeRoleOp> auto& op) {
    json_.member("user", op.user);
    json_.member("role", op.role);
  }
  void operator()(const kv::Is<kv::RoleAddOp, kv::RoleDeleteOp> auto& op) { json_.member("role", op.name); }
  void operator()(const kv::RoleGrantPermissionOp& op) {
    json_.member("role", op.role);
    json_.key("permission").string(kv::describe(op.permission.type));
    key_range(op.permission);
  }
  void operator()(const kv::RoleRevokePermissionOp& op) {
    json_.member("role", op.role);
    key_range(op);
  }
  void operator()(const kv::AuthenticateOp& op) { json_.member("user", op.user); }

 private:
  void key_range(const auto& range) {
    json_.member("key", range.key);
    if (!range.range_end.empty()) json_.member("range_end", range.range_end);
  }

  void value(std::string_view value) {
    if (values_ != Values::kNone && values_ != Values::kHex) json_.member("value", value);
    if (values_ == Values::kDecoded) write_decoded(json_, value);
    if (values_ == Values::kHex) json_.key("value_hex").string(hex_lower(std::string(value)));
    json_.key("value_bytes").unsigned_number(value.size());
  }
  void branch(std::string_view name, const std::vector<kv::Op>& ops) {
    json_.key(name).begin_array();
    for (const kv::Op& op : ops) {
      json_.begin_object().key("op").string(kBranchOperations[op.value.index()]);
      std::visit(*this, op.value);
      json_.end_object();
    }
    json_.end_array();
  }

  JsonWriter& json_;
  const Values values_;
};

std::optional<raft::Membership> membership_of(const raft::Entry& entry) {
  if (entry.type != raft::EntryType::kConfiguration) return std::nullopt;
  auto decoded = raft::decode_membership(entry.bytes());
  return decoded ? std::optional(std::move(*decoded)) : std::nullopt;
}

/// Returns the ID of a session as clients know it, but without the ID of the cluster at its beginning.
std::string session_text(const kv::SessionTag& tag) {
  return format_hex(tag.session.opened_index, 16) + format_hex(tag.session.nonce, 16);
}

/// Returns why the command had no effect, if the log alone shows it.
std::string reason_without_effect(const LogEntry& entry) {
  const std::optional<raft::Term>& term = entry.command->term;
  if (!term || *term == entry.entry.term) return "";
  return "no effect: proposed for term " + std::to_string(term->value());
}

/// The first keys that the end of a lease has deleted. Other commands name their keys.
std::span<const std::string> leased_keys(const kv::Operation& operation, const Effect& effect) {
  constexpr std::size_t kShownMax = 8;
  return std::span(effect.deleted)
      .first(ended_lease(operation) ? std::min(effect.deleted.size(), kShownMax) : 0);
}

std::string json_line(const LogEntry& entry, const Effect& effect, Values values) {
  const raft::Entry& raw = entry.entry;
  JsonWriter json;
  json.begin_object();
  json.key("index").unsigned_number(raw.index.value()).key("term").unsigned_number(raw.term.value());
  if (raw.time != 0) json.key("time").string(format_timestamp(raw.time));
  json.key("type").string(name_of(raw.type)).key("bytes").unsigned_number(raw.bytes().size());
  if (entry.command) {
    const kv::Command& command = *entry.command;
    json.key("origin").string(raft::describe(command.origin));
    // As text, because jq and other programs round numbers above 2^53.
    json.key("sequence").string(std::to_string(command.sequence));
    if (command.session) {
      json.key("session").string(session_text(*command.session));
      json.key("session_sequence").string(std::to_string(command.session->sequence));
    }
    if (command.principal) {
      json.member("as_user", command.principal->user);
      json.key("auth_revision").unsigned_number(command.principal->revision);
    }
    if (!reason_without_effect(entry).empty())
      json.key("proposed_for_term").unsigned_number(command.term->value());
    if (effect.revision) json.key("revision").number(*effect.revision);
    if (effect.nothing) json.key("changed").boolean(false);
    if (effect.succeeded) json.key("succeeded").boolean(*effect.succeeded);
    if (const auto keys = leased_keys(command.operation, effect); !keys.empty())
      json.strings("deleted", keys);
    json.key("op").string(type_of(entry));
    std::visit(JsonOperations(json, values), command.operation);
  } else if (raw.type == raft::EntryType::kCommand) {
    json.key("op").string("unknown");
  } else if (const auto membership = membership_of(raw)) {
    json.strings("voters", membership->voters, kNodeText);
    json.strings("outgoing", membership->outgoing, kNodeText);
    json.strings("learners", membership->learners, kNodeText);
  }
  return json.end_object().take();
}

/// Returns what the first keys of a transaction are compared with, in the order in which kv::describe() lists
/// them: ` compare=[mod = 7; value != "v"]`.
std::string comparisons_text(const kv::TxnOp& txn, Values values) {
  constexpr std::size_t kShownMax = 8;
  std::string text;
  for (const kv::Compare& compare : std::span(txn.compares).first(std::min(txn.compares.size(), kShownMax))) {
    text += (text.empty() ? "" : "; ") + name_in(kCompareTargets, compare.target) + " " +
            name_in(kCompareOperators, compare.result) + " ";
    if (compare.target != kv::Compare::Target::kValue) {
      text += compare.target == kv::Compare::Target::kLease
                  ? format_hex(static_cast<std::uint64_t>(compare.number), 16)
                  : std::to_string(compare.number);
    } else if (values == Values::kNone) {
      text += "...";
    } else {
      text += value_text(compare.value, values);
    }
  }
  if (txn.compares.size() > kShownMax) text += "; ...";
  return text.empty() ? "" : " compare=[" + text + "]";
}

std::string put_value(const kv::PutOp& put, Values values) {
  if (values == Values::kNone) return "";
  const auto decoded = values == Values::kDecoded ? kubernetes_json(put.value) : std::nullopt;
  return " value=" + (decoded ? printable(*decoded) : value_text(put.value, values));
}

/// Returns ` selected=[put key="k" value="v"; delete_range key="l"]`.
/// With short values, only the first operations are listed.
std::string selected_text(const std::vector<const kv::Op*>& writes, Values values) {
  constexpr std::size_t kShownMax = 8;
  const std::size_t shown = values == Values::kShort ? std::min(writes.size(), kShownMax) : writes.size();
  std::string text;
  for (const kv::Op* op : std::span(writes).first(shown)) {
    if (!text.empty()) text += "; ";
    const auto* put = std::get_if<kv::PutOp>(&op->value);
    text += put != nullptr ? kv::describe(*put) + put_value(*put, values)
                           : kv::describe(std::get<kv::DeleteRangeOp>(op->value));
  }
  if (shown < writes.size()) text += "; " + std::to_string(writes.size() - shown) + " more";
  return " selected=[" + text + "]";
}

/// Kubernetes writes its objects in the first branch of transactions.
std::string decoded_values(const kv::TxnOp& txn) {
  std::string text;
  for (const kv::Op& op : txn.success) {
    if (const auto* const put = std::get_if<kv::PutOp>(&op.value)) text += put_value(*put, Values::kDecoded);
  }
  return text;
}

std::string table_line(const Selection& selection, const LogEntry& entry, const Effect& effect,
                       Values values) {
  const raft::Entry& raw = entry.entry;
  char head[96];
  std::snprintf(head, sizeof(head), "%10" PRIu64 " %6" PRIu64 "  %-24s  ", raw.index.value(),
                raw.term.value(), raw.time == 0 ? "-" : format_timestamp(raw.time).c_str());
  std::string line = head;
  if (!entry.command) {
    line += name_of(raw.type);
    if (raw.type == raft::EntryType::kCommand) line += " (unknown command, written by a newer version)";
    if (const auto membership = membership_of(raw)) line += " " + raft::describe(*membership);
    return line;
  }
  const kv::Command& command = *entry.command;
  line += kv::describe(command.operation);
  const auto* txn = std::get_if<kv::TxnOp>(&command.operation);
  if (txn != nullptr) line += comparisons_text(*txn, values);
  for (const std::string& key : leased_keys(command.operation, effect)) line += " deleted=" + quote(key);
  if (command.session)
    line += " session=" + session_text(*command.session) + "/" + std::to_string(command.session->sequence);
  if (command.principal) line += " as " + quote(command.principal->user);
  const std::string reason = reason_without_effect(entry);
  if (!reason.empty()) line += " (" + reason + ")";
  if (const auto* put = std::get_if<kv::PutOp>(&command.operation)) line += put_value(*put, values);
  if (txn != nullptr && selection.selects_keys()) {
    line += selected_text(selection.writes_in(*txn, effect), values);
  } else if (txn != nullptr && values == Values::kDecoded) {
    line += decoded_values(*txn);
  }
  if (effect.revision) line += " -> revision " + std::to_string(*effect.revision);
  if (effect.succeeded) line += *effect.succeeded ? ", succeeded" : ", failed";
  if (effect.nothing) line += " -> no change";
  if (writes_keys(command.operation) && !effect.revision && !effect.nothing && reason.empty())
    line += " -> outcome unknown";
  return line;
}

}  // namespace

std::string entry_line(const ParsedOptions& parsed, const Selection& selection, const LogEntry& entry,
                       const Effect& effect) {
  const Values values = parsed.text("values") == "none"    ? Values::kNone
                        : parsed.text("values") == "hex"   ? Values::kHex
                        : parsed.is_on("decode")           ? Values::kDecoded
                        : parsed.text("values") == "short" ? Values::kShort
                                                           : Values::kEscaped;
  return format_of(parsed) == Format::kSimple ? table_line(selection, entry, effect, values)
                                              : json_line(entry, effect, values);
}

}  // namespace tools::kvwal
