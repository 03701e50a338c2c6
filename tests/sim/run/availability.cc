#include "tests/sim/run/availability.h"

#include <algorithm>
#include <string>
#include <variant>

#include "libraft/core/describe.h"

namespace sim {
namespace {

constexpr std::uint64_t kAvailabilityRandomStream = 8;
/// The IDs of the leases and watch streams of these clients begin here, after those of all others.
constexpr std::uint64_t kFirstClientId = 1ULL << 40U;
/// The time for a request while nothing is slow.
constexpr Micros kUsualBound = 500 * kMillisecond;
/// The number of election timeouts within which an impaired leader must be replaced. This allows for split
/// votes.
constexpr Micros kFailoverTimeouts = 6;
/// The time for which the clients also run before and after the impairment.
constexpr Micros kHealthyPeriod = 3 * kSecond;
constexpr std::size_t kLargeValueBytes = 140'000;

/// The time within which a healthy member must answer. A renewal at a follower takes longest: it is
/// forwarded, confirmed by a quorum, and may need a write, and each of these can wait for the one before.
Micros bound_of(const ImpairmentOptions& options) {
  switch (options.kind) {
    case Impairment::kFarMember:
    case Impairment::kFarMembers:
    case Impairment::kNarrowLinks:
      return kUsualBound + (4 * options.delay);
    case Impairment::kSlowLogs:
      return kUsualBound + (6 * options.delay);
    default:
      return kUsualBound;
  }
}

bool affects_all(Impairment kind) {
  return kind == Impairment::kFarMembers || kind == Impairment::kNarrowLinks || kind == Impairment::kSlowLogs;
}

bool is_broken_but_reachable(Impairment kind) {
  return kind >= Impairment::kHungLog && kind <= Impairment::kSmallPackets;
}

}  // namespace

AvailabilityTest::AvailabilityTest(Cluster& cluster)
    : cluster_(cluster),
      options_(cluster.options().impairment),
      random_(cluster.options().seed, kAvailabilityRandomStream),
      bound_(bound_of(options_)) {}

void AvailabilityTest::run() {
  if (!await_cluster()) return cluster_.fail("a cluster without faults does not start");
  Node* const leader = cluster_.leader();
  const raft::Term term = leader->status().term;
  std::vector<Node*> followers = cluster_.running();
  std::erase(followers, leader);
  if (!affects_all(options_.kind)) victim_ = options_.of_leader ? leader : random_.pick(followers);
  if (victim_ == leader) {
    failover_begin_ = cluster_.now() + kHealthyPeriod;
    failover_end_ = failover_begin_ + (kFailoverTimeouts * cluster_.options().election_timeout());
  }
  for (Node* member : cluster_.running()) {
    if (member != victim_ || options_.kind == Impairment::kSlowLog) connect(*member);
  }
  if (is_broken_but_reachable(options_.kind))
    roaming_.start(cluster_.now() + kHealthyPeriod, (victim_ == leader ? 5 : 3) * kSecond);
  cluster_.run_for(kHealthyPeriod);
  impair();
  cluster_.run_for(cluster_.options().duration);
  end_impairment();
  cluster_.run_for(kHealthyPeriod);
  stopped_ = true;
  roaming_.stop();
  if (victim_ != leader && leader->status().term != term)
    cluster_.fail("the leader was replaced, although it was as healthy as the others");
  for (const Client& client : clients_) {
    const auto is_end = [](const auto& one) { return std::holds_alternative<WatchConnection::Ended>(one); };
    if (std::ranges::any_of(client.watch->received, is_end)) fail(client, "a watch has ended");
  }
}

/// Waits until all members use the newest commands.
bool AvailabilityTest::await_cluster() {
  return cluster_.run_until(30 * cluster_.options().election_timeout(), [this] {
    return cluster_.leader() != nullptr && std::ranges::all_of(cluster_.running(), [this](const Node* node) {
             return node->machine().command_version() == cluster_.options().command_version;
           });
  });
}

void AvailabilityTest::connect(Node& member) {
  const std::uint64_t id = kFirstClientId + member.self().value();
  const Client client{.member = &member,
                      .lease = static_cast<std::int64_t>(id),
                      .watch = std::make_shared<WatchConnection>()};
  clients_.push_back(client);
  member.open_watch(id, client.watch, {.needs_leader = true}, {.key = "unchanged"});
  member.write(kv::LeaseGrantOp{.lease = client.lease, .ttl = options_.lease_ttl}, {},
               [this, client](const WriteResult& result) {
                 if (!result || !result->result) return fail(client, "a lease was not granted");
                 send_requests(client);
               });
}

/// Like etcd's client, renews the lease three times within its TTL, whether or not it gets responses.
void AvailabilityTest::send_requests(const Client& client) {
  const Micros interval = static_cast<Micros>(options_.lease_ttl) * kSecond / 3;
  cluster_.queue().after(random_.between(interval / 2, interval), [this, client] {
    if (stopped_) return;
    send_requests(client);
    const bool may_lack_leader = cluster_.now() > failover_begin_ && cluster_.now() < failover_end_;
    if (client.member->verdict().cannot_serve() && !may_lack_leader)
      fail(client, "it says that it cannot serve");
    client.member->write(kv::PutOp{.key = "available", .value = "v"}, {},
                         [ok = expect_success(client, "write")](const WriteResult& result) {
                           *ok = result && result->result;
                         });
    client.member->read(
        [ok = expect_success(client, "read")](const ReadResult& result) { *ok = result.has_value(); });
    client.member->keep_alive(
        client.lease, [this, client, ok = expect_success(client, "renewal")](const LeaseResult& result) {
          *ok = result.has_value();
          if (result && result->ttl == 0 && !stopped_)
            fail(client, "a lease has ended, although its client renews it");
        });
  });
}

/// The result must be set to true in time.
std::shared_ptr<bool> AvailabilityTest::expect_success(const Client& client, const char* request) {
  auto ok = std::make_shared<bool>(false);
  const Micros now = cluster_.now();
  if (now + bound_ > failover_begin_ && now < failover_end_) return ok;
  cluster_.coverage().hit(CoverageEvent::kBoundedRequest);
  cluster_.queue().after(bound_, [this, client, request, ok] {
    if (*ok || stopped_) return;
    fail(client, std::string("a ") + request + " did not succeed within " +
                     std::to_string(bound_ / kMillisecond) + " ms");
  });
  return ok;
}

/// The next one is only written when the connections have been idle for a while.
void AvailabilityTest::write_large_value() {
  if (stopped_) return;
  random_.pick(clients_).member->write(kv::PutOp{.key = "large", .value = std::string(kLargeValueBytes, 'x')},
                                       {}, [](const WriteResult&) {});
  cluster_.queue().after(4 * options_.delay, [this] { write_large_value(); });
}

void AvailabilityTest::impair() {
  cluster_.trace().note(cluster_.now(), "fault", victim_ == nullptr ? 0 : victim_->self().value(), 0, 0,
                        [this] { return std::string(name(options_.kind)); });
  Network& network = cluster_.network();
  const Micros duration = cluster_.options().duration;
  switch (options_.kind) {
    case Impairment::kNone:
      return;
    case Impairment::kFarMember:
      return network.set_distance(victim_->self(), options_.delay / 2);
    case Impairment::kFarMembers:
      for (const Node* node : cluster_.nodes()) network.set_distance(node->self(), options_.delay / 4);
      return;
    case Impairment::kNarrowLinks: {
      NetworkOptions narrow = network.options();
      narrow.bytes_per_second = kLargeValueBytes * kSecond / options_.delay;
      network.set_options(narrow);
      return write_large_value();
    }
    case Impairment::kSlowLogs:
      for (Node* node : cluster_.nodes()) node->slow_down_log(options_.delay);
      return;
    case Impairment::kSlowLog:
      return victim_->slow_down_log(options_.delay);
    case Impairment::kSlowState:
      return victim_->slow_down_state(options_.delay);
    case Impairment::kHungLog:
      return victim_->stall_disk(cluster_.now() + duration);
    case Impairment::kHungState:
      return victim_->stall_state(cluster_.now() + duration);
    case Impairment::kSilent:
      return cluster_.isolate(victim_->self());
    case Impairment::kCannotSend:
      for (const Client& client : clients_) network.cut(victim_->self(), client.member->self());
      return;
    case Impairment::kCannotReceive:
      for (const Client& client : clients_) network.cut(client.member->self(), victim_->self());
      return;
    case Impairment::kSmallPackets:
      return network.drop_large_packets(victim_->self(), kPacketBytes);
    case Impairment::kPaused:
      return victim_->pause(duration);
    case Impairment::kCrashed:
      cluster_.set_auto_restart(false);
      return victim_->crash(false);
  }
}

void AvailabilityTest::end_impairment() {
  cluster_.trace().note(cluster_.now(), "fault", 0, 0, 0, [] { return std::string("the impairment ends"); });
  cluster_.network().heal_all();
  cluster_.set_auto_restart(true);
  for (Node* node : cluster_.nodes()) {
    cluster_.network().set_distance(node->self(), 0);
    node->slow_down_log(0);
    node->slow_down_state(0);
    cluster_.restart(*node);
  }
}

void AvailabilityTest::fail(const Client& client, const std::string& what) {
  cluster_.fail("healthy member " + describe(client.member->self()) + ": " + what + " (" +
                std::string(name(options_.kind)) +
                (victim_ != nullptr && options_.of_leader ? ", leader)" : ")"));
}

}  // namespace sim
