// The service etcdserverpb.Watch (ETCD_API.md#watch).
#include <algorithm>
#include <memory>
#include <mutex>
#include <span>
#include <utility>

#include "libkv/api/call/caller.h"
#include "libkv/api/call/errors.h"
#include "libkv/api/call/rerouting.h"
#include "libkv/api/call/service_context.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/api/kv/encode.h"
#include "libkv/api/watch/shared_parts.h"
#include "libkv/mvcc/read/wire_sink.h"
#include "libkv/watch/watches.h"

namespace kv::api {
namespace {

using rpc::CallPtr;

constexpr std::size_t kEventsField = 11;  // of a WatchResponse
/// All watchers share one copy of an event of this size.
constexpr std::size_t kSharedBytesMin = 4096;
/// The smaller events of a revision with more than so many are shared in groups of this size.
constexpr std::size_t kSharedEvents = 64;

std::string reason_of(const WatchCreated& created) {
  switch (*created.refused) {
    case WatchRefusal::kDuplicateId:
      return "mvcc: duplicate watch ID provided on the WatchStream";
    case WatchRefusal::kEmptyRange:
      return "mvcc: watcher range is empty";
    case WatchRefusal::kBadRevision:
      return "etcdserver: mvcc: required revision has been compacted";
    case WatchRefusal::kTooManyWatches:
      return "kvd: too many watches on the stream";
    case WatchRefusal::kNotAllowed:
      return created.reason;
  }
  return {};
}

std::size_t size_of(std::string_view event) {
  return 1 + varint_size(event.size()) + event.size();
}

/// Appends the encoded events to the other fields. Protobuf accepts fields in any order.
void send_response(etcdserverpb::WatchResponse& head, bool fragment, std::span<const Event* const> events,
                   bool with_previous, SharedParts& shared, rpc::ServerCall& call) {
  head.set_fragment(fragment);
  std::string bytes = head.SerializeAsString();
  std::size_t size = bytes.size();
  bool has_large_revision = false;
  for (const Event* event : events) {
    has_large_revision |= event->revision.sub >= kSharedEvents && events.size() > kSharedEvents;
    if (const auto message = event->message(with_previous); message.size() < kSharedBytesMin)
      size += size_of(message);
  }
  if (!has_large_revision) bytes.reserve(size);
  std::vector<std::shared_ptr<const std::string>> parts;
  const auto end_part = [&](const Event& last) {
    if (bytes.empty()) return;
    parts.push_back(has_large_revision ? shared.share(last.revision, bytes)
                                       : std::make_shared<const std::string>(std::exchange(bytes, {})));
    bytes.clear();
  };
  if (has_large_revision) end_part(*events.front());  // the other fields differ between the watchers
  for (const Event* event : events) {
    const std::string_view message = event->message(with_previous);
    bytes += nested_prefix(kEventsField, message.size());
    if (message.size() < kSharedBytesMin) {
      bytes += message;
      if (has_large_revision && (event->revision.sub + 1) % kSharedEvents == 0) end_part(*event);
    } else {
      end_part(*event);
      parts.push_back(event->shared_message(with_previous));
    }
  }
  if (parts.empty()) return call.send(std::move(bytes));
  end_part(*events.back());
  call.send_parts(std::move(parts));
}

/// Returns how many of `events` fit into one fragment; at least one.
std::size_t fragment_of(std::span<const Event* const> events, bool with_previous, std::size_t head_bytes,
                        std::size_t limit) {
  std::size_t bytes = head_bytes;
  for (std::size_t count = 0; count < events.size(); ++count) {
    bytes += size_of(events[count]->message(with_previous));
    if (count > 0 && bytes >= limit) return count;
  }
  return events.size();
}

/// Encodes events and sends the response. If the watch asked for fragments and the response has at
/// least `fragment_bytes`, it is split into fragments below that size; a single event is never split.
void send_events(etcdserverpb::WatchResponse head, const WatchEvents& events, std::size_t fragment_bytes,
                 SharedParts& shared, rpc::ServerCall& call) {
  const bool with_previous = events.request->prev_kv;
  const std::size_t head_bytes = head.ByteSizeLong();
  std::span<const Event* const> left = events.events;
  if (!events.request->fragment ||
      fragment_of(left, with_previous, head_bytes, fragment_bytes) == left.size())
    return send_response(head, false, left, with_previous, shared, call);
  constexpr std::size_t kFragmentFlagBytes = 2;
  while (!left.empty()) {
    const std::size_t count =
        fragment_of(left, with_previous, head_bytes + kFragmentFlagBytes, fragment_bytes);
    send_response(head, count < left.size(), left.first(count), with_previous, shared, call);
    left = left.subspan(count);
  }
}

/// Clients resume a watch elsewhere after Unavailable, and never tell their application. That is right while
/// the member is about to repair itself, but a client with no other endpoint must not wait for ever.
rpc::Status status_of_damaged_history(WatchContext context) {
  constexpr std::chrono::seconds kRepairDelayMax{10};
  const bool is_lasting = context.membership().members().size() <= 1 ||
                          std::ranges::any_of(context.health().conditions(), [&](const Condition& one) {
                            return one.kind == Condition::Kind::kDamaged && one.delay > kRepairDelayMax;
                          });
  return {is_lasting ? rpc::Code::kDataLoss : rpc::Code::kUnavailable, status_of(ReadFault{}).message};
}

rpc::Status status_at_end(WatchContext context, WatchEnd why) {
  switch (why) {
    case WatchEnd::kNoLeader:
      return status_of(ServerError::kNoLeader);
    case WatchEnd::kStopped:
      return status_of(ServerError::kStopped);
    case WatchEnd::kStorageError:
      return status_of_damaged_history(context);
  }
  return {};
}

/// Formats a status like Go's gRPC library does, for the field cancel_reason.
std::string reason_of(const rpc::Status& status) {
  return "rpc error: code = " + std::string(rpc::name(status.code)) + " desc = " + status.message;
}

std::optional<std::string> watch_refusal(WatchContext context, const Caller& caller,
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
  CallSink(WatchContext context, CallPtr call, std::shared_ptr<SharedParts> shared)
      : context_(context),
        shared_(std::move(shared)),
        call_(std::move(call)),
        user_(context.options().certificate_names ? call_->certificate_name() : "") {}

  /// Called on the call's thread.
  void set_user(const std::string& user) {
    const std::lock_guard lock(mutex_);
    user_ = user;
  }
  /// Only the permissions of the user count: a watch outlives the token with which it was created.
  [[nodiscard]] std::optional<std::string> refusal(const WatchRequest& request) const override {
    const std::lock_guard lock(mutex_);
    if (!context_.access().auth_enabled()) return std::nullopt;
    return watch_refusal(context_, Principal{.user = user_, .revision = UINT64_MAX}, request);
  }

  void created(const WatchCreated& created) override {
    etcdserverpb::WatchResponse response = response_of(created.revision, created.watch_id);
    response.set_created(true);
    if (created.refused) {
      response.set_canceled(true);
      response.set_cancel_reason(reason_of(created));
    } else {
      ++watches_;
    }
    call_->send(response.SerializeAsString());
    // python-etcd3 takes the refusal for a watch with this ID. With etcd, that watch would work.
    if (created.refused == WatchRefusal::kTooManyWatches)
      send_canceled({.watch_id = kNoWatchId, .revision = created.revision, .reason = reason_of(created)},
                    created.revision);
  }
  void events(const WatchEvents& events) override {
    send_events(response_of(events.revision, events.watch_id), events,
                context_.options().watch_fragment_bytes, *shared_, *call_);
  }
  /// Clients tell their application of the end of a watch only if the stream fails, or if the response has a
  /// compact_revision. The former would end the other watches too, and the Go client discards such an error
  /// if its application is busy (ETCD_API.md#how-a-watch-ends).
  void canceled(const WatchCanceled& canceled) override {
    --watches_;
    if (canceled.reason.empty()) return send_canceled(canceled, canceled.compacted);
    if (watches_ > 0 || is_go_client_) return send_canceled(canceled, canceled.revision);
    send_canceled(canceled, 0);
    call_->finish(status_of(KvError::kPermissionDenied));
  }
  void progress(std::int64_t watch_id, std::int64_t revision) override {
    call_->send(response_of(revision, watch_id).SerializeAsString());
  }
  void ended(WatchEnd why) override { call_->finish(status_at_end(context_, why)); }
  [[nodiscard]] std::size_t queued_bytes() const override { return call_->queued_bytes(); }
  [[nodiscard]] bool is_memory_short() const override { return call_->is_memory_short(); }

 private:
  void send_canceled(const WatchCanceled& canceled, std::int64_t compact_revision) {
    etcdserverpb::WatchResponse response = response_of(canceled.revision, canceled.watch_id);
    response.set_canceled(true);
    response.set_compact_revision(compact_revision);
    response.set_cancel_reason(canceled.reason);
    call_->send(response.SerializeAsString());
  }

  /// The term of a stream never decreases: Patroni would take the member for stale.
  [[nodiscard]] etcdserverpb::WatchResponse response_of(std::int64_t revision, std::int64_t watch_id) {
    Origin origin = context_.state().origin_at(revision);
    origin.term = term_ = std::max(term_, origin.term);
    auto response = response_at<etcdserverpb::WatchResponse>(origin, revision);
    response.set_watch_id(watch_id);
    return response;
  }

  const WatchContext context_;
  const std::shared_ptr<SharedParts> shared_;
  const CallPtr call_;
  const bool is_go_client_ = rpc::find(call_->metadata(), "client-api-version").has_value();
  std::size_t watches_ = 0;
  raft::Term term_;           // of the last response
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
class WatchCall final : public rpc::StreamHandler, public std::enable_shared_from_this<WatchCall> {
 public:
  WatchCall(WatchContext context, CallPtr call, const SharedState& state)
      : context_(context),
        call_(std::move(call)),
        sink_(std::make_shared<CallSink>(context, call_, state.watch_parts)) {
    const ServingGate* const gate = gate_for(context, *call_);
    awaits_admission_ = gate != nullptr && !gate->verdict().serves() &&
                        (!requires_leader(*call_) || context.state().has_leader());
    if (!awaits_admission_) open();
  }

  void on_message(std::string_view bytes) override {
    if (std::exchange(has_request_, true)) return handle(bytes);
    if (awaits_admission_ && is_replay(bytes) && !needs_admission(context_, *call_, {})) {
      awaits_admission_ = false;
      open();
    }
    if (!awaits_admission_) return begin(bytes);
    call_->pause_requests(true);
    admit(context_, call_, bytes, [self = shared_from_this()](std::string_view held) {
      if (!std::exchange(self->awaits_admission_, false)) return;
      self->call_->pause_requests(false);
      self->open();
      self->begin(held);
    });
  }
  /// The client can still receive responses.
  void on_half_close() override {}
  void on_done() override {
    awaits_admission_ = false;
    wait_.reset();
    stream_.reset();
  }

 private:
  /// After requests of this size, the stream is not read until they have been processed.
  static constexpr std::size_t kBatchBytes = 128U << 10U;

  /// Whether the stream may begin although the member cannot serve, so that it gets the history, as from
  /// etcd. A watch without a start revision must not: it would get an outdated one, and resume elsewhere from
  /// that. And a client that logs in must get no needless response, after which it cannot be sent
  /// REFUSED_STREAM.
  [[nodiscard]] bool is_replay(std::string_view first_request) const {
    etcdserverpb::WatchRequest request;
    if (!request.ParseFromArray(first_request.data(), static_cast<int>(first_request.size()))) return false;
    const std::int64_t start = request.create_request().start_revision();
    return start > 0 &&
           (!context_.access().auth_enabled() || start <= context_.reads().local_view().revision());
  }

  void open() {
    auto refusal = intercept(context_, *call_);
    if (!refusal && context_.state().has_diverged()) refusal = status_of(ServerError::kCorrupt);
    if (refusal) return refuse(call_, std::move(*refusal));
    stream_ = context_.watches().open(sink_, {.needs_leader = requires_leader(*call_)});
  }

  void begin(std::string_view first_request) {
    if (stream_ == nullptr) return;
    const auto move_later = [call = call_, weak = weak_from_this()] {
      call->post_urgent([weak] {
        if (const auto self = weak.lock()) self->move_elsewhere();
      });
    };
    wait_ = reroute_while_waiting(context_, call_, ServingGate::Need::kEvents, move_later);
    handle(first_request);
  }

  /// A watch outlives its token. If the client would resume with one that has expired, the watch is better
  /// off here, where it is stale but goes on after the outage.
  void move_elsewhere() {
    if (stream_ == nullptr) return;
    if (context_.access().auth_enabled() && !renews_token_for_streams(*call_)) {
      const auto caller = admit_caller(context_, *call_);
      if (!caller || !*caller) return;
    }
    stream_->prepare_move(answer_elsewhere(call_));
  }

  void handle(std::string_view bytes) {
    etcdserverpb::WatchRequest request;
    if (stream_ == nullptr || !parse(call_, bytes, request)) return;
    batch_bytes_ += bytes.size() + sizeof(WatchRequest);
    if (request.has_create_request()) return create(to_watch(*request.mutable_create_request()));
    if (request.has_cancel_request()) return passed(stream_->cancel(request.cancel_request().watch_id()));
    if (request.has_progress_request()) passed(stream_->request_progress());
  }

  void create(WatchRequest watch) {
    if (watch.start_revision < 0)
      return passed(stream_->refuse(reason_of(WatchCreated{.refused = WatchRefusal::kBadRevision})));
    if (!context_.access().auth_enabled()) return passed(stream_->create(std::move(watch)));
    if (const auto known = admit_caller(context_, *call_)) return create_as(*known, std::move(watch));
    call_->pause_requests(true);
    await_caller(context_, call_,
                 [self = shared_from_this(), watch = std::move(watch)](const CallerOrError& caller) {
                   if (self->stream_ == nullptr) return;
                   self->call_->pause_requests(false);
                   self->create_as(caller, watch);
                 });
  }

  void create_as(const CallerOrError& caller, WatchRequest watch) {
    // The token may be from a login at another member, which this one cannot apply.
    const ServingGate* const gate = gate_for(context_, *call_);
    if (!caller && caller.error().code == rpc::Code::kUnauthenticated && gate != nullptr &&
        gate->verdict().cannot_serve() && renews_token_for_streams(*call_))
      return move_elsewhere();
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

  const WatchContext context_;
  const CallPtr call_;
  const std::shared_ptr<CallSink> sink_;  // shared with the thread of the watches
  std::unique_ptr<WatchStream> stream_;   // null if the call was refused or has ended
  CallWait wait_;
  bool awaits_admission_ = false;  // and is not open yet
  bool has_request_ = false;
  std::size_t batch_bytes_ = 0;
};

}  // namespace

std::unique_ptr<rpc::StreamHandler> open_watch(WatchContext context, const CallPtr& call,
                                               SharedState& state) {
  return std::make_unique<SharedHandler>(std::make_shared<WatchCall>(context, call, state));
}

}  // namespace kv::api
