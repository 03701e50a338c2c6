#include "tools/backups/version_check.h"

#include <xxhash.h>

#include <algorithm>
#include <array>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cstring>
#include <string>
#include <utility>
#include <vector>

#include "libraft/base/check.h"
#include "tools/common/files/spool.h"

namespace tools {
namespace {

constexpr unsigned kPartitionBits = 6;
constexpr std::size_t kPartitionCount = 1U << kPartitionBits;
/// The records of a partition are written and read in chunks of this many.
constexpr std::size_t kChunkRecords = 512;
/// Each pass keeps this much in memory before it creates a temporary file.
constexpr std::size_t kUnwrittenBytesMax = 4U << 20U;

using KeyHash = std::pair<std::uint64_t, std::uint64_t>;

/// What the check needs of a record. It is written to the temporary file as it is.
struct KeyVersion {
  std::uint64_t hash_low;
  std::uint64_t hash_high;
  std::int64_t main;
  std::int64_t create;
  std::int64_t version;
  std::uint32_t sub;
  std::uint32_t deleted;
};

}  // namespace

/// Checks all records, or those of one partition of the pass above.
class VersionCheck::Pass {
 public:
  /// `shift` is the number of bits of the hash that the passes above have used.
  Pass(std::int64_t compacted, std::size_t keys_max, unsigned shift)
      : compacted_(compacted), keys_max_(keys_max), shift_(shift) {}

  void add(const KeyVersion& next) {
    const KeyHash key{next.hash_low, next.hash_high};
    const auto known = keys_.size() < keys_max_ ? keys_.try_emplace(key).first : keys_.find(key);
    if (known == keys_.end()) return set_aside(next);
    Newest& before = known->second;
    const bool follows = next.deleted != 0 ||
                         (before.exists ? next.create == before.create && next.version == before.version + 1
                                        : next.create == next.main && next.version == 1);
    if (!follows && next.main > compacted_) note_wrong({.main = next.main, .sub = next.sub});
    if (before.exists) --findings_.live_keys;
    before = {.create = next.create, .version = next.version, .exists = next.deleted == 0};
    if (before.exists) ++findings_.live_keys;
  }

  Outcome<Findings> finish() {
    keys_ = decltype(keys_)();
    for (const Partition& partition : partitions_) {
      if (partition.chunks.empty() && partition.rest.empty()) continue;
      Pass below(compacted_, keys_max_, shift_ + kPartitionBits);
      below.keys_.reserve(std::min(keys_max_, (partition.chunks.size() + 1) * kChunkRecords));
      for (const std::uint64_t offset : partition.chunks) {
        TRY_ASSIGN(const std::string chunk, spool_.read(offset, kChunkBytes));
        below.add_all(chunk);
      }
      below.add_all(partition.rest);
      TRY_ASSIGN(const Findings found, below.finish());
      findings_.live_keys += found.live_keys;
      if (found.first_wrong) note_wrong(*found.first_wrong);
    }
    return findings_;
  }

 private:
  static constexpr std::size_t kChunkBytes = kChunkRecords * sizeof(KeyVersion);

  struct FirstWord {
    std::size_t operator()(const KeyHash& key) const { return static_cast<std::size_t>(key.first); }
  };
  struct Newest {
    std::int64_t create = 0;
    std::int64_t version = 0;
    bool exists = false;
  };
  struct Partition {
    std::vector<std::uint64_t> chunks;  // their offsets in the spool
    std::string rest;
  };

  void set_aside(const KeyVersion& one) {
    RAFT_CHECK(shift_ < 64);
    Partition& partition = partitions_.at((one.hash_high >> shift_) % kPartitionCount);
    partition.rest.append(reinterpret_cast<const char*>(&one), sizeof one);
    if (partition.rest.size() < kChunkBytes) return;
    partition.chunks.push_back(spool_.append(partition.rest));
    partition.rest.clear();
  }

  void add_all(std::string_view records) {
    for (KeyVersion one{}; records.size() >= sizeof one; records.remove_prefix(sizeof one)) {
      std::memcpy(&one, records.data(), sizeof one);
      add(one);
    }
  }

  void note_wrong(const kv::Revision& revision) {
    if (!findings_.first_wrong || revision < *findings_.first_wrong) findings_.first_wrong = revision;
  }

  const std::int64_t compacted_;
  const std::size_t keys_max_;
  const unsigned shift_;
  boost::unordered_flat_map<KeyHash, Newest, FirstWord> keys_;
  std::array<Partition, kPartitionCount> partitions_;
  Spool spool_{kUnwrittenBytesMax};
  Findings findings_;
};

VersionCheck::VersionCheck(std::int64_t compacted, std::size_t keys_max)
    : pass_(std::make_unique<Pass>(compacted, keys_max, 0)) {}

VersionCheck::~VersionCheck() = default;

void VersionCheck::add(const kv::Revision& revision, const kv::Record& record) {
  const XXH128_hash_t hash = XXH3_128bits(record.key.data(), record.key.size());
  pass_->add({.hash_low = hash.low64,
              .hash_high = hash.high64,
              .main = revision.main,
              .create = record.create,
              .version = record.version,
              .sub = revision.sub,
              .deleted = record.deleted ? 1U : 0U});
}

Outcome<VersionCheck::Findings> VersionCheck::finish() {
  return pass_->finish();
}

}  // namespace tools
