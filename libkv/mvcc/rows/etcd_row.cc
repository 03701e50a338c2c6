#include "libkv/mvcc/rows/etcd_row.h"

#include "libraft/base/bytes.h"

namespace kv {
namespace {

/// Protobuf's tags for the fields of mvccpb.KeyValue: field number << 3 | wire type.
enum Tag : char { kKey = 0x0a, kCreate = 0x10, kMod = 0x18, kVersion = 0x20, kValue = 0x2a, kLease = 0x30 };

void append_bytes(std::string& out, Tag tag, std::string_view bytes) {
  if (bytes.empty()) return;
  out += static_cast<char>(tag);
  raft::ByteWriter(out).bytes(bytes);
}

void append_number(std::string& out, Tag tag, std::int64_t number) {
  if (number == 0) return;
  out += static_cast<char>(tag);
  raft::ByteWriter(out).varint(static_cast<std::uint64_t>(number));
}

}  // namespace

void append_etcd_key(std::string& out, const Revision& revision, bool deleted) {
  raft::append_big_endian(out, static_cast<std::uint64_t>(revision.main));
  out += '_';
  raft::append_big_endian(out, static_cast<std::uint64_t>(revision.sub));
  if (deleted) out += 't';
}

raft::Result<EtcdKey> decode_etcd_key(std::string_view key) {
  constexpr std::size_t kBytes = 8 + 1 + 8;
  const auto corrupt = [](const char* what) {
    return raft::fail(raft::ErrorCode::kCorruption, "a revision of etcd", what);
  };
  const bool deleted = key.size() == kBytes + 1 && key.back() == 't';
  if ((key.size() != kBytes && !deleted) || key[8] != '_') return corrupt("has an invalid form");
  const std::uint64_t main = raft::read_big_endian(key);
  const std::uint64_t sub = raft::read_big_endian(key.substr(9));
  if (main > static_cast<std::uint64_t>(INT64_MAX) || sub > UINT32_MAX) return corrupt("is out of range");
  const Revision revision{.main = static_cast<std::int64_t>(main), .sub = static_cast<std::uint32_t>(sub)};
  return EtcdKey{.revision = revision, .deleted = deleted};
}

void append_etcd_value(std::string& out, const Revision& revision, const Record& record) {
  append_bytes(out, kKey, record.key);
  if (record.deleted) return;
  append_number(out, kCreate, record.create);
  append_number(out, kMod, revision.main);
  append_number(out, kVersion, record.version);
  append_bytes(out, kValue, record.value);
  append_number(out, kLease, record.lease);
}

}  // namespace kv
