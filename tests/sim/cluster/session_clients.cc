#include "tests/sim/cluster/session_clients.h"

#include <algorithm>
#include <utility>

#include "tests/sim/check/outcome_text.h"

namespace sim {
namespace {

constexpr std::uint64_t kSessionRandomStream = 10;
constexpr std::uint32_t kDoublingsMax = 6;

/// The result of the write will never be known, and further attempts are useless.
bool is_lost(const kv::Outcome& outcome) {
  if (outcome.result) return false;
  const kv::KvError error = outcome.result.error();
  return error == kv::KvError::kSessionExpired || error == kv::KvError::kResultDiscarded ||
         error == kv::KvError::kResultTooLarge;
}

/// The write was not applied, and its number can still be used. The client tries again with its current auth
/// revision.
bool is_refused_by_auth(const kv::Outcome& outcome) {
  if (outcome.result) return false;
  const kv::KvError error = outcome.result.error();
  return error == kv::KvError::kAuthOldRevision || error == kv::KvError::kUserEmpty;
}

}  // namespace

SessionClients::SessionClients(const SimContext& context, std::function<Node*(Random&)> choose)
    : context_(context),
      choose_(std::move(choose)),
      random_(context.options.seed, kSessionRandomStream),
      clients_(context.options.load.session_clients) {}

void SessionClients::start() {
  stopped_ = false;
  clients_.assign(clients_.size(), {});
  for (std::size_t i = 0; i < clients_.size(); ++i)
    schedule_next(i, context_.options.load.session_think_time);
}

void SessionClients::schedule_next(std::size_t client, Micros typical) {
  if (stopped_) return;
  context_.queue.after(random_.long_tailed(typical), [this, client] { perform_next(client); });
}

void SessionClients::perform_next(std::size_t client) {
  if (stopped_) return;
  Client& mine = clients_[client];
  // Retry less and less often: more requests would not help a slow cluster.
  schedule_next(client, mine.write
                            ? context_.options.load.session_retry << std::min(mine.attempts, kDoublingsMax)
                            : context_.options.load.session_think_time);
  Node* const node = choose_(random_);
  if (node == nullptr) return;
  if (!mine.write) {
    if (mine.writes_left-- == 0) open(client, *node);
    ++mine.sequence;
    mine.write = draw(mine);
    mine.attempts = 0;
  }
  ++mine.attempts;
  send(client, *node);
  if (!random_.percent(15)) return;
  if (Node* const other = choose_(random_); other != nullptr) send(client, *other);
}

/// Retries of writes in the previous session may still arrive, so each session uses its own key.
void SessionClients::open(std::size_t client, const Node& node) {
  clients_[client] = {
      .session = {.opened_index = node.machine().applied().index.value(), .nonce = random_.next()},
      .sequence = 0,
      .write = {},
      .attempts = 0,
      .key = "once/" + std::to_string(keys_++),
      .version = 0,
      .writes_left = static_cast<std::uint32_t>(random_.between(0, 20))};
}

kv::Operation SessionClients::draw(const Client& client) {
  const std::uint64_t what = random_.below(100);
  kv::PutOp put{.key = client.key, .value = std::to_string(client.sequence), .prev_kv = true};
  if (what < 15) return kv::DeleteRangeOp{.key = client.key, .prev_kv = true};
  if (what < 60) return put;
  kv::TxnOp txn;
  txn.compares.push_back(
      {.target = kv::Compare::Target::kVersion, .key = client.key, .number = client.version});
  txn.success.push_back({std::move(put)});
  txn.failure.push_back({kv::RangeOp{.key = client.key}});
  return txn;
}

void SessionClients::send(std::size_t client, Node& node) {
  const Client& mine = clients_[client];
  const kv::SessionTag tag{.session = mine.session,
                           .sequence = mine.sequence,
                           .acknowledged = random_.percent(50) ? mine.sequence - 1 : 0};
  context_.trace.note(context_.queue.now(), "session", node.self().value(), mine.sequence, client,
                      [&] { return "#" + std::to_string(mine.sequence) + " " + kv::describe(*mine.write); });
  node.write(*mine.write, {.session = tag, .principal = node.principal_of("root")},
             [this, client, tag](const WriteResult& result) {
               const Client& now = clients_[client];
               const bool waits = now.write && now.session == tag.session && now.sequence == tag.sequence;
               if (result && waits) handle_result(client, *result);
             });
}

void SessionClients::handle_result(std::size_t client, const kv::Outcome& outcome) {
  if (is_refused_by_auth(outcome)) return;
  Client& mine = clients_[client];
  mine.write.reset();
  context_.trace.note(context_.queue.now(), "result", 0, mine.sequence, client,
                      [&] { return text(outcome); });
  if (is_lost(outcome)) {
    if (outcome.result.error() == kv::KvError::kSessionExpired)
      context_.coverage.hit(CoverageEvent::kSessionExpired);
    mine.writes_left = 0;
    return;
  }
  if (outcome.result && is_consistent(mine, *outcome.result)) return;
  context_.verdict.fail("session client " + std::to_string(client) + ", write " +
                        std::to_string(mine.sequence) + " of " + mine.key + " at version " +
                        std::to_string(mine.version) + ": " + text(outcome));
}

bool SessionClients::is_consistent(Client& client, const kv::OperationResult& result) const {
  const std::int64_t before = client.version;
  if (const auto* removed = std::get_if<kv::DeleteRangeResult>(&result)) {
    client.version = 0;
    return removed->deleted == (before > 0 ? 1 : 0);
  }
  const auto* put = std::get_if<kv::PutResult>(&result);
  if (const auto* txn = std::get_if<kv::TxnResult>(&result)) {
    if (!txn->succeeded) return false;
    put = std::get_if<kv::PutResult>(&txn->responses.at(0).value);
  }
  ++client.version;
  return put != nullptr && (put->previous ? put->previous->version : 0) == before;
}

}  // namespace sim
