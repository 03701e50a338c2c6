// Verifies a snapshot while it is received or read from beginning to end.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "libkv/mvcc/rows/recover.h"
#include "libkv/snapshot/digest.h"
#include "libkv/snapshot/stream_reader.h"
#include "tools/common/cli/outcome.h"

namespace tools::kvctl {

enum class SnapshotFormat : std::uint8_t { kUnknown, kKvd, kEtcd };

/// Recognises the format, and verifies what a restore verifies. Of a snapshot of etcd, only the checksum at
/// its end is verified. Thread: one.
class SnapshotVerifier {
 public:
  Outcome<void> push(std::string_view bytes);
  /// Has to be called after the last byte.
  Outcome<void> finish();

  /// kUnknown until push() was called.
  [[nodiscard]] SnapshotFormat format() const { return format_; }
  /// Describes the state. Only for kvd's format.
  [[nodiscard]] const kv::EndMark& mark() const { return mark_; }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

 private:
  raft::Result<void> row(std::string_view key, std::string_view value);

  SnapshotFormat format_ = SnapshotFormat::kUnknown;
  std::uint64_t bytes_ = 0;
  kv::EndMark mark_;
  kv::NodePool pool_;
  kv::KeyIndex index_{pool_};
  std::optional<kv::Recovery> history_;
  kv::StreamReader reader_{
      {.header = {}, .row = [this](std::string_view key, std::string_view value) { return row(key, value); }},
      kv::FileChecksum::kAllowed};
  kv::Digest digest_;     // of all bytes of an etcd snapshot except `checksum_`
  std::string checksum_;  // the last bytes, which are the checksum if nothing follows
};

}  // namespace tools::kvctl
