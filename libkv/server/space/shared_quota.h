// The quota that applies to a member. Its alarm stops the writes of the whole cluster, so a lower setting on
// one member must not decide that.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>

#include "libkv/server/member_context.h"

namespace kv {

/// It is the member's own setting or, if that is higher, the one that at least half of the voters allow.
/// Members exchange their settings when one of them starts. Thread-safe.
class SharedQuota {
 public:
  using Clock = std::chrono::steady_clock;

  /// Does not own `context`.
  SharedQuota(std::optional<std::uint64_t> own, std::chrono::milliseconds election_timeout,
              MemberContext& context);

  /// Nothing if there is no limit. As cheap as one atomic load.
  [[nodiscard]] std::optional<std::uint64_t> get() const;
  /// Computes it for the current members. Returns false while it may still become lower, as answers are
  /// awaited.
  bool update(Clock::time_point now);
  /// Also answers requests, and asks the members whose settings are not known.
  void on_tick(Clock::time_point now);
  void on_message(raft::NodeId from, const ComponentMessage& message);

 private:
  static constexpr std::uint64_t kUnlimited = UINT64_MAX;

  struct Setting {
    std::optional<std::uint64_t> quota;
    Clock::time_point awaited_until;
    bool has_asked = false;
  };

  void send(raft::NodeId to, bool is_response);

  const std::uint64_t own_;
  const std::chrono::milliseconds answer_time_;
  MemberContext& context_;
  std::atomic<std::uint64_t> quota_;
  std::atomic<bool> is_asked_ = false;
  Clock::time_point next_request_;  // only for on_tick()
  std::mutex mutex_;                // guards the following member, and changes of quota_
  std::map<raft::NodeId, Setting> settings_;
};

}  // namespace kv
