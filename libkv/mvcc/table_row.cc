#include "libkv/mvcc/table_row.h"

#include <algorithm>
#include <array>
#include <optional>

#include "libkv/mvcc/rows/record.h"
#include "libraft/base/checksum.h"

namespace kv {
namespace {

/// The tables whose keys begin with a number, which is the seed of the checksum.
constexpr std::array kNumberedTables = {kAlarmPrefix, kConfigurationPrefix, kLeasePrefix, kMemberPrefix};
constexpr std::array kNamedTables = {kAuthStateKey, kRolePrefix, kSessionPrefix, kUserPrefix};

bool is_intact_record(std::string_view key, std::string_view value) {
  const auto parsed = parse_key(key);
  if (!parsed) return false;
  return parsed->is_mark ? decode_mark(value).has_value()
                         : verify_record(parsed->revision, value).has_value();
}

std::optional<std::uint64_t> seed_of(std::string_view key) {
  const auto has_prefix = [&](std::string_view prefix) { return key.starts_with(prefix); };
  if (key == kCommandVersionKey) return 0;
  if (std::ranges::any_of(kNamedTables, has_prefix)) return raft::checksum(key);
  constexpr std::size_t kNumberEnd = kLeasePrefix.size() + 8;
  if (key.size() < kNumberEnd || std::ranges::none_of(kNumberedTables, has_prefix)) return std::nullopt;
  return raft::read_big_endian(key.substr(kLeasePrefix.size(), 8));
}

}  // namespace

TableRow close_row(std::string key, std::string value, std::uint64_t seed) {
  raft::ByteWriter(value).u64(raft::checksum(value, seed));
  return {std::move(key), std::move(value)};
}

TableRow close_row(std::string key, std::string value) {
  const std::uint64_t seed = raft::checksum(key);
  return close_row(std::move(key), std::move(value), seed);
}

raft::Result<raft::ByteReader> open_row(std::string_view value, std::uint64_t seed,
                                        std::uint8_t newest_version, const std::string& where) {
  const auto body = without_checksum(value, seed);
  if (!body) return raft::fail(raft::ErrorCode::kCorruption, where, "checksum mismatch");
  raft::ByteReader fields(*body);
  const std::uint8_t version = fields.u8();
  if (fields.ok() && (version == 0 || version > newest_version)) {
    return raft::fail(raft::ErrorCode::kMismatch, where, "row version " + std::to_string(version));
  }
  return fields;
}

bool is_intact_row(std::string_view key, std::string_view value) {
  if (key.starts_with(kRecordPrefix)) return is_intact_record(key, value);
  const auto seed = seed_of(key);
  return seed && !without_checksum(value, *seed).value_or("").empty();
}

std::string numbered_key(std::string_view prefix, std::uint64_t number) {
  std::string key(prefix);
  raft::append_big_endian(key, number);
  return key;
}

raft::Result<NumberedRow> open_numbered_row(std::string_view prefix, std::string_view key,
                                            std::string_view value, std::uint8_t newest_version) {
  if (key.size() != prefix.size() + 8) return malformed_row(std::string(prefix));
  const std::uint64_t number = raft::read_big_endian(key.substr(prefix.size()));
  std::string where = std::string(prefix) + std::to_string(number);
  ASSIGN_OR_RETURN(raft::ByteReader fields, open_row(value, number, newest_version, where));
  return NumberedRow{.number = number, .where = std::move(where), .fields = fields};
}

std::unexpected<raft::Error> malformed_row(const std::string& where) {
  return raft::fail(raft::ErrorCode::kCorruption, where, "malformed row");
}

}  // namespace kv
