// Writes the public key of this member to the member table, from which the others know it
// (libraft/cluster/admission.h).
#pragma once

#include <atomic>
#include <string>
#include <utility>

#include "libkv/machine/state_machine.h"
#include "libkv/server/member_component.h"
#include "libkv/server/member_context.h"

namespace kv {

/// Thread-safe. Does not own `context` and `machine`.
class KeyPublisher final : public MemberComponent {
 public:
  /// Does nothing if `key` is empty.
  KeyPublisher(std::string key, MemberContext& context, const KvStateMachine& machine)
      : key_(std::move(key)), context_(context), machine_(machine) {}

  // MemberComponent
  void on_applied(AppliedBatch& batch) override;
  void on_snapshot_installed() override { must_check_ = true; }
  void on_tick(Clock::time_point now) override;

 private:
  const std::string key_;
  MemberContext& context_;
  const KvStateMachine& machine_;
  std::atomic<bool> must_check_ = true;  // the table may lack the key
  Clock::time_point next_proposal_;      // only for on_tick()
};

}  // namespace kv
