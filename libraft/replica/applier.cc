#include "libraft/replica/applier.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "libraft/base/check.h"

namespace raft {
namespace {

/// Clients are answered after each part of a large batch, so they can continue while the rest is applied.
constexpr std::size_t kEntriesAtOnce = 64;

}  // namespace

Applier::Applier(StateMachine& machine, SnapshotWorker& snapshot_worker, Inbox& inbox, LogSink log)
    : machine_(machine),
      snapshot_worker_(snapshot_worker),
      inbox_(inbox),
      log_(std::move(log)),
      applied_(machine.applied().index.value()) {}

Result<void> Applier::process(std::vector<ApplyItem>& items) {
  std::vector<Entry> entries;
  for (ApplyItem& item : items) {
    if (auto* batch = std::get_if<std::vector<Entry>>(&item)) {
      entries.insert(entries.end(), std::make_move_iterator(batch->begin()),
                     std::make_move_iterator(batch->end()));
    } else if (auto* reads = std::get_if<ReadyReads>(&item)) {
      waiting_.push_back(std::move(*reads));
    } else {
      RETURN_IF_ERROR(apply(entries));
      const auto* snapshot = std::get_if<InstallState>(&item);
      RETURN_IF_ERROR(snapshot != nullptr ? install(snapshot->transfer) : sync());
    }
  }
  return apply(entries);
}

Result<void> Applier::apply(std::vector<Entry>& entries) {
  for (std::span<const Entry> rest(entries); !rest.empty();) {
    const auto part = rest.first(std::min(rest.size(), kEntriesAtOnce));
    rest = rest.subspan(part.size());
    RETURN_IF_ERROR(machine_.apply(part));
    applied_.store(part.back().index.value(), std::memory_order_release);
    batches_.fetch_add(1, std::memory_order_relaxed);
  }
  entries.clear();
  return {};
}

Result<void> Applier::sync() {
  wants_sync_ = true;
  return continue_sync();
}

Result<void> Applier::continue_sync() {
  if (!wants_sync_) return {};
  ASSIGN_OR_RETURN(const auto durable, machine_.try_sync());
  wants_sync_ = !durable;
  if (durable) inbox_.add([&](ReplicaInput& input) { input.synced = durable; });
  return {};
}

Result<void> Applier::install(TransferId transfer) {
  auto received = snapshot_worker_.take_finished(transfer);
  RAFT_CHECK(received != nullptr);
  RETURN_IF_ERROR(machine_.install(std::move(received)));
  const EntryId applied = machine_.applied();
  applied_.store(applied.index.value(), std::memory_order_release);
  log_event(
      log_, LogLevel::kInfo, "snapshot-installed",
      {{"index", std::to_string(applied.index.value())}, {"term", std::to_string(applied.term.value())}});
  return {};
}

void Applier::serve_reads(const std::function<void(std::span<const std::uint64_t>)>& ready) {
  const Index done = applied();
  std::erase_if(waiting_, [&](const ReadyReads& reads) {
    if (reads.index > done) return false;
    ready(reads.tickets);
    return true;
  });
}

}  // namespace raft
