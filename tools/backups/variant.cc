#include "tools/backups/variant.h"

#include <string_view>

#include "libkv/machine/command_version.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/snapshot/state_source.h"
#include "libkv/snapshot/stream_reader.h"
#include "libraft/base/checksum.h"
#include "libraft/base/durable_file.h"
#include "tools/common/files/atomic_file.h"

namespace tools {
namespace {

Outcome<std::unique_ptr<Input>> copy_to_file(Input& input, const std::string& work) {
  TRY(raft::create_directories_durably(work));
  const std::string path = work + "/backup";
  AtomicFile file(path);
  TRY(file.open());
  TRY(read_pieces(input, "reading", [&](std::string_view bytes) { return file.write(bytes); }));
  TRY(file.finish());
  return open_input(path);
}

}  // namespace

Outcome<std::string> read_variant(std::unique_ptr<Input>& input, const std::string& work) {
  TRY_ASSIGN(const kv::SnapshotHeader header, input->header());
  if (header.compacted != kv::kNeverCompacted) return std::string();
  if (input->bytes_total() == 0) {
    TRY_ASSIGN(input, copy_to_file(*input, work));
  }
  bool compresses = false;
  bool may_be_converted = false;
  std::uint64_t end_mark = 0;  // the checksum of the last row, which has the hash chain
  const auto row = [&](std::string_view key, std::string_view value) -> raft::Result<void> {
    if (key == kv::kCommandVersionKey)
      compresses = kv::decode_command_version(value).value_or(0) >= kv::kCompressionVersion;
    if (!key.starts_with(kv::kRecordPrefix)) return {};
    may_be_converted = may_be_converted || (compresses && kv::may_be_decompressed(key, value));
    end_mark = raft::checksum(value);
    return {};
  };
  kv::StreamReader reader({.row = row}, kv::FileChecksum::kAllowed);
  TRY(read_pieces(*input, "reading",
                  [&](std::string_view bytes) { return outcome_in(*input, reader.push(bytes)); }));
  TRY(input->rewind());
  return may_be_converted ? " " + std::to_string(end_mark) : std::string();
}

}  // namespace tools
