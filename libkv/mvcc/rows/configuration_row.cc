#include "libkv/mvcc/rows/configuration_row.h"

#include "libkv/mvcc/rows/record.h"
#include "libkv/mvcc/store.h"
#include "libraft/base/check.h"

namespace kv {
namespace {

constexpr std::uint8_t kConfigurationRowVersion = 1;

}  // namespace

std::string configuration_key(raft::Index index) {
  return numbered_key(kConfigurationPrefix, index.value());
}

TableRow configuration_row(const raft::Configuration& configuration) {
  RAFT_CHECK(configuration.index.value() > 0);
  std::string value;
  raft::ByteWriter writer(value);
  writer.u8(kConfigurationRowVersion);
  writer.bytes(raft::encode_membership(configuration.members));
  return close_row(configuration_key(configuration.index), std::move(value), configuration.index.value());
}

raft::Result<raft::Configuration> decode_configuration(std::string_view key, std::string_view value) {
  ASSIGN_OR_RETURN(NumberedRow row,
                   open_numbered_row(kConfigurationPrefix, key, value, kConfigurationRowVersion));
  const std::string_view membership = row.fields.bytes();
  if (!row.fields.done()) return malformed_row(row.where);
  ASSIGN_OR_RETURN(raft::Membership members, raft::decode_membership(membership));
  return raft::Configuration{.index = raft::Index(row.number), .members = std::move(members)};
}

raft::Result<raft::Configuration> load_configuration(const Store& store) {
  ASSIGN_OR_RETURN(const auto rows, store.rows(kConfigurationPrefix));
  if (rows.empty()) return raft::Configuration();
  return decode_configuration(rows.back().first, rows.back().second);
}

}  // namespace kv
