#include "libkv/machine/encoding/outcome_codec.h"

#include "libkv/machine/encoding/fields.h"
#include "libraft/base/check.h"

namespace kv {
namespace {

/// The kind of an outcome that is an error.
constexpr std::uint8_t kRefused = 0;
/// Stands before a user. An outcome begins with a revision, which is never negative.
constexpr std::int64_t kUserFollows = -1;

/// Whether this is the result of an operation that is allowed in a session.
template <class Result>
concept Encodable = requires { Result::kKind; };

std::string encode_refusal(std::int64_t revision, KvError error) {
  std::string out;
  FieldWriter writer(out);
  writer(revision, kRefused, error);
  return out;
}

}  // namespace

void fields(auto& f, Is<KeyValue> auto& kv) {
  f(kv.key, kv.create_revision, kv.mod_revision, kv.version, kv.lease, kv.value);
}
void fields(auto& f, Is<RangeResult> auto& result) {
  f.flags(result.more);
  f(result.count, result.kvs);
}
void fields(auto& f, Is<PutResult> auto& result) {
  bool has_previous = result.previous.has_value();
  f.flags(has_previous);
  if (has_previous) f(f.content(result.previous));
}
void fields(auto& f, Is<DeleteRangeResult> auto& result) {
  f(result.deleted, result.previous);
}
void fields(auto& f, Is<OpResult> auto& result) {
  f.alternative(result.value);
  f(result.revision, result.value);
}
void fields(auto& f, Is<TxnResult> auto& result) {
  f.flags(result.succeeded);
  f.nested(result.responses);
}
void fields(auto&, Is<CompactResult> auto&) {}
void fields(auto& f, Is<LeaseGrantResult> auto& result) {
  f(result.lease, result.ttl);
}
void fields(auto& f, Is<LeaseRevokeResult> auto& result) {
  f(result.lease);
}

std::string encode_outcome(const Outcome& outcome, std::size_t bytes_max) {
  if (!outcome.result) return encode_refusal(outcome.revision, outcome.result.error());
  std::string out;
  FieldWriter writer(out, bytes_max);
  std::visit(
      [&]<class Result>(const Result& result) {
        RAFT_CHECK(Encodable<Result>);
        if constexpr (Encodable<Result>) writer(outcome.revision, Result::kKind, result);
      },
      *outcome.result);
  if (!writer.fits()) return encode_refusal(outcome.revision, KvError::kResultTooLarge);
  return out;
}

raft::Result<Outcome> decode_outcome(std::string_view bytes) {
  FieldReader reader(bytes);
  Outcome outcome;
  std::uint8_t kind = 0;
  reader(outcome.revision, kind);
  bool known = true;
  if (kind == kRefused) {
    KvError error{};
    reader(error);
    outcome.result = std::unexpected(error);
  } else {
    known = emplace_alternative(*outcome.result, [kind]<class Result>(std::size_t) {
      if constexpr (Encodable<Result>) return Result::kKind == kind;
      return false;
    });
    std::visit(
        [&reader]<class Result>(Result& result) {
          if constexpr (Encodable<Result>) reader(result);
        },
        *outcome.result);
  }
  if (!known || reader.finish() != FieldReader::Fault::kNone) {
    return raft::fail(raft::ErrorCode::kCorruption, "outcome", "truncated, trailing or unknown bytes");
  }
  return outcome;
}

std::string add_user(const std::string& user, const std::string& outcome) {
  std::string out;
  FieldWriter writer(out);
  writer(kUserFollows, user);
  return out + outcome;
}

std::string take_user(std::string_view& bytes) {
  raft::ByteReader reader(bytes);
  constexpr std::uint64_t kZigzag = 1;  // of kUserFollows
  if (reader.varint() != kZigzag) return {};
  std::string user(reader.bytes());
  if (!reader.ok()) return {};
  bytes = reader.rest();
  return user;
}

}  // namespace kv
