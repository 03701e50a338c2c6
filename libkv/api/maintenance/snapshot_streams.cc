#include "libkv/api/maintenance/snapshot_streams.h"

#include <chrono>
#include <thread>
#include <utility>
#include <vector>

#include "libkv/api/context.h"
#include "libkv/api/proto/rpc.pb.h"
#include "libkv/snapshot/digest.h"
#include "libraft/base/thread_name.h"

namespace kv::api {
namespace {

/// The size of the blobs that etcd sends.
constexpr std::size_t kBlobBytes = 32U << 10U;
/// Maximum amount of data that is queued for one client, and the interval in which a full queue is checked
/// again.
constexpr std::size_t kQueuedBytesMax = 4U << 20U;
constexpr std::chrono::milliseconds kPollInterval{5};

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

}  // namespace kv::api
