// Verifies a snapshot of kvd or etcd, and prints its status.
#pragma once

#include <cstddef>
#include <cstdint>
#include <iosfwd>
#include <string>
#include <string_view>

#include "libkv/etcd/bbolt/format.h"
#include "libkv/snapshot/digest.h"
#include "libkv/snapshot/stream_reader.h"
#include "tools/backups/summary.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/output/format.h"

namespace tools {

/// Recognises the format, and verifies what a restore verifies. Of a snapshot of etcd, only the checksum at
/// its end is verified. Thread: one.
class SnapshotVerifier {
 public:
  Outcome<void> push(std::string_view bytes) {
    if (bytes.empty()) return {};
    // If it is neither, the error of kvd's reader says so.
    if (bytes_ == 0) is_etcd_ = kv::bbolt::decode_meta_page(bytes).has_value();
    bytes_ += bytes.size();
    if (!is_etcd_) return outcome_of(reader_.push(bytes));
    checksum_ += bytes;
    if (checksum_.size() > kv::kDigestBytes) {
      const std::size_t before = checksum_.size() - kv::kDigestBytes;
      digest_.update(std::string_view(checksum_).substr(0, before));
      checksum_.erase(0, before);
    }
    return {};
  }

  /// Has to be called after the last byte. The result describes the state only for kvd's format.
  Outcome<kv::EndMark> finish() {
    if (!is_etcd_) {
      TRY(reader_.finish());
      TRY_ASSIGN(auto verdict, history_.finish(*reader_.header()));
      TRY_ASSIGN(const kv::StoreMetadata found, std::move(verdict));
      return found.mark;
    }
    if (digest_.value() != checksum_)
      return refuse(kExitData, "the checksum at the end of the snapshot is wrong");
    return kv::EndMark();
  }

  [[nodiscard]] bool is_etcd() const { return is_etcd_; }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

 private:
  bool is_etcd_ = false;
  std::uint64_t bytes_ = 0;
  HistoryVerifier history_;
  kv::StreamReader reader_{history_.visitor(), kv::FileChecksum::kAllowed};
  kv::Digest digest_;     // of all bytes of an etcd snapshot except `checksum_`
  std::string checksum_;  // the last bytes, which are the checksum if nothing follows
};

/// Verifies the snapshot in the file `path`, or in `in` if that is "-". Prints the same information as
/// etcdutl 3.5. With `follows_etcd`, text also has the storage version, as since 3.6.
Outcome<void> print_snapshot_status(const std::string& path, std::istream& in, std::ostream& out,
                                    Format format, bool follows_etcd);

/// Fails with kExitCantCreate if `path` has other data than a snapshot, or a higher revision. So neither a
/// member that is behind, nor the empty store of a reinstalled machine, replaces a good backup. A restored
/// cluster has higher revisions.
Outcome<void> check_replaceable(const std::string& path, std::int64_t revision);

}  // namespace tools
