// A condition: a part of a member or of its network that is slow or broken at present. kvd(8) lists them.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libkv/export.h"
#include "libraft/core/types.h"

namespace kv {

struct KV_EXPORT Condition {
  /// Programs may switch over these without a default case, so a new condition gets a type of its own.
  enum class Kind : std::uint8_t {
    kAlarm,          ///< `part` is its name, and `member` has raised it
    kDiskSlow,       ///< `part` is "log" or "state"
    kDiskHung,       ///< the same, and the write is not expected to end
    kLinkDown,       ///< `part` is the direction, "to" or "from" the peer `member`
    kLinkSlow,       ///< "both": the round trip; "to": entries wait, because the bandwidth is too low
    kPaused,         ///< the raft thread has not run for a while
    kRaftStalled,    ///< it still does not, and is not expected to
    kDisksFull,      ///< writes that add data are refused, because too few voters have space or inodes
    kSecondProcess,  ///< another process uses the ID of the peer `member`, and is refused
    kDamaged,        ///< a start would not accept the files of the member; `part` is the error
  };

  Kind kind = Kind::kAlarm;
  std::string part;
  raft::NodeId member;
  std::chrono::milliseconds delay{};  ///< how slow it is, or else how long it has lasted

  bool operator==(const Condition&) const = default;

  /// Whether only a restart can help.
  [[nodiscard]] bool is_fatal() const { return kind == Kind::kDiskHung || kind == Kind::kRaftStalled; }
  /// The names and values by which the log and the metrics identify it, sorted by name.
  [[nodiscard]] std::vector<std::pair<std::string_view, std::string>> labels() const;
  /// A sentence about the member that has it.
  [[nodiscard]] std::string text() const;
};

/// The condition `cannot-serve`: the member sends its clients to other members.
struct KV_EXPORT ServingOutage {
  std::string reason;
  std::chrono::milliseconds lasted{};

  /// See Condition.
  [[nodiscard]] std::vector<std::pair<std::string_view, std::string>> labels() const;
  [[nodiscard]] std::string text() const;
};

}  // namespace kv
