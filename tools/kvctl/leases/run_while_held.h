// Runs a command, or waits for a signal, while a lock, an election or a lease is held.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <thread>

#include "libkv/client/lease.h"
#include "libkv/client/lock.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/process/child.h"
#include "tools/kvctl/process/signals.h"

namespace tools::kvctl {

/// Watches a key and detects its deletion immediately. The session detects only the loss of the lease, and
/// does so later. Used by one thread; an internal thread watches the key.
class KeyDeletionWatch {
 public:
  KeyDeletionWatch(Client& client, Notifier& notifier, QueueEntry entry);
  ~KeyDeletionWatch();
  KeyDeletionWatch(const KeyDeletionWatch&) = delete;
  KeyDeletionWatch& operator=(const KeyDeletionWatch&) = delete;

  /// Call this with the mutex of the Notifier held.
  [[nodiscard]] bool lost() const { return lost_; }

 private:
  void watch();
  /// Reads the key again after a compaction, and sets `revision` to the revision from which to continue.
  /// Returns false if the key does not exist or cannot be read.
  bool read_again(std::int64_t& revision);

  Client& client_;
  Notifier& notifier_;
  const QueueEntry entry_;
  bool closing_ = false;
  bool lost_ = false;
  std::thread thread_;  // last, because the thread uses the other members
};

struct HeldResource {
  std::string what;  ///< for messages, such as "lock"
  Session& session;
  const KeyDeletionWatch* key_watch = nullptr;  ///< null if there is no key
};

/// Without `words`, waits for a signal and returns 128 plus its number. With `words`, runs that command,
/// passes signals on to it, and returns its exit code. If standard input is not a terminal, the command runs
/// in a process group of its own, and signals are sent to the whole group.
///
/// Fails with kExitLost if the lock, election or lease is lost. The command then receives SIGTERM and, after
/// session.margin(), SIGKILL.
Outcome<ExitCode> run_while_held(Context& context, Notifier& notifier, SignalCatcher& signals,
                                 const HeldResource& resource, std::vector<std::string> words,
                                 EnvironmentVariables variables);

/// Calls `action` with a session that has the TTL of the option --ttl. Afterwards, revokes its lease. If that
/// fails, prints a notice, because the lease remains until it expires.
Outcome<ExitCode> run_in_session(
    Context& context,
    const std::function<Outcome<ExitCode>(Context&, Notifier&, SignalCatcher&, Session&)>& action);

/// The exit code of a command that was ended by a signal: 128 plus the signal number.
ExitCode exit_code_of_signal(int number);

}  // namespace tools::kvctl
