#include "libkv/client/snapshot.h"

#include <algorithm>

#include "libkv/client/error_class.h"
#include "libkv/client/failover.h"
#include "libkv/client/stream_connection.h"
#include "libraft/base/units.h"

namespace kv::client {

SnapshotDownload::SnapshotDownload(Client& client, SnapshotOptions options)
    : settings_(client.settings()),
      options_(std::move(options)),
      connection_(std::make_unique<StreamConnection>(client)) {}

SnapshotDownload::~SnapshotDownload() = default;

Result<void> SnapshotDownload::open(const Until& until) {
  const TimeLimit limit = time_limit(settings_, SteadyTime::clock::now(), until.deadline);
  for (Failover failover(settings_, 0); !connection_->connect(failover, until.stop);) {
    if (until.stop.stop_requested()) return fail(ErrorCode::kCancelled, "cancelled");
    if (!failover.candidates().empty() && !until.is_over()) continue;
    const auto pause = failover.end_round();
    if (failover.gives_up(limit, SteadyTime::clock::now() + pause))
      return std::unexpected(failover.error(limit, "no snapshot was sent"));
    pause_for(pause, until);
  }
  connection_->settle();
  RETURN_IF_ERROR(connection_->open(etcdserverpb::Maintenance::Snapshot, {},
                                    {.metadata = {{"snapshot-format", options_.format}}}, until));
  connection_->half_close();
  return {};
}

Result<std::optional<etcdserverpb::SnapshotResponse>> SnapshotDownload::next(const Until& until) {
  if (!connection_->is_open()) RETURN_IF_ERROR(open(until));
  const SteadyTime idle_at =
      SteadyTime::clock::now() +
      std::clamp(options_.idle_timeout, {}, std::chrono::floor<std::chrono::seconds>(kDurationMax));
  const auto [bytes, end] = connection_->receive({std::min(until.deadline, idle_at), until.stop});
  if (std::exchange(may_restart_, false) && end && connection_->discard_refused_token(end->message)) {
    RETURN_IF_ERROR(open(until));
    return next(until);
  }
  if (end && end->ok()) return std::nullopt;
  if (end) {
    return std::unexpected(Error{.code = classify(*end, true, Idempotency::kIdempotent).code,
                                 .text = end->message,
                                 .reason = reason_of(end->message)});
  }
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
