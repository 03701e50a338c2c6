// The method Snapshot of etcdserverpb.Maintenance (ETCD_API.md#snapshot). It sends this member's state as an
// etcd snapshot or, to kvd's own programs, in kvd's format. All members serve it, including learners.
#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>
#include <vector>

#include "libkv/api/audit_log.h"
#include "libkv/api/call/caller.h"
#include "libkv/api/call/errors.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/api/context.h"
#include "libkv/api/maintenance/snapshot_streams.h"
#include "libkv/api/proto/rpc.pb.h"
#include "libkv/etcd/database_writer.h"
#include "libkv/snapshot/digest.h"
#include "libkv/snapshot/format.h"
#include "libkv/snapshot/state_source.h"
#include "libraft/base/thread_name.h"

namespace kv::api {
namespace {

/// The size of the blobs that etcd sends.
constexpr std::size_t kBlobBytes = 32U << 10U;
/// Maximum amount of data that is queued for one client, and the interval in which a full queue is checked
/// again.
constexpr std::size_t kQueuedBytesMax = 4U << 20U;
constexpr std::chrono::milliseconds kPollInterval{5};

constexpr std::string_view kFormatMetadata = "snapshot-format";

class EtcdSnapshot final : public SnapshotContent {
 public:
  explicit EtcdSnapshot(std::unique_ptr<EtcdSnapshotStream> stream) : stream_(std::move(stream)) {}

  raft::Result<std::string> read(std::size_t bytes_max) override { return stream_->read(bytes_max); }
  [[nodiscard]] std::optional<std::uint64_t> bytes_left() const override { return stream_->bytes_left(); }

 private:
  const std::unique_ptr<EtcdSnapshotStream> stream_;
};

/// kvd's format, padded for the checksum that follows.
class KvdSnapshot final : public SnapshotContent {
 public:
  KvdSnapshot(std::unique_ptr<raft::SnapshotSource> source, std::uint64_t bytes_expected)
      : source_(std::move(source)), expected_(bytes_expected) {}

  raft::Result<std::string> read(std::size_t bytes_max) override {
    auto bytes = source_->read(bytes_max);
    if (bytes && bytes->empty()) {
      bytes->resize(file_checksum_padding(returned_));
      at_end_ = true;
    }
    if (bytes) returned_ += bytes->size();
    return bytes;
  }
  [[nodiscard]] std::optional<std::uint64_t> bytes_left() const override {
    return at_end_ ? 0 : std::max(expected_, returned_ + 1) - returned_;
  }

 private:
  const std::unique_ptr<raft::SnapshotSource> source_;
  const std::uint64_t expected_;
  std::uint64_t returned_ = 0;
  bool at_end_ = false;
};

raft::Result<std::unique_ptr<SnapshotContent>> open_content(const KvServer& server, std::string_view format) {
  if (format == "etcd") {
    ASSIGN_OR_RETURN(auto stream, EtcdSnapshotStream::open(server.open_rows()));
    return std::make_unique<EtcdSnapshot>(std::move(stream));
  }
  ASSIGN_OR_RETURN(auto source, open_state_source(server.open_rows(), server.origin().cluster_id));
  return std::make_unique<KvdSnapshot>(std::move(source), server.bytes_in_use());
}

/// Clients can ask for a format. By default, kvd's own programs get kvd's, as some of them are older than
/// this choice, and all others get etcd's.
std::string_view format_of(const rpc::ServerCall& call) {
  if (const auto format = rpc::find(call.metadata(), kFormatMetadata)) return *format;
  return rpc::find(call.metadata(), "user-agent") ? "kvd" : "etcd";
}

}  // namespace

/// The snapshot for one client. Used on the sending thread only.
class SnapshotStreams::Stream {
 public:
  Stream(rpc::CallPtr call, Check check, std::unique_ptr<SnapshotContent> content)
      : call_(std::move(call)), check_(std::move(check)), content_(std::move(content)) {}

  /// Whether nothing more is to be sent.
  [[nodiscard]] bool is_over() const { return finished_ || call_->cancelled(); }
  [[nodiscard]] bool may_send() const { return call_->queued_bytes() < kQueuedBytesMax; }

  void send_next() {
    if (auto refusal = check_()) return finish(std::move(*refusal));
    auto bytes = content_->read(kBlobBytes);
    if (!bytes) return finish({rpc::Code::kDataLoss, bytes.error().text()});
    const std::optional<std::uint64_t> left = content_->bytes_left();
    if (!bytes->empty()) send(std::move(*bytes), left.value_or(0));
    if (left != 0) return;
    send(digest_.value(), 0);
    finish({});
  }

 private:
  void send(std::string blob, std::uint64_t remaining) {
    digest_.update(blob);
    etcdserverpb::SnapshotResponse response;
    response.set_remaining_bytes(remaining);
    response.set_blob(std::move(blob));
    response.set_version(std::string(kClusterVersion));
    call_->send(response.SerializeAsString());
  }
  void finish(rpc::Status status) {
    call_->finish(std::move(status));
    finished_ = true;
  }

  const rpc::CallPtr call_;
  const Check check_;
  const std::unique_ptr<SnapshotContent> content_;
  Digest digest_;
  bool finished_ = false;
};

void SnapshotStreams::add(rpc::CallPtr call, Check check, Open open) {
  const std::lock_guard lock(mutex_);
  waiting_.emplace_back(std::move(call), std::move(check), std::move(open));
  if (!std::exchange(is_running_, true)) thread_.add([this](const std::stop_token& stop) { run(stop); });
}

void SnapshotStreams::run(const std::stop_token& stop) {
  raft::set_thread_name("snapshot-save");
  std::vector<std::unique_ptr<Stream>> streams;
  while (!stop.stop_requested()) {
    std::erase_if(streams, [](const auto& stream) { return stream->is_over(); });
    {
      std::unique_lock lock(mutex_);
      std::erase_if(waiting_, [](const auto& one) { return std::get<rpc::CallPtr>(one)->cancelled(); });
      is_running_ = !streams.empty() || !waiting_.empty();
      if (!is_running_) return;
      if (!waiting_.empty() && streams.size() < kSnapshotStreamsMax) {
        const auto [call, check, open] = std::move(waiting_.front());
        waiting_.pop_front();
        lock.unlock();
        if (auto content = open())
          streams.push_back(std::make_unique<Stream>(call, check, std::move(content)));
      }
    }
    bool progressed = false;
    for (const auto& stream : streams) {
      if (stream->is_over() || !stream->may_send()) continue;
      stream->send_next();
      progressed = true;
    }
    if (!progressed) std::this_thread::sleep_for(kPollInterval);
  }
}

void serve_stream(const Context& context, const rpc::CallPtr& call,
                  etcdserverpb::SnapshotRequest& /*request*/, SharedState& state) {
  const std::string_view format = format_of(*call);
  if (format != "etcd" && format != "kvd") {
    return refuse(call,
                  {rpc::Code::kInvalidArgument, "kvd: the metadata snapshot-format must be etcd or kvd"});
  }
  with_caller(context, call, [&context, &streams = state.snapshots, call, format](const Caller& caller) {
    const auto check = [&context, caller] {
      return access_error(context, with_current_auth_revision(context, caller), Access::kAdmin);
    };
    streams.add(call, check, [&context, call, format, caller]() -> std::unique_ptr<SnapshotContent> {
      if (context.server.has_diverged()) {
        refuse(call, status_of(ServerError::kCorrupt));
        return nullptr;
      }
      auto content = open_content(context.server, format);
      const auto status = content ? rpc::Status{} : rpc::Status{rpc::Code::kDataLoss, content.error().text()};
      if (context.audit != nullptr) context.audit->record_snapshot(*call, caller, status);
      if (content) return std::move(*content);
      refuse(call, status);
      return nullptr;
    });
  });
}

}  // namespace kv::api
