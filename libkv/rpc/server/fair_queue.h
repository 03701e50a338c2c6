// Lets connections take turns.
#pragma once

#include <algorithm>
#include <cstdint>
#include <list>
#include <map>
#include <utility>

namespace kv::rpc {

/// Self-clocked fair queuing: the flow whose turns have cost the least is next, and its items take turns. An
/// idle flow saves nothing up. Costs may have any unit.
template <class Item>
class FairQueue {
 public:
  /// Must exist while it has items in the queue.
  class Flow {
    friend FairQueue;

    std::uint64_t used_ = 0;
    std::list<Item> items_;
    typename std::multimap<std::uint64_t, Flow*>::iterator place_;  // valid while it has items
  };

  /// A flow that was idle pays `entry_cost` in advance, so that ever new ones cannot starve the others.
  explicit FairQueue(std::uint64_t entry_cost) : entry_cost_(entry_cost) {}

  void push(Flow& flow, Item item) {
    if (flow.items_.empty()) {
      flow.used_ = std::max(flow.used_, now_ + entry_cost_);
      flow.place_ = order_.emplace(flow.used_, &flow);
    }
    flow.items_.push_back(std::move(item));
  }

  [[nodiscard]] bool empty() const { return order_.empty(); }

  /// Requires !empty().
  Item pop() {
    Flow& flow = *order_.begin()->second;
    now_ = flow.used_;
    Item item = std::move(flow.items_.front());
    flow.items_.pop_front();
    if (flow.items_.empty()) order_.erase(flow.place_);
    return item;
  }

  void charge(Flow& flow, std::uint64_t cost) {
    flow.used_ += cost;
    if (flow.items_.empty()) return;
    order_.erase(flow.place_);
    flow.place_ = order_.emplace(flow.used_, &flow);
  }

 private:
  std::uint64_t entry_cost_;
  std::multimap<std::uint64_t, Flow*> order_;  // the flows with items
  std::uint64_t now_ = 0;                      // what the last flow had used before its turn
};

}  // namespace kv::rpc
