// The format of commands (libkv/machine/FORMAT.md): the kind and the fields of each operation. To add an
// operation, define it in command.h and add it here.
#include <cstdint>

#include "libkv/machine/command.h"
#include "libkv/machine/command_table.h"
#include "libkv/machine/command_version.h"
#include "libkv/machine/encoding/command_effects.h"
#include "libkv/machine/encoding/fields.h"
#include "libkv/mvcc/read/wire_sink.h"
#include "libkv/mvcc/rows/compressed_value.h"
#include "libraft/base/bytes.h"
#include "libraft/base/check.h"

namespace kv {

void fields(auto& f, Is<RangeOp> auto& op) {
  f(op.key, op.range_end, op.limit, op.revision, op.sort_order, op.sort_target);
  f.flags(op.keys_only, op.count_only);
  f(op.min_mod_revision, op.max_mod_revision, op.min_create_revision, op.max_create_revision);
}
void fields(auto& f, Is<PutOp> auto& op) {
  bool is_compressed = !op.compressed.empty();
  f.flags(op.prev_kv, op.ignore_value, op.ignore_lease, is_compressed);
  f(op.lease, op.key, is_compressed ? op.compressed : op.value);
}
void fields(auto& f, Is<DeleteRangeOp> auto& op) {
  f.flags(op.prev_kv);
  f(op.key, op.range_end);
}
void fields(auto& f, Is<Compare> auto& compare) {
  f(compare.result, compare.target, compare.key, compare.range_end, compare.number, compare.value);
}
void fields(auto& f, Is<Op> auto& op) {
  f.alternative(op.value);
  f(op.value);
}
void fields(auto& f, Is<TxnOp> auto& op) {
  f.nested(op.compares, op.success, op.failure);
}
void fields(auto& f, Is<CompactOp> auto& op) {
  f(op.revision);
}

void fields(auto& f, Is<PublishMemberOp> auto& op) {
  f(op.member, op.name, op.client_urls);
}
void fields(auto& f, Is<PublishKeyOp> auto& op) {
  f(op.member, op.key);
}
void fields(auto& f, Is<AddMemberOp> auto& op) {
  auto& member = op.member;
  bool replaces = member.replaces.has_value();
  f.flags(member.learner, member.promote_when_caught_up, replaces);
  f(member.id);
  if (replaces) f(f.content(member.replaces));
  f(op.learners_max, member.name, member.peer_urls, member.client_urls);
}
void fields(auto& f, Is<RemoveMemberOp, PromoteMemberOp> auto& op) {
  f(op.member);
}
void fields(auto& f, Is<UpdateMemberOp> auto& op) {
  f(op.member, op.peer_urls);
}

void fields(auto& f, Is<LeaseGrantOp> auto& op) {
  f(op.lease, op.ttl);
}
void fields(auto& f, Is<LeaseRevokeOp> auto& op) {
  f(op.lease);
}
void fields(auto& f, Is<LeaseExpireOp> auto& op) {
  f(op.lease, op.term);
}
void fields(auto& f, Is<LeaseRemaining> auto& remaining) {
  f(remaining.lease, remaining.seconds);
}
void fields(auto& f, Is<LeaseCheckpointOp> auto& op) {
  f(op.term, op.leases);
}

void fields(auto& f, Is<AlarmOp> auto& op) {
  f.flags(op.deactivate, op.alarm.automatic);
  f(op.alarm.member);
  f.known(op.alarm.type, AlarmType::kNoSpace, AlarmType::kCorrupt);
}
void fields(auto& f, Is<RaiseVersionOp> auto& op) {
  f(op.version, op.members);
}

void fields(auto&, Is<AuthEnableOp, AuthDisableOp> auto&) {}
void fields(auto& f, Is<UserAddOp> auto& op) {
  f.flags(op.no_password);
  f(op.name, op.password_hash);
}
void fields(auto& f, Is<UserDeleteOp, RoleAddOp, RoleDeleteOp> auto& op) {
  f(op.name);
}
void fields(auto& f, Is<UserChangePasswordOp> auto& op) {
  f(op.name, op.password_hash);
}
void fields(auto& f, Is<UserGrantRoleOp, UserRevokeRoleOp> auto& op) {
  f(op.user, op.role);
}
void fields(auto& f, Is<RoleGrantPermissionOp> auto& op) {
  f(op.role);
  f.known(op.permission.type, PermissionType::kRead, PermissionType::kReadWrite);
  f(op.permission.key, op.permission.range_end);
}
void fields(auto& f, Is<RoleRevokePermissionOp> auto& op) {
  f(op.role, op.key, op.range_end);
}
void fields(auto& f, Is<AuthenticateOp> auto& op) {
  f(op.user, op.token_digest, op.revision);
}

bool TxnOp::operator==(const TxnOp&) const = default;
bool Op::operator==(const Op&) const = default;

namespace {

using raft::ByteReader;
using raft::ErrorCode;
using Fault = FieldReader::Fault;

/// The first byte of every command. Commands with another version are rejected, so it changes only with the
/// layout.
constexpr std::uint8_t kCommandFormat = 1;

/// The kind of a command that contains another one.
constexpr std::uint8_t kInSession = 40;
constexpr std::uint8_t kAsUser = 41;
constexpr std::uint8_t kInTerm = 42;

/// The position of the term in a command of kind kInTerm: after the version, the kind, the origin and the
/// sequence.
constexpr std::size_t kTermPosition = 18;

/// The command version from which on values can be compressed with the dictionary.
constexpr std::uint32_t kDictionaryVersion = 8;

/// Where an error has occurred.
const std::string kPlace = "command";

/// The number of bytes to reserve, so that most commands are encoded with a single allocation.
std::size_t size_hint(const Operation& operation) {
  constexpr std::size_t kFixed = 64;
  const auto value_bytes = [](const PutOp& op) {
    return (op.compressed.empty() ? op.value : op.compressed).size();
  };
  if (const auto* put = std::get_if<PutOp>(&operation)) return kFixed + put->key.size() + value_bytes(*put);
  const auto* const txn = std::get_if<TxnOp>(&operation);
  const auto* const put =
      txn != nullptr && !txn->success.empty() ? std::get_if<PutOp>(&txn->success[0].value) : nullptr;
  // Kubernetes compares the key, puts it, and otherwise reads it.
  return put == nullptr ? kFixed : 2 * kFixed + 3 * put->key.size() + value_bytes(*put);
}

std::unexpected<raft::Error> explain(Fault fault) {
  switch (fault) {
    case Fault::kNone:
    case Fault::kMalformed:
      break;
    case Fault::kUnknownKind:
      return raft::fail(ErrorCode::kMismatch, kPlace, "a part of a kind this version does not know");
    case Fault::kTooDeep:
      return raft::fail(ErrorCode::kLimit, kPlace,
                        "nested deeper than kTxnDepthMax = " + std::to_string(kTxnDepthMax));
    case Fault::kTooMany:
      return raft::fail(ErrorCode::kLimit, kPlace,
                        "more parts than kCommandElementsMax = " + std::to_string(kCommandElementsMax));
  }
  return raft::fail(ErrorCode::kCorruption, kPlace, "truncated, or trailing bytes");
}

ValueEncoding newest_encoding(std::uint32_t command_version) {
  if (command_version >= kDictionaryVersion) return ValueEncoding::kDictionary;
  return command_version >= kCompressionVersion ? ValueEncoding::kLz4 : ValueEncoding::kPlain;
}

/// `operation` is an Operation, or the value of an Op.
void for_each_put(auto& operation, const auto& visit) {
  if (auto* const put = std::get_if<PutOp>(&operation)) visit(*put);
  auto* const txn = std::get_if<TxnOp>(&operation);
  if (txn == nullptr) return;
  for (Op& op : txn->success) for_each_put(op.value, visit);
  for (Op& op : txn->failure) for_each_put(op.value, visit);
}

raft::Result<Operation> decode_operation(std::uint8_t kind, std::string_view body) {
  Operation operation;
  if (!emplace_alternative(operation, [kind]<class Type>(std::size_t) { return Type::kKind == kind; })) {
    return raft::fail(ErrorCode::kMismatch, kPlace,
                      "kind " + std::to_string(kind) + " is not known to this version");
  }
  FieldReader reader(body);
  reader(operation);
  if (const Fault fault = reader.finish(); fault != Fault::kNone) return explain(fault);
  bool is_valid = true;
  for_each_put(operation, [&is_valid](PutOp& put) {
    if (put.compressed.empty()) return;
    put.value.resize(decompressed_size(put.compressed));
    is_valid = is_valid && decompress_value(put.compressed, put.value);
  });
  if (!is_valid) return raft::fail(ErrorCode::kCorruption, kPlace, "a value cannot be decompressed");
  return operation;
}

/// Returns the kind of the command.
raft::Result<std::uint8_t> read_header(ByteReader& reader, CommandHeader& header) {
  const std::uint8_t format = reader.u8();
  if (reader.ok() && format != kCommandFormat) {
    return raft::fail(ErrorCode::kMismatch, kPlace,
                      "format version " + std::to_string(format) + ", this version reads " +
                          std::to_string(kCommandFormat));
  }
  const std::uint8_t kind = reader.u8();
  header.origin = raft::NodeId(reader.u64());
  header.sequence = reader.u64();
  if (!reader.ok()) return raft::fail(ErrorCode::kCorruption, kPlace, "shorter than its header");
  return kind;
}

/// Reads everything before the operation, and returns the kind of that.
raft::Result<std::uint8_t> read_wrappers(ByteReader& reader, Command& command) {
  CommandHeader header;
  ASSIGN_OR_RETURN(std::uint8_t kind, read_header(reader, header));
  command.origin = header.origin;
  command.sequence = header.sequence;
  if (kind == kInTerm) {
    command.term = raft::Term(reader.u64());
    kind = reader.u8();
    if (!reader.ok()) return raft::fail(ErrorCode::kCorruption, kPlace, "malformed term");
  }
  if (kind == kAsUser) {
    command.principal = Principal{.user = std::string(reader.bytes()), .revision = reader.varint()};
    kind = reader.u8();
    if (!reader.ok()) return raft::fail(ErrorCode::kCorruption, kPlace, "malformed user");
  }
  if (kind == kInSession) {
    command.session = SessionTag{.session = {.opened_index = reader.u64(), .nonce = reader.u64()},
                                 .sequence = reader.varint(),
                                 .acknowledged = reader.varint()};
    kind = reader.u8();
    if (!reader.ok() || command.session->acknowledged >= command.session->sequence) {
      return raft::fail(ErrorCode::kCorruption, kPlace, "malformed session");
    }
  }
  return kind;
}

}  // namespace

bool is_allowed_in_session(const Operation& operation) {
  return info_of(operation).in_session;
}

std::string encode_command(raft::NodeId origin, std::uint64_t sequence, const Operation& operation,
                           const std::optional<SessionTag>& session,
                           const std::optional<Principal>& principal, const std::optional<raft::Term>& term) {
  std::string out;
  out.reserve(size_hint(operation));
  raft::ByteWriter writer(out);
  const std::uint8_t kind = info_of(operation).kind;
  const std::uint8_t with_session = session ? kInSession : kind;
  const std::uint8_t with_user = principal ? kAsUser : with_session;
  writer.u8(kCommandFormat);
  writer.u8(term ? kInTerm : with_user);
  writer.u64(origin.value());
  writer.u64(sequence);
  if (term) {
    writer.u64(term->value());
    writer.u8(with_user);
  }
  if (principal) {
    writer.bytes(principal->user);
    writer.varint(principal->revision);
    writer.u8(with_session);
  }
  if (session) {
    RAFT_CHECK(is_allowed_in_session(operation));
    writer.u64(session->session.opened_index);
    writer.u64(session->session.nonce);
    writer.varint(session->sequence);
    writer.varint(session->acknowledged);
    writer.u8(kind);
  }
  FieldWriter fields(out);
  fields(operation);
  return out;
}

void set_term(std::string& command, raft::Term term) {
  std::string encoded;
  raft::ByteWriter(encoded).u64(term.value());
  RAFT_CHECK(command.size() > kTermPosition + encoded.size() && command[1] == static_cast<char>(kInTerm));
  command.replace(kTermPosition, encoded.size(), encoded);
}

std::size_t compress_values(Operation& operation, std::uint32_t command_version) {
  const auto encoded_bytes = [](std::string_view bytes) { return varint_size(bytes.size()) + bytes.size(); };
  std::size_t saved = 0;
  for_each_put(operation, [&](PutOp& put) {
    put.compressed = compress_value(put.value, newest_encoding(command_version));
    if (!put.compressed.empty()) saved += encoded_bytes(put.value) - encoded_bytes(put.compressed);
  });
  return saved;
}

std::optional<CommandHeader> peek_header(std::string_view payload) {
  ByteReader reader(payload);
  CommandHeader header;
  return read_header(reader, header) ? std::optional(header) : std::nullopt;
}

bool acts_only_on_state(std::string_view payload) {
  constexpr std::array kWithOtherEffects{
      PublishMemberOp::kKind, AddMemberOp::kKind,    RemoveMemberOp::kKind, UpdateMemberOp::kKind,
      PromoteMemberOp::kKind, RaiseVersionOp::kKind, AlarmOp::kKind,        PublishKeyOp::kKind};
  ByteReader reader(payload);
  Command command;
  const auto kind = read_wrappers(reader, command);
  return kind && std::ranges::count(kCommands, *kind, &CommandInfo::kind) > 0 &&
         std::ranges::count(kWithOtherEffects, *kind) == 0;
}

raft::Result<Command> decode_command(std::string_view payload) {
  ByteReader reader(payload);
  Command command;
  ASSIGN_OR_RETURN(const std::uint8_t kind, read_wrappers(reader, command));
  ASSIGN_OR_RETURN(command.operation, decode_operation(kind, reader.rest()));
  if (command.session && !is_allowed_in_session(command.operation)) {
    return raft::fail(ErrorCode::kMismatch, kPlace, "a session around another kind of command");
  }
  return command;
}

}  // namespace kv
