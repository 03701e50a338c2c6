#include "libkv/api/audit_log.h"

#include <chrono>
#include <string_view>
#include <utility>

#include "libkv/api/call/errors.h"
#include "libkv/api/call/methods.h"
#include "libkv/api/call/service_context.h"
#include "libraft/base/escape.h"

namespace kv::api {
namespace {

constexpr std::size_t kOperationBytesMax = 2048;

/// Whether an operation only changes keys and leases.
bool changes_only_keys(const Operation& operation) {
  return std::holds_alternative<PutOp>(operation) || std::holds_alternative<DeleteRangeOp>(operation) ||
         std::holds_alternative<TxnOp>(operation) || std::holds_alternative<CompactOp>(operation) ||
         std::holds_alternative<LeaseGrantOp>(operation) || std::holds_alternative<LeaseRevokeOp>(operation);
}

/// Returns a field whose value cannot be mistaken for the end of the field: double quotes become single ones,
/// and single ones are escaped, as describe() already does with double ones in names and keys.
raft::LogField field(std::string_view name, std::string_view value) {
  std::string text;
  for (const char c : raft::printable(value.substr(0, kOperationBytesMax)))
    text += c == '\'' ? "\\x27" : std::string(1, c == '"' ? '\'' : c);
  if (value.size() > kOperationBytesMax) text += "...";
  return {name, std::move(text), true};
}

raft::LogFields beginning(const rpc::ServerCall& call, const std::optional<Principal>& user,
                          std::string_view operation) {
  return {{"client", std::string(call.peer())},
          field("user", user ? user->user : ""),
          field("operation", operation)};
}

std::string result_of(const std::expected<Outcome, RequestFailure>& outcome) {
  if (!outcome) return status_of(outcome.error()).message;
  return outcome->result ? "OK" : status_of(outcome->result.error()).message;
}

}  // namespace

AuditLog::AuditLog(AuditScope scope, raft::LogSink log) : scope_(scope), log_(std::move(log)) {}

WriteDone AuditLog::record(const rpc::ServerCall& call, const std::optional<Principal>& user,
                           const Operation& operation, WriteDone done) {
  const bool keys = changes_only_keys(operation);
  if (keys && scope_ != AuditScope::kKeys) return done;
  return [this, keys, fields = beginning(call, user, describe(operation)),
          done = std::move(done)](std::expected<Outcome, RequestFailure> outcome) {
    Budget* budget = keys ? &refused_keys_ : &refused_administration_;
    if (outcome && outcome->result) budget = keys ? &keys_ : &administration_;
    if (!outcome && outcome.error().stage == Stage::kProposed) budget = &undecided_;
    write(*budget, fields, result_of(outcome));
    done(std::move(outcome));
  };
}

void AuditLog::record_refusal(const rpc::ServerCall& call, const std::optional<Principal>& user,
                              const rpc::Status& status) {
  const Access access = required_access(call.path());
  const bool keys = scope_ == AuditScope::kKeys && (access == Access::kKeys || access == Access::kLease);
  if (!keys && access != Access::kAdmin) return;
  write(keys ? refused_keys_ : refused_administration_, beginning(call, user, call.path()), status.message);
}

void AuditLog::record_snapshot(const rpc::ServerCall& call, const std::optional<Principal>& user,
                               const rpc::Status& status) {
  write(status.ok() ? snapshots_ : refused_administration_, beginning(call, user, "snapshot"),
        status.ok() ? "OK" : status.message);
}

void AuditLog::write(Budget& budget, raft::LogFields fields, std::string_view outcome) {
  fields.push_back(field("outcome", outcome));
  {
    const std::lock_guard lock(mutex_);
    if (!budget.limiter.allow(std::chrono::steady_clock::now())) {
      ++budget.skipped;
      return;
    }
    if (const auto skipped = std::exchange(budget.skipped, 0); skipped != 0)
      fields.push_back({"skipped", std::to_string(skipped)});
  }
  log_event(log_, raft::LogLevel::kInfo, "audit", fields);
}

void write_for(WriteContext context, const rpc::ServerCall& call, Operation operation, WriteDone done,
               const WriteOptions& options) {
  if (context.audit() != nullptr)
    done = context.audit()->record(call, options.principal, operation, std::move(done));
  context.writes().write(std::move(operation), std::move(done), options);
}

void change_members_for(ClusterContext context, const rpc::ServerCall& call, Operation operation,
                        WriteDone done, const WriteOptions& options) {
  if (context.audit() != nullptr)
    done = context.audit()->record(call, options.principal, operation, std::move(done));
  context.membership().change_members(std::move(operation), std::move(done), options);
}

void write_for(const Context& context, const rpc::ServerCall& call, Operation operation, WriteDone done,
               const WriteOptions& options) {
  write_for(WriteContext(context), call, std::move(operation), std::move(done), options);
}

void change_members_for(const Context& context, const rpc::ServerCall& call, Operation operation,
                        WriteDone done, const WriteOptions& options) {
  change_members_for(ClusterContext(context), call, std::move(operation), std::move(done), options);
}

}  // namespace kv::api
