#include "libkv/machine/command.h"
#include "libkv/machine/command_table.h"
#include "libkv/machine/encoding/command_compression.h"
#include "libkv/machine/encoding/command_fields.h"
#include "libraft/base/bytes.h"
#include "libraft/base/check.h"

namespace kv {

bool TxnOp::operator==(const TxnOp&) const = default;
bool Op::operator==(const Op&) const = default;

namespace {

using raft::ByteReader;
using raft::ErrorCode;
using Fault = FieldReader::Fault;

/// Where an error has occurred.
const std::string kPlace = "command";

/// The number of bytes to reserve, so that most commands are encoded with a single allocation.
std::size_t size_hint(const Operation& operation) {
  constexpr std::size_t kFixed = 64;
  if (const auto* put = std::get_if<PutOp>(&operation)) return kFixed + put->key.size() + put->value.size();
  const auto* const txn = std::get_if<TxnOp>(&operation);
  const auto* const put =
      txn != nullptr && !txn->success.empty() ? std::get_if<PutOp>(&txn->success[0].value) : nullptr;
  // Kubernetes compares the key, puts it, and otherwise reads it.
  return put == nullptr ? kFixed : 2 * kFixed + 3 * put->key.size() + put->value.size();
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

raft::Result<Operation> decode_operation(std::uint8_t kind, std::string_view body) {
  Operation operation;
  if (!emplace_alternative(operation, [kind]<class Type>(std::size_t) { return Type::kKind == kind; })) {
    return raft::fail(ErrorCode::kMismatch, kPlace,
                      "kind " + std::to_string(kind) + " is not known to this version");
  }
  FieldReader reader(body);
  reader(operation);
  if (const Fault fault = reader.finish(); fault != Fault::kNone) return explain(fault);
  return operation;
}

struct Parsed {
  std::uint8_t kind = 0;
  CommandHeader header;
  std::string_view body;
};

raft::Result<Parsed> parse_header(std::string_view payload) {
  ByteReader reader(payload);
  Parsed parsed;
  const std::uint8_t format = reader.u8();
  if (reader.ok() && format != kCommandFormat) {
    return raft::fail(ErrorCode::kMismatch, kPlace,
                      "format version " + std::to_string(format) + ", this version reads " +
                          std::to_string(kCommandFormat));
  }
  parsed.kind = reader.u8();
  parsed.header.origin = raft::NodeId(reader.u64());
  parsed.header.sequence = reader.u64();
  if (!reader.ok()) return raft::fail(ErrorCode::kCorruption, kPlace, "shorter than its header");
  parsed.body = reader.rest();
  return parsed;
}

/// Removes the term from the front of `body` and returns the kind of the command that follows.
raft::Result<std::uint8_t> take_term(std::string_view& body, raft::Term& term) {
  ByteReader reader(body);
  term = raft::Term(reader.u64());
  const std::uint8_t kind = reader.u8();
  if (!reader.ok()) return raft::fail(ErrorCode::kCorruption, kPlace, "malformed term");
  body = reader.rest();
  return kind;
}

/// Removes the session from the front of `body` and returns the kind of the command that follows.
raft::Result<std::uint8_t> take_session(std::string_view& body, SessionTag& tag) {
  ByteReader reader(body);
  tag.session.opened_index = reader.u64();
  tag.session.nonce = reader.u64();
  tag.sequence = reader.varint();
  tag.acknowledged = reader.varint();
  const std::uint8_t kind = reader.u8();
  if (!reader.ok() || tag.acknowledged >= tag.sequence) {
    return raft::fail(ErrorCode::kCorruption, kPlace, "malformed session");
  }
  body = reader.rest();
  return kind;
}

/// Removes the user from the front of `body` and returns the kind of the command that follows.
raft::Result<std::uint8_t> take_principal(std::string_view& body, Principal& principal) {
  ByteReader reader(body);
  principal.user = reader.bytes();
  principal.revision = reader.varint();
  const std::uint8_t kind = reader.u8();
  if (!reader.ok()) return raft::fail(ErrorCode::kCorruption, kPlace, "malformed user");
  body = reader.rest();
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

std::optional<CommandHeader> peek_header(std::string_view payload) {
  auto parsed = parse_header(payload);
  if (!parsed) return std::nullopt;
  return parsed->header;
}

raft::Result<Command> decode_command(std::string_view payload) {
  ASSIGN_OR_RETURN(Parsed parsed, parse_header(payload));
  Command command;
  if (parsed.kind == kInTerm) {
    ASSIGN_OR_RETURN(parsed.kind, take_term(parsed.body, command.term.emplace()));
  }
  std::string decompressed;
  if (command.term && parsed.kind == kCompressed) {
    ASSIGN_OR_RETURN(decompressed, decompress_command(parsed.body));
    parsed.kind = static_cast<std::uint8_t>(decompressed.front());
    parsed.body = std::string_view(decompressed).substr(1);
  }
  if (parsed.kind == kAsUser) {
    ASSIGN_OR_RETURN(parsed.kind, take_principal(parsed.body, command.principal.emplace()));
  }
  if (parsed.kind == kInSession) {
    ASSIGN_OR_RETURN(parsed.kind, take_session(parsed.body, command.session.emplace()));
  }
  command.origin = parsed.header.origin;
  command.sequence = parsed.header.sequence;
  ASSIGN_OR_RETURN(command.operation, decode_operation(parsed.kind, parsed.body));
  if (command.session && !is_allowed_in_session(command.operation)) {
    return raft::fail(ErrorCode::kMismatch, kPlace, "a session around another kind of command");
  }
  return command;
}

}  // namespace kv
