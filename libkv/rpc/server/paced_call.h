// What the calls of HTTP/1.1 and HTTP/2 have in common: they proceed at the pace of their clients.
#pragma once

#include <algorithm>
#include <boost/intrusive/list.hpp>
#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <string_view>
#include <utility>

#include "libkv/rpc/limits.h"
#include "libkv/rpc/server/slow_tasks.h"
#include "libkv/rpc/server/stall_rule.h"

namespace kv::rpc {

/// What the handler of a call keeps for the part of the response that it has not made yet.
struct ResponseSource {
  std::size_t memory_bytes = 0;                       ///< see ServerCall::hold_memory()
  std::function<bool()> is_outdated;                  ///< see ServerCall::hold_data(); may be null
  std::size_t final_bytes = 0;                        ///< likewise
  std::size_t unmade_bytes = 0;                       ///< of a response in pieces
  std::function<void(std::size_t bytes)> make_piece;  ///< null while one is being made
  bool is_buffered = false;                           ///< see Verdict::kBuffer

  [[nodiscard]] std::size_t reserved_bytes() const {
    return memory_bytes + (is_buffered ? unmade_bytes + final_bytes : 0);
  }
};

/// While it holds something, it is in the list of a StallMonitor. Used on the event loop's thread only, where
/// it must also be unlinked.
class PacedCall
    : public boost::intrusive::list_base_hook<boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
 public:
  /// Called every kReviewInterval. The caller adds what follows from `source`.
  virtual Holding review() = 0;
  /// Ends the call with an error, and frees its memory without waiting for the client.
  virtual void give_up(std::string_view limit) = 0;
  /// Must be called after `source` was changed.
  virtual void on_source_changed() = 0;

  /// How much of the response is made ahead of the client. While memory is short, it earns this by reading.
  [[nodiscard]] std::size_t ahead_bytes(const SlowTasks::Account& account) const {
    return account.is_memory_short() ? std::clamp(sent_bytes / 16, kPieceBytesMin, kPieceBytes) : kPieceBytes;
  }
  /// Whether a task of ServerCall::post() must wait in parked_tasks.
  [[nodiscard]] bool must_park(std::size_t queued, const SlowTasks::Account& account) const {
    return !parked_tasks.empty() || (!source.is_buffered && queued > ahead_bytes(account));
  }
  /// Starts the next piece of the response if it is due, and returns the parked tasks that can run now.
  [[nodiscard]] std::list<Work> proceed(std::size_t queued, SlowTasks& tasks,
                                        const std::shared_ptr<SlowTasks::Account>& account) {
    if (!source.make_piece && parked_tasks.empty()) return {};
    const std::size_t bytes = source.is_buffered ? kPieceBytes : ahead_bytes(*account);
    if (source.make_piece && (source.is_buffered || queued < bytes / 2)) {
      SlowTask task = SlowTask::whole(std::bind_front(std::exchange(source.make_piece, nullptr), bytes));
      task.bytes = 0;  // it replaces the piece that was sent, so it never waits
      task.continues = sent_bytes > kPieceBytes;
      tasks.add(account, std::move(task));
    }
    return queued > bytes && !source.is_buffered ? std::list<Work>() : std::exchange(parked_tasks, {});
  }

  ResponseSource source;
  Progress progress;
  std::size_t sent_bytes = 0;
  std::list<Work> parked_tasks;

 protected:
  ~PacedCall() = default;
};

}  // namespace kv::rpc
