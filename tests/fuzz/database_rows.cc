#include "libkv/auth/auth_rows.h"
#include "libkv/lease/lease_row.h"
#include "libkv/machine/command_version.h"
#include "libkv/machine/tables/member_table.h"
#include "libkv/mvcc/rows/compressed_value.h"
#include "libkv/mvcc/rows/configuration_row.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/mvcc/storage/catalog.h"
#include "libkv/mvcc/storage/row_batch.h"
#include "libkv/session/session_table.h"
#include "libraft/base/bytes.h"
#include "tests/fuzz/target.h"

namespace fuzz {
namespace {

std::string joined_row(const kv::TableRow& row) {
  std::string out;
  raft::ByteWriter(out).bytes(row.first);
  return out + row.second;
}

/// Reads a value as each row about generations, with the checksum that it needs.
void read_generation_rows(std::string_view value) {
  const std::string body(value.substr(0, value.size() - sizeof(std::uint64_t)));
  const std::string key = kv::numbered_key(kv::kCatalogPrefix, 1);
  static_cast<void>(kv::decode_catalog(kv::close_row(std::string(kv::kCatalogPrefix), body).second));
  static_cast<void>(kv::decode_journal(key, kv::close_row(key, body).second));
  static_cast<void>(kv::GenerationUsage().add_row(key, kv::close_row(key, body, 1).second));
}

}  // namespace

/// The rows of the state, which members also receive from each other in snapshots. An input is the length of
/// the key, the key and the value.
const Target kDatabaseRows{
    .name = "database_rows",
    .parse =
        [](std::string_view input) {
          raft::ByteReader reader(input);
          const std::string_view key = reader.bytes();
          const std::string_view value = reader.rest();
          static_cast<void>(kv::decode_user(key, value));
          static_cast<void>(kv::decode_role(key, value));
          static_cast<void>(kv::decode_auth_state(value));
          static_cast<void>(kv::decode_lease(key, value));
          static_cast<void>(kv::decode_member(key, value));
          static_cast<void>(kv::decode_session(key, value));
          static_cast<void>(kv::decode_session_horizon(value));
          static_cast<void>(kv::decode_command_version(value));
          static_cast<void>(kv::decode_configuration(key, value));
          read_generation_rows(value);
          static_cast<void>(kv::decode_mark(value));
          static_cast<void>(kv::plain_row_bytes(value));
          std::string plain(kv::decompressed_size(value), '\0');
          static_cast<void>(kv::decompress_value(value, plain));
          if (const auto parsed = kv::parse_key(key))
            static_cast<void>(kv::decode_record(parsed->revision, value));
        },
    .corpus =
        [] {
          const kv::Revision revision{.main = 5, .sub = 1};
          std::string record;
          kv::encode_record(revision, {.key = "key", .value = "value"}, record);
          const std::string compressed = kv::compress_value(std::string(1100, 'v'), kv::ValueEncoding::kLz4);
          std::string compressed_record;
          kv::encode_record(revision, {.key = "key", .value = {}, .compressed = compressed},
                            compressed_record);
          kv::RowBatch batch;
          batch.put("l/1", "lease");
          batch.remove(kv::record_key(revision), 10);
          const kv::Generation generation{.number = 1, .first = "r/"};
          generation.usage->mark_dead(kv::record_key(revision), 10);
          return std::vector<std::string>{
              joined_row(kv::catalog_row(kv::mark_key(5, 1), {generation})),
              joined_row(*generation.usage->take_changed_row(1)),
              joined_row(kv::journal_row(kv::mark_key(5, 1), batch.changes)),
              joined_row({kv::record_key(revision), record}),
              joined_row({kv::record_key(revision), compressed_record}),
              joined_row({"", compressed}),
              joined_row({kv::mark_key(5, 1), kv::encode_mark({})}),
              joined_row(
                  kv::user_row({.name = "alice", .password_hash = "hash", .roles = {"admin", "reader"}})),
              joined_row(kv::role_row(
                  {.name = "admin", .permissions = {{kv::PermissionType::kReadWrite, "a", "b"}}})),
              joined_row(kv::session_row({.session = {.opened_index = 5, .nonce = 6}, .result = "result"})),
              joined_row(kv::member_row({.id = raft::NodeId(1), .name = "a", .peer_urls = {"http://a:1"}})),
              joined_row(kv::configuration_row(
                  {.index = raft::Index(1), .members = {.voters = {raft::NodeId(1), raft::NodeId(2)}}}))};
        },
};

}  // namespace fuzz
