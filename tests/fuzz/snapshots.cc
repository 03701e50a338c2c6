#include <zstd.h>

#include <algorithm>

#include "libkv/salvage/state_salvager.h"
#include "libkv/snapshot/format.h"
#include "libkv/snapshot/state_sink.h"
#include "libraft/base/bytes.h"
#include "libraft/base/checksum.h"
#include "tests/fuzz/sample_state.h"
#include "tests/fuzz/target.h"
#include "tests/support/memory_env.h"

namespace fuzz {
namespace {

const kv::SnapshotHeader kSnapshotHeader{
    .cluster_id = kv::kCluster, .last = {raft::Index(4), raft::Term(2)}, .revision = 3};

/// Reads a snapshot as a member does that receives it, and as `kvsnap restore` does.
void read_snapshot(std::string_view input) {
  const std::unique_ptr<leveldb::Env> env(leveldb::NewMemEnv(leveldb::Env::Default()));
  for (const auto& rewriter : {std::optional<kv::SnapshotRewriter>(), {kv::SnapshotRewriter{.bump = 5}}}) {
    kv::StateSink sink({.env = env.get(),
                        .path = "/state",
                        .cluster_id = kv::kCluster,
                        .value_cache_bytes = 1U << 20U,
                        .file_checksum = kv::FileChecksum::kAllowed,
                        .rewriter = rewriter});
    if (sink.write(input)) static_cast<void>(sink.finish());
  }
}

/// Reads a damaged snapshot as `kvsnap salvage` does. What it writes must be a valid snapshot.
void salvage_snapshot(std::string_view input) {
  const kv::ReadFileAt file = [&](std::uint64_t offset, std::size_t bytes) {
    return std::string(input.substr(std::min<std::uint64_t>(offset, input.size()), bytes));
  };
  kv::StateSalvager salvager({.read = [&](const kv::DamagedStateVisitor& visit) -> raft::Result<void> {
                                RETURN_IF_ERROR(kv::read_damaged_snapshot(file, visit));
                                return {};
                              },
                              .header = *kv::read_intact_header(file)});
  if (!salvager.survey()) return;
  const std::unique_ptr<leveldb::Env> env(leveldb::NewMemEnv(leveldb::Env::Default()));
  const std::uint64_t cluster = kv::read_intact_header(file)->value_or(kv::SnapshotHeader()).cluster_id;
  kv::StateSink sink(
      {.env = env.get(), .path = "/state", .cluster_id = cluster, .value_cache_bytes = 1U << 20U});
  EXPECT_TRUE(salvager.write([&](std::string_view bytes) { return sink.write(bytes); }));
  const auto valid = sink.finish();
  EXPECT_TRUE(valid) << valid.error().text();
}

/// Returns a snapshot that begins with a block whose checksum is correct.
std::string snapshot_with_block(std::size_t row_bytes, std::string_view compressed) {
  std::string out = kv::encode_header(kSnapshotHeader);
  raft::ByteWriter writer(out);
  writer.u8(static_cast<std::uint8_t>(kv::Tag::kBlock));
  writer.u32(static_cast<std::uint32_t>(row_bytes));
  writer.u32(static_cast<std::uint32_t>(compressed.size()));
  writer.u64(kv::block_checksum(0, compressed));
  return out.append(compressed);
}

std::string compressed_rows(std::string_view rows) {
  std::string out(ZSTD_compressBound(rows.size()), '\0');
  out.resize(ZSTD_compress(out.data(), out.size(), rows.data(), rows.size(), 1));
  return out;
}

}  // namespace

/// Snapshots from other members and from backups. Most changes are detected by a checksum, so an input is
/// also read as the header, as the compressed rows and as the rows of a snapshot whose checksums are correct.
const Target kSnapshots{
    .name = "snapshots",
    .parse =
        [](std::string_view input) {
          read_snapshot(input);
          const std::string prelude = kv::encode_header(kSnapshotHeader).substr(0, kv::kPreludeBytes);
          std::string header(input);
          raft::ByteWriter(header).u64(raft::checksum(prelude + header));
          static_cast<void>(kv::decode_header(prelude, header));
          const auto row_bytes = ZSTD_getFrameContentSize(input.data(), input.size());
          read_snapshot(snapshot_with_block(std::min<std::size_t>(row_bytes, kv::kBlockBytesMax), input));
          const std::string with_rows = snapshot_with_block(input.size(), compressed_rows(input));
          read_snapshot(with_rows);
          salvage_snapshot(with_rows);
        },
    .corpus =
        [] {
          SampleState state;
          std::string rows;
          raft::ByteWriter writer(rows);
          kv::StreamReader reader({.header = {}, .row = [&](std::string_view key, std::string_view value) {
                                     writer.bytes(key);
                                     writer.bytes(value);
                                     return raft::Result<void>();
                                   }});
          const std::string snapshot = state.snapshot();
          EXPECT_TRUE(reader.push(snapshot));
          const std::string header = kv::encode_header(kSnapshotHeader);
          return std::vector<std::string>{
              snapshot, rows, compressed_rows(rows),
              header.substr(kv::kPreludeBytes, header.size() - kv::kPreludeBytes - kv::kChecksumBytes)};
        },
};

}  // namespace fuzz
