#include "tests/sim/check/session_model.h"

#include <algorithm>

#include "libkv/machine/encoding/outcome_codec.h"

namespace sim {
namespace {

template <class Result>
void add_returned(const Result& result, std::vector<kv::KeyValue>& all) {
  if constexpr (std::is_same_v<Result, kv::PutResult>) {
    if (result.previous) all.push_back(*result.previous);
  } else if constexpr (std::is_same_v<Result, kv::DeleteRangeResult>) {
    all.insert(all.end(), result.previous.begin(), result.previous.end());
  } else if constexpr (std::is_same_v<Result, kv::RangeResult>) {
    all.insert(all.end(), result.kvs.begin(), result.kvs.end());
  } else if constexpr (std::is_same_v<Result, kv::TxnResult>) {
    for (const kv::OpResult& one : result.responses)
      std::visit([&all](const auto& inner) { add_returned(inner, all); }, one.value);
  }
}

}  // namespace

void SessionModel::discard_compacted(const KvModel& store) {
  const auto is_compacted = [&store](const kv::KeyValue& kv) {
    if (kv.value.empty() || kv.mod_revision >= store.compacted()) return false;
    const kv::RangeResult kept = store.range(kv.key, "", store.compacted());
    return kept.kvs.empty() || kept.kvs[0].mod_revision != kv.mod_revision;
  };
  for (auto& [id, session] : sessions_) {
    for (auto& [sequence, outcome] : session.outcomes) {
      std::vector<kv::KeyValue> returned;
      if (outcome.result)
        std::visit([&](const auto& result) { add_returned(result, returned); }, *outcome.result);
      if (std::ranges::any_of(returned, is_compacted))
        outcome.result = std::unexpected(kv::KvError::kResultDiscarded);
    }
  }
}

std::optional<kv::Outcome> SessionModel::find_result(const kv::SessionTag& tag, std::uint64_t index,
                                                     std::int64_t revision) {
  kv::Outcome unknown{.revision = revision, .result = std::unexpected(kv::KvError::kSessionExpired)};
  const auto found = sessions_.find(tag.session);
  if (found == sessions_.end()) {
    if (tag.session.opened_index < horizon_ || tag.session.opened_index >= index) return unknown;
    return std::nullopt;
  }
  const SessionState& state = found->second;
  if (const auto known = state.outcomes.find(tag.sequence); known != state.outcomes.end())
    return known->second;
  if (tag.sequence > state.discarded_up_to) return std::nullopt;
  unknown.result = std::unexpected(kv::KvError::kResultDiscarded);
  return unknown;
}

void SessionModel::store_result(const kv::SessionTag& tag, std::uint64_t index, const kv::Outcome& outcome) {
  SessionState& state = sessions_[tag.session];
  state.last_used = index;
  state.discarded_up_to = std::max(state.discarded_up_to, tag.acknowledged);
  if (tag.sequence > limits_.sequences_max)
    state.discarded_up_to = std::max(state.discarded_up_to, tag.sequence - limits_.sequences_max);
  std::erase_if(state.outcomes, [&](const auto& one) { return one.first <= state.discarded_up_to; });
  kv::Outcome kept = outcome;
  // The encoding is used only to learn whether the result is too large to be stored. The content of stored
  // results is compared at every retry.
  const auto encoded = kv::decode_outcome(kv::encode_outcome(outcome, limits_.result_bytes_max));
  if (outcome.result && !encoded->result) kept.result = std::unexpected(kv::KvError::kResultTooLarge);
  state.outcomes.emplace(tag.sequence, std::move(kept));
  if (sessions_.size() <= limits_.sessions_max) return;
  const auto oldest =
      std::ranges::min_element(sessions_, {}, [](const auto& session) { return session.second.last_used; });
  horizon_ = std::max(horizon_, oldest->second.last_used);
  sessions_.erase(oldest);
}

}  // namespace sim
