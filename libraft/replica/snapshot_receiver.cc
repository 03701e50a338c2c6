#include "libraft/replica/snapshot_receiver.h"

#include <algorithm>

namespace raft {
namespace {

/// After a transfer that did not fit, the pause is this many times as long as it took, within the limits.
constexpr std::uint64_t kPausePerTransferTick = 4;
constexpr std::uint64_t kPauseTicksMin = 500;
constexpr std::uint64_t kPauseTicksMax = 12000;

/// The log of this member contains all entries up to this one, and they are committed.
Index complete_up_to(const CoreStatus& status) {
  return std::min(status.commit, status.durable);
}

}  // namespace

void SnapshotReceiver::acknowledge(SnapshotAck::Verdict verdict, Term term, SnapshotOutput& output) const {
  output.outgoing[incoming_->snapshot.from].emplace_back(SnapshotAck{.term = term,
                                                                     .transfer = incoming_->snapshot.transfer,
                                                                     .next = incoming_->written,
                                                                     .verdict = verdict});
}

/// Decides about the first chunk of a transfer that arrives.
void SnapshotReceiver::consider(const IncomingSnapshot& snapshot, const SnapshotChunk& chunk,
                                const CoreStatus& status, SnapshotOutput& output) {
  const auto answer = [&](SnapshotAck::Verdict verdict) {
    output.outgoing[snapshot.from].emplace_back(
        SnapshotAck{.term = status.term, .transfer = chunk.transfer, .next = 0, .verdict = verdict});
  };
  if (installing()) return;
  // A member numbers its transfers in ascending order.
  const bool is_same_sender = incoming_ && incoming_->snapshot.from == snapshot.from;
  const bool is_outdated =
      is_same_sender && incoming_->term == chunk.term && chunk.transfer < incoming_->snapshot.transfer;
  if (is_outdated && !incoming_->is_overdue) return;
  if (!lacks_state()) {
    if (complete_up_to(status) >= chunk.last.index) return answer(SnapshotAck::Verdict::kInstalled);
    const bool is_from_leader = status.leader == snapshot.from && chunk.term == status.term;
    if (is_from_leader && !installed_at_ && pause_ticks_ == 0) start(snapshot, chunk, output);
    return;
  }
  // The leader of this member's term may lack what was committed in a later one.
  if (chunk.term > status.term || pause_ticks_ > 0) return;
  if (chunk.last.index < status.base || (incoming_ && !is_same_sender && !incoming_->is_overdue) ||
      (incoming_ && incoming_->finishing))
    return answer(SnapshotAck::Verdict::kRefused);
  if (incoming_ && !is_same_sender) {
    acknowledge(SnapshotAck::Verdict::kRefused, status.term, output);
    patience_ticks_ = std::min<std::uint64_t>(2 * patience_ticks_, options_.give_up_ticks);
  }
  silent_ticks_ = 0;
  start(snapshot, chunk, output);
}

/// Every other request goes to the leader, which may not be among the sources.
void SnapshotReceiver::ask_for_state(const CoreStatus& status, SnapshotOutput& output) {
  const bool is_due = ++silent_ticks_ >= patience_ticks_ || (requests_ == 0 && status.leader && !incoming_);
  if (!is_due) return;
  const std::uint64_t turn = requests_++;
  const NodeId source =
      status.leader && turn % 2 == 0 ? *status.leader : sources_[turn / 2 % sources_.size()];
  output.outgoing[source].emplace_back(SnapshotAck{.term = status.term,
                                                   .transfer = kTransferRequest,
                                                   .next = status.base.value(),
                                                   .verdict = SnapshotAck::Verdict::kContinue});
  silent_ticks_ = 0;
  if (incoming_) incoming_->is_overdue = true;
}

void SnapshotReceiver::receive(NodeId from, const SnapshotChunk& chunk, const CoreStatus& status,
                               SnapshotOutput& output) {
  const IncomingSnapshot snapshot{.from = from, .transfer = chunk.transfer, .last = chunk.last};
  if (!is_receiving(from, chunk)) return consider(snapshot, chunk, status, output);
  Incoming& incoming = *incoming_;
  silent_ticks_ = 0;
  incoming.is_overdue = false;
  if (chunk.number != incoming.next || incoming.finishing) {
    // While chunks are being written, their acknowledgements follow. An earlier one would look like a loss.
    const bool idle = incoming.open && incoming.written == incoming.next;
    if (idle) acknowledge(SnapshotAck::Verdict::kContinue, status.term, output);
    return;
  }
  if (chunk.bytes) {
    // At most one window of chunks waits for the disk.
    if (incoming.next - incoming.written >= options_.window_chunks) return;
    output.jobs.emplace_back(WriteChunk{chunk.transfer, incoming.next++, chunk.bytes});
  } else {
    incoming.finishing = true;
    incoming.term_starts = chunk.term_starts;
    output.jobs.emplace_back(FinishSink{chunk.transfer});
  }
}

void SnapshotReceiver::start(const IncomingSnapshot& snapshot, const SnapshotChunk& chunk,
                             SnapshotOutput& output) {
  if (incoming_) drop(output);
  incoming_ = Incoming{.snapshot = snapshot, .term = chunk.term};
  output.jobs.emplace_back(OpenSink{snapshot});
  const bool first = chunk.number == 0 && chunk.bytes;
  if (first) output.jobs.emplace_back(WriteChunk{chunk.transfer, incoming_->next++, chunk.bytes});
}

void SnapshotReceiver::drop(SnapshotOutput& output) {
  output.jobs.emplace_back(DropSink{incoming_->snapshot.transfer});
  incoming_.reset();
}

void SnapshotReceiver::handle(const ChunksStored& stored, Term term, SnapshotOutput& output) {
  if (!incoming_ || incoming_->snapshot.transfer != stored.transfer) return;
  incoming_->open = true;
  incoming_->written = stored.next;
  incoming_->next = std::max(incoming_->next, stored.next);
  const bool first_follows = stored.next == 0 && incoming_->next > 0;
  if (!first_follows) acknowledge(SnapshotAck::Verdict::kContinue, term, output);
}

std::optional<Restore> SnapshotReceiver::handle(const SinkFinished& finished, SnapshotOutput& output) {
  const bool awaited = incoming_ && incoming_->snapshot.transfer == finished.transfer;
  if (!awaited) {
    output.jobs.emplace_back(DropSink{finished.transfer});
    return std::nullopt;
  }
  if (finished.info.last != incoming_->snapshot.last) {
    refused(incoming_->term, output);  // the sender has announced another one
    return std::nullopt;
  }
  return Restore{finished.info.last, finished.info.configuration, incoming_->term_starts};
}

void SnapshotReceiver::failed(TransferId transfer, Term term, SnapshotOutput& output) {
  if (!incoming_ || incoming_->snapshot.transfer != transfer) return;
  acknowledge(SnapshotAck::Verdict::kRefused, term, output);
  incoming_.reset();
}

void SnapshotReceiver::pause() {
  if (incoming_)
    pause_ticks_ = std::clamp(kPausePerTransferTick * incoming_->ticks, kPauseTicksMin, kPauseTicksMax);
}

void SnapshotReceiver::tick(const CoreStatus& status, SnapshotOutput& output) {
  if (pause_ticks_ > 0) --pause_ticks_;
  if (incoming_ && incoming_->finishing) return;
  if (lacks_state() && pause_ticks_ == 0) ask_for_state(status, output);
  if (!incoming_) return;
  ++incoming_->ticks;
  if (!lacks_state() && complete_up_to(status) >= incoming_->snapshot.last.index) drop(output);
}

void SnapshotReceiver::accepted(std::uint64_t sequence) {
  incoming_->install_after = sequence;
  sources_.clear();
}

void SnapshotReceiver::refused(Term term, SnapshotOutput& output) {
  acknowledge(SnapshotAck::Verdict::kRefused, term, output);
  drop(output);
}

std::optional<TransferId> SnapshotReceiver::persisted(std::uint64_t sequence, Term term,
                                                      SnapshotOutput& output) {
  if (!installing() || sequence < incoming_->install_after) return std::nullopt;
  acknowledge(SnapshotAck::Verdict::kInstalled, term, output);
  const IncomingSnapshot snapshot = incoming_->snapshot;
  installed_at_ = snapshot.last.index;
  incoming_.reset();
  return snapshot.transfer;
}

void SnapshotReceiver::applied(Index upto) {
  if (installed_at_ && upto >= *installed_at_) installed_at_.reset();
}

}  // namespace raft
