#include "libkv/client/snapshot.h"

#include "libkv/client/connect_error.h"
#include "libkv/client/error_class.h"
#include "libkv/client/stream_connection.h"
#include "libraft/base/units.h"

namespace kv::client {

SnapshotDownload::SnapshotDownload(Client& client, SnapshotOptions options)
    : settings_(client.settings()),
      options_(std::move(options)),
      connection_(std::make_unique<StreamConnection>(client, 0)) {}

SnapshotDownload::~SnapshotDownload() = default;

Result<void> SnapshotDownload::open(const Until& until) {
  std::string errors;
  raft::Cause cause = raft::Cause::kOther;
  const SteadyTime began = SteadyTime::clock::now();
  for (std::size_t i = 0; !settings_.endpoints.empty() && (i == 0 || !until.is_over()); ++i) {
    if (i > 0 && i % settings_.endpoints.size() == 0) {
      if (!await_restart(settings_, began, cause, until)) break;
      errors.clear();
      cause = raft::Cause::kOther;
    }
    const auto connected = connection_->connect(until.stop);
    if (connected) {
      connection_->settle();
      RETURN_IF_ERROR(connection_->open(etcdserverpb::Maintenance::Snapshot, {},
                                        {.metadata = {{"snapshot-format", options_.format}}}, until));
      connection_->half_close();
      return {};
    }
    const Endpoint& endpoint = connection_->endpoint();
    errors += (errors.empty() ? "" : "; ") + endpoint.text + ": " +
              describe_connect_error(settings_, endpoint, connected.error());
    cause = std::max(cause, connected.error().cause);
    connection_->next_endpoint();
  }
  if (until.stop.stop_requested()) return fail(ErrorCode::kCancelled, "cancelled");
  return fail(ErrorCode::kUnreachable, "no endpoint could be reached: " + errors, cause);
}

Result<std::optional<etcdserverpb::SnapshotResponse>> SnapshotDownload::next(const Until& until) {
  if (!connection_->is_open()) RETURN_IF_ERROR(open(until));
  const SteadyTime idle_at = SteadyTime::clock::now() + options_.idle_timeout;
  const auto [bytes, end] = connection_->receive({std::min(until.deadline, idle_at), until.stop});
  if (std::exchange(may_restart_, false) && end && connection_->discard_refused_token(end->message)) {
    RETURN_IF_ERROR(open(until));
    return next(until);
  }
  if (end && end->ok()) return std::nullopt;
  if (end) return fail(classify(*end, true, Idempotency::kIdempotent).code, end->message);
  if (until.stop.stop_requested()) return fail(ErrorCode::kCancelled, "cancelled");
  if (until.is_over()) return fail(ErrorCode::kTimeout, "the deadline has passed");
  if (!bytes)
    return fail(ErrorCode::kTimeout,
                "received no data from the server for " + raft::format_duration(options_.idle_timeout));
  etcdserverpb::SnapshotResponse part;
  if (!part.ParseFromString(*bytes)) return fail(ErrorCode::kProtocol, kInvalidResponse);
  return part;
}

}  // namespace kv::client
