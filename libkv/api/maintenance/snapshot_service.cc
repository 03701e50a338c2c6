// The method Snapshot of etcdserverpb.Maintenance (ETCD_API.md#snapshot). It sends this member's state as an
// etcd snapshot or, to kvd's own programs, in kvd's format. All members serve it, including learners.
#include <algorithm>

#include "libkv/api/audit_log.h"
#include "libkv/api/call/caller.h"
#include "libkv/api/call/errors.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/etcd/database_writer.h"
#include "libkv/snapshot/format.h"
#include "libkv/snapshot/state_source.h"

namespace kv::api {
namespace {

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
