// Finds out whether servers that connect to this member, and are unknown here, are members of the cluster.
#pragma once

#include <atomic>
#include <chrono>
#include <optional>
#include <vector>

#include "libkv/machine/member_info.h"
#include "libkv/member/config.h"
#include "libkv/member/member_list.h"

namespace kv::member {

/// While a member is down or disconnected, others can join the cluster, and even lead it. It then cannot
/// learn of them from the log, because it would have to answer them to receive it. Instead it asks the
/// members that it knows.
class UnknownPeers {
 public:
  using Clock = std::chrono::steady_clock;
  using Members = std::vector<kv::MemberInfo>;

  /// `config` must exist longer than this object.
  explicit UnknownPeers(const Config& config) : config_(config) {}

  /// An unknown server has connected. May be called by any thread; does not block.
  void on_connected() { must_ask_.store(true, std::memory_order_relaxed); }

  /// If necessary, asks the `known` members for all members, at most every few seconds. Returns the first
  /// answer once it has arrived, and waits for it only for a moment. Used by the main thread.
  std::optional<Members> poll(const Members& known, Clock::time_point now);

 private:
  const Config& config_;
  std::atomic<bool> must_ask_ = false;
  Clock::time_point next_request_;
  std::optional<MemberListQuery> query_;  // while requests are in progress
};

}  // namespace kv::member
