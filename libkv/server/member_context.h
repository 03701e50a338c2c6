// The functions of a member that its components can use.
#pragma once

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "libkv/server/component_message.h"
#include "libkv/server/server.h"
#include "libraft/base/log_event.h"
#include "libraft/base/result.h"

namespace kv {

/// Thread-safe. Functions marked with "Started" must not be called before the member has started.
class MemberContext {
 public:
  virtual ~MemberContext() = default;

  [[nodiscard]] virtual raft::NodeId self() const = 0;
  /// The member table, as of the last applied entry.
  [[nodiscard]] virtual std::vector<MemberInfo> members() const = 0;
  [[nodiscard]] virtual std::vector<Alarm> alarms() const = 0;
  /// Users and roles, as of the last applied entry.
  [[nodiscard]] virtual std::shared_ptr<const AuthTable> auth() const = 0;
  [[nodiscard]] virtual raft::EntryId applied() const = 0;
  /// Whether a leader is known. As cheap as one atomic load.
  [[nodiscard]] virtual bool has_leader() const = 0;
  /// Whether this member is the leader, as far as it knows. Started.
  [[nodiscard]] virtual bool is_leader() const = 0;
  /// Whether a connection to this member is established.
  [[nodiscard]] virtual bool connected(raft::NodeId member) const = 0;
  /// See raft::Driver. Started.
  [[nodiscard]] virtual std::vector<raft::NodeId> caught_up_peers() const = 0;

  /// The same as KvServer's functions, with all checks. Started.
  virtual void write(Operation operation, WriteDone done, const WriteOptions& options = {}) = 0;
  virtual void read(ReadDone done) = 0;
  /// Like read(), for a request that `asker` has sent in `term` (raft::Driver::read_for).
  virtual void read_for(raft::NodeId /*asker*/, raft::Term /*term*/, ReadDone done) { read(std::move(done)); }
  /// Proposes a command of the member itself. The quota is not checked, and a diverged state does not prevent
  /// it. Started.
  virtual void propose(const Operation& operation, WriteDone done) = 0;
  /// Sends a message to another member. It may be lost, so messages that need a response must be repeated.
  virtual void send(raft::NodeId to, const ComponentMessage& message) = 0;
  /// Reports a fatal error: the process should stop.
  virtual void fail(const raft::Error& error) = 0;
  virtual void log(raft::LogLevel level, std::string_view line) const = 0;
  virtual void report(raft::LogLevel level, std::string_view event, const raft::LogFields& fields) const {
    log(level, raft::log_line(event, fields));
  }

  /// The active alarm of this type for `member`, if there is one.
  [[nodiscard]] std::optional<Alarm> find_alarm(raft::NodeId member, AlarmType type) const {
    const std::vector<Alarm> all = alarms();
    const auto found = std::ranges::find_if(
        all, [&](const Alarm& alarm) { return alarm.member == member && alarm.type == type; });
    return found == all.end() ? std::nullopt : std::optional(*found);
  }
  void send_to_others(const std::vector<MemberInfo>& members, const ComponentMessage& message) {
    for (const MemberInfo& member : members) {
      if (member.id != self()) send(member.id, message);
    }
  }
};

}  // namespace kv
