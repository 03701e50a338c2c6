#include "libkv/rpc/server/stall_monitor.h"

#include <unordered_set>
#include <utility>
#include <vector>

namespace kv::rpc {
namespace {

/// Smaller changes are not published, so that small responses write to no memory that threads share.
constexpr std::size_t kPublishedStepBytes = 64U << 10U;

void publish(std::atomic<std::size_t>& total, std::size_t& own, std::size_t value) {
  if (own != value) total += value - std::exchange(own, value);  // may wrap around
}

}  // namespace

void StallMonitor::watch(PacedCall& call) {
  if (call.is_linked()) return;
  call.progress.restart(loop_.now());
  calls_.push_back(call);
  if (!timer_.armed()) loop_.arm_after(timer_, kReviewInterval);
}

void StallMonitor::count_responses(std::size_t before, std::size_t after) {
  response_bytes_ += after - before;
  publish(memory_.responses, published_.responses, response_bytes_ - response_bytes_ % kPublishedStepBytes);
}

void StallMonitor::review() {
  std::vector<PacedCall*> calls;  // they exist until the end of this turn
  std::vector<Holding> holdings;
  std::unordered_set<const void*> holders;
  std::size_t request_bytes = 0;
  for (auto next = calls_.begin(); next != calls_.end();) {
    PacedCall& call = *next++;
    Holding holding = call.review();
    const ResponseSource& source = call.source;
    holding.response_bytes += source.reserved_bytes();
    if (holding.bytes() == 0 && !source.is_outdated) {
      call.unlink();
      continue;
    }
    holding.is_outdated = !source.is_buffered && source.is_outdated && source.is_outdated();
    holding.unmade_bytes = source.unmade_bytes + source.final_bytes;
    holding.can_do_without = source.final_bytes > 0;
    request_bytes += holding.request_bytes;
    holders.insert(holding.connection);
    holdings.push_back(holding);
    calls.push_back(&call);
  }
  publish(memory_.requests, published_.requests, request_bytes);
  publish(memory_.holders, published_.holders, holders.size());

  const MemoryUse use{.bytes = memory_.responses + memory_.tasks + memory_.requests,
                      .bytes_max = memory_.bytes_max,
                      .holders = memory_.holders};
  const std::vector<Verdict> verdicts = judge(holdings, use, patience_);
  for (std::size_t i = 0; i < calls.size(); ++i) {
    if (verdicts[i] == Verdict::kKeep || !calls[i]->is_linked()) continue;  // or its connection has gone
    if (verdicts[i] == Verdict::kBuffer) {
      calls[i]->source.is_buffered = true;
      calls[i]->on_source_changed();
    } else if (verdicts[i] == Verdict::kEndForData) {
      calls[i]->give_up("unread_response");
    } else {
      request_bytes -= holdings[i].request_bytes;
      calls[i]->give_up(holdings[i].response_bytes > 0 ? "response_memory" : "request_time");
    }
  }
  publish(memory_.requests, published_.requests, request_bytes);
  tasks_.resume();
  if (!calls.empty()) loop_.arm_after(timer_, kReviewInterval);
}

}  // namespace kv::rpc
