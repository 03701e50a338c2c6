// Records the operations of the clients and their responses, and checks whether they are linearizable.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "libkv/machine/command.h"
#include "libkv/machine/outcome.h"
#include "tests/sim/check/kv_checks.h"
#include "tests/sim/check/linearizability.h"
#include "tests/sim/run/coverage.h"

namespace sim {

/// One operation of a client. Its number is unique in the simulation.
struct ClientOperation {
  enum class State : std::uint8_t { kPending, kDone, kUnknown, kRefused };

  std::uint64_t number = 0;
  raft::NodeId node;
  Micros invoked = 0;
  std::int64_t known_revision = 0;  ///< the newest revision that any client had seen when the operation began
  std::uint64_t elections = 0;      ///< number of elections before the operation began
  bool is_read = false;
  State state = State::kPending;
  Micros returned = 0;
  std::int64_t revision = 0;  ///< in the response
  bool returned_in_fork = false;
  std::vector<std::pair<std::string, KeyOperation>> effects;
  /// Those of a write that has returned an error. After a fork, it may have succeeded in the other history.
  std::vector<std::pair<std::string, KeyOperation>> failed_effects;
};

/// Not thread-safe.
class History {
 public:
  History(Verdict& verdict, Coverage& coverage) : verdict_(verdict), coverage_(coverage) {}

  /// Records the start of an operation. `operation` is null for a read of `keys`.
  ClientOperation& begin(raft::NodeId node, Micros now, const kv::Operation* operation,
                         const std::vector<std::string>& keys);
  /// Records the response. Does nothing and returns false if the client has already given up on the
  /// operation.
  bool finish_write(std::uint64_t number, Micros now, const kv::Outcome& outcome);
  bool finish_read(std::uint64_t number, Micros now, std::int64_t revision, const kv::RangeResult& result);
  void give_up(std::uint64_t number);
  /// The member has responded that the write was certainly not applied.
  void refuse(std::uint64_t number);

  [[nodiscard]] const ClientOperation* find(std::uint64_t number) const;
  [[nodiscard]] std::size_t size() const { return operations_.size(); }
  /// Checks each key with the algorithm in check/linearizability.h. The revisions of the responses were
  /// already checked during the run.
  void check(const KvChecks& log);
  /// `log` has the history that is left after a loss. It agrees with the earlier one up to `shared_revision`.
  /// Forgets the responses that may be from another history. All others remain to be checked.
  void drop_lost(const KvChecks& log, std::int64_t shared_revision);
  /// The highest revision in any response, also in those that were lost.
  [[nodiscard]] std::int64_t highest_revision() const;

 private:
  ClientOperation* pending(std::uint64_t number);
  void finish(ClientOperation& operation, Micros now, std::int64_t revision);
  void resolve(ClientOperation& operation, const KvChecks& log);

  Verdict& verdict_;
  Coverage& coverage_;
  std::map<std::uint64_t, ClientOperation> operations_;
  std::uint64_t next_ = 1;
  std::int64_t known_revision_ = 1;
};

/// The first number in a value of these clients. 0 if it has none.
std::uint64_t value_number(const std::string& value);

}  // namespace sim
