// Keeps the callbacks of a program from blocking a Node or overflowing its stack.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "libraft/node/node.h"

namespace raft {

/// Marks the current thread while a node runs code of the program on it.
///
/// Such a thread may be the one that steps Raft and ends requests, or it may hold the lock of the state. A
/// call that waits for a result would then wait for itself, so the node refuses it. A call with a callback is
/// allowed. If that fails at once, its callback runs only when the outermost scope ends, so a chain of any
/// length needs no more stack than one call. A scope must therefore begin before the node takes a lock.
class CallbackScope {
 public:
  CallbackScope() {
    if (outermost_ == nullptr) outermost_ = this;
  }
  CallbackScope(const CallbackScope&) = delete;
  CallbackScope& operator=(const CallbackScope&) = delete;
  CallbackScope(CallbackScope&&) = delete;
  CallbackScope& operator=(CallbackScope&&) = delete;
  ~CallbackScope() {
    if (outermost_ != this) return;
    while (!deferred_.empty()) {
      for (auto& [done, result] : std::exchange(deferred_, {})) done(std::move(result));
    }
    outermost_ = nullptr;
  }

  [[nodiscard]] static bool is_active() { return outermost_ != nullptr; }

  /// Calls `done` now, or after the callback that this thread is in.
  static void complete(Node::Done done, Result<std::string> result) {
    if (is_active()) {
      outermost_->deferred_.emplace_back(std::move(done), std::move(result));
      return;
    }
    const CallbackScope scope;
    done(std::move(result));
  }

 private:
  static inline thread_local CallbackScope* outermost_ = nullptr;
  std::vector<std::pair<Node::Done, Result<std::string>>> deferred_;
};

}  // namespace raft
