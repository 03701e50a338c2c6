// What the code for membership changes needs from a running replica and its state machine.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/log_event.h"
#include "libraft/core/membership.h"
#include "libraft/core/message.h"
#include "libraft/core/status.h"
#include "libraft/export.h"
#include "libraft/membership/reconfiguration.h"

namespace raft {

/// Thread-safe. No function blocks.
class RAFT_EXPORT ClusterContext {
 public:
  virtual ~ClusterContext() = default;

  [[nodiscard]] virtual NodeId self() const = 0;

  // As of the last applied entry. See MemberTable.
  [[nodiscard]] virtual std::vector<MemberInfo> members() const = 0;
  [[nodiscard]] virtual std::vector<NodeId> removed_members() const = 0;
  [[nodiscard]] virtual Configuration configuration() const = 0;
  /// See AddRules.
  [[nodiscard]] virtual bool inherits_urls() const = 0;
  /// See AdmissionFacts.
  [[nodiscard]] virtual bool needs_login() const { return false; }
  [[nodiscard]] virtual bool stores_keys() const { return false; }
  /// Returns why `change` must not be proposed to replace `lost`, and what to do. Empty if it may.
  [[nodiscard]] virtual std::string objection_to(const MemberChange& change,
                                                 const MemberInfo& lost) const = 0;

  [[nodiscard]] virtual bool has_leader() const = 0;
  [[nodiscard]] virtual bool is_leader() const = 0;
  [[nodiscard]] virtual bool connected(NodeId member) const = 0;

  /// Makes a linearizable read, and tells `done` whether it has succeeded.
  virtual void read(std::function<void(bool)> done) = 0;
  /// Calls `done` when the change was applied, or has failed.
  virtual void propose(const MemberChange& change, std::function<void()> done) = 0;
  /// Sends the URLs of this member to the PeerUrlAnnouncer of another one. They may be lost.
  virtual void send_urls(NodeId to, const std::vector<std::string>& urls) = 0;
  virtual void report(LogLevel level, std::string_view event, const LogFields& fields) const = 0;
};

class MembershipManager;

/// All that a Participant needs from the replica that it has started.
class RAFT_EXPORT RunningReplica : public ClusterContext {
 public:
  [[nodiscard]] virtual MembershipManager& membership() = 0;

  // The handlers of the transport.
  virtual void receive(NodeId from, std::vector<Message> messages) = 0;
  virtual void disconnected(NodeId peer) = 0;

  /// Whether the member has left both the table and the applied configuration.
  [[nodiscard]] virtual bool was_removed(NodeId id) const = 0;
  /// Whether a client has changed anything.
  [[nodiscard]] virtual bool has_data() const = 0;
  /// Whether all entries are applied that this member knows to be committed.
  [[nodiscard]] virtual bool has_applied_all() const = 0;
  [[nodiscard]] virtual CoreStatus core_status() const = 0;
  /// Begins a check of the member's files unless there is one for `nonce`. Returns whether that is complete.
  virtual bool request_check(std::uint64_t nonce) = 0;
};

}  // namespace raft
