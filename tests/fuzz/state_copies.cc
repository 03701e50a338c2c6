#include <utility>

#include "libkv/snapshot/copy/copy_format.h"
#include "libraft/base/bytes.h"
#include "libraft/disk/crc32c.h"
#include "libraft/disk/table_blocks.h"
#include "tests/fuzz/target.h"
#include "tests/support/memory_env.h"
#include "tests/unit/machine/copy_fixture.h"

namespace fuzz {
namespace {

struct SampleCopy {
  raft::EntryId last;
  kv::copying::Chunks chunks;  ///< the header, the first generation, its first table, and so on
};

const SampleCopy& sample_copy() {
  static const SampleCopy sample = [] {
    const std::unique_ptr<leveldb::Env> env(leveldb::NewMemEnv(leveldb::Env::Default()));
    const auto sender = kv::copying::open_member(*env);
    kv::copying::populate(*sender, 3);
    return SampleCopy{sender->applied(),
                      kv::copying::chunks_of(*sender->open_snapshot_for_member().value(), 1U << 20U).value()};
  }();
  RAFT_CHECK(sample.chunks.front().starts_with(kv::kCopyPrelude));
  return sample;
}

/// Corrects the CRCs of a table with one data block.
std::string with_table_checksums(std::string table) {
  if (table.size() < raft::kTableFooterBytes) return table;
  const std::uint64_t footer = table.size() - raft::kTableFooterBytes;
  raft::ByteReader handles(std::string_view(table).substr(footer));
  std::uint64_t begin = 0;
  for (const std::uint64_t end :
       {raft::read_handle(handles).offset, raft::read_handle(handles).offset, footer}) {
    if (end > footer || end < begin + raft::kTrailerBytes) break;
    std::string crc;
    raft::ByteWriter(crc).u32(raft::mask_crc(raft::crc32c(table.substr(begin, end - 4 - begin))));
    table.replace(end - 4, 4, crc);
    begin = end;
  }
  return table;
}

}  // namespace

/// An input replaces one part of a valid copy: as it is, and with correct checksums.
const Target kStateCopies{
    .name = "state_copies",
    .parse =
        [](std::string_view input) {
          const std::string prelude(kv::kCopyPrelude);
          const std::string bytes(input);
          const std::pair<std::size_t, std::string> parts[] = {{0, prelude + bytes},
                                                               {0, prelude + kv::copy_frame(input)},
                                                               {1, kv::copy_frame(input)},
                                                               {2, with_table_checksums(bytes)}};
          const std::unique_ptr<leveldb::Env> env(leveldb::NewMemEnv(leveldb::Env::Default()));
          const auto receiver = kv::copying::open_member(*env);
          raft::TransferId transfer = 0;
          for (const auto& [position, part] : parts) {
            SampleCopy copy = sample_copy();
            copy.chunks[position] = part;
            const auto installed = kv::copying::install_chunks(*receiver, copy.last, copy.chunks, ++transfer);
            RAFT_CHECK(installed ? receiver->view().keys() == 3
                                 : installed.error().code != raft::ErrorCode::kIo);
          }
        },
    .corpus =
        [] {
          const kv::copying::Chunks& chunks = sample_copy().chunks;
          const std::string header = chunks[0].substr(kv::kCopyPrelude.size());
          return std::vector<std::string>{header, header.substr(kv::kCopyFrameHeadBytes),
                                          chunks[1].substr(kv::kCopyFrameHeadBytes), chunks[2]};
        },
};

}  // namespace fuzz
