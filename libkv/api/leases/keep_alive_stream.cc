// The method LeaseKeepAlive of etcdserverpb.Lease (ETCD_API.md#lease).
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "libkv/api/call/caller.h"
#include "libkv/api/call/election_gate.h"
#include "libkv/api/call/errors.h"
#include "libkv/api/call/rerouting.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/api/kv/encode.h"
#include "libkv/machine/apply/authorize.h"
#include "libkv/server/leases/lease_service.h"

namespace kv::api {
namespace {

/// While so many renewals of a stream wait for their responses, its further ones are not read.
constexpr std::size_t kKeepAlivesMax = 4096;
/// While so many of all streams wait, each stream has one at a time. That leaves room for those of new
/// streams.
constexpr std::size_t kAllKeepAlivesMax = kLeaseRequestsMax / 2;

/// The keep-alive requests of one stream. Responses are sent in the order of the requests. Used on the call's
/// thread only, except where noted.
class KeepAlives final : public rpc::StreamHandler, public std::enable_shared_from_this<KeepAlives> {
 public:
  KeepAlives(LeaseContext context, rpc::CallPtr call, std::shared_ptr<std::atomic<std::size_t>> all_waiting)
      : context_(context), call_(std::move(call)), all_waiting_(std::move(all_waiting)) {}
  /// Called on any thread. The renewals of a call that has ended count until the last one is answered.
  ~KeepAlives() override { *all_waiting_ -= waiting_.size(); }

  void on_message(std::string_view bytes) override {
    if (!std::exchange(is_open_, true)) {
      if (auto refusal = intercept(context_, *call_)) return refuse(call_, std::move(*refusal));
    }
    etcdserverpb::LeaseKeepAliveRequest request;
    if (!parse(call_, bytes, request)) return;
    const std::int64_t lease = request.id();
    // The header has the revision from before the renewal.
    waiting_.push_back({.lease = lease, .revision = context_.reads().local_view().revision()});
    ++*all_waiting_;
    call_->pause_requests(is_full());
    const std::uint64_t number = first_ + waiting_.size() - 1;
    const auto renew = [self = shared_from_this(), lease, number](const Caller& caller) {
      self->keep_alive(lease, number, caller);
    };
    with_caller(context_, call_, renew, lease_has_keys(context_, lease));
  }

  void on_half_close() override {
    is_half_closed_ = true;
    flush();
  }

  void on_done() override {
    leader_watch_.reset();
    wait_.reset();
    has_ended_ = true;
  }

 private:
  using Answer = std::expected<LeaseTtl, rpc::Status>;
  struct Waiting {
    std::int64_t lease = 0;
    std::int64_t revision = 0;
    std::optional<Answer> answer = std::nullopt;
  };

  [[nodiscard]] bool is_full() const {
    return waiting_.size() >= (*all_waiting_ < kAllKeepAlivesMax ? kKeepAlivesMax : 1);
  }

  void keep_alive(std::int64_t lease, std::uint64_t number, const Caller& caller) {
    if (auto status = lease_access_error(context_, caller, lease, may_change_lease)) {
      return complete(number, std::unexpected(std::move(*status)));
    }
    if (!wait_) begin_wait();
    context_.lease_times().keep_alive(lease, [self = shared_from_this(), number](const auto& answer) {
      self->complete(number, answer ? Answer(*answer) : std::unexpected(status_of(answer.error())));
    });
  }

  /// The client opens a new stream and renews its leases again, which does no harm.
  void begin_wait() { wait_ = reroute_while_waiting(context_, call_, ServingGate::Need::kLeader); }

  /// Called on any thread. Answers that arrive together are passed to the call's thread in one task.
  void complete(std::uint64_t number, Answer answer) {
    {
      const std::lock_guard lock(mutex_);
      arrived_.emplace_back(number, std::move(answer));
      if (arrived_.size() > 1) return;
    }
    call_->post_urgent([self = shared_from_this()] { self->take_arrived(); });
  }

  void take_arrived() {
    std::unique_lock lock(mutex_);
    auto arrived = std::exchange(arrived_, {});
    lock.unlock();
    if (has_ended_) return;
    for (auto& [number, answer] : arrived) waiting_[number - first_].answer = std::move(answer);
    flush();
  }

  void flush() {
    for (; !waiting_.empty() && waiting_.front().answer; ++first_, --*all_waiting_) {
      const Waiting& next = waiting_.front();
      if (!*next.answer) return refuse(call_, next.answer->error());
      // The response has the same fields as that of a grant.
      const LeaseGrantResult renewed{.lease = next.lease, .ttl = (*next.answer)->ttl};
      call_->send(encode({context_.state().origin(), next.revision}, OperationResult(renewed)));
      waiting_.pop_front();
      wait_.reset();
    }
    if (!wait_ && !waiting_.empty()) begin_wait();
    call_->pause_requests(is_full());
    if (is_half_closed_ && waiting_.empty()) call_->finish({});
  }

  const LeaseContext context_;
  const rpc::CallPtr call_;
  const std::shared_ptr<std::atomic<std::size_t>> all_waiting_;
  LeaderWatch leader_watch_ = end_without_leader(context_, call_);
  CallWait wait_;  // for the next response
  std::deque<Waiting> waiting_;
  std::uint64_t first_ = 0;  // sequence number of the first element of waiting_
  bool is_open_ = false;
  bool is_half_closed_ = false;
  bool has_ended_ = false;
  std::mutex mutex_;  // guards arrived_
  std::vector<std::pair<std::uint64_t, Answer>> arrived_;
};

}  // namespace

std::unique_ptr<rpc::StreamHandler> open_keep_alive(LeaseContext context, const rpc::CallPtr& call,
                                                    SharedState& state) {
  return std::make_unique<SharedHandler>(std::make_shared<KeepAlives>(context, call, state.waiting_renewals));
}

}  // namespace kv::api
