// Records who has changed users, roles, members and, if wanted, keys (AUDIT LOG in kvd(8)).
#pragma once

#include <cstdint>
#include <mutex>
#include <string>

#include "libkv/api/context.h"
#include "libkv/auth/principal.h"
#include "libkv/export.h"
#include "libkv/rpc/rate_limiter.h"
#include "libraft/base/log_event.h"

namespace kv::api {

enum class AuditScope : std::uint8_t {
  kAdministration,  ///< all writes but those of keys and leases
  kKeys,            ///< all writes
};

/// Writes one line to the log for each write of a client, with its outcome. A line contains names and keys,
/// but never values, passwords or tokens. The number and the length of lines are limited. Thread-safe.
class KV_EXPORT AuditLog {
 public:
  AuditLog(AuditScope scope, raft::LogSink log);

  /// Returns `done`, or if the operation is to be recorded, a function that also does that.
  [[nodiscard]] WriteDone record(const rpc::ServerCall& call, const std::optional<Principal>& user,
                                 const Operation& operation, WriteDone done);
  /// Records a call that was refused because the user is not an administrator, or has an outdated token.
  void record_refusal(const rpc::ServerCall& call, const std::optional<Principal>& user,
                      const rpc::Status& status);
  /// Records that the download of a snapshot begins, or why it does not.
  void record_snapshot(const rpc::ServerCall& call, const std::optional<Principal>& user,
                       const rpc::Status& status);

 private:
  /// Each kind of line has a budget of its own, so that many lines of one kind do not displace the others.
  struct Budget {
    rpc::RateLimiter limiter{1000, 100};
    std::uint64_t skipped = 0;  // lines since the last one that was written
  };

  void write(Budget& budget, raft::LogFields fields, std::string_view outcome);

  const AuditScope scope_;
  const raft::LogSink log_;
  std::mutex mutex_;  // guards the following members
  Budget administration_;
  Budget keys_;
  Budget snapshots_;
  Budget refused_administration_;
  Budget refused_keys_;
  Budget undecided_;  // writes that have failed, but may still be applied
};

/// Passes a client's write to the server. Every write of the API does this here, so that the audit log has
/// all of them.
KV_EXPORT void write_for(const Context& context, const rpc::ServerCall& call, Operation operation,
                         WriteDone done, const WriteOptions& options);
/// The same for a change of members.
KV_EXPORT void change_members_for(const Context& context, const rpc::ServerCall& call, Operation operation,
                                  WriteDone done, const WriteOptions& options);

}  // namespace kv::api
