// A complete member of a cluster: disk, log, state machine, connections to peers, replica, and the servers
// for clients. They are started in this order and stopped in reverse order.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "libkv/member/config.h"
#include "libraft/base/log_event.h"
#include "libraft/base/result.h"

namespace kv::member {

/// What a start is doing. Called on the caller's thread and others. Both may be null.
struct StartProgress {
  std::function<void(const std::string&)> step;     ///< the current step
  std::function<void(const std::string&)> waiting;  ///< the start waits for other members, maybe for long
};

/// Used by one thread at a time, except for server(). embed() in embed.h runs one in the background.
class KV_EXPORT Member {
 public:
  /// Starts a member. It serves clients once the cluster knows its name and addresses, or after a few
  /// seconds, but never without a state (KvServer::has_state); tick() checks this. The first start of an
  /// initial member waits until the cluster has been bootstrapped, or `stop` is requested (kCancelled). Other
  /// errors: kInvalidArgument (`config`), kMismatch (the data belongs to another member), kUnavailable (a
  /// port is in use), kLimit (too few open files, with Config::uses_etcd_defaults), and those of the disk.
  static raft::Result<std::unique_ptr<Member>> start(Config config, raft::LogSink log = {},
                                                     StartProgress progress = {},
                                                     const std::stop_token& stop = {});
  virtual ~Member() = default;

  /// Calls tick() until `done` returns true. Returns the error of tick(), or kUnavailable if must_restart().
  virtual raft::Result<void> run_until(const std::function<bool()>& done) = 0;
  /// Reads, writes and watches in this process, from any thread. It and its views are valid until stop().
  [[nodiscard]] virtual KvServer& server() = 0;

  /// Returns true once this member serves clients, knows a leader, and the cluster knows its name and
  /// addresses. A learner that is promoted automatically, as after a lost disk, is ready after that.
  [[nodiscard]] virtual bool ready() const = 0;
  /// Returns true while this member serves clients, but knows no leader.
  [[nodiscard]] virtual bool lacks_leader() const = 0;
  /// Returns one line for systemd and users: the member's role, or what it is waiting for.
  [[nodiscard]] virtual std::string status_line() const = 0;
  /// Returns false if a thread of the replica has made no progress since the last call, or a disk hangs.
  [[nodiscard]] virtual bool alive() = 0;
  /// Returns true if this member must be stopped and started again. Its data is damaged, has diverged from
  /// that of the majority, or is that of a replaced member. The next start sets it aside, and gets new data
  /// from the cluster.
  [[nodiscard]] virtual bool must_restart() = 0;
  /// Must be called a few times a second, or after each wait(). Informs the cluster of this member's name and
  /// addresses, and updates metrics. After an error the member must be stopped: its disk has failed, or it
  /// was removed from the cluster (kMismatch).
  virtual raft::Result<void> tick() = 0;
  /// Completes open requests, transfers leadership and closes everything. Takes at most about `limit`.
  virtual void stop(std::chrono::milliseconds limit) = 0;
  /// Sleeps until tick() or must_restart() has work, `limit` has passed, or `descriptor` is readable, unless
  /// that is negative. May return earlier.
  virtual void wait(std::chrono::milliseconds limit, int descriptor);
  /// Returns true if this member has learned that it was removed from the cluster. Not after stop().
  [[nodiscard]] virtual bool is_removed() const { return false; }
};

}  // namespace kv::member
