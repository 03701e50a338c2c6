// A second, simple implementation of sessions. It predicts the results of retried writes.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "libkv/machine/outcome.h"
#include "libkv/session/session.h"
#include "libkv/session/session_limits.h"
#include "tests/sim/check/kv_model.h"

namespace sim {

class SessionModel {
 public:
  explicit SessionModel(const kv::SessionLimits& limits) : limits_(limits) {}

  /// The expected result of a write that was applied before, or may have been. Returns nothing if the write
  /// must be applied now. `index` is the index of the log entry, `revision` the current revision of the
  /// store.
  std::optional<kv::Outcome> find_result(const kv::SessionTag& tag, std::uint64_t index,
                                         std::int64_t revision);
  void store_result(const kv::SessionTag& tag, std::uint64_t index, const kv::Outcome& outcome);
  /// Discards the results with a value that `store` has compacted.
  void discard_compacted(const KvModel& store);
  void clear() {
    sessions_.clear();
    horizon_ = 0;
  }

 private:
  struct SessionState {
    std::uint64_t last_used = 0;
    std::uint64_t discarded_up_to = 0;
    std::map<std::uint64_t, kv::Outcome> outcomes;
  };

  const kv::SessionLimits limits_;
  std::map<kv::SessionId, SessionState> sessions_;
  std::uint64_t horizon_ = 0;
};

}  // namespace sim
