// Sends the changes of the store to watchers. Has no thread, clock or disk of its own.
//
// As in etcd, a watcher is either synced or unsynced. A synced watcher receives each revision when it is
// applied. An unsynced watcher first needs older revisions. The most recent ones are in memory, the others
// are read from disk in slices of limited size. A slice is sent to all unsynced watchers that need it, and is
// cached for a while, so that watchers which are at different revisions can share it. A large revision is
// read in parts, of which only the events are kept that the waiting watchers need.
//
// If the queue of a stream is full, its watchers are blocked. A blocked watcher only stores its next
// revision, and is unsynced when it continues.
//
// A watcher that a compaction overtakes is not blocked: it reads on before the history is deleted, and keeps
// its events in a backlog. So a slow client neither loses its watch nor delays the release of disk space.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "libkv/mvcc/change.h"
#include "libkv/mvcc/read_view.h"
#include "libkv/watch/history_cache.h"
#include "libkv/watch/watch_index.h"
#include "libkv/watch/watches.h"

namespace kv {

struct WatchLimits {
  /// Maximum size of the events that a stream may have in its queue, in bytes. If there are many streams, the
  /// limit is lower, so that the queues of all streams together hold about streams_bytes_max. Responses are
  /// not split to meet the limit.
  std::size_t stream_bytes_max = 1U << 20U;
  std::size_t streams_bytes_max = 256U << 20U;
  std::size_t stream_bytes_min = 32U << 10U;
  /// The limit of a queue, and of a response from the history, while WatchSink::is_memory_short().
  std::size_t short_bytes_max = 96U << 10U;
  std::size_t backlog_bytes_max = 128U << 20U;  ///< of all watchers together
  std::size_t recent_bytes_max = 8U << 20U;
  /// Maximum size of the cached history from disk.
  std::size_t history_bytes_max = 8U << 20U;
  /// Maximum size of a slice of history. Revisions are not split to meet the limit.
  std::size_t slice_revisions_max = 1000;
  std::size_t slice_bytes_max = 1U << 20U;
  std::size_t part_bytes_max = 4U << 20U;  ///< a larger revision is read in parts of this size
  std::size_t watches_per_stream_max = 100000;
  std::size_t key_bytes_per_stream_max = 64U << 20U;
};

struct HubOptions {
  WatchLimits limits;
  /// Time between two progress notifications of a stream. Up to a tenth of it is added at random.
  std::chrono::milliseconds progress_interval{600000};
  /// A stream that requires a leader ends if there is none for kLeaderlessTimeouts.
  std::chrono::milliseconds election_timeout{1000};
  std::uint64_t seed = 1;
};

/// The result of an applied batch. All batches have to be passed, in order.
struct AppliedChanges {
  std::int64_t revision = 0;   ///< of the store after the batch
  CollectedChanges collected;  ///< all changes since the previous batch
};

/// The result of reading history from disk.
using HistoryRead = std::expected<ChangesResult, ReadFault>;

/// Thread: one. The sinks are called on this thread.
class Hub {
 public:
  using Clock = std::chrono::steady_clock;
  using StreamId = std::uint64_t;

  /// `revision` and `compacted` are the current ones of the store.
  Hub(const HubOptions& options, std::int64_t revision, std::int64_t compacted);

  // Requests of streams. They have no effect if the stream has ended.
  void open(StreamId id, std::shared_ptr<WatchSink> sink, const WatchStreamOptions& options);
  void create(StreamId id, WatchRequest request);
  void refuse(StreamId id, std::string reason);
  void cancel(StreamId id, std::int64_t watch_id);
  /// Cancels the watches for which their sinks have a refusal.
  void check_permissions();
  void request_progress(StreamId id);
  void prepare_move(StreamId id);
  void close(StreamId id);

  // Notifications from the store.
  void applied(AppliedChanges batch);
  /// The caller keeps the compacted history readable until it calls lose_compacted_history(), which cancels
  /// the watchers that still need it.
  void compacted(std::int64_t revision);
  [[nodiscard]] bool needs_compacted_history() const;
  void lose_compacted_history();
  /// The state of the store has been replaced by a snapshot.
  void installed(std::int64_t revision, std::int64_t compacted);

  /// Sends one slice of history to unsynced watchers. Returns false if there is nothing to do at the moment.
  bool sync_watchers();
  /// Returns which revisions have to be read from disk next; nothing if none, or while another read is in
  /// progress. The result has to be passed to complete_read().
  [[nodiscard]] std::optional<ChangesOp> take_read();
  void complete_read(HistoryRead read);

  /// Sends the progress notifications that follow a request (hub_progress.cc). To be called after all other
  /// work. Returns when to call it again if nothing else happens; nothing if there is no need.
  std::optional<Clock::time_point> report_progress(Clock::time_point now);

  void tick(Clock::time_point now, bool has_leader);
  /// Returns how long to wait until the next call of tick(); nothing if no stream needs it.
  [[nodiscard]] std::optional<Clock::duration> time_to_next_tick() const;
  /// Ends all streams.
  void stop(WatchEnd why);

  /// Returns which changes the store has to collect.
  [[nodiscard]] Collect demand() const;
  [[nodiscard]] WatchCounts counts() const;

 private:
  /// Consecutive revisions. Those without events may be missing in `revisions`.
  struct Slice {
    std::vector<const RevisionEvents*> revisions;
    std::int64_t from = 0;
    std::int64_t to = 0;
    bool with_previous = false;
    std::uint64_t large_read = 0;  ///< if not 0, it has only the events for the watchers with this number

    [[nodiscard]] bool serves(const Watcher& watcher) const;
  };
  struct LargeRevision {
    ChangesOp next_read;
    Slice slice;
    std::vector<std::shared_ptr<const RevisionEvents>> parts = {};  ///< those of `slice`
  };

  HubStream* find(StreamId id);
  void start(Watcher& watcher);
  void remove(Watcher& watcher);
  void end(StreamId id, WatchEnd why);
  [[nodiscard]] bool has_room(HubStream& stream);
  [[nodiscard]] std::size_t stream_bytes_max(const HubStream& stream) const;
  void unblock_drained_streams();

  [[nodiscard]] bool is_up_to_date(const Watcher& watcher) const;
  [[nodiscard]] Clock::duration usual_pause() const;  ///< between two ticks
  void tick_progress(HubStream& stream, Clock::time_point now);
  void send_progress(Watcher& watcher);
  void send_progress(HubStream& stream);
  std::size_t send_new_revision(HubStream& stream);
  void answer_late(HubStream& stream);
  void add_progress_credit(Clock::time_point now);

  void add_revision(RevisionEvents revision, bool with_previous);
  void match_synced(const RevisionEvents& revision);
  void send_events(Watcher& watcher, std::int64_t revision);
  void skip_to(std::int64_t revision);
  void restart_readers();
  void make_unsynced(Watcher& watcher, std::int64_t next);
  void serve_from_memory(const Watcher& first);
  void serve_from_history(const HistorySlice& history);
  void add_part(const ChangesOp& op, ChangesResult read);
  void serve(const Slice& slice);
  void serve_one(Watcher& watcher, const Slice& slice, Backlog::Copies& copies);
  [[nodiscard]] std::vector<Watcher*> unsynced_watchers_in(const Slice& slice) const;

  [[nodiscard]] std::vector<Watcher*> lagging_watchers() const;
  [[nodiscard]] std::int64_t next_revision_to_read();
  [[nodiscard]] bool keep_matched(Watcher& watcher, Backlog::Copies& copies);
  void send_backlog(Watcher& watcher);
  void limit_backlogs();
  void limit_large_read();
  void drop_backlog(Watcher& watcher);
  void cancel_compacted(Watcher& watcher);

  const HubOptions options_;
  raft::Random random_;
  std::int64_t current_;
  std::int64_t compacted_;
  RecentRevisions recent_;
  HistoryCache history_;
  WatcherGroups groups_;
  std::size_t backlog_bytes_ = 0;  // before the streams, whose backlogs refer to it
  std::map<StreamId, HubStream> streams_;
  std::vector<StreamId> full_streams_;          // streams whose queues are full
  std::vector<HubStream*> requesting_streams_;  // those with a ProgressRequest, in the order of their turns
  Clock::duration progress_credit_{};
  Clock::time_point credited_at_{};
  std::int64_t credited_revision_ = 0;
  std::optional<ChangesOp> reading_;  // the read that is in progress
  bool reading_replaced_ = false;  // the state has been replaced during the read, so the result is of no use
  std::optional<LargeRevision> large_;  // while it is read
  std::uint64_t large_reads_ = 0;
  bool reads_oldest_ = false;               // see next_revision_to_read()
  std::vector<Watcher*> matched_watchers_;  // watchers that the current revision matches
  WatchCounts counts_;
  std::size_t watches_with_previous_ = 0;
  Clock::duration leaderless_for_{};
  Clock::time_point leader_checked_at_{};
  Clock::time_point streams_visited_at_{};
};

}  // namespace kv
