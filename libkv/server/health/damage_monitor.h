// Collects the damage that reads have met, and verifies the files of a running member again and again, so
// that other damage is found before the next start would find it.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>

#include "libkv/machine/state_machine.h"
#include "libkv/server/health/condition.h"
#include "libkv/server/member_component.h"
#include "libkv/server/member_context.h"
#include "libraft/base/result.h"
#include "libraft/cluster/check_requests.h"

namespace kv {

struct DamageMonitorOptions {
  /// See ReplicaServerOptions. May be null.
  std::function<raft::Result<void>(const std::vector<std::string>& state, raft::Index applied)> verify_files;
  /// Whether the files of the state are being rewritten. A check is given up then, as it would keep the old
  /// ones.
  std::function<bool()> is_rewriting;
  /// Returns about how many bytes a check would read now. Only the thread of the monitor needs it.
  std::function<std::uint64_t()> bytes_to_check = nullptr;
  /// See ReplicaServerEvents::damaged. May be null.
  std::function<void(const std::optional<raft::Error>&)> changed = nullptr;
};

/// A member with damaged files keeps running until it can be repaired: what it serves is verified when it is
/// read, and it might not start again. Thread-safe.
class DamageMonitor final : public MemberComponent {
 public:
  /// Does not own `context` and `machine`.
  DamageMonitor(DamageMonitorOptions options, MemberContext& context, const KvStateMachine& machine)
      : options_(std::move(options)), context_(context), machine_(machine) {}

  /// Starts the thread that calls check().
  raft::Result<void> start();
  /// Verifies everything once. Returns kCancelled if that was given up.
  raft::Result<void> check(const std::stop_token& stop = {});
  /// See raft::RunningReplica::request_check().
  bool request_check(std::uint64_t nonce);
  /// Set from the first damage until a complete check finds none.
  [[nodiscard]] std::optional<Condition> condition(Clock::time_point now) const;

  // MemberComponent
  void on_tick(Clock::time_point now) override;
  void stop_threads() override { thread_ = {}; }

 private:
  void run(const std::stop_token& stop);
  /// Waits for a request, or for the shortest interval between checks. Returns false after a stop.
  bool await_work(const std::stop_token& stop);
  raft::Result<void> verify_files() const;
  void report_returned_records();
  void report(const raft::Result<void>& verified);

  const DamageMonitorOptions options_;
  MemberContext& context_;
  const KvStateMachine& machine_;
  std::uint64_t returned_records_ = 0;  // as last logged; only for run()
  bool has_logged_fallback_ = false;    // only for check()
  raft::CheckRequests requests_;
  std::condition_variable_any requested_;  // used with mutex_
  mutable std::mutex mutex_;               // guards the next two members
  std::optional<std::string> damage_;
  Clock::time_point damaged_since_;
  std::jthread thread_;  // last, because it uses all other members
};

}  // namespace kv
