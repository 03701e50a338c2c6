#include "libkv/mvcc/storage/copy_plan.h"

#include <algorithm>
#include <functional>

namespace kv {
namespace {

/// A generation is small if so many of its size fit into one.
constexpr std::uint64_t kSmallPerFull = 16;
constexpr double kNearlyAsDead = 0.8;

double dead_share(const GenerationSize& size) {
  return size.bytes == 0 ? 1 : static_cast<double>(size.dead) / static_cast<double>(size.bytes);
}

}  // namespace

std::optional<CopyPlan> plan_copy(std::span<const GenerationSize> generations, double dead_share_max,
                                  std::uint64_t bytes_max) {
  if (generations.empty()) return std::nullopt;
  const auto is_small = [&](const GenerationSize& one) { return one.live() <= bytes_max / kSmallPerFull; };
  GenerationSize total;
  for (const GenerationSize& one : generations) total = {total.bytes + one.bytes, total.dead + one.dead};
  auto chosen = std::ranges::max_element(generations, {}, dead_share);
  double share_to_join = kNearlyAsDead * dead_share(*chosen);
  if (chosen->live() > 0 && dead_share(total) <= dead_share_max) {
    chosen = std::ranges::adjacent_find(generations, std::logical_and(), is_small);
    if (chosen == generations.end()) return std::nullopt;
    share_to_join = 1;
  }

  std::uint64_t room = chosen->live() == 0 ? 0 : bytes_max - std::min(bytes_max, chosen->live());
  const auto joins = [&](const GenerationSize& one) {
    if (one.live() > room || (!is_small(one) && dead_share(one) < share_to_join)) return false;
    room -= one.live();
    return true;
  };
  const auto position = static_cast<std::size_t>(chosen - generations.begin());
  CopyPlan plan{.begin = position, .end = position + 1};
  while (plan.end < generations.size() && joins(generations[plan.end])) ++plan.end;
  while (plan.begin > 0 && joins(generations[plan.begin - 1])) --plan.begin;
  return plan;
}

}  // namespace kv
