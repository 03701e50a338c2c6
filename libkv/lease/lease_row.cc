#include "libkv/lease/lease_row.h"

#include "libkv/mvcc/rows/record.h"

namespace kv {
namespace {

constexpr std::uint8_t kLeaseRowVersion = 1;

}  // namespace

std::string lease_key(std::int64_t id) {
  return numbered_key(kLeasePrefix, static_cast<std::uint64_t>(id));
}

TableRow lease_row(const LeaseInfo& lease) {
  std::string value;
  raft::ByteWriter writer(value);
  writer.u8(kLeaseRowVersion);
  writer.varint(static_cast<std::uint64_t>(lease.ttl));
  writer.varint(static_cast<std::uint64_t>(lease.remaining));
  return close_row(lease_key(lease.id), std::move(value), static_cast<std::uint64_t>(lease.id));
}

raft::Result<LeaseInfo> decode_lease(std::string_view key, std::string_view value) {
  ASSIGN_OR_RETURN(NumberedRow row, open_numbered_row(kLeasePrefix, key, value, kLeaseRowVersion));
  LeaseInfo lease{.id = static_cast<std::int64_t>(row.number)};
  lease.ttl = static_cast<std::int64_t>(row.fields.varint());
  lease.remaining = static_cast<std::int64_t>(row.fields.varint());
  if (!row.fields.done()) return malformed_row(row.where);
  return lease;
}

}  // namespace kv
