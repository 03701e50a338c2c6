#include "tests/sim/cluster/clients.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "tests/sim/check/outcome_text.h"

namespace sim {
namespace {

constexpr std::uint64_t kLoadRandomStream = 2;

/// The range that contains all keys of these clients.
const std::string kAllBegin = "k";
const std::string kAllEnd = "l";

}  // namespace

Clients::Clients(const SimContext& context, std::function<Node*(Random&)> choose)
    : context_(context),
      choose_(std::move(choose)),
      random_(context.options.seed, kLoadRandomStream),
      history_(context.verdict, context.coverage),
      clients_(context.options.load.clients) {
  for (std::uint32_t i = 0; i < context.options.load.keys; ++i) keys_.push_back("k" + std::to_string(i));
}

void Clients::start() {
  stopped_ = false;
  for (std::size_t i = 0; i < clients_.size(); ++i) schedule_next(i);
}

void Clients::schedule_next(std::size_t client) {
  if (client == kNoClient || stopped_) return;
  clients_[client].operation = 0;
  context_.queue.after(random_.long_tailed(context_.options.load.think_time),
                       [this, client] { perform_next(client); });
}

void Clients::perform_next(std::size_t client) {
  if (stopped_) return;
  Node* node = choose_(random_);
  if (node == nullptr) return schedule_next(client);
  const Micros timeout = context_.options.load.timeout;
  clients_[client].deadline = context_.queue.now() + timeout;
  if (random_.percent(40)) {
    const bool all = random_.percent(25);
    clients_[client].operation =
        begin_read(*node, all ? keys_ : std::vector<std::string>{draw_key()}, timeout, client);
  } else {
    clients_[client].operation = begin_write(*node, draw_operation(clients_[client]), timeout, client);
  }
}

std::string Clients::fresh_value() {
  // Every other large value begins like a custom resource, and so is compressed with the dictionary.
  const bool is_object = context_.options.load.value_bytes >= 1024 && next_value_ % 2 == 0;
  std::string value = is_object ? R"({"apiVersion":")" : "";
  value += std::to_string(next_value_++) + ":";
  value.resize(std::max<std::size_t>(value.size(), context_.options.load.value_bytes), 'x');
  return value;
}

/// A put on the condition that the key still has the version that the client has seen last, with a read of
/// the key if it has not. Sometimes puts one or two keys without a condition instead.
kv::Operation Clients::draw_txn(const Client& client) {
  kv::TxnOp txn;
  const std::string key = draw_key();
  txn.success.push_back({kv::PutOp{.key = key, .value = fresh_value()}});
  if (keys_.size() > 1 && random_.percent(25)) {
    const std::string other = draw_key();
    if (other != key) txn.success.push_back({kv::PutOp{.key = other, .value = fresh_value()}});
    return txn;
  }
  const auto seen = client.versions.find(key);
  kv::Compare compare{.target = kv::Compare::Target::kVersion, .key = key};
  compare.number = seen == client.versions.end() ? 0 : seen->second;
  txn.compares.push_back(compare);
  txn.failure.push_back({kv::RangeOp{.key = key}});
  return txn;
}

kv::Operation Clients::draw_operation(const Client& client) {
  const std::uint64_t what = random_.below(100);
  if (what < 40) return kv::PutOp{.key = draw_key(), .value = fresh_value(), .prev_kv = random_.percent(50)};
  if (what < 80) return draw_txn(client);
  if (what < 92 || !context_.options.load.compact_history)
    return kv::DeleteRangeOp{.key = draw_key(), .prev_kv = random_.percent(50)};
  if (what < 95) return kv::DeleteRangeOp{.key = kAllBegin, .range_end = kAllEnd};
  const std::int64_t newest = context_.kv.model().revision();
  return kv::CompactOp{.revision = newest - static_cast<std::int64_t>(random_.below(20))};
}

std::uint64_t Clients::write(Node& node, const kv::Operation& operation, Micros timeout) {
  return begin_write(node, operation, timeout, kNoClient);
}

std::uint64_t Clients::read(Node& node, Micros timeout) {
  return begin_read(node, keys_, timeout, kNoClient);
}

std::uint64_t Clients::put(Node& node, Micros timeout) {
  return write(node, kv::PutOp{.key = draw_key(), .value = fresh_value()}, timeout);
}

std::uint64_t Clients::begin_write(Node& node, const kv::Operation& operation, Micros timeout,
                                   std::size_t client) {
  ClientOperation& begun = history_.begin(node.self(), context_.queue.now(), &operation, keys_);
  begun.elections = context_.raft.leaders_elected();
  const std::uint64_t number = begun.number;
  context_.trace.note(context_.queue.now(), "write", node.self().value(), number, client,
                      [&] { return "#" + std::to_string(number) + " " + kv::describe(operation); });
  kv::WriteOptions options = node.as_root();
  // The member only learns of half of the clients that they have given up.
  if (number % 2 == 0) {
    options.is_abandoned = [this, number] { return !waiting_.contains(number); };
    context_.queue.after(timeout, [this, &node, number] {
      if (waiting_.contains(number)) context_.kv.record_abandonment(number, node.status().term);
    });
  }
  await_response(number, {client, node.self(), {}}, timeout);
  const auto write = [this, &node, operation, options, number] {
    if (options.is_abandoned && options.is_abandoned()) return;
    node.write(
        operation, options, [this, number](const WriteResult& result) { finish_write(number, result); },
        number);
  };
  if (!retries(client)) {
    write();
    return number;
  }
  const auto again = [this, operation, client](Node& next, Micros left) {
    return begin_write(next, operation, left, client);
  };
  node.admit(attempt_of(clients_[client].deadline), write, retry_elsewhere(number, again));
  return number;
}

std::uint64_t Clients::begin_read(Node& node, std::vector<std::string> keys, Micros timeout,
                                  std::size_t client) {
  ClientOperation& begun = history_.begin(node.self(), context_.queue.now(), nullptr, keys);
  begun.elections = context_.raft.leaders_elected();
  const std::uint64_t number = begun.number;
  context_.trace.note(context_.queue.now(), "read", node.self().value(), number, client,
                      [&] { return "#" + std::to_string(number); });
  await_response(number, {client, node.self(), keys}, timeout);
  std::shared_ptr<kv::ServingGate::Wait> wait;
  if (retries(client)) {
    const auto again = [this, keys, client](Node& next, Micros left) {
      return begin_read(next, keys, left, client);
    };
    wait = node.while_waiting(attempt_of(clients_[client].deadline), kv::ServingGate::Need::kState,
                              retry_elsewhere(number, again));
  }
  node.read([this, &node, number, wait](const ReadResult& response) {
    if (!wait || wait->end()) finish_read(node, number, response);
  });
  return number;
}

/// Each attempt is an operation of its own, so the history shows if a refused one has had an effect.
std::function<void()> Clients::retry_elsewhere(std::uint64_t number,
                                               std::function<std::uint64_t(Node&, Micros)> begin) {
  return [this, number, again = std::move(begin)] {
    const auto found = waiting_.find(number);
    if (found == waiting_.end()) return;
    history_.refuse(number);
    Client& client = clients_[found->second.client];
    Node* const next = choose_(random_);
    if (next == nullptr || stopped_ || context_.queue.now() >= client.deadline) return give_up(number);
    waiting_.erase(found);
    client.operation = again(*next, client.deadline - context_.queue.now());
  };
}

void Clients::await_response(std::uint64_t number, Waiting waiting, Micros timeout) {
  waiting_[number] = std::move(waiting);
  context_.queue.after(timeout, [this, number] {
    if (!waiting_.contains(number)) return;
    context_.coverage.hit(CoverageEvent::kClientTimeout);
    give_up(number);
  });
}

void Clients::give_up(std::uint64_t number) {
  const auto found = waiting_.find(number);
  const std::size_t client = found->second.client;
  waiting_.erase(found);
  history_.give_up(number);
  schedule_next(client);
}

void Clients::on_node_stopped(raft::NodeId node) {
  std::vector<std::uint64_t> lost;
  for (const auto& [number, waiting] : waiting_) {
    if (waiting.node == node) lost.push_back(number);
  }
  for (const std::uint64_t number : lost) give_up(number);
}

void Clients::finish_write(std::uint64_t number, const WriteResult& result) {
  const auto found = waiting_.find(number);
  if (found == waiting_.end()) return;
  if (!result) {
    if (result.error().stage == kv::Stage::kQueued) history_.refuse(number);
    return give_up(number);
  }
  const kv::Outcome& outcome = *result;
  const Waiting waiting = std::move(found->second);
  const std::size_t client = waiting.client;
  waiting_.erase(found);
  context_.trace.note(context_.queue.now(), "answer", waiting.node.value(), number,
                      static_cast<std::uint64_t>(outcome.revision),
                      [&] { return "#" + std::to_string(number) + " " + text(outcome); });
  history_.finish_write(number, context_.queue.now(), outcome);
  if (client != kNoClient && outcome.result) {
    if (const auto* txn = std::get_if<kv::TxnResult>(&*outcome.result); txn && !txn->succeeded) {
      for (const auto& one : txn->responses) {
        const auto* range = std::get_if<kv::RangeResult>(&one.value);
        if (range == nullptr) continue;
        for (const kv::KeyValue& kv : range->kvs) clients_[client].versions[kv.key] = kv.version;
      }
    }
    if (std::holds_alternative<kv::CompactResult>(*outcome.result))
      context_.coverage.hit(CoverageEvent::kHistoryCompacted);
  }
  if (outcome.result) count_membership_change(*outcome.result);
  schedule_next(client);
}

void Clients::count_membership_change(const kv::OperationResult& result) {
  const auto* changed = std::get_if<kv::MembersResult>(&result);
  if (changed == nullptr) return;
  const bool there = std::ranges::any_of(
      changed->members, [&](const kv::MemberInfo& member) { return member.id == changed->member.id; });
  context_.coverage.hit(there ? CoverageEvent::kMemberAdded : CoverageEvent::kMemberRemoved);
}

void Clients::finish_read(const Node& node, std::uint64_t number, const ReadResult& response) {
  const auto found = waiting_.find(number);
  if (found == waiting_.end()) return;
  if (!response) return give_up(number);
  const kv::ReadView& view = *response;
  const Waiting waiting = std::move(found->second);
  waiting_.erase(found);
  const bool one = waiting.keys.size() == 1;
  const std::string key = one ? waiting.keys.front() : kAllBegin;
  const std::string end = one ? std::string() : kAllEnd;
  const auto result = view.range({.key = key, .range_end = end});
  if (!result) {  // The disk cannot be read. The member reports that itself.
    history_.give_up(number);
    return schedule_next(waiting.client);
  }
  context_.trace.note(context_.queue.now(), "served", node.self().value(), number,
                      static_cast<std::uint64_t>(view.revision()), [&] {
                        return "#" + std::to_string(number) + " r" + std::to_string(view.revision()) + " " +
                               text(*result);
                      });
  context_.kv.check_read(node.self(), key, end, view.revision(), *result);
  if (node.status().role != raft::RoleName::kLeader) context_.coverage.hit(CoverageEvent::kReadAtFollower);
  if (history_.find(number)->elections != context_.raft.leaders_elected())
    context_.coverage.hit(CoverageEvent::kReadAcrossLeaderChange);
  history_.finish_read(number, context_.queue.now(), view.revision(), *result);
  if (waiting.client != kNoClient) {
    for (const std::string& name : waiting.keys) clients_[waiting.client].versions.erase(name);
    for (const kv::KeyValue& kv : result->kvs) clients_[waiting.client].versions[kv.key] = kv.version;
  }
  check_old_revision(node.self(), view);
  schedule_next(waiting.client);
}

/// Reads at an old revision, which must give the same result on every member until the revision is compacted.
void Clients::check_old_revision(raft::NodeId node, const kv::ReadView& view) {
  if (!random_.percent(20)) return;
  const std::int64_t revision =
      1 + static_cast<std::int64_t>(random_.below(static_cast<std::uint64_t>(view.revision())));
  const auto result = view.range({.key = kAllBegin, .range_end = kAllEnd, .revision = revision});
  if (result) {
    context_.kv.check_read(node, kAllBegin, kAllEnd, revision, *result);
  } else if (result.error().refused && revision >= view.compacted_revision()) {
    context_.verdict.fail("a read at revision " + std::to_string(revision) +
                          " was refused, but the compacted revision is " +
                          std::to_string(view.compacted_revision()));
  }
}

bool Clients::done(std::uint64_t number) const {
  const ClientOperation* operation = history_.find(number);
  return operation != nullptr && operation->state == ClientOperation::State::kDone;
}

}  // namespace sim
