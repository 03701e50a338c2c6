// Which parts of a member each service of the API uses. A service that uses another one does not compile.
#pragma once

#include <algorithm>
#include <type_traits>

#include "libkv/api/context.h"

namespace kv::api {

/// A view of the Context with `Parts` of its server, and with what every call needs. It is one pointer: pass
/// and capture it by value. It converts to a view with fewer parts, and never back.
template <class... Parts>
class ServiceContext {
  template <class Part>
  static constexpr bool kHas = (std::is_same_v<Part, Parts> || ...);

 public:
  ServiceContext(const Context& whole) : whole_(&whole) {}
  template <class... Fewer>
    requires(kHas<Fewer> && ...)
  operator ServiceContext<Fewer...>() const {
    return *whole_;
  }

  [[nodiscard]] const ApiOptions& options() const { return whole_->options; }
  [[nodiscard]] Metrics* metrics() const { return whole_->metrics; }
  [[nodiscard]] AuditLog* audit() const { return whole_->audit; }
  [[nodiscard]] RequestLog* requests() const { return whole_->requests; }
  [[nodiscard]] ServerState& state() const { return whole_->server; }
  [[nodiscard]] ServerAccess& access() const { return whole_->server; }
  /// Whether this member is a learner until an operator promotes it.
  [[nodiscard]] bool stays_learner() const {
    return std::ranges::any_of(whole_->server.members(),
                               [self = state().origin().member](const MemberInfo& one) {
                                 return one.id == self && one.learner && !one.promote_when_caught_up;
                               });
  }

  [[nodiscard]] ServerReads& reads() const { return part<ServerReads>(); }
  [[nodiscard]] ServerWrites& writes() const { return part<ServerWrites>(); }
  [[nodiscard]] ServerLeaseTimes& lease_times() const { return part<ServerLeaseTimes>(); }
  [[nodiscard]] ServerLogins& logins() const { return part<ServerLogins>(); }
  [[nodiscard]] ServerMembership& membership() const { return part<ServerMembership>(); }
  [[nodiscard]] ServerHealth& health() const { return part<ServerHealth>(); }
  [[nodiscard]] ServerMaintenance& maintenance() const { return part<ServerMaintenance>(); }
  [[nodiscard]] Watches& watches() const { return part<ServerWatches>().watches(); }

 private:
  template <class Part>
  [[nodiscard]] Part& part() const {
    static_assert(kHas<Part>, "this service has not declared that it uses this part of the member");
    return whole_->server;
  }

  const Context* whole_;
};

using CallContext = ServiceContext<>;
using ReadContext = ServiceContext<ServerReads>;
using WriteContext = ServiceContext<ServerWrites>;
using KeyContext = ServiceContext<ServerReads, ServerWrites>;
using WatchContext = ServiceContext<ServerReads, ServerWatches, ServerMembership, ServerHealth>;
using LeaseContext = ServiceContext<ServerReads, ServerWrites, ServerLeaseTimes>;
using RecipeContext = ServiceContext<ServerReads, ServerWrites, ServerLeaseTimes, ServerWatches>;
using AuthContext = ServiceContext<ServerReads, ServerWrites, ServerLogins>;
using ClusterContext = ServiceContext<ServerMembership>;
using MaintenanceContext = ServiceContext<ServerReads, ServerWrites, ServerHealth, ServerMaintenance>;
using SnapshotContext = ServiceContext<ServerReads, ServerMaintenance>;
using ProbeContext = ServiceContext<ServerReads, ServerHealth>;

/// The functions of audit_log.h for services.
void write_for(WriteContext context, const rpc::ServerCall& call, Operation operation, WriteDone done,
               const WriteOptions& options);
void change_members_for(ClusterContext context, const rpc::ServerCall& call, Operation operation,
                        WriteDone done, const WriteOptions& options);

}  // namespace kv::api
