// Reads for the methods Range, RangeStream and Txn.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <utility>

#include "libkv/api/call/caller.h"
#include "libkv/api/call/errors.h"
#include "libkv/api/call/unary.h"
#include "libkv/api/context.h"
#include "libkv/machine/apply/authorize.h"
#include "libkv/machine/state_machine.h"

namespace kv::api {

inline std::optional<KvError> may_read(const Context& /*context*/, const AuthTable& table,
                                       const Principal& principal, const RangeOp& op) {
  return may_range(table, principal, op);
}

inline std::optional<KvError> may_read(const Context& context, const AuthTable& table,
                                       const Principal& principal, const TxnOp& op) {
  return context.server.leases().read(
      [&](const LeaseTable& leases) { return may_txn(table, principal, op, leases); });
}

/// Reads that cost more are slow: they would delay the other connections of an I/O thread by more than about
/// a millisecond.
inline constexpr ReadBudget kFastRead{.keys = 1000, .bytes = 1U << 20U};

/// Reads that cost no more than this do not wait for the large responses of their connection.
inline constexpr ReadBudget kSmallRead{.keys = 1000, .bytes = 16U << 10U};

enum class ReadSpeed : std::uint8_t { kFast, kSlow };

inline bool fits(const ReadView& view, const RangeOp& op, ReadBudget& budget) {
  return view.fits(op, budget);
}

inline bool is_fast(const ReadView& view, const RangeOp& op) {
  ReadBudget budget = kFastRead;
  return op.range_end.empty() || view.fits(op, budget);
}

template <class ReadOp>
bool is_fast(const ReadView& view, const ReadOp& op) {
  ReadBudget budget = kFastRead;
  return fits(view, op, budget);
}

/// Returns the error if the caller may not read the keys of `op`.
template <class ReadOp>
std::optional<rpc::Status> read_error(const Context& context, const Caller& caller, const ReadOp& op) {
  return access_error(context, caller, [&](const AuthTable& table, const Principal& principal) {
    return may_read(context, table, principal, op);
  });
}

/// Calls `answer(view, op, speed)` with the local view, or answers the call with an error. Any thread may
/// call it.
template <class ReadOp, class Answer>
void read_local(const Context& context, const rpc::CallPtr& call, const ReadOp& op, const Answer& answer,
                ReadSpeed speed) {
  if (context.server.has_diverged()) return refuse(call, status_of(ServerError::kCorrupt));
  const ReadView view = context.server.local_view();
  if (context.server.auth_enabled()) {
    const auto known = identify_caller(context, *call);
    if (!known) return refuse(call, status_of(ServerError::kUnknownToken));
    if (!*known) return refuse(call, known->error());
    if (auto status = read_error(context, **known, op)) return refuse(call, std::move(*status));
  }
  answer(view, op, speed);
}

template <class ReadOp, class Answer>
void read_slowly(const Context& context, const rpc::CallPtr& call, const ReadOp& op, const Answer& answer) {
  call->post_slow([&context, call, op, answer] {
    if (!call->cancelled()) read_local(context, call, op, answer, ReadSpeed::kSlow);
  });
}

/// Calls `answer(view, op, speed)`, on another thread if the read is slow. Unless it is small, it may have to
/// wait for other reads. Meanwhile no view is held, as it would keep old data in memory and on disk. Instead,
/// the read gets the newest view, and the permissions are checked again.
template <class ReadOp, class Answer>
void answer_in_turn(const Context& context, const rpc::CallPtr& call, const ReadView& view, const ReadOp& op,
                    const Answer& answer) {
  if (!is_fast(view, op)) return read_slowly(context, call, op, answer);
  ReadBudget small = kSmallRead;
  if (!call->congested() || fits(view, op, small)) return answer(view, op, ReadSpeed::kFast);
  call->post([&context, call, op, answer] {
    if (!is_fast(context.server.local_view(), op)) return read_slowly(context, call, op, answer);
    read_local(context, call, op, answer, ReadSpeed::kFast);
  });
}

/// Calls `answer(view, op, speed)` with the local view for serializable requests, or else with a linearizable
/// one: on the call's thread, or on another one if the read is slow. If the caller may not read the keys of
/// `op`, the call is answered with the error.
template <class ReadOp, class Answer>
void read(const Context& context, const rpc::CallPtr& call, bool serializable, ReadOp op, Answer answer) {
  // The caller is identified after the view was obtained: by then, this member has applied all changes of
  // users and roles that were acknowledged before the request.
  auto on_view = [&context, call, op = std::move(op), answer](const ReadView& view) {
    if (!context.server.auth_enabled()) return answer_in_turn(context, call, view, op, answer);
    with_caller(context, call, [&context, call, view, op, answer](const Caller& caller) {
      if (auto status = read_error(context, caller, op)) return refuse(call, std::move(*status));
      answer_in_turn(context, call, view, op, answer);
    });
  };
  if (serializable || context.server.may_read_at_once()) {
    if (context.server.has_diverged()) return refuse(call, status_of(ServerError::kCorrupt));
    return on_view(context.server.local_view());
  }
  context.server.read(
      [call, on_view = std::move(on_view)](std::expected<ReadView, RequestFailure> view) mutable {
        if (!view) return refuse(call, status_of(view.error()));
        call->post_urgent([call, on_view = std::move(on_view), view = std::move(*view)] {
          if (!call->cancelled()) on_view(view);  // the client may have gone away
        });
      });
}

}  // namespace kv::api
