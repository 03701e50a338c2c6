#include "libraft/replica/snapshot_senders.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "libraft/core/term_starts.h"

namespace raft {
namespace {

/// From the second failure in a row, the pause is a quarter of the time of the transfer, and at least that
/// between probes. It doubles up to so many times.
constexpr std::uint32_t kPauseDoublingsMax = 4;
constexpr std::uint64_t kTransferTicksPerPause = 4;

}  // namespace

void SnapshotSenders::begin(NodeId peer, SnapshotOutput& output, bool is_for_peer) {
  if (const auto known = transfers_.find(peer); known != transfers_.end()) return;
  const auto failures = failures_.find(peer);
  if (transfers_.size() >= options_.transfers_max ||
      (failures != failures_.end() && tick_ < failures->second.pause_end)) {
    ended_.push_back({peer, std::nullopt});
    return;
  }
  Transfer transfer{.id = next_++,
                    .peer = peer,
                    .credit_bytes = options_.bytes_per_tick,
                    .is_for_peer = is_for_peer,
                    .began = tick_};
  output.jobs.emplace_back(OpenSource{transfer.id});
  transfers_.emplace(peer, std::move(transfer));
}

SnapshotSenders::Transfer* SnapshotSenders::find(TransferId id) {
  const auto found =
      std::ranges::find_if(transfers_, [&](const auto& known) { return known.second.id == id; });
  return found == transfers_.end() ? nullptr : &found->second;
}

void SnapshotSenders::handle(const SourceOpened& opened, std::span<const TermStart> term_starts,
                             SnapshotOutput& output) {
  Transfer* transfer = find(opened.transfer);
  if (transfer == nullptr) {
    output.jobs.emplace_back(CloseSource{opened.transfer});  // the transfer has ended meanwhile
    return;
  }
  transfer->last = opened.last;
  transfer->term_starts = term_starts_until(term_starts, opened.last.index);
  read_next_chunk(*transfer, output);
}

void SnapshotSenders::handle(const ChunkRead& read, Term term, SnapshotOutput& output) {
  Transfer* transfer = find(read.transfer);
  if (transfer == nullptr) return;
  transfer->reading = false;
  transfer->read_all = read.bytes == nullptr;
  SnapshotChunk chunk{.term = term,
                      .transfer = transfer->id,
                      .last = *transfer->last,
                      .number = transfer->chunk_count++,
                      .bytes = read.bytes};
  // The first chunk spares a useless transfer. Only the end reaches a receiver that has restarted meanwhile.
  if (chunk.number == 0 || !chunk.bytes) chunk.term_starts = transfer->term_starts;
  output.outgoing[transfer->peer].emplace_back(chunk);
  if (read.bytes) {
    transfer->bytes += read.bytes->size();
    transfer->credit_bytes -= std::min(transfer->credit_bytes, read.bytes->size());
  }
  transfer->window.push_back({std::move(chunk), tick_});
  read_next_chunk(*transfer, output);
}

/// Reads the next chunk if the window and the rate permit it. Only one read is in progress at a time, which
/// keeps the chunks in order.
void SnapshotSenders::read_next_chunk(Transfer& transfer, SnapshotOutput& output) {
  const bool may_read = transfer.last && !transfer.reading && !transfer.read_all &&
                        transfer.window.size() < transfer.window_max && transfer.credit_bytes > 0;
  if (!may_read) return;
  transfer.reading = true;
  output.jobs.emplace_back(ReadChunk{transfer.id, options_.chunk_bytes});
}

void SnapshotSenders::acknowledged(NodeId from, const SnapshotAck& ack, SnapshotOutput& output) {
  const auto found = transfers_.find(from);
  if (found == transfers_.end() || found->second.id != ack.transfer) return;
  Transfer& transfer = found->second;
  transfer.silent_ticks = 0;
  switch (ack.verdict) {
    case SnapshotAck::Verdict::kInstalled:
      end(transfer, transfer.last ? std::optional(transfer.last->index) : std::nullopt, output);
      return;
    case SnapshotAck::Verdict::kRefused:
      end_in_failure(transfer, output);
      return;
    case SnapshotAck::Verdict::kContinue:
      break;
  }
  if (transfer.window.empty()) return;
  const std::uint64_t first = transfer.window.front().chunk.number;
  if (ack.next > first) {
    remove_acknowledged(transfer, ack.next);
    read_next_chunk(transfer, output);
  } else if (std::exchange(transfer.probe_unanswered, false)) {
    // The receiver may have lost chunks that it had acknowledged, because its machine lost power. They are no
    // longer in memory, so a new transfer has to begin.
    if (ack.next < first) return end_in_failure(transfer, output);
    send_again(transfer, output);
  }
}

/// Also adapts the window. If chunks take long, more of them would only wait in the network, in front of
/// other messages, and be lost together with the connection.
void SnapshotSenders::remove_acknowledged(Transfer& transfer, std::uint64_t next) {
  while (!transfer.window.empty() && transfer.window.front().chunk.number < next) {
    transfer.chunk_ticks = static_cast<std::uint32_t>(tick_ - transfer.window.front().tick);
    transfer.window.pop_front();
    const bool slow = transfer.chunk_ticks > options_.transit_ticks;
    transfer.window_max = slow ? std::max<std::size_t>(transfer.window_max - 1, 1)
                               : std::min(transfer.window_max + 1, options_.window_chunks);
  }
  transfer.waiting_ticks = 0;
  transfer.probe_unanswered = false;
}

/// If nothing is acknowledged yet, the number of the probe is the highest one, 2^64 - 1. Probes must be
/// small, or they would fill the slow connection that has made them necessary. So they have only the last
/// term. That is enough for a receiver which has all entries already to notice that they are from another
/// history.
void SnapshotSenders::send_probe(Transfer& transfer, SnapshotOutput& output) {
  SnapshotChunk probe = transfer.window.front().chunk;
  --probe.number;
  probe.bytes = nullptr;
  probe.term_starts.clear();
  if (!transfer.term_starts.empty()) probe.term_starts.push_back(transfer.term_starts.back());
  output.outgoing[transfer.peer].emplace_back(std::move(probe));
  transfer.waiting_ticks = 0;
  transfer.probe_unanswered = true;
}

void SnapshotSenders::send_again(Transfer& transfer, SnapshotOutput& output) {
  for (SentChunk& sent : transfer.window) {
    output.outgoing[transfer.peer].emplace_back(sent.chunk);
    sent.tick = tick_;
  }
  transfer.waiting_ticks = 0;
}

void SnapshotSenders::tick(SnapshotOutput& output) {
  ++tick_;
  std::vector<TransferId> timed_out;
  for (auto& [peer, transfer] : transfers_) {
    const std::size_t credit_max = std::max(options_.bytes_per_tick, options_.chunk_bytes);
    transfer.credit_bytes += std::min(options_.bytes_per_tick, credit_max - transfer.credit_bytes);
    if (++transfer.silent_ticks >= options_.give_up_ticks) {
      timed_out.push_back(transfer.id);
      continue;
    }
    // The upper limit matters if the peer was down when the last chunk was sent.
    const std::uint32_t usual_ticks = std::min(2 * transfer.chunk_ticks, 10 * options_.probe_ticks);
    if (!transfer.window.empty() && ++transfer.waiting_ticks >= options_.probe_ticks + usual_ticks) {
      send_probe(transfer, output);
    }
    read_next_chunk(transfer, output);
  }
  for (TransferId id : timed_out) failed(id, output);
}

void SnapshotSenders::failed(TransferId id, SnapshotOutput& output) {
  if (const Transfer* transfer = find(id)) end_in_failure(*transfer, output);
}

void SnapshotSenders::end_in_failure(const Transfer& transfer, SnapshotOutput& output) {
  if (failures_.size() >= kMembersMax) failures_.clear();  // of former members
  Failures& failures = failures_[transfer.peer];
  if (failures.count++ > 0) {
    const std::uint64_t work_ticks = tick_ - transfer.began - transfer.silent_ticks;
    const std::uint64_t first =
        std::max<std::uint64_t>(options_.probe_ticks, work_ticks / kTransferTicksPerPause);
    const std::uint64_t grown = first << std::min(failures.count - 2, kPauseDoublingsMax);
    failures.pause_end = tick_ + std::min<std::uint64_t>(grown, options_.give_up_ticks);
  }
  verdicts_.push_back({transfer.peer, std::nullopt});
  end(transfer, std::nullopt, output);
}

void SnapshotSenders::keep_only(const std::vector<NodeId>& peers, SnapshotOutput& output, bool leads) {
  for (auto known = transfers_.begin(); known != transfers_.end();) {
    const auto here = known++;
    if (!is_in(peers, here->first) || !(leads || here->second.is_for_peer))
      end(here->second, std::nullopt, output);
  }
}

void SnapshotSenders::end(const Transfer& transfer, std::optional<Index> match, SnapshotOutput& output) {
  output.jobs.emplace_back(CloseSource{transfer.id, match.has_value()});
  ended_.push_back({transfer.peer, match});
  if (match) {
    installed_[transfer.peer] = transfer.bytes;
    failures_.erase(transfer.peer);
    verdicts_.push_back(ended_.back());
  }
  transfers_.erase(NodeId(transfer.peer));
}

std::vector<SnapshotEnded> SnapshotSenders::take_ended() {
  return std::exchange(ended_, {});
}

std::vector<SnapshotEnded> SnapshotSenders::take_verdicts() {
  return std::exchange(verdicts_, {});
}

std::optional<NeededEntries> SnapshotSenders::needed_entries(
    const std::function<std::optional<Index>(NodeId)>& match_of) {
  std::optional<NeededEntries> needed;
  const auto add = [&needed](Index after, std::uint64_t snapshot_bytes) {
    if (!needed) needed = NeededEntries{.after = after};
    needed->after = std::min(needed->after, after);
    needed->snapshot_bytes = std::max(needed->snapshot_bytes, snapshot_bytes);
  };
  for (const auto& [peer, transfer] : transfers_) {
    if (transfer.last) add(transfer.last->index, transfer.bytes);
  }
  for (auto peer = installed_.begin(); peer != installed_.end();) {
    const auto match = match_of(peer->first);
    if (match) add(*match, peer->second);
    peer = match ? std::next(peer) : installed_.erase(peer);
  }
  return needed;
}

}  // namespace raft
