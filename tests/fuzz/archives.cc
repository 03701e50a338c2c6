#include <zstd.h>

#include <algorithm>

#include "libkv/backup/markers.h"
#include "libkv/backup/remote_plan.h"
#include "libkv/backup/retention.h"
#include "libkv/backup/segment.h"
#include "libraft/base/checksum.h"
#include "tests/fuzz/target.h"

namespace fuzz {
namespace {

const kv::backup::SegmentId kSegment{.cluster = 1, .first = raft::Index(5), .member = 2};

/// Decodes the entries in a zstd frame, as if its checksum was correct.
void read_run(std::string_view data) {
  const auto stated = ZSTD_getFrameContentSize(data.data(), data.size());
  static_cast<void>(kv::backup::decode_run(
      {.first = raft::Index(5),
       .count = 3,
       .bytes = static_cast<std::uint32_t>(std::min<std::size_t>(stated, kv::backup::kRunBytes)),
       .compressed = static_cast<std::uint32_t>(data.size()),
       .data_checksum = raft::checksum(data)},
      data));
}

std::string compress(std::string_view bytes) {
  std::string out(ZSTD_compressBound(bytes.size()), '\0');
  out.resize(ZSTD_compress(out.data(), out.size(), bytes.data(), bytes.size(), 1));
  return out;
}

}  // namespace

/// The archive of a log (libkv/backup/FORMAT.md).
const Target kArchives{
    .name = "archives",
    .parse =
        [](std::string_view input) {
          static_cast<void>(kv::backup::parse_segment_name(input));
          static_cast<void>(kv::backup::check_segment_header(kSegment, input));
          static_cast<void>(kv::backup::decode_run_head(kSegment, input));
          const kv::backup::Catalog listed = kv::backup::parse_listing(input);
          static_cast<void>(kv::backup::describe_periods(listed));
          static_cast<void>(kv::backup::choose_backups(listed, {}));
          static_cast<void>(kv::backup::expired_files(listed, kv::backup::expiry_cutoff(listed, 14)));
          const kv::backup::History newest = kv::backup::newest_history(listed);
          static_cast<void>(kv::backup::current_keys(listed, newest));
          static_cast<void>(kv::backup::plan_markers(listed, newest, kv::backup::kNoKey));
          static_cast<void>(kv::backup::plan_retention(listed.keep_markers, 1, 14));
          read_run(input);
          read_run(compress(input));
        },
    .corpus =
        [] {
          std::vector<raft::Entry> entries;
          for (std::uint64_t index = 5; index < 8; ++index) {
            entries.push_back({.index = raft::Index(index),
                               .term = raft::Term(2),
                               .type = raft::EntryType::kCommand,
                               .payload = std::make_shared<const std::string>("payload"),
                               .time = index});
          }
          const std::string run = kv::backup::encode_run(kSegment, entries);
          const std::string data = run.substr(kv::backup::kRunHeadBytes);
          std::string raw(ZSTD_getFrameContentSize(data.data(), data.size()), '\0');
          ZSTD_decompress(raw.data(), raw.size(), data.data(), data.size());
          return std::vector<std::string>{
              kv::backup::segment_name(kSegment),
              kv::backup::encode_segment_header(kSegment),
              run.substr(0, kv::backup::kRunHeadBytes),
              data,
              raw,
              "5 2026-12-17T020000Z-c1-10-9.snap.5.age\n80 log/c1-11-12-1797472801000.kvlog.80\n",
              "5 2026-12-17T020000Z-c1-10-9-2-7f-1797472800500.snap.5.age\n"
              "80 log/c1-11-12-1797472801000-2-7f-a1-b2-1797472800000.kvlog.e4.80.age\n"};
        },
};

}  // namespace fuzz
