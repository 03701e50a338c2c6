// The sending side of InstallSnapshot (§7): flow control, and repetition of lost chunks.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "libraft/core/event.h"
#include "libraft/replica/compaction_policy.h"
#include "libraft/replica/options.h"
#include "libraft/replica/snapshot_jobs.h"

namespace raft {

/// The snapshot transfers of a member, at most one per peer. The few chunks that are not acknowledged stay in
/// memory, so that only they are sent again after a connection was lost, and not the whole snapshot.
///
/// Chunks may wait in the network for a long time, so a late acknowledgement does not mean that they were
/// lost. If there is none, the sender sends a probe: an empty chunk that was acknowledged before. It arrives
/// after everything that was sent earlier, and its answer shows what has to be sent again. The same answer
/// shows where to continue after a restart of the receiver.
class SnapshotSenders {
 public:
  /// `first` is the ID of the first transfer. It must be different at every start of this member.
  SnapshotSenders(const SnapshotOptions& options, TransferId first) : options_(options), next_(first) {}

  /// Starts a transfer to `peer`, which the core has requested, or else the peer itself. If there are too
  /// many transfers, or the last ones to this peer have failed, this one ends at once, and is requested again
  /// later.
  void begin(NodeId peer, SnapshotOutput& output, bool is_for_peer = false);
  /// The peer may have been restarted, so its earlier failures no longer delay a transfer.
  void disconnected(NodeId peer) { failures_.erase(peer); }
  /// `term_starts` are those of this member's history.
  void handle(const SourceOpened& opened, std::span<const TermStart> term_starts, SnapshotOutput& output);
  void handle(const ChunkRead& read, Term term, SnapshotOutput& output);
  void failed(TransferId transfer, SnapshotOutput& output);
  void acknowledged(NodeId from, const SnapshotAck& ack, SnapshotOutput& output);
  void tick(SnapshotOutput& output);
  /// Ends all transfers to members that are not in `peers`. Unless this member `leads`, it also ends those
  /// that the core has requested.
  void keep_only(const std::vector<NodeId>& peers, SnapshotOutput& output, bool leads = true);

  /// Returns the transfers that have ended since the last call, as events for the core.
  std::vector<SnapshotEnded> take_ended();
  /// Returns those of them that have succeeded or failed, and were not merely put off or no longer needed.
  std::vector<SnapshotEnded> take_verdicts();
  /// Returns the log entries that must be kept for peers that are being sent a snapshot, and for those that
  /// have installed one. `match_of` returns how far the log of a peer matches, or nothing once the peer has
  /// caught up or does not respond; its entries are then no longer needed.
  std::optional<NeededEntries> needed_entries(const std::function<std::optional<Index>(NodeId)>& match_of);
  [[nodiscard]] bool empty() const { return transfers_.empty(); }

 private:
  struct SentChunk {
    SnapshotChunk chunk;
    std::uint64_t tick = 0;  // when it was sent
  };
  struct Transfer {
    TransferId id = 0;
    NodeId peer;
    std::optional<EntryId> last;              // known as soon as the source is open
    std::vector<TermStart> term_starts = {};  // up to `last`
    std::deque<SentChunk> window;             // sent but not acknowledged
    std::size_t window_max = 1;               // in chunks; adapts to the speed of the connection
    std::uint64_t chunk_count = 0;            // the number of chunks so far
    std::uint64_t bytes = 0;                  // the size of these chunks
    bool reading = false;
    bool read_all = false;
    std::size_t credit_bytes = 0;     // how much may be sent now within the maximum rate
    std::uint32_t chunk_ticks = 0;    // time until the last acknowledged chunk was acknowledged
    std::uint32_t silent_ticks = 0;   // time since the last response
    std::uint32_t waiting_ticks = 0;  // time since a chunk was acknowledged, or since the last probe
    bool probe_unanswered = false;
    bool is_for_peer = false;  // it has asked for it, and any member may send it
    std::uint64_t began = 0;   // the tick
  };
  /// Of the last transfers to a peer.
  struct Failures {
    std::uint32_t count = 0;
    std::uint64_t pause_end = 0;  // the tick
  };

  Transfer* find(TransferId id);
  void read_next_chunk(Transfer& transfer, SnapshotOutput& output);
  void remove_acknowledged(Transfer& transfer, std::uint64_t next);
  void send_probe(Transfer& transfer, SnapshotOutput& output);
  void send_again(Transfer& transfer, SnapshotOutput& output);
  void end_in_failure(const Transfer& transfer, SnapshotOutput& output);
  void end(const Transfer& transfer, std::optional<Index> match, SnapshotOutput& output);

  const SnapshotOptions options_;
  TransferId next_;
  std::uint64_t tick_ = 0;
  std::map<NodeId, Transfer> transfers_;
  std::vector<SnapshotEnded> ended_;
  std::vector<SnapshotEnded> verdicts_;
  std::map<NodeId, Failures> failures_;
  std::map<NodeId, std::uint64_t> installed_;  // peers that have not caught up yet, with the snapshot's size
};

}  // namespace raft
