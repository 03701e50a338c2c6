#include "libkv/machine/command_version.h"

#include "libkv/mvcc/rows/record.h"
#include "libkv/mvcc/store.h"

namespace kv {
namespace {

constexpr std::uint8_t kVersionRowVersion = 1;

}  // namespace

TableRow command_version_row(std::uint32_t version) {
  std::string value;
  raft::ByteWriter writer(value);
  writer.u8(kVersionRowVersion);
  writer.u32(version);
  return close_row(std::string(kCommandVersionKey), std::move(value), 0);
}

raft::Result<std::uint32_t> decode_command_version(std::string_view value) {
  const std::string where(kCommandVersionKey);
  if (!value.empty() && static_cast<std::uint8_t>(value.front()) != kVersionRowVersion) {
    return raft::fail(raft::ErrorCode::kMismatch, where, "a row of a newer version");
  }
  ASSIGN_OR_RETURN(raft::ByteReader fields, open_row(value, 0, kVersionRowVersion, where));
  const std::uint32_t version = fields.u32();
  if (!fields.done()) return malformed_row(where);
  return version;
}

raft::Result<std::uint32_t> load_command_version(const Store& store) {
  ASSIGN_OR_RETURN(const auto rows, store.rows(kCommandVersionKey));
  if (rows.empty()) return kBaseVersion;
  return decode_command_version(rows.front().second);
}

raft::Result<void> check_supported(std::uint32_t version, std::uint32_t known) {
  if (version <= known) return {};
  return raft::fail(raft::ErrorCode::kMismatch, "this version of kvd",
                    "supports command versions up to " + std::to_string(known) + ", but the cluster uses " +
                        std::to_string(version) + "; install the version that the other members run");
}

}  // namespace kv
