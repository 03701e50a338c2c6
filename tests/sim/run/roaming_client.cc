#include "tests/sim/run/roaming_client.h"

#include <algorithm>
#include <string>
#include <variant>

namespace sim {
namespace {

/// The ID of its lease. Those of its watch streams follow, after those of all other clients.
constexpr std::uint64_t kRoamingId = 1ULL << 41U;
constexpr std::int64_t kRoamingTtl = 10;
constexpr Micros kRoamingInterval = 200 * kMillisecond;
constexpr Micros kRoamingTimeout = 5 * kSecond;
constexpr Micros kStaleMax = 5 * kSecond;
constexpr const char* kRoamingKey = "roaming";

/// More than a packet, even after compression.
std::string incompressible_value(std::uint64_t seed) {
  raft::Random random(seed);
  std::string value(2 * kPacketBytes, '\0');
  std::ranges::generate(value, [&random] { return static_cast<char>(random.next()); });
  return value;
}

}  // namespace

void RoamingClient::start(Micros fault_at, Micros grace) {
  fault_at_ = fault_at;
  grace_ = grace;
  const std::int64_t revision = cluster_.leader()->machine().view().revision();
  for (std::size_t i = 0; i < cluster_.running().size(); ++i)
    open(watches_.emplace_back(std::make_shared<Watch>(Watch{.revision = revision})));
  next_endpoint().write(kv::LeaseGrantOp{.lease = kRoamingId, .ttl = kRoamingTtl}, {},
                        [this](const WriteResult& result) {
                          if (!result || !result->result) return cluster_.fail("a lease was not granted");
                          begin_calls();
                        });
}

Node& RoamingClient::next_endpoint() {
  const std::vector<Node*> running = cluster_.running();
  return *running[turns_++ % running.size()];
}

void RoamingClient::begin_calls() {
  cluster_.queue().after(kRoamingInterval, [this] {
    if (stopped_) return;
    begin_calls();
    const Micros began = cluster_.now();
    for (const Kind kind : {Kind::kWrite, Kind::kRead, Kind::kRenewal}) {
      const auto call = std::make_shared<Call>(kind, ++calls_, attempt_of(began + kRoamingTimeout));
      send(call);
      if (began + kRoamingInterval >= fault_at_ && began < fault_at_ + grace_) continue;
      cluster_.queue().after(kRoamingTimeout, [this, call, began] {
        if (call->has_succeeded || stopped_) return;
        cluster_.fail("a client with all endpoints: a call of kind " +
                      std::to_string(std::to_underlying(call->kind)) + " that began at " +
                      std::to_string(began / kMillisecond) + " ms has failed");
      });
    }
    ++turns_;  // or each kind of call would always begin at the same one of three members
  });
}

void RoamingClient::send(const std::shared_ptr<Call>& call) {
  if (stopped_) return;
  Node& member = next_endpoint();
  const auto again = [this, call] { send(call); };
  if (call->kind == Kind::kWrite) {
    const auto done = [this, call](const WriteResult& result) {
      call->has_succeeded = result && result->result;
      if (call->has_succeeded) expect_event(result->revision);
    };
    const kv::PutOp put{.key = kRoamingKey, .value = incompressible_value(call->number)};
    return member.admit(call->attempt, [&member, put, done] { member.write(put, {}, done); }, again);
  }
  if (call->kind == Kind::kRead) {
    const auto wait = member.while_waiting(call->attempt, kv::ServingGate::Need::kState, again);
    return member.read(
        [call, wait](const ReadResult& result) { call->has_succeeded |= wait->end() && result; });
  }
  const auto wait = member.while_waiting(call->attempt, kv::ServingGate::Need::kLeader, again);
  member.keep_alive(kRoamingId, [this, call, wait](const LeaseResult& result) {
    call->has_succeeded |= wait->end() && result;
    if (result && result->ttl == 0 && !stopped_)
      cluster_.fail("a client with all endpoints has lost its lease");
  });
}

void RoamingClient::expect_event(std::int64_t revision) {
  for (const auto& watch : watches_) read_events(*watch);
  cluster_.queue().after(kStaleMax, [this, revision] {
    for (const auto& watch : watches_) {
      read_events(*watch);
      if (watch->revision < revision && !stopped_)
        cluster_.fail("a client with all endpoints: a watch lacks revision " + std::to_string(revision));
    }
  });
}

void RoamingClient::open(const std::shared_ptr<Watch>& watch) {
  if (stopped_) return;
  if (watch->connection != nullptr) {
    read_events(*watch);
    watch->member->close_watch(watch->stream);
    watch->connection = nullptr;
  }
  Node& member = next_endpoint();
  const kv::CallAttempt attempt{.retries = kv::CallAttempt::Retries::kEndless};
  const auto again = [this, weak = std::weak_ptr(watch)] { open(weak.lock()); };
  const auto begin = [&member, watch, attempt, again, number = ++calls_] {
    watch->member = &member;
    watch->stream = kRoamingId + number;
    watch->connection = std::make_shared<WatchConnection>();
    watch->wait = member.while_waiting(attempt, kv::ServingGate::Need::kEvents, again);
    member.open_watch(watch->stream, watch->connection, {},
                      {.key = kRoamingKey, .start_revision = watch->revision + 1});
  };
  member.admit(attempt, begin, again);
}

void RoamingClient::read_events(Watch& watch) {
  if (watch.connection == nullptr) return;
  for (const auto& received : std::exchange(watch.connection->received, {})) {
    if (const auto* const response = std::get_if<WatchConnection::Response>(&received))
      watch.revision = response->revision;
  }
  watch.connection->bytes = 0;
}

}  // namespace sim
