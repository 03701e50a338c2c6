#include "tools/kvctl/bench/bench_caller.h"

#include <utility>

#include "libkv/api/proto/rpc.pb.h"
#include "libkv/client/client.h"

namespace tools::kvctl {
namespace {

using kv::rpc::Channel;
using kv::rpc::Status;

class UnaryCaller final : public BenchCaller {
 public:
  using BenchCaller::BenchCaller;

  void call(Channel& channel, std::uint64_t key) override {
    channel.unary(template_.path(), template_.make(key), token_.options(),
                  [this](const kv::rpc::UnaryResult& result) { done_(result.status); });
  }
};

/// Updates one key again and again, as the API server of Kubernetes does: if the key has the revision that
/// the last response contained.
class UpdateCaller final : public BenchCaller {
 public:
  using BenchCaller::BenchCaller;

  void call(Channel& channel, std::uint64_t key) override {
    if (request_.compare().empty()) request_.ParseFromString(template_.make(key));
    channel.unary(template_.path(), request_.SerializeAsString(), token_.options(),
                  [this](const kv::rpc::UnaryResult& result) { on_response(result); });
  }

 private:
  void on_response(const kv::rpc::UnaryResult& result) {
    if (!result.status.ok()) return done_(result.status);
    etcdserverpb::TxnResponse response;
    if (!response.ParseFromString(result.response))
      return done_({kv::rpc::Code::kInternal, std::string(kInvalidResponse)});
    std::int64_t revision = response.header().revision();
    if (!response.succeeded()) {
      const bool found =
          !response.responses().empty() && !response.responses(0).response_range().kvs().empty();
      revision = found ? response.responses(0).response_range().kvs(0).mod_revision() : 0;
    }
    request_.mutable_compare(0)->set_mod_revision(revision);
    done_({});
  }

  etcdserverpb::TxnRequest request_;
};

/// Keeps a lease of its own alive on a stream that stays open. The first call also grants the lease and opens
/// the stream.
class KeepAliveCaller final : public BenchCaller {
 public:
  using BenchCaller::BenchCaller;

  void call(Channel& channel, std::uint64_t) override {
    if (stream_) return send_keep_alive();
    channel.unary(template_.path(), template_.make(0), token_.options(),
                  [this, &channel](const kv::rpc::UnaryResult& result) {
                    if (!result.status.ok()) return done_(result.status);
                    on_granted(channel, result.response);
                  });
  }

 private:
  void on_granted(Channel& channel, const std::string& bytes) {
    etcdserverpb::LeaseGrantResponse response;
    if (!response.ParseFromString(bytes)) return done_({kv::rpc::Code::kInternal, kInvalidResponse});
    etcdserverpb::LeaseKeepAliveRequest request;
    request.set_id(response.id());
    request_ = request.SerializeAsString();
    stream_ = channel.stream(etcdserverpb::Lease::LeaseKeepAlive, token_.options(),
                             {.on_message = [this](const std::string& answer) { on_response(answer); },
                              .on_done = [this](const Status& status) { on_stream_done(status); }});
    send_keep_alive();
  }

  void send_keep_alive() {
    waiting_ = true;
    stream_->send(request_);
  }

  void on_response(const std::string& bytes) {
    etcdserverpb::LeaseKeepAliveResponse response;
    // The call fails when the stream ends, and the next call grants another lease.
    if (!response.ParseFromString(bytes) || response.ttl() <= 0) return stream_->cancel();
    waiting_ = false;
    done_({});
  }

  void on_stream_done(const Status& status) {
    stream_.reset();
    if (std::exchange(waiting_, false)) {
      done_(status.ok() ? Status{kv::rpc::Code::kUnavailable, "the server closed the keep-alive stream"}
                        : status);
    }
  }

  std::string request_;
  std::shared_ptr<kv::rpc::ClientStream> stream_;  // shared with its channel
  bool waiting_ = false;
};

}  // namespace

std::unique_ptr<BenchCaller> make_bench_caller(const BenchPlan& plan, const RequestTemplate& request_template,
                                               const BenchToken& token, BenchCaller::Done done) {
  if (plan.operation == BenchOperation::kLeaseKeepAlives) {
    return std::make_unique<KeepAliveCaller>(request_template, token, std::move(done));
  }
  if (plan.operation == BenchOperation::kUpdates) {
    return std::make_unique<UpdateCaller>(request_template, token, std::move(done));
  }
  return std::make_unique<UnaryCaller>(request_template, token, std::move(done));
}

}  // namespace tools::kvctl
