// Reads for the methods Range, RangeStream and Txn.
#pragma once

#include <algorithm>
#include <cstdint>
#include <expected>
#include <functional>
#include <optional>
#include <string_view>
#include <utility>

#include "libkv/api/call/caller.h"
#include "libkv/api/call/errors.h"
#include "libkv/api/call/rerouting.h"
#include "libkv/api/call/service_context.h"
#include "libkv/api/call/unary.h"
#include "libkv/machine/apply/authorize.h"
#include "libkv/machine/state_machine.h"

namespace kv::api {

inline std::optional<KvError> may_read(ReadContext /*context*/, const AuthTable& table,
                                       const Principal& principal, const RangeOp& op) {
  return may_range(table, principal, op);
}

inline std::optional<KvError> may_read(ReadContext context, const AuthTable& table,
                                       const Principal& principal, const TxnOp& op) {
  return context.reads().leases().read(
      [&](const LeaseTable& leases) { return may_txn(table, principal, op, leases); });
}

/// Reads that cost more are slow: they would delay the other connections of an I/O thread by more than about
/// a millisecond.
inline constexpr ReadBudget kFastRead{.keys = 1000, .bytes = 1U << 20U};

/// Reads that cost no more than this do not wait for the large responses of their connection.
inline constexpr ReadBudget kSmallRead{.keys = 1000, .bytes = 16U << 10U};

/// Takes the place of kFastRead while memory is short. Larger responses are then made as the client reads
/// them.
inline constexpr ReadBudget kFrugalRead{.keys = 1000, .bytes = 64U << 10U};

inline ReadBudget fast_budget(const rpc::ServerCall& call) {
  return call.is_memory_short() ? kFrugalRead : kFastRead;
}

inline bool fits(const ReadView& view, const RangeOp& op, ReadBudget& budget) {
  return view.fits(op, budget);
}

inline bool is_fast(const rpc::ServerCall& call, const ReadView& view, const RangeOp& op) {
  ReadBudget budget = fast_budget(call);
  return (op.range_end.empty() && !call.is_memory_short()) || view.fits(op, budget);
}

template <class ReadOp>
bool is_fast(const rpc::ServerCall& call, const ReadView& view, const ReadOp& op) {
  ReadBudget budget = fast_budget(call);
  return fits(view, op, budget);
}

/// Returns the error if the caller may not read the keys of `op`.
template <class ReadOp>
std::optional<rpc::Status> read_error(ReadContext context, const Caller& caller, const ReadOp& op) {
  return access_error(context, caller, [&](const AuthTable& table, const Principal& principal) {
    return may_read(context, table, principal, op);
  });
}

/// Returns the local view, or answers the call with an error. Any thread may call it.
template <class ReadOp>
std::optional<ReadView> permitted_view(ReadContext context, const rpc::CallPtr& call, const ReadOp& op) {
  const auto refused = [&call](rpc::Status status) {
    refuse(call, std::move(status));
    return std::nullopt;
  };
  if (context.state().has_diverged()) return refused(status_of(ServerError::kCorrupt));
  ReadView view = context.reads().local_view();
  if (context.access().auth_enabled()) {
    const auto known = admit_caller(context, *call);
    if (!known) return refused(status_of(ServerError::kUnknownToken));
    if (!*known) return refused(known->error());
    if (auto status = read_error(context, **known, op)) return refused(std::move(*status));
  }
  return view;
}

/// The two ways to answer a read. Both take the view and the operation.
template <class AtOnce, class InSteps>
struct ReadAnswer {
  AtOnce at_once;
  InSteps in_steps;  ///< for a slow read; returns rpc::Steps, or null if it has answered
};

/// For a read that cannot be divided.
template <class AtOnce>
auto in_one_step(const AtOnce& at_once) {
  return ReadAnswer{at_once, [at_once](const ReadView& view, const auto& op) {
                      at_once(view, op);
                      return rpc::Steps();
                    }};
}

template <class ReadOp>
void read_slowly(ReadContext context, const rpc::CallPtr& call, const ReadOp& op, const auto& answer) {
  call->post_sliced([context, call, op, answer, steps = rpc::Steps()]() mutable {
    if (!steps) {
      if (const auto view = permitted_view(context, call, op)) steps = answer.in_steps(*view, op);
    }
    return steps ? steps() : std::nullopt;
  });
}

/// Calls `read` if it will need no file for `op`, and returns whether it did.
bool read_from_memory(const ReadView& view, const RangeOp& op, const std::function<void()>& read);
template <class OtherOp>
bool read_from_memory(const ReadView& /*view*/, const OtherOp& /*op*/,
                      const std::function<void()>& /*read*/) {
  return false;
}

/// Answers the call, on other threads if the read is slow. Unless it is small, it may have to wait for other
/// reads. Meanwhile no view is held, as it would keep old data in memory and on disk. Instead, the read gets
/// the newest view, and the permissions are checked again.
template <class ReadOp>
void answer_in_turn(ReadContext context, const rpc::CallPtr& call, const ReadView& view, const ReadOp& op,
                    const auto& answer) {
  ReadBudget small = kSmallRead;
  if (!call->may_block()) {
    if (read_from_memory(view, op, [&] { answer.at_once(view, op); })) return;
  } else if (!call->congested() || fits(view, op, small)) {
    return is_fast(*call, view, op) ? answer.at_once(view, op) : read_slowly(context, call, op, answer);
  }
  call->post([context, call, op, answer] {
    const auto newest = permitted_view(context, call, op);
    if (!newest) return;
    is_fast(*call, *newest, op) ? answer.at_once(*newest, op) : read_slowly(context, call, op, answer);
  });
}

/// Returns the highest revision that a read names, or 0.
inline std::int64_t revision_named_by(const RangeOp& op) {
  return op.revision;
}

inline std::int64_t revision_named_by(const TxnOp& txn) {
  std::int64_t highest = 0;
  for (const auto* branch : {&txn.success, &txn.failure}) {
    for (const Op& op : *branch) highest = std::max(highest, std::get<RangeOp>(op.value).revision);
  }
  return highest;
}

/// A serializable read names a revision that this member has not applied, but another one may have
/// acknowledged. Calls `answer` once this member is up to date, or when that is not to be expected.
void await_revision(ReadContext context, const rpc::CallPtr& call, std::function<void()> answer);

/// Uses `answer`, a ReadAnswer, with the local view for serializable requests, or else with a linearizable
/// one. If the caller may not read the keys of `op`, the call is answered with the error.
template <class ReadOp>
void read(ReadContext context, const rpc::CallPtr& call, bool serializable, ReadOp op, auto answer) {
  const bool is_local = serializable || context.reads().may_read_at_once();
  const std::int64_t revision = serializable ? revision_named_by(op) : 0;
  CallWait wait = is_local ? nullptr : reroute_while_waiting(context, call, ServingGate::Need::kState);
  // By then, this member has applied all writes, and all changes of users and roles, that were acknowledged
  // before the request. The view is only taken when it is used: a client that does not read can delay that.
  auto when_current = [context, call, op = std::move(op), answer] {
    if (context.state().has_diverged()) return refuse(call, status_of(ServerError::kCorrupt));
    if (const ReadView view = context.reads().local_view(); !context.access().auth_enabled())
      return answer_in_turn(context, call, view, op, answer);
    with_caller(context, call, [context, call, op, answer](const Caller& caller) {
      const ReadView view = context.reads().local_view();
      if (auto status = read_error(context, caller, op)) return refuse(call, std::move(*status));
      answer_in_turn(context, call, view, op, answer);
    });
  };
  if (revision > 0 && revision > context.reads().local_view().revision())
    return await_revision(context, call, std::move(when_current));
  if (is_local) return when_current();
  context.reads().read([call, wait = std::move(wait), when_current = std::move(when_current)](
                           const std::expected<ReadView, RequestFailure>& view) mutable {
    if (wait && !wait->end()) return;
    if (!view) return refuse(call, status_of(view.error()));
    call->post_urgent([call, when_current = std::move(when_current)] {
      if (!call->cancelled()) when_current();  // the client may have gone away
    });
  });
}

}  // namespace kv::api
