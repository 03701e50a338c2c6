// Serves all watches of a member with two threads: one sends events, and the other reads history from disk.
// The gRPC service is in libkv/api/watch/watch_service.cc.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <variant>
#include <vector>

#include "libkv/mvcc/read_view.h"
#include "libkv/server/member_component.h"
#include "libkv/watch/hub.h"
#include "libraft/base/result.h"
#include "libraft/base/worker.h"

namespace kv {

struct WatchServiceCallbacks {
  std::function<ReadView()> view;  ///< the state as of the last applied entry
  std::function<bool()> has_leader;
  std::function<bool()>
      has_diverged;  ///< whether the state of this member has diverged; its changes are then not sent
  /// Whether clients that were sent elsewhere may still come back (ServingGate). May be null.
  std::function<bool()> clients_may_return = nullptr;
};

/// The maximum size of the applied changes that wait to be sent, in bytes. Above it, changes are dropped, and
/// watchers read them from disk later. So applying entries never waits for watchers.
inline constexpr std::size_t kWatchInboxBytesMax = 64U << 20U;
/// The maximum number of waiting requests of one stream.
inline constexpr std::size_t kWatchRequestsMax = 65536;
/// For how long the deletion of compacted history waits while the events of overtaken watches are read.
inline constexpr std::chrono::seconds kCompactedHistoryTimeMax{20};

/// Must exist longer than its streams. Requests and changes are processed in the order of the calls.
class WatchService final : public Watches, public MemberComponent {
 public:
  WatchService(const HubOptions& options, WatchServiceCallbacks callbacks);
  ~WatchService() override { WatchService::stop_threads(); }

  /// Starts the threads. Other functions may be called before.
  raft::Result<void> start();
  /// For the simulator, instead of start(): one turn of the thread that sends events. Returns whether the
  /// next one is due at once.
  bool send_events();
  /// When the next turn is due for progress notifications, if they wait.
  [[nodiscard]] std::optional<Hub::Clock::time_point> progress_due_at() const { return progress_due_at_; }
  /// Whether the other thread has work, and one turn of it.
  [[nodiscard]] bool wants_history() const;
  void read_history();

  /// Which changes the state machine should record in the next batch. Thread-safe.
  [[nodiscard]] Collect demand() const { return demand_.load(std::memory_order_relaxed); }
  /// Called on the apply thread before each batch. Returns demand().
  [[nodiscard]] Collect begin_batch();
  /// Adds the changes of the batch that has led to `view`. Very cheap if there are no watches.
  void end_batch(const ReadView& view, CollectedChanges collected);
  /// Ends all current streams, so that their clients connect to another member. Thread-safe.
  void end_streams();

  // MemberComponent. Changes are added before their writes are answered. So a client that creates a watch
  // after its write was answered does not receive that write as an event.
  void on_applied(AppliedBatch& batch) override;
  void on_snapshot_installed() override;
  /// Ends all current streams, and rejects new ones.
  void stop_threads() override;

  // Watches
  [[nodiscard]] std::unique_ptr<WatchStream> open(std::shared_ptr<WatchSink> sink,
                                                  const WatchStreamOptions& options) override;
  [[nodiscard]] WatchCounts counts() const override;

 private:
  class Stream;
  using Task = std::function<void(Hub&)>;
  using Message = std::variant<AppliedChanges, Task>;

  void add_changes(AppliedChanges batch);
  void announce_compaction(Hub::Clock::time_point now);
  void release_compacted_history(Hub::Clock::time_point now);
  /// Must be called before the changes are added that follow a change of permissions.
  void check_permissions();
  /// Returns false once stop_threads() has been called.
  bool push(Message message);
  [[nodiscard]] std::deque<Message> take(Hub::Clock::time_point until);
  void handle(Message& message);
  [[nodiscard]] Clock::duration sleep_max() const;
  void run_sender();
  void process(std::deque<Message> messages);

  const WatchServiceCallbacks callbacks_;
  Hub hub_;  // this and the next eight members are only for the thread that sends events
  Hub::Clock::time_point ticked_at_{};
  std::optional<Hub::Clock::time_point> progress_due_at_;
  bool has_more_history_ = false;              // there is more history to send
  std::optional<ReadView> before_compaction_;  // keeps the history that overtaken watches need
  Hub::Clock::time_point compacted_at_{};
  std::optional<std::int64_t> unannounced_;  // a compacted revision of which the hub does not know yet
  bool has_moved_streams_ = false;           // since the last announcement
  std::uint64_t checked_changes_ = 0;        // of permission_changes_
  std::optional<ReadView> before_batch_;     // only for the apply thread
  std::atomic<Collect> demand_ = Collect::kNothing;
  std::atomic<std::uint64_t> next_stream_ = 1;
  std::atomic<std::uint64_t> permission_changes_ = 0;

  mutable std::mutex mutex_;  // guards the following members, except the threads
  std::condition_variable changed_;
  std::deque<Message> inbox_;
  std::size_t inbox_bytes_ = 0;   // the size of the changes in inbox_
  std::size_t inbox_events_ = 0;  // the number of events in inbox_
  std::size_t taken_events_ = 0;  // events that were taken from inbox_ and are not included in counts_ yet
  bool watching_ = false;         // the sending thread must be woken for new changes
  bool stopped_ = false;          // the threads end, and no more messages are accepted
  WatchCounts counts_;
  std::optional<ChangesOp> requested_read_;
  std::optional<ReadView> kept_for_read_;  // before_compaction_ when the read was requested
  std::jthread sender_;
  std::optional<raft::Worker> reader_;  // set by start()
};

}  // namespace kv
