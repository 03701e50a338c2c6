// The service etcdserverpb.KV (ETCD_API.md#kv).
#include <functional>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "libkv/api/call/errors.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/api/kv/decode.h"
#include "libkv/api/kv/encode.h"
#include "libkv/api/kv/large_response.h"
#include "libkv/api/kv/reads.h"
#include "libkv/api/kv/sessions.h"

namespace kv::api {
namespace {

using rpc::CallPtr;

/// Sends an encoded response. It is empty if it would exceed gRPC's message size.
void send(const CallPtr& call, std::string bytes) {
  if (bytes.empty()) return refuse(call, status_of(errors::kResponseTooLarge));
  call->reply(std::move(bytes));
}

/// Requires outcome.unread, which only puts, deletions and transactions have.
rpc::Steps reply_with_outcome(KeyContext context, const CallPtr& call, const Origin& origin,
                              Outcome&& outcome) {
  OpResult result;
  std::visit(
      [&result]<class Result>(Result& one) {
        if constexpr (std::is_assignable_v<decltype(result.value), Result>) result.value = std::move(one);
      },
      *outcome.result);
  return reply_with_unread(context, call, {origin, outcome.revision}, std::move(result),
                           std::move(outcome.unread));
}

/// Runs on the apply thread. Results with keys and values are therefore encoded later, on the call's thread.
void answer_write(KeyContext context, const CallPtr& call, std::expected<Outcome, RequestFailure>&& outcome) {
  if (!outcome) return refuse(call, status_of(outcome.error()));
  if (!outcome->result) return refuse(call, status_of(outcome->result.error()));
  if (!outcome->unread && is_small(*outcome->result)) {
    return send(call, encode({context.state().origin(), outcome->revision}, *outcome->result));
  }
  auto shared =
      std::make_shared<Outcome>(std::move(*outcome));  // shared because a posted closure must be copyable
  if (!shared->unread) {
    return call->post_urgent([context, call, shared] {
      send(call, encode({context.state().origin(), shared->revision}, *shared->result));
    });
  }
  hold_records(context, *call, *shared->unread);
  call->post([context, call, shared] {
    const bool is_slow = !shared->unread->fits(fast_budget(*call));
    rpc::Steps steps = reply_with_outcome(context, call, context.state().origin(), std::move(*shared));
    if (is_slow) return call->post_sliced(std::move(steps));
    while (steps()) continue;
  });
}

/// The steps of a slow transaction that only reads: first those of its comparisons, then those of its ranges.
class SlowTxn {
 public:
  SlowTxn(KeyContext context, CallPtr call, ReadView view, TxnOp txn)
      : context_(context), call_(std::move(call)), view_(std::move(view)), txn_(std::move(txn)) {}

  std::optional<std::size_t> step() {
    if (ranges_) return ranges_();
    const auto compared = compare_some();
    if (compared) return 0;
    refuse(call_, status_of(compared.error()));
    return std::nullopt;
  }

 private:
  std::expected<void, ReadFault> compare_some() {
    if (held_ == txn_.compares.size()) return take_branch(true);
    if (!comparison_) comparison_.emplace(view_.context(), txn_.compares[held_]);
    ASSIGN_OR_RETURN(const auto holds, comparison_->step());
    if (!holds) return {};
    if (!*holds) return take_branch(false);
    comparison_.reset();
    ++held_;
    return {};
  }

  std::expected<void, ReadFault> take_branch(bool succeeded) {
    ASSIGN_OR_RETURN(Outcome outcome, plan_read_txn(view_, txn_, succeeded));
    ranges_ =
        reply_with_outcome(context_, call_, context_.state().origin_at(view_.revision()), std::move(outcome));
    return {};
  }

  const KeyContext context_;
  const CallPtr call_;
  const ReadView view_;
  const TxnOp txn_;
  std::size_t held_ = 0;                   // the comparisons that have succeeded
  std::optional<CompareScan> comparison_;  // the next one
  rpc::Steps ranges_;
};

/// Writes, and answers the call with the outcome.
void write_and_answer(KeyContext context, const CallPtr& call, Operation operation) {
  write(context, call, std::move(operation), [context, call](std::expected<Outcome, RequestFailure> outcome) {
    answer_write(context, call, std::move(outcome));
  });
}

/// A transaction is serializable if all its ranges are (ETCD_API.md#txn).
bool is_serializable(const etcdserverpb::TxnRequest& request) {
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const auto& op : *branch) {
      if (!op.request_range().serializable()) return false;
    }
  }
  return true;
}

}  // namespace

void serve(KeyContext context, const CallPtr& call, etcdserverpb::RangeRequest& request) {
  if (const auto error = validate(request)) return refuse(call, status_of(*error));
  const auto at_once = [context, call](const ReadView& view, const RangeOp& op) {
    auto response = encode_range({context.state().origin_at(view.revision()), view.revision()}, view, op);
    if (!response) return refuse(call, status_of(response.error()));
    send(call, std::move(*response));
  };
  const auto in_steps = [context, call](const ReadView& view, const RangeOp& op) {
    const UnreadResults unread{.ranges = {{.step = 0, .op = op, .before = {}}}, .view = view};
    return reply_with_unread(context, call, {context.state().origin_at(view.revision()), view.revision()}, {},
                             std::make_shared<const UnreadResults>(unread));
  };
  read(context, call, request.serializable(), to_op(request), ReadAnswer{at_once, in_steps});
}

void serve(KeyContext context, const CallPtr& call, etcdserverpb::PutRequest& request) {
  if (const auto error = validate(request)) return refuse(call, status_of(*error));
  write_and_answer(context, call, to_op(request));
}

void serve(KeyContext context, const CallPtr& call, etcdserverpb::DeleteRangeRequest& request) {
  if (const auto error = validate(request)) return refuse(call, status_of(*error));
  write_and_answer(context, call, to_op(request));
}

void serve(KeyContext context, const CallPtr& call, etcdserverpb::TxnRequest& request) {
  if (const auto error = validate(request, context.options().txn_ops_max))
    return refuse(call, status_of(*error));
  TxnOp op = to_op(request);
  if (!is_read_only(op)) return write_and_answer(context, call, std::move(op));
  const auto at_once = [context, call](const ReadView& view, const TxnOp& txn) {
    const auto result = read_txn(view, txn);
    if (!result) return refuse(call, status_of(result.error()));
    send(call, encode({context.state().origin_at(view.revision()), view.revision()}, *result));
  };
  const auto in_steps = [context, call](const ReadView& view, const TxnOp& txn) -> rpc::Steps {
    return std::bind_front(&SlowTxn::step, std::make_shared<SlowTxn>(context, call, view, txn));
  };
  read(context, call, is_serializable(request), std::move(op), ReadAnswer{at_once, in_steps});
}

void serve(KeyContext context, const CallPtr& call, etcdserverpb::CompactionRequest& request) {
  const CompactOp op{request.revision()};
  if (!request.physical()) return write_and_answer(context, call, op);
  write(context, call, op, [context, call](std::expected<Outcome, RequestFailure> outcome) {
    if (!outcome || !outcome->result) return answer_write(context, call, std::move(outcome));
    context.writes().await_compaction([context, call, outcome](const std::expected<void, ServerError>& done) {
      if (!done) return refuse(call, status_of(done.error()));
      answer_write(context, call, std::expected<Outcome, RequestFailure>(outcome));
    });
  });
}

}  // namespace kv::api
