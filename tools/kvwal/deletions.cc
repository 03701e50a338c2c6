#include "tools/kvwal/deletions.h"

#include <algorithm>

namespace tools::kvwal {
namespace {

/// Further keys are not remembered.
constexpr std::size_t kRememberedKeysMax = 200'000;

}  // namespace

struct DeletionFinder::Visitor {
  DeletionFinder& finder;
  const Effect& effect;
  std::vector<std::string> deleted;

  void operator()(const kv::PutOp& op) const {
    if (!finder.selection_.matches(kv::key_range(op.key, "")) ||
        (op.ignore_lease && finder.keys_.contains(op.key)))
      return;
    const std::string key(op.key);
    finder.forget(key);
    if (finder.keys_.size() == kRememberedKeysMax) return;
    finder.keys_.emplace(key, op.lease);
    if (op.lease != 0) finder.leased_.emplace(op.lease, key);
  }
  void operator()(const kv::DeleteRangeOp& op) {
    const kv::KeyRange range = kv::key_range(op.key, op.range_end);
    const std::size_t before = deleted.size();
    for (auto key = finder.keys_.lower_bound(range.begin);
         key != finder.keys_.end() && range.contains(key->first); ++key)
      deleted.push_back(key->first);
    if (deleted.size() == before && finder.selection_.matches(range)) deleted.emplace_back(op.key);
  }
  void operator()(const kv::TxnOp& op) {
    for (const auto* branch : {&op.failure, &op.success}) {
      if (effect.succeeded && *effect.succeeded != (branch == &op.success) && depth == 0) continue;
      ++depth;
      for (const kv::Op& each : *branch) std::visit(*this, each.value);
      --depth;
    }
  }
  void operator()(const kv::LeaseRevokeOp& op) { end_lease(op.lease); }
  void operator()(const kv::LeaseExpireOp& op) { end_lease(op.lease); }
  template <class Other>
  void operator()(const Other& /*op*/) const {}

  void end_lease(std::int64_t lease) {
    for (auto one = finder.leased_.lower_bound({lease, ""});
         one != finder.leased_.end() && one->first == lease; ++one)
      deleted.push_back(one->second);
  }

  int depth = 0;  // of nested transactions
};

void DeletionFinder::forget(const std::string& key) {
  const auto known = keys_.find(key);
  if (known == keys_.end()) return;
  leased_.erase({known->second, key});
  keys_.erase(known);
}

std::vector<std::string> DeletionFinder::find(const LogEntry& entry, const Effect& effect) {
  if (!entry.command || effect.nothing) return {};
  Visitor visitor{*this, effect};
  std::visit(visitor, entry.command->operation);
  // A transaction may not have taken the branch with the deletion.
  if (effect.revision || !std::holds_alternative<kv::TxnOp>(entry.command->operation)) {
    for (const std::string& key : effect.revision ? effect.deleted : visitor.deleted) forget(key);
  }
  if (!effect.revision) return std::move(visitor.deleted);
  std::vector<std::string> deleted = effect.deleted;
  std::erase_if(deleted,
                [this](const std::string& key) { return !selection_.matches(kv::key_range(key, "")); });
  return deleted;
}

}  // namespace tools::kvwal
