// The log of a member, which reports every write to the checks.
#pragma once

#include <vector>

#include "libraft/log/log_store.h"
#include "tests/sim/check/raft_checks.h"
#include "tests/support/fault_env.h"

namespace sim {

class CheckedLog final : public raft::LogStore {
 public:
  CheckedLog(raft::LogStore& log, raft::NodeId self, RaftChecks& checks, Coverage& coverage)
      : log_(&log), self_(self), checks_(checks), coverage_(coverage) {}

  [[nodiscard]] const raft::LogState& initial_state() const override { return log_->initial_state(); }
  [[nodiscard]] raft::Result<void> append(const raft::LogBatch& batch) override {
    if (batch.empty()) return {};
    checks_.begin_append(self_, batch);
    return complete(log_->append(batch));
  }
  [[nodiscard]] raft::Result<std::vector<raft::Entry>> read(raft::Index first, raft::Index last,
                                                            std::size_t bytes_max) const override {
    return log_->read(first, last, bytes_max);
  }
  [[nodiscard]] raft::Result<void> truncate_prefix(raft::EntryId base) override {
    checks_.begin_truncation(self_, base);
    RETURN_IF_ERROR(complete(log_->truncate_prefix(base)));
    coverage_.hit(CoverageEvent::kLogCompacted);
    return {};
  }
  [[nodiscard]] raft::Result<void> keep_term_starts(const std::vector<raft::TermStart>& starts) override {
    return log_->keep_term_starts(starts);
  }

 private:
  raft::Result<void> complete(raft::Result<void> written) {
    if (!written) return written;
    checks_.complete_write(self_);
    raft::testing::FaultEnv::run_background();
    return {};
  }

  raft::LogStore* const log_;
  const raft::NodeId self_;
  RaftChecks& checks_;
  Coverage& coverage_;
};

}  // namespace sim
