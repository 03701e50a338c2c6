#include <fstream>

#include "libkv/etcd/log_reader.h"
#include "libkv/move/move.h"
#include "libraft/base/bytes.h"
#include "libraft/base/check.h"
#include "libraft/disk/crc32c.h"
#include "tests/fuzz/target.h"
#include "tests/support/temporary_directory.h"

namespace fuzz {
namespace {

std::string nested_field(std::uint64_t number, std::string_view bytes) {
  std::string field;
  raft::ByteWriter writer(field);
  writer.varint(number << 3U | 2U);
  writer.bytes(bytes);
  return field;
}

/// Returns a file whose only record is entry 1, with this request.
std::string etcd_log_with(const std::string& request) {
  const std::string entry = "\x18\x01" + nested_field(4, request);
  std::string record = "\x08\x02\x10";
  raft::ByteWriter(record).varint(raft::crc32c(entry));
  record += nested_field(3, entry);
  std::string file;
  raft::ByteWriter(file).u64(record.size());
  return file + record;
}

}  // namespace

/// A file of etcd's log, or one of the requests in it.
const Target kEtcdLogs{
    .name = "etcd_logs",
    .parse =
        [](std::string_view input) {
          if (const auto command = kv::move::command_of(input); command && *command) {
            const std::string encoded =
                kv::encode_command({}, 0, (*command)->operation, {}, (*command)->principal);
            static_cast<void>(kv::decode_command(encoded));
          }
          static const raft::testing::TemporaryDirectory kDirectory;
          const auto read = [](std::string_view file) {
            std::ofstream(kDirectory.path() + "/0000000000000000-0000000000000000.wal", std::ios::binary)
                << file;
            return kv::read_etcd_log(kDirectory.path(), 0, 0);
          };
          static_cast<void>(read(input));
          RAFT_CHECK(read(etcd_log_with(std::string(input))).value().entries.at(0).data == input);
        },
    .corpus =
        [] {
          const std::string put = nested_field(1, "key") + nested_field(2, "value");
          return std::vector<std::string>{
              etcd_log_with(nested_field(4, put)),
              nested_field(4, put) + nested_field(100, nested_field(2, "root")),
              nested_field(6, nested_field(2, nested_field(2, put))),
              nested_field(10, "\x08\x01\x10\x07\x18\x01"),
              nested_field(11, nested_field(1, "\x08\x07\x10\x05")),
              nested_field(1203,
                           nested_field(1, "role") + nested_field(2, "\x08\x02" + nested_field(2, "a")))};
        },
};

}  // namespace fuzz
