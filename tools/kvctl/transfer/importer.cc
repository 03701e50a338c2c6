#include "tools/kvctl/transfer/importer.h"

#include <utility>

#include "libkv/client/txn.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;

/// Returns a transaction that writes all `lines` if none of their keys exist, and otherwise reads all of
/// these keys.
TxnRequest create_request(const std::vector<const ImportLine*>& lines) {
  Txn txn;
  for (const ImportLine* line : lines) {
    txn.when(version_of(line->key) == 0).then(put_op(line->key, line->value, line->lease));
    txn.otherwise(get_op({line->key}));
  }
  return std::move(txn.request);
}

/// Counts the lines whose keys exist, and removes them from `lines`.
void remove_existing(const TxnResponse& response, std::vector<const ImportLine*>& lines,
                     ImportCounts& counts) {
  std::vector<const ImportLine*> absent;
  for (std::size_t i = 0; i < lines.size(); ++i) {
    const auto& found = response.responses(static_cast<int>(i)).response_range();
    if (found.kvs_size() == 0) {
      absent.push_back(lines[i]);
    } else if (found.kvs(0).value() == lines[i]->value) {
      ++counts.unchanged;
    } else {
      if (counts.skipped++ == 0) counts.first_skipped = lines[i]->key;
    }
  }
  lines = std::move(absent);
}

}  // namespace

Importer::Importer(ImportMode mode, Send send, Grant grant)
    : mode_(mode), send_(std::move(send)), grant_(std::move(grant)) {}

Outcome<void> Importer::add(ImportLine line, std::size_t line_number) {
  if (unwritten_keys_.contains(line.key)) {
    // Batches are written in any order, so the earlier value of this key must be written first.
    TRY(enqueue_batch());
    TRY(wait_until_idle());
  }
  const std::size_t bytes = line.key.size() + line.value.size();
  const bool full =
      current_batch_.lines.size() == kBatchKeysMax || current_batch_.bytes + bytes > kBatchBytesMax;
  if (full && !current_batch_.lines.empty()) TRY(enqueue_batch());
  if (current_batch_.lines.empty()) current_batch_.first_line = line_number;
  current_batch_.last_line = line_number;
  current_batch_.bytes += bytes;
  unwritten_keys_.insert(line.key);
  current_batch_.lines.push_back(std::move(line));
  return {};
}

Outcome<void> Importer::enqueue_batch() {
  if (current_batch_.lines.empty()) return {};
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [this] {
    if (failure_) return batches_in_flight_ == 0;
    return batches_in_flight_ < kBatchesInFlightMax && bytes_in_flight_ < kBytesInFlightMax;
  });
  if (failure_) return refuse(*failure_);
  // The set can be cleared only when no batch is in progress. Wait for that here before the set becomes too
  // large.
  constexpr std::size_t kUnwrittenKeysMax = 100 * kBatchesInFlightMax * kBatchKeysMax;
  if (unwritten_keys_.size() >= kUnwrittenKeysMax) {
    changed_.wait(lock, [this] { return failure_ || batches_in_flight_ == 0; });
    unwritten_keys_.clear();
    for (const ImportLine& line : current_batch_.lines) unwritten_keys_.insert(line.key);
  }
  TRY(worker_.start());
  ++batches_in_flight_;
  bytes_in_flight_ += current_batch_.bytes;
  worker_.add({[this, batch = std::exchange(current_batch_, {})](auto&) { write(batch); }});
  return {};
}

Outcome<void> Importer::wait_until_idle() {
  std::unique_lock lock(mutex_);
  // Also after a failure, so that the counts include the batches that were being written.
  changed_.wait(lock, [this] { return batches_in_flight_ == 0; });
  if (failure_) return refuse(*failure_);
  unwritten_keys_.clear();
  return {};
}

Outcome<ImportCounts> Importer::finish() {
  TRY(enqueue_batch());
  TRY(wait_until_idle());
  return counts();
}

ImportCounts Importer::counts() const {
  const std::lock_guard lock(mutex_);
  return counts_;
}

void Importer::write(const Batch& batch) {
  std::unique_lock lock(mutex_);
  Outcome<void> outcome;
  if (!failure_) {
    lock.unlock();
    outcome = splitter_.write<ImportLine>(batch.lines, [this](auto part) { return send(part); });
    lock.lock();
  }
  --batches_in_flight_;
  bytes_in_flight_ -= batch.bytes;
  changed_.notify_all();
  if (!outcome && !failure_) {
    failure_ = std::move(outcome.error());
    failure_->text = "lines " + std::to_string(batch.first_line) + " to " + std::to_string(batch.last_line) +
                     ": " + failure_->text;
  }
}

Outcome<void> Importer::send(std::span<const ImportLine> part) {
  const auto attempt = [&] { return mode_ == ImportMode::kCreate ? create(part) : overwrite(part); };
  // Leases are created only when they are missed, because a short one may also expire during the import.
  constexpr int kGrantRoundsMax = 3;
  auto written = attempt();
  for (int round = 0; round < kGrantRoundsMax && !written && written.error().reason == Reason::kLeaseNotFound;
       ++round) {
    std::map<std::int64_t, std::int64_t> ttls;
    for (const ImportLine& line : part) {
      if (line.lease != 0) ttls.emplace(line.lease, line.ttl);
    }
    TRY(grant_(ttls));
    written = attempt();
  }
  TRY_ASSIGN(const ImportCounts more, std::move(written));
  const std::lock_guard lock(mutex_);
  counts_.written += more.written;
  counts_.unchanged += more.unchanged;
  counts_.skipped += more.skipped;
  if (counts_.first_skipped.empty()) counts_.first_skipped = more.first_skipped;
  return {};
}

Outcome<ImportCounts> Importer::overwrite(std::span<const ImportLine> part) const {
  Txn txn;
  for (const ImportLine& line : part) txn.then(put_op(line.key, line.value, line.lease));
  // The first attempt writes nothing if a key would lose its lease.
  for (const ImportLine& line : part) {
    if (line.lease == 0 && mode_ == ImportMode::kOverwriteSafely)
      txn.when(lease_of(line.key) == 0).otherwise(get_op({line.key}));
  }
  ImportCounts counts{.written = part.size()};
  if (const auto response = send_(txn.request)) {
    if (response->succeeded()) return counts;
    for (const auto& one : response->responses()) {
      for (const auto& kv : one.response_range().kvs()) {
        if (kv.lease() == 0) continue;
        return refuse(kExitConflict,
                      "the key " + quote(kv.key()) +
                          " has a lease, but none in the input, and would no longer expire; add "
                          "--permanent if it should not, or --mode create to leave existing keys alone");
      }
    }
  } else if (const auto exit = response.error().exit;
             exit != kExitNoPermission && (exit != kExitLimit || part.size() > 1)) {
    return refuse(response.error());
  }
  // This also serves a user who may only write, and a key that is too large for the comparison.
  txn.request.clear_compare();
  txn.request.clear_failure();
  TRY(send_(txn.request));
  return counts;
}

Outcome<ImportCounts> Importer::create(std::span<const ImportLine> part) const {
  ImportCounts counts;
  std::vector<const ImportLine*> lines;
  lines.reserve(part.size());
  for (const ImportLine& line : part) lines.push_back(&line);
  // Each attempt has fewer keys than the previous one, unless other clients create and delete the same keys.
  constexpr int kCreateAttemptsMax = 100;
  for (int attempt = 0; attempt < kCreateAttemptsMax && !lines.empty(); ++attempt) {
    TRY_ASSIGN(const TxnResponse response, send_(create_request(lines)));
    if (response.succeeded()) {
      counts.written += lines.size();
      return counts;
    }
    if (response.responses_size() != static_cast<int>(lines.size())) {
      return refuse(kExitProtocol, kInvalidResponse);
    }
    remove_existing(response, lines, counts);
  }
  if (!lines.empty())
    return refuse(kExitTemporary, "other clients keep creating and deleting the same keys; try again");
  return counts;
}

}  // namespace tools::kvctl
