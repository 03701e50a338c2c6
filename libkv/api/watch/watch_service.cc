// The service etcdserverpb.Watch (ETCD_API.md#watch).
#include <memory>
#include <mutex>
#include <utility>

#include "libkv/api/call/caller.h"
#include "libkv/api/call/errors.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/api/context.h"
#include "libkv/api/watch/watch_response.h"

namespace kv::api {
namespace {

using rpc::CallPtr;

rpc::Status status_at_end(WatchEnd why) {
  switch (why) {
    case WatchEnd::kNoLeader:
      return status_of(ServerError::kNoLeader);
    case WatchEnd::kStopped:
      return status_of(ServerError::kStopped);
    case WatchEnd::kStorageError:
      return status_of(ReadFault{});
  }
  return {};
}

/// Formats a status like Go's gRPC library does, for the field cancel_reason.
std::string reason_of(const rpc::Status& status) {
  return "rpc error: code = " + std::string(rpc::name(status.code)) + " desc = " + status.message;
}

std::optional<std::string> watch_refusal(const Context& context, const Caller& caller,
                                         const WatchRequest& watch) {
  const auto status =
      access_error(context, caller, [&watch](const AuthTable& table, const Principal& principal) {
        const std::string_view key = watch.key.empty() ? std::string_view("\0", 1) : watch.key;
        return table.check_permission(principal, PermissionType::kRead, key, watch.range_end);
      });
  return status ? std::optional(reason_of(*status)) : std::nullopt;
}

/// Sends the events of all watches of a stream to the client. Called on the thread that serves all watches
/// (libkv/server/watch_service.h).
class CallSink final : public WatchSink {
 public:
  /// A certificate also names the user of a stream that was opened before authentication was enabled.
  CallSink(const Context& context, CallPtr call)
      : context_(context),
        call_(std::move(call)),
        user_(context.options.certificate_names ? call_->certificate_name() : "") {}

  /// Called on the call's thread.
  void set_user(const std::string& user) {
    const std::lock_guard lock(mutex_);
    user_ = user;
  }
  /// Only the permissions of the user count: a watch outlives the token with which it was created.
  [[nodiscard]] std::optional<std::string> refusal(const WatchRequest& request) const override {
    const std::lock_guard lock(mutex_);
    if (!context_.server.auth_enabled()) return std::nullopt;
    return watch_refusal(context_, Principal{.user = user_, .revision = UINT64_MAX}, request);
  }

  void created(const WatchCreated& created) override {
    call_->send(encode(header(created.revision), created));
  }
  void events(const WatchEvents& events) override {
    send_events(header(events.revision), events, context_.options.watch_fragment_bytes, *call_);
  }
  void canceled(const WatchCanceled& canceled) override {
    call_->send(encode(header(canceled.revision), canceled));
  }
  void progress(std::int64_t watch_id, std::int64_t revision) override {
    call_->send(encode_progress(header(revision), watch_id));
  }
  void ended(WatchEnd why) override { call_->finish(status_at_end(why)); }
  [[nodiscard]] std::size_t queued_bytes() const override { return call_->queued_bytes(); }

 private:
  [[nodiscard]] Header header(std::int64_t revision) const { return {context_.server.origin(), revision}; }

  const Context& context_;
  const CallPtr call_;
  mutable std::mutex mutex_;  // guards user_
  std::string user_;
};

WatchRequest to_watch(etcdserverpb::WatchCreateRequest& request) {
  WatchRequest watch{.key = std::move(*request.mutable_key()),
                     .range_end = std::move(*request.mutable_range_end()),
                     .start_revision = request.start_revision(),
                     .watch_id = request.watch_id(),
                     .progress_notify = request.progress_notify(),
                     .prev_kv = request.prev_kv(),
                     .fragment = request.fragment()};
  for (const int filter : request.filters()) {
    watch.no_puts |= filter == etcdserverpb::WatchCreateRequest::NOPUT;
    watch.no_deletes |= filter == etcdserverpb::WatchCreateRequest::NODELETE;
  }
  return watch;
}

/// Passes on the requests of one stream in order. Used on the call's thread only.
class WatchRequestHandler : public std::enable_shared_from_this<WatchRequestHandler> {
 public:
  WatchRequestHandler(const Context& context, CallPtr call, const WatchStreamOptions& options)
      : context_(context),
        call_(std::move(call)),
        sink_(std::make_shared<CallSink>(context, call_)),
        stream_(context.server.watches().open(sink_, options)) {}

  void handle(std::string_view bytes) {
    etcdserverpb::WatchRequest request;
    if (!parse(call_, bytes, request)) return;
    batch_bytes_ += bytes.size() + sizeof(WatchRequest);
    if (request.has_create_request()) return create(to_watch(*request.mutable_create_request()));
    if (request.has_cancel_request()) return passed(stream_->cancel(request.cancel_request().watch_id()));
    if (request.has_progress_request()) passed(stream_->request_progress());
  }
  void close() { stream_.reset(); }

 private:
  /// After requests of this size, the stream is not read until they have been processed.
  static constexpr std::size_t kBatchBytes = 128U << 10U;

  void create(WatchRequest watch) {
    if (!context_.server.auth_enabled()) return passed(stream_->create(std::move(watch)));
    if (const auto known = identify_caller(context_, *call_)) return create_as(*known, std::move(watch));
    call_->pause_requests(true);
    await_caller(context_, call_,
                 [self = shared_from_this(), watch = std::move(watch)](const CallerOrError& caller) {
                   if (self->stream_ == nullptr) return;
                   self->call_->pause_requests(false);
                   self->create_as(caller, watch);
                 });
  }

  void create_as(const CallerOrError& caller, WatchRequest watch) {
    auto refusal = caller ? watch_refusal(context_, *caller, watch) : reason_of(caller.error());
    if (refusal) return passed(stream_->refuse(std::move(*refusal)));
    if (*caller) sink_->set_user((*caller)->user);
    passed(stream_->create(std::move(watch)));
  }

  void passed(bool is_accepted) {
    if (!is_accepted) return refuse(call_, status_of(ServerError::kTooManyRequests));
    if (batch_bytes_ < kBatchBytes) return;
    batch_bytes_ = 0;
    call_->pause_requests(true);
    stream_->await_requests([call = call_] { call->post_urgent([call] { call->pause_requests(false); }); });
  }

  const Context& context_;
  const CallPtr call_;
  const std::shared_ptr<CallSink> sink_;  // shared with the thread of the watches
  std::unique_ptr<WatchStream> stream_;   // null after close()
  std::size_t batch_bytes_ = 0;
};

class WatchCall final : public rpc::StreamHandler {
 public:
  WatchCall(const Context& context, const CallPtr& call) {
    auto refusal = intercept(context, *call);
    if (!refusal && context.server.has_diverged()) refusal = status_of(ServerError::kCorrupt);
    if (refusal) {
      refuse(call, std::move(*refusal));
      return;
    }
    const bool needs_leader = rpc::find(call->metadata(), "hasleader") == "true";
    requests_ = std::make_shared<WatchRequestHandler>(context, call,
                                                      WatchStreamOptions{.needs_leader = needs_leader});
  }

  void on_message(std::string_view bytes) override {
    if (requests_ != nullptr) requests_->handle(bytes);
  }
  /// The client can still receive responses.
  void on_half_close() override {}
  void on_done() override {
    if (requests_) requests_->close();
  }

 private:
  std::shared_ptr<WatchRequestHandler>
      requests_;  // shared with pending callbacks; null if the stream was refused
};

}  // namespace

std::unique_ptr<rpc::StreamHandler> open_watch(const Context& context, const CallPtr& call,
                                               SharedState& /*state*/) {
  return std::make_unique<WatchCall>(context, call);
}

}  // namespace kv::api
