// Watches a range of keys across lost connections, leader changes and isolated members, without missing or
// repeating an event.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "libkv/client/client.h"

namespace kv::client {

class StreamConnection;

struct WatchOptions {
  KeyRange range;
  std::int64_t revision = 0;  ///< the first revision to watch; 0: the next one
  bool prev_kv = false;
  bool progress = false;  ///< also return progress notifications
  std::vector<etcdserverpb::WatchCreateRequest::FilterType> filters;
  std::ostream* notices = nullptr;  ///< receives a line when the connection is lost, and when it is back
  /// How often a watch without events asks kvd for its revision, so that it can continue after a compaction.
  /// etcd is not asked, because older versions answer ahead of their events. It reports every 10 minutes.
  std::chrono::milliseconds progress_interval{5000};
};

/// One watch, with one stream at a time. If the stream ends, another one is opened at the next endpoint, from
/// the first revision that was not received completely. This is repeated without a time limit once the watch
/// has been created. Until then, the time limits of a request apply. Used by one thread. Each watcher has its
/// own connection and internal thread, so one that is not read delays nothing else.
///
/// While next() waits, it also leaves a server that has been silent for 3.5 seconds, if another one responds.
class KV_EXPORT Watcher {
 public:
  Watcher(Client& client, WatchOptions options);
  ~Watcher();

  /// Returns the next response with events or, if WatchOptions::progress is set, the next progress
  /// notification. Returns nothing if `until` ends the wait; the watch goes on. Connecting and authenticating
  /// can exceed the deadline by their own time limits. Fails with kCompacted if the revision from which to
  /// continue has been compacted, and like Client::call if the watch cannot be created. An error ends the
  /// watch.
  Result<std::optional<etcdserverpb::WatchResponse>> next(const Until& until = {});

  /// All events before this revision have been returned. Before the watch is created, this is
  /// WatchOptions::revision.
  [[nodiscard]] std::int64_t next_revision() const { return next_revision_; }

  /// The response with which the server has ended the watch, if next() has failed because of one.
  [[nodiscard]] const std::optional<etcdserverpb::WatchResponse>& cancellation() const {
    return cancellation_;
  }

  /// Requests a progress notification from the server, once the watch has been created. next() returns it as
  /// a response without events, unless the watch has not caught up. Thread-safe.
  void request_progress();

  /// Creates the watch, so that all changes from now on are received. Returns false if `until` ends the wait.
  Result<bool> open(const Until& until = {});

 private:
  /// The result of waiting for the stream: a response, a stop or timeout, or the end of the stream.
  enum class Received { kResponse, kStopped, kStreamEnded };

  Result<bool> try_endpoints(const Until& until);
  /// These two return false if the watch cannot be created at the current endpoint, or not yet.
  Result<bool> request_creation(const Until& until);
  Result<bool> await_creation(const Until& until);
  Result<Received> receive(const Until& until, etcdserverpb::WatchResponse& response);
  /// Whether `member` still has the revision from which the watch would continue.
  [[nodiscard]] bool can_resume_at(Client& member, const std::stop_token& stop) const;
  void send_progress_request();
  Result<void> handle_stream_end(const rpc::Status& status);
  /// Whether the token was refused and the next stream will use a new one.
  bool replace_token(const std::string& refusal);
  Result<void> check_response(const etcdserverpb::WatchResponse& response);
  /// Removes events that have already been returned. Returns whether the caller needs the rest of the
  /// response.
  bool remove_seen_events(etcdserverpb::WatchResponse& response);
  [[nodiscard]] Error make_failure() const;
  void print_notice(const std::string& text);

  const Settings& settings_;
  const WatchOptions options_;
  std::atomic<int> progress_requests_ = 0;    // of the caller, without a response so far
  SteadyTime ask_at_;                         // when to ask for the revision
  std::optional<SteadyTime> creating_until_;  // set until the server has confirmed the watch

  std::int64_t next_revision_;
  std::optional<etcdserverpb::WatchResponse> cancellation_;
  std::uint64_t cluster_ = 0;
  bool was_created_ = false;                   // the watch has been created at least once
  bool reached_ = false;                       // a connection has been established
  SteadyTime not_before_;                      // earliest time at which to open the next stream
  std::map<std::string, std::string> errors_;  // the last error of each endpoint
  raft::Cause cause_ = raft::Cause::kOther;    // what this process has lacked in the last round
  ErrorCode last_code_ = ErrorCode::kUnreachable;
  int tokens_refused_ = 0;  // number of refused tokens in a row
  const std::unique_ptr<StreamConnection> connection_;
};

}  // namespace kv::client
