#include "libkv/rpc/server/stall_rule.h"

#include <algorithm>
#include <functional>
#include <tuple>
#include <unordered_map>

#include "libkv/rpc/server/client_memory.h"

namespace kv::rpc {

std::vector<Verdict> judge(std::span<const Holding> calls, MemoryUse memory,
                           Progress::Clock::duration patience) {
  std::unordered_map<const void*, std::size_t> held;  // by each connection
  for (const Holding& call : calls) held[call.connection] += call.bytes();
  // Those come first whose end frees the most, so that few clients are affected.
  std::vector<std::tuple<std::size_t, std::size_t, std::size_t>> order;
  for (std::size_t i = 0; i < calls.size(); ++i) {
    if (calls[i].stalled >= patience || calls[i].is_outdated)
      order.emplace_back(held[calls[i].connection], calls[i].bytes(), i);
  }
  std::ranges::sort(order, std::greater());

  const bool is_full = memory.bytes > memory.bytes_max;
  const std::size_t target = memory.bytes_max - memory.bytes_max / 8;
  const std::size_t share = connection_share(memory.bytes_max);
  // A connection with less is not the cause of a shortage. That one may belong to another thread.
  const std::size_t modest = memory.bytes_max / std::max<std::size_t>(memory.holders, 1) / 2;

  std::vector<Verdict> verdicts(calls.size(), Verdict::kKeep);
  for (const auto& [held_before, bytes, i] : order) {
    const Holding& call = calls[i];
    std::size_t& own = held[call.connection];
    const bool is_stalled = call.stalled >= patience;
    const bool is_needed =
        (is_full && memory.bytes > target && own >= modest) || (call.has_waiting_calls && own > share);
    const std::size_t rest = call.unmade_bytes;
    const bool rest_fits =
        call.can_do_without
            ? memory.bytes + rest <= memory.bytes_max / 2 && own + rest <= share - share / 4
            : rest > 0 && memory.bytes + rest <= target && (is_stalled || own + rest <= share);
    if (is_stalled && is_needed && bytes > 0) {
      verdicts[i] = Verdict::kEndForMemory;
      own -= bytes;
      memory.bytes -= std::min(bytes, memory.bytes);
    } else if (call.is_outdated && rest_fits) {
      verdicts[i] = Verdict::kBuffer;
      own += call.unmade_bytes;
      memory.bytes += call.unmade_bytes;
    } else if (call.is_outdated && !call.can_do_without && call.stalled >= kOutdatedDataPatience * patience) {
      verdicts[i] = Verdict::kEndForData;
    }
  }
  return verdicts;
}

bool Displacement::consider(const Loss& loss, Progress::Clock::duration patience) {
  constexpr int kUsedPatience = 12;  // a client that only pauses comes before a new one
  if (loss.kind != Loss::Kind::kUnused) patience *= kUsedPatience;
  ++connections_;
  if (loss.kind == Loss::Kind::kUnused) ++unused_;
  if (loss.kind == Loss::Kind::kBusy || loss.stalled < patience || !(loss < least_)) return false;
  least_ = loss;
  return true;
}

bool Displacement::has_choice() const {
  return least_.kind == Loss::Kind::kUnused ||
         (least_.kind != Loss::Kind::kBusy && 4 * unused_ <= connections_);
}

}  // namespace kv::rpc
