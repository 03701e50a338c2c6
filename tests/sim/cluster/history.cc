#include "tests/sim/cluster/history.h"

#include <algorithm>
#include <cstdlib>

namespace sim {
namespace {

constexpr std::uint64_t kSearchStepsMax = 200000;

KeyState state_of(const kv::KeyValue& kv) {
  return {value_number(kv.value), static_cast<std::uint64_t>(kv.version)};
}

KeyState state_in(const kv::RangeResult& range, const std::string& key) {
  for (const kv::KeyValue& kv : range.kvs) {
    if (kv.key == key) return state_of(kv);
  }
  return {};
}

/// The effects of a command on the clients' keys.
std::vector<std::pair<std::string, KeyOperation>> effects_of(const kv::Operation& operation,
                                                             const std::vector<std::string>& keys) {
  std::vector<std::pair<std::string, KeyOperation>> effects;
  if (const auto* put = std::get_if<kv::PutOp>(&operation)) {
    effects.push_back({put->key, {.kind = KeyOperation::Kind::kPut, .value = value_number(put->value)}});
  } else if (const auto* deleted = std::get_if<kv::DeleteRangeOp>(&operation)) {
    for (const std::string& key : deleted->range_end.empty() ? std::vector{deleted->key} : keys)
      effects.push_back({key, {.kind = KeyOperation::Kind::kDelete}});
  } else if (const auto* txn = std::get_if<kv::TxnOp>(&operation)) {
    for (const kv::Op& op : txn->success) {
      const auto* write = std::get_if<kv::PutOp>(&op.value);
      if (write == nullptr) continue;
      KeyOperation effect{.kind = KeyOperation::Kind::kPut, .value = value_number(write->value)};
      if (!txn->compares.empty()) {
        effect.kind = KeyOperation::Kind::kPutIfVersion;
        effect.expected = static_cast<std::uint64_t>(txn->compares.front().number);
      }
      effects.push_back({write->key, effect});
    }
  }
  return effects;
}

/// Adds to the effects what the response says about them.
void add_result(ClientOperation& operation, const kv::OperationResult& result) {
  for (auto& [key, effect] : operation.effects) {
    if (const auto* deleted = std::get_if<kv::DeleteRangeResult>(&result)) {
      if (operation.effects.size() == 1) effect.succeeded = deleted->deleted > 0;
    } else if (const auto* txn = std::get_if<kv::TxnResult>(&result)) {
      if (effect.kind != KeyOperation::Kind::kPutIfVersion) continue;
      effect.succeeded = txn->succeeded;
      if (txn->succeeded || txn->responses.empty()) continue;
      if (const auto* seen = std::get_if<kv::RangeResult>(&txn->responses.front().value))
        effect.seen = state_in(*seen, key);
    }
  }
}

}  // namespace

std::uint64_t value_number(const std::string& value) {
  const std::size_t start = value.find_first_of("0123456789");
  return start == std::string::npos ? 0 : std::strtoull(&value[start], nullptr, 10);
}

ClientOperation& History::begin(raft::NodeId node, Micros now, const kv::Operation* operation,
                                const std::vector<std::string>& keys) {
  const std::uint64_t number = next_++;
  ClientOperation& begun = operations_[number];
  begun.number = number;
  begun.node = node;
  begun.invoked = now;
  begun.known_revision = known_revision_;
  begun.is_read = operation == nullptr;
  if (operation != nullptr) {
    begun.effects = effects_of(*operation, keys);
  } else {
    for (const std::string& key : keys) begun.effects.push_back({key, {.kind = KeyOperation::Kind::kRead}});
  }
  for (auto& [key, effect] : begun.effects) effect.invoked = now;
  return begun;
}

const ClientOperation* History::find(std::uint64_t number) const {
  const auto found = operations_.find(number);
  return found == operations_.end() ? nullptr : &found->second;
}

ClientOperation* History::pending(std::uint64_t number) {
  const auto found = operations_.find(number);
  if (found == operations_.end() || found->second.state != ClientOperation::State::kPending) return nullptr;
  return &found->second;
}

/// Checks that the response is not older than anything that clients had seen before the operation began.
void History::finish(ClientOperation& operation, Micros now, std::int64_t revision) {
  operation.state = ClientOperation::State::kDone;
  operation.returned = now;
  operation.revision = revision;
  operation.returned_in_fork = verdict_.is_forked();
  for (auto& [key, effect] : operation.effects) effect.returned = now;
  if (revision < operation.known_revision) {
    verdict_.fail("operation " + std::to_string(operation.number) + " at member " +
                  std::to_string(operation.node.value()) + " returned revision " + std::to_string(revision) +
                  ", but clients had seen revision " + std::to_string(operation.known_revision) +
                  " before it began");
  }
  known_revision_ = std::max(known_revision_, revision);
  ++coverage_.operations;
}

bool History::finish_write(std::uint64_t number, Micros now, const kv::Outcome& outcome) {
  ClientOperation* operation = pending(number);
  if (operation == nullptr) return false;
  if (outcome.result) {
    add_result(*operation, *outcome.result);
  } else {
    operation->effects.swap(operation->failed_effects);
  }
  for (const auto& [key, effect] : operation->effects) {
    if (effect.kind == KeyOperation::Kind::kPutIfVersion && effect.succeeded == false)
      coverage_.hit(CoverageEvent::kVersionConflict);
  }
  finish(*operation, now, outcome.revision);
  return true;
}

bool History::finish_read(std::uint64_t number, Micros now, std::int64_t revision,
                          const kv::RangeResult& result) {
  ClientOperation* operation = pending(number);
  if (operation == nullptr) return false;
  for (auto& [key, effect] : operation->effects) effect.seen = state_in(result, key);
  finish(*operation, now, revision);
  return true;
}

void History::give_up(std::uint64_t number) {
  if (ClientOperation* operation = pending(number)) operation->state = ClientOperation::State::kUnknown;
}

void History::refuse(std::uint64_t number) {
  if (ClientOperation* operation = pending(number)) operation->state = ClientOperation::State::kRefused;
}

/// Decides from the log what happened to an operation without a response.
void History::resolve(ClientOperation& operation, const KvChecks& log) {
  if (operation.state == ClientOperation::State::kDone) {
    if (!operation.is_read && log.find_command(operation.number) == nullptr)
      verdict_.fail("operation " + std::to_string(operation.number) + " was acknowledged, but is in no log");
    return;
  }
  const AppliedCommand* command = operation.is_read ? nullptr : log.find_command(operation.number);
  if (command == nullptr || !command->outcome.result) {
    operation.effects.clear();
    return;
  }
  if (operation.state == ClientOperation::State::kRefused)
    verdict_.fail("operation " + std::to_string(operation.number) + " was refused, but is in the log");
  coverage_.hit(CoverageEvent::kTimedOutWriteApplied);
  for (auto& [key, effect] : operation.effects) effect.returned = command->first_applied;
}

/// A transaction can have the same revision in two histories, and yet another result.
static bool has_same_result(const ClientOperation& operation, const kv::Outcome& outcome) {
  if (!outcome.result) return true;
  if (!operation.failed_effects.empty()) return false;
  ClientOperation logged = operation;
  add_result(logged, *outcome.result);
  return std::ranges::equal(operation.effects, logged.effects, [](const auto& one, const auto& other) {
    return one.second.succeeded == other.second.succeeded && one.second.seen == other.second.seen;
  });
}

void History::drop_lost(const KvChecks& log, std::int64_t shared_revision) {
  known_revision_ = std::min(known_revision_, log.model().revision());
  for (auto& [number, operation] : operations_) {
    operation.known_revision = std::min(operation.known_revision, shared_revision);
    if (operation.state != ClientOperation::State::kDone) continue;
    if (operation.is_read) {
      if (operation.returned_in_fork || operation.revision > shared_revision) operation.effects.clear();
      continue;
    }
    // A write that was proposed twice can be in both histories.
    const AppliedCommand* const command = log.find_command(number);
    if (command != nullptr && command->first_applied <= operation.returned &&
        command->outcome.revision == operation.revision && has_same_result(operation, command->outcome))
      continue;
    if (!operation.returned_in_fork && operation.revision < shared_revision) continue;  // must not be lost
    coverage_.hit(CoverageEvent::kAcknowledgedWriteLost);
    operation.state = ClientOperation::State::kUnknown;
    if (operation.effects.empty()) operation.effects.swap(operation.failed_effects);
    for (auto& [key, effect] : operation.effects) {
      effect.succeeded.reset();
      effect.seen.reset();
    }
  }
}

std::int64_t History::highest_revision() const {
  std::int64_t highest = 0;
  for (const auto& [number, operation] : operations_) highest = std::max(highest, operation.revision);
  return highest;
}

void History::check(const KvChecks& log) {
  std::map<std::string, std::vector<KeyOperation>> by_key;
  for (auto& [number, operation] : operations_) {
    resolve(operation, log);
    for (auto& [key, effect] : operation.effects) by_key[key].push_back(effect);
  }
  for (auto& [key, operations] : by_key) {
    if (check_key(std::move(operations), kSearchStepsMax) == Linearizable::kNo)
      verdict_.fail("the history of key " + key + " is not linearizable");
  }
}

}  // namespace sim
