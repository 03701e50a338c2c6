// Writes many keys in batches, several of them at the same time.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <unordered_set>
#include <vector>

#include "libkv/api/proto/rpc.pb.h"
#include "libraft/base/worker.h"
#include "tools/common/cli/outcome.h"
#include "tools/kvctl/transfer/batch_splitter.h"
#include "tools/kvctl/transfer/import_line.h"

namespace tools::kvctl {

enum class ImportMode {
  kOverwrite,
  kOverwriteSafely,  ///< fails with kExitConflict at a key that would lose its lease, if the user may read it
  kCreate,           ///< keys that exist are not changed
};

struct ImportCounts {
  std::uint64_t written = 0;
  std::uint64_t unchanged = 0;  ///< kCreate: keys that already had the same value
  std::uint64_t skipped = 0;    ///< kCreate: keys that had a different value, which was kept
  std::string first_skipped;    ///< one of these keys
};

/// Writes keys in transactions. If a key is added more than once, its last value is written last. add() and
/// finish() are called from one thread; `send` is called from several threads at the same time.
/// The destructor waits for the batches in progress, and discards the others.
class Importer {
 public:
  using Send = std::function<Outcome<etcdserverpb::TxnResponse>(const etcdserverpb::TxnRequest&)>;
  /// Gets the TTL for the ID of each lease.
  using Grant = std::function<Outcome<void>(const std::map<std::int64_t, std::int64_t>&)>;

  static constexpr std::size_t kBatchesInFlightMax = 16;
  /// A batch with a single value can exceed kBatchBytesMax.
  static constexpr std::size_t kBytesInFlightMax = kBatchesInFlightMax * kBatchBytesMax;

  /// `grant` creates the leases that do not exist. Lines must have no lease without it.
  Importer(ImportMode mode, Send send, Grant grant = {});

  /// Blocks while too many batches are in progress. After a batch has failed, returns its failure, and
  /// nothing more is sent.
  Outcome<void> add(ImportLine line, std::size_t line_number);
  /// Sends the last batch and waits for all batches.
  Outcome<ImportCounts> finish();
  /// The counts so far. Thread-safe.
  [[nodiscard]] ImportCounts counts() const;

 private:
  struct Batch {
    std::vector<ImportLine> lines;
    std::size_t bytes = 0;
    std::size_t first_line = 0;
    std::size_t last_line = 0;
  };

  Outcome<void> enqueue_batch();
  Outcome<void> wait_until_idle();
  Outcome<void> send(std::span<const ImportLine> part);
  Outcome<ImportCounts> overwrite(std::span<const ImportLine> part) const;
  Outcome<ImportCounts> create(std::span<const ImportLine> part) const;
  void write(const Batch& batch);

  const ImportMode mode_;
  const Send send_;
  const Grant grant_;
  BatchSplitter splitter_;
  Batch current_batch_;  // used only by the thread that calls add()
  std::unordered_set<std::string>
      unwritten_keys_;  // keys in current_batch_ and in all batches in progress; used only by that thread

  mutable std::mutex mutex_;  // guards the members below
  std::condition_variable changed_;
  std::size_t batches_in_flight_ = 0;  // includes those that wait for a thread
  std::size_t bytes_in_flight_ = 0;
  std::optional<Failure> failure_;
  ImportCounts counts_;

  raft::Worker worker_{{.name = "import", .threads_max = kBatchesInFlightMax}};  // last: uses all the others
};

}  // namespace tools::kvctl
