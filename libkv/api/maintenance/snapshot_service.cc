// The method Snapshot of etcdserverpb.Maintenance (ETCD_API.md#snapshot). It sends this member's state as an
// etcd snapshot or, on request, in kvd's format. All members serve it, including learners.
#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "libkv/api/audit_log.h"
#include "libkv/api/call/caller.h"
#include "libkv/api/call/errors.h"
#include "libkv/api/call/service_context.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/api/proto/rpc.pb.h"
#include "libkv/etcd/database_writer.h"
#include "libkv/snapshot/digest.h"
#include "libkv/snapshot/format.h"
#include "libkv/snapshot/state_source.h"

namespace kv::api {
namespace {

/// The size of the blobs that etcd sends.
constexpr std::size_t kBlobBytes = 32U << 10U;
/// Maximum amount of data that is queued for one client, and the interval in which a full queue is checked
/// again.
constexpr std::size_t kQueuedBytesMax = 4U << 20U;
constexpr std::chrono::milliseconds kPollInterval{5};
/// Takes the place of kQueuedBytesMax while memory is short.
constexpr std::size_t kQueuedBytesMin = 256U << 10U;
/// An estimate of the buffers of a snapshot and of the iterators of the database. It limits their number.
constexpr std::size_t kSenderBytes = 8U << 20U;

constexpr std::string_view kFormatMetadata = "snapshot-format";

/// The snapshot for one client. Used on the sending thread only.
class SnapshotSender : private SnapshotCall {
 public:
  SnapshotSender(SnapshotCall of, raft::Worker& compressor) : SnapshotCall(std::move(of)) {
    if (context.state().has_diverged()) {
      finish(status_of(ServerError::kCorrupt));
      return;
    }
    const auto opened = open(compressor);
    auto status = opened ? rpc::Status{} : status_of_failed_read(opened.error());
    // The state may be newer than the one with which the token was checked.
    if (context.access().auth_enabled()) {
      const auto known = admit_caller(context, *call);
      if (!known || !*known) status = known ? known->error() : status_of(ServerError::kUnknownToken);
    }
    if (context.audit() != nullptr) context.audit()->record_snapshot(*call, caller, status);
    if (!status.ok()) finish(status);
  }

  /// Whether nothing more is to be sent.
  [[nodiscard]] bool is_over() const { return finished_ || call->cancelled(); }
  [[nodiscard]] bool may_send() const {
    return call->queued_bytes() < (call->is_memory_short() ? kQueuedBytesMin : kQueuedBytesMax);
  }

  void send_next() {
    // The user may have lost the permission.
    if (auto refusal = access_error(context, caller, Access::kAdmin)) return finish(std::move(*refusal));
    auto bytes = etcd_ ? etcd_->read(kBlobBytes) : read_padded();
    if (!bytes) return finish(status_of_failed_read(bytes.error()));
    const std::optional<std::uint64_t> left = etcd_ ? etcd_->bytes_left() : own_bytes_left_;
    if (etcd_) etcd_digest_.update(*bytes);
    if (!bytes->empty()) send(std::move(*bytes), left.value_or(0));
    if (left != 0) return;
    send((etcd_ ? etcd_digest_ : own_->digest()).value(), 0);
    finish({});
  }

 private:
  raft::Result<void> open(raft::Worker& compressor) {
    const ServerMaintenance& server = context.maintenance();
    auto rows = server.open_rows();
    if (auto readable = rows->status(); !readable && readable.error().code == raft::ErrorCode::kIo) {
      readable.error().code = raft::ErrorCode::kUnavailable;
      return readable;
    }
    if (has_etcd_format) {
      ASSIGN_OR_RETURN(etcd_, EtcdSnapshotStream::open(std::move(rows)));
    } else {
      // If the system has no further thread, this one does all the work.
      ASSIGN_OR_RETURN(own_, open_state_source(std::move(rows), context.state().origin().cluster_id,
                                               compressor.start() ? &compressor : nullptr));
      own_bytes_left_ = std::max<std::uint64_t>(server.bytes_in_use(), 1);
    }
    return {};
  }

  /// kvd's format, padded for the checksum that follows.
  raft::Result<std::string> read_padded() {
    ASSIGN_OR_RETURN(std::string bytes, own_->read(kBlobBytes));
    own_bytes_left_ -=
        bytes.empty() ? own_bytes_left_ : std::min<std::uint64_t>(bytes.size(), own_bytes_left_ - 1);
    if (!bytes.empty()) return bytes;
    bytes.resize(file_checksum_padding(sent_bytes_));
    own_->digest().update(bytes);
    return bytes;
  }

  void send(std::string blob, std::uint64_t remaining) {
    sent_bytes_ += blob.size();
    etcdserverpb::SnapshotResponse response;
    response.set_remaining_bytes(remaining);
    response.set_blob(std::move(blob));
    response.set_version(std::string(kClusterVersion));
    call->send(response.SerializeAsString());
  }

  static rpc::Status status_of_failed_read(const raft::Error& error) {
    const auto code =
        error.code == raft::ErrorCode::kUnavailable ? rpc::Code::kUnavailable : rpc::Code::kDataLoss;
    if (error.cause != raft::Cause::kNoDescriptor) return {code, error.text()};
    // Not in the words of the system, which a client could take for its own shortage.
    return {rpc::Code::kUnavailable, "kvd: this member has no free file descriptor to read " + error.where};
  }

  void finish(rpc::Status status) {
    call->finish(std::move(status));
    finished_ = true;
  }

  std::unique_ptr<EtcdSnapshotStream> etcd_;  // only one of the two is set
  std::unique_ptr<StateStream> own_;
  std::uint64_t own_bytes_left_ = 0;  // an estimate, which is 0 only at the end
  std::uint64_t sent_bytes_ = 0;
  Digest etcd_digest_;
  bool finished_ = false;
};

}  // namespace

void SnapshotStreams::add(SnapshotCall call) {
  if (!thread_.start())
    return call.call->finish({rpc::Code::kUnavailable, "the server has run out of threads"});
  const std::lock_guard lock(mutex_);
  waiting_.push_back(std::move(call));
  if (!std::exchange(is_running_, true))
    thread_.add({.run = [this](const std::stop_token& stop) { run(stop); }});
}

void SnapshotStreams::run(const std::stop_token& stop) {
  raft::Worker compressor({.name = "snapshot-zstd", .has_low_priority = true});
  std::list<SnapshotSender> senders;
  while (!stop.stop_requested()) {
    senders.remove_if([](const SnapshotSender& sender) { return sender.is_over(); });
    {
      std::unique_lock lock(mutex_);
      waiting_.remove_if([](const SnapshotCall& one) { return one.call->cancelled(); });
      is_running_ = !senders.empty() || !waiting_.empty();
      if (!is_running_) return;
      if (!waiting_.empty()) {
        SnapshotCall next = std::move(waiting_.front());
        waiting_.pop_front();
        lock.unlock();
        senders.emplace_back(std::move(next), compressor);
      }
    }
    bool progressed = false;
    for (SnapshotSender& sender : senders) {
      if (sender.is_over() || !sender.may_send()) continue;
      sender.send_next();
      progressed = true;
    }
    if (!progressed) std::this_thread::sleep_for(kPollInterval);
  }
}

void serve_stream(SnapshotContext context, const rpc::CallPtr& call,
                  etcdserverpb::SnapshotRequest& /*request*/, SharedState& state) {
  const std::string_view format = rpc::find(call->metadata(), kFormatMetadata).value_or("etcd");
  if (format != "etcd" && format != "kvd") {
    return refuse(call,
                  {rpc::Code::kInvalidArgument, "kvd: the metadata snapshot-format must be etcd or kvd"});
  }
  call->delay_stop();
  with_caller(context, call, [context, &streams = state.snapshots, call, format](const Caller& caller) {
    const auto begin = [context, &streams, call, caller, format] {
      call->hold_memory(kSenderBytes);
      streams.add({context, call, caller, format == "etcd"});
    };
    const ServerStatus status = context.state().status();
    if (!status.leader || (!caller && status.leader != status.member))
      return post_with_memory(*call, kSenderBytes, begin);
    // This member may have missed a change of the user, and a leader a write that a follower has
    // acknowledged. If the read fails, a backup is needed all the more.
    context.reads().read([call, begin](const std::expected<ReadView, RequestFailure>&) {
      post_with_memory(*call, kSenderBytes, begin);
    });
  });
}

}  // namespace kv::api
