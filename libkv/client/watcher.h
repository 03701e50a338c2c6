// Watches a range of keys across lost connections, leader changes and isolated members, without missing or
// repeating an event.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "libkv/api/proto/rpc.pb.h"
#include "libkv/client/client.h"
#include "libkv/client/stream_connection.h"
#include "libkv/client/watch_stream.h"
#include "tools/common/outcome.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/process/notifier.h"

namespace tools::kvctl {

struct WatchOptions {
  KeyRange range;
  std::int64_t revision = 0;  ///< the first revision to watch; 0: the next one
  bool prev_kv = false;
  bool progress = false;  ///< also return progress notifications
  std::vector<etcdserverpb::WatchCreateRequest::FilterType> filters;
};

/// One watch, with one stream at a time. If the stream ends, another one is opened at the next endpoint, from
/// the first revision that was not received completely. This is repeated without a time limit once the watch
/// has been created. Until then, the time limits of a request apply. Used by one thread.
class Watcher {
 public:
  /// `client` provides the settings and the token. `notices` receives a message when the endpoint changes,
  /// and may be null. All arguments must outlive the watcher.
  Watcher(Client& client, Notifier& notifier, std::ostream* notices, WatchOptions options);

  /// Returns the next response with events or, if WatchOptions::progress is set, the next progress
  /// notification. Returns nothing if `stop` returns true or `deadline` has passed. Fails with kExitLimit if
  /// the revision from which to continue has been compacted, and like Client::call if the watch cannot be
  /// created.
  Outcome<std::optional<etcdserverpb::WatchResponse>> next(SteadyTime deadline = SteadyTime::max(),
                                                           const Predicate& stop = {});

  /// All events before this revision have been returned. Before the watch is created, this is
  /// WatchOptions::revision.
  [[nodiscard]] std::int64_t next_revision() const { return next_revision_; }

  /// Requests a progress notification from the server, once the watch has been created. next() returns it as
  /// a response without events, unless the watch has not caught up. Thread-safe.
  void request_progress();

  /// Creates the watch, so that all changes from now on are received. Returns false if `stop` returns true or
  /// `deadline` has passed.
  Outcome<bool> open(SteadyTime deadline = SteadyTime::max(), const Predicate& stop = {});

 private:
  /// The result of waiting for the stream: a response, a stop or timeout, or the end of the stream.
  enum class Received { kResponse, kStopped, kStreamEnded };

  /// Returns false if `stop` returned true before `time`.
  bool pause_until(SteadyTime time, const Predicate& stop);
  Outcome<bool> try_endpoints(SteadyTime deadline, const Predicate& stop);
  Outcome<bool> open_at_endpoint(SteadyTime deadline, const Predicate& stop);
  Outcome<Received> receive(SteadyTime deadline, const Predicate& stop,
                            etcdserverpb::WatchResponse& response);
  Outcome<void> handle_stream_end(const kv::rpc::Status& status);
  /// Whether the token was refused and the next stream will use a new one.
  bool replace_token(const std::string& refusal);
  Outcome<void> check_response(const etcdserverpb::WatchResponse& response);
  /// Removes events that have already been returned. Returns whether the caller needs the rest of the
  /// response.
  bool remove_seen_events(etcdserverpb::WatchResponse& response);
  [[nodiscard]] Failure make_failure() const;
  void print_notice(const std::string& text);

  const Settings& settings_;
  Notifier& notifier_;
  std::ostream* const notices_;
  const WatchOptions options_;
  bool progress_requested_ =
      false;  // a progress notification was requested; guarded by the mutex of notifier_

  std::int64_t next_revision_;
  std::uint64_t cluster_ = 0;
  bool was_created_ = false;                   // the watch has been created at least once
  bool reached_ = false;                       // a connection has been established
  SteadyTime not_before_{};                    // earliest time at which to open the next stream
  std::map<std::string, std::string> errors_;  // the last error of each endpoint
  ExitCode last_exit_ = kExitUnavailable;
  int tokens_refused_ = 0;  // number of refused tokens in a row
  StreamConnection connection_;
  std::unique_ptr<WatchStream> stream_;  // must not outlive connection_
};

}  // namespace tools::kvctl
