#include "tests/sim/cluster/first_starts.h"

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include "libraft/core/describe.h"
#include "tests/sim/cluster/cluster.h"

namespace sim {
namespace {

constexpr std::uint64_t kFirstStartsRandomStream = 7;
constexpr Micros kServerRestartTypical = 500 * kMillisecond;
/// A power failure happens within so many disk calls.
constexpr std::uint64_t kFirstStartStepsMax = 10;

raft::Result<std::string> unavailable(const char* why) {
  return raft::fail(raft::ErrorCode::kUnavailable, "peer", why);
}

}  // namespace

/// The peer port of a first start, which only answers requests for the list of members.
class FirstStarts::Port final : public raft::PeerTransport {
 public:
  raft::Result<void> start(raft::ReceiveHandler /*receive*/, raft::DisconnectHandler /*lost*/) override {
    return {};
  }
  raft::Result<void> start_without_thread(raft::ReceiveHandler /*receive*/,
                                          raft::DisconnectHandler /*lost*/) override {
    return {};
  }
  void stop() override {}
  raft::Result<void> set_peer(raft::PeerAddress /*address*/) override { return {}; }
  void remove_peer(raft::NodeId /*peer*/) override {}
  [[nodiscard]] raft::TransportCounters counters() const override { return {}; }
  void send(raft::NodeId /*to*/, std::vector<raft::Message> /*messages*/) override {}
  [[nodiscard]] bool connected(raft::NodeId /*peer*/) const override { return false; }
  void wait(std::chrono::nanoseconds /*limit*/) override {}
  void wake() override {}
};

/// Sends requests over the simulated network. Instead of waiting, it makes FirstStart::wait() return, and
/// schedules the next call.
class FirstStarts::Client final : public raft::MemberListClient {
 public:
  Client(FirstStarts& all, Server& server) : all_(all), server_(server) {}

  void request(const raft::Endpoint& endpoint, const std::string& body, std::chrono::milliseconds timeout,
               Done done) override {
    all_.request(server_, endpoint.host, body, static_cast<Micros>(timeout.count()) * kMillisecond,
                 std::move(done));
  }
  void run_until(std::chrono::steady_clock::time_point time) override {
    const auto left = std::chrono::ceil<std::chrono::microseconds>(time - server_.config.environment.now());
    const bool waits = server_.responses.empty() && left.count() > 0;
    for (const auto& deliver : std::exchange(server_.responses, {})) deliver();
    all_.schedule_turn(server_, waits ? static_cast<Micros>(left.count()) : 1);
    server_.end_of_turn.request_stop();
  }
  void wake() override { all_.schedule_turn(server_, 1); }

 private:
  FirstStarts& all_;
  Server& server_;
};

FirstStarts::FirstStarts(Cluster& cluster)
    : cluster_(cluster), random_(cluster.options().seed, kFirstStartsRandomStream) {}

void FirstStarts::start(const std::vector<raft::NodeId>& members, const std::vector<raft::NodeId>& later) {
  servers_.resize(members.size());
  for (std::size_t i = 0; i < members.size(); ++i) configure(servers_[i], members[i], members);
  if (cluster_.options().founding) {
    for (Server& server : servers_) run(server);
    return;
  }
  cluster_id_ = random_.next() | 1U;
  for (Server& server : servers_) {
    if (!raft::is_in(later, server.address)) start_founder(server);
  }
}

void FirstStarts::configure(Server& server, raft::NodeId number, const std::vector<raft::NodeId>& members) {
  kv::member::Config& config = server.config;
  config.name = name_of(number);
  config.data_dir = kDataDirectory;
  config.initial_advertise_peer_urls = {*raft::parse_url(peer_urls_of(number).front())};
  for (const raft::NodeId id : members) config.initial_cluster[name_of(id)] = peer_urls_of(id);
  kv::member::Environment& environment = config.environment;
  environment.now = [this] {
    return std::chrono::steady_clock::time_point(std::chrono::microseconds(cluster_.now()));
  };
  environment.sleep = [](std::chrono::milliseconds) {};
  environment.random = [this] { return random_.next(); };
  environment.transport = [&server](raft::AsioTransportOptions options) {
    server.respond = std::move(options.member_list);
    return raft::Result<std::unique_ptr<raft::PeerTransport>>(std::make_unique<Port>());
  };
  environment.member_list_client = [this, &server](const std::optional<raft::TlsOptions>&) {
    return raft::Result<std::unique_ptr<raft::MemberListClient>>(std::make_unique<Client>(*this, server));
  };
  replace_disk(server);
  server.address = cluster_.options().founding ? kv::member::initial_member_list(config).self : number;
}

void FirstStarts::replace_disk(Server& server) {
  server.disk = std::make_shared<raft::testing::FaultEnv>();
  server.config.environment.disk = server.disk.get();
  server.has_remains = false;
}

void FirstStarts::start_all() {
  for (Server& server : servers_) {
    if (server.process == 0 && !cluster_.options().founding) start_founder(server);
  }
}

/// Starts a member of a cluster that was founded before the simulation began.
void FirstStarts::start_founder(Server& server) {
  kv::member::MemberList list{.cluster = cluster_id_, .self = server.address, .is_initial_member = true};
  for (const Server& one : servers_)
    list.members.push_back(
        {.id = one.address, .name = one.config.name, .peer_urls = peer_urls_of(one.address)});
  start_member(server, list);
}

bool FirstStarts::complete() const {
  return std::ranges::all_of(servers_, [](const Server& one) { return one.member.has_value(); });
}

void FirstStarts::run(Server& server) {
  if (!kv::member::FirstStart::is_due(server.config)) {
    const auto list = kv::member::find_member_list(server.config);
    if (survives(server, list ? raft::Result<void>() : raft::fail(list.error()))) start_member(server, *list);
    return;
  }
  const auto note = [this, &server](raft::LogLevel, std::string_view line) {
    cluster_.trace().note(cluster_.now(), "log", server.address.value(), 0, 0,
                          [&] { return std::string(line); });
  };
  server.first_start =
      std::make_unique<kv::member::FirstStart>(server.config, note, [](const std::string&) {});
  const auto opened = server.first_start->open();
  if (!opened && server.has_remains) {
    cluster_.coverage().hit(CoverageEvent::kIncompleteDirectoryRefused);
    restart(server);
    return replace_disk(server);
  }
  if (survives(server, opened)) schedule_turn(server, 1);
}

/// Replaces the turn that was scheduled before.
void FirstStarts::schedule_turn(Server& server, Micros delay) {
  cluster_.queue().after(delay, [this, &server, turn = ++server.turn] {
    if (turn == server.turn && server.first_start) take_turn(server);
  });
}

void FirstStarts::take_turn(Server& server) {
  server.end_of_turn = {};
  const auto list = server.first_start->wait(server.end_of_turn.get_token());
  const bool has_failed = !list && list.error().code != raft::ErrorCode::kCancelled;
  if (survives(server, has_failed ? raft::fail(list.error()) : raft::Result<void>()) && list)
    start_member(server, *list);
}

bool FirstStarts::survives(Server& server, const raft::Result<void>& result) {
  if (server.disk->power_is_off()) {
    restart(server);
    server.disk->power_on(random_.generator());
    return false;
  }
  if (!result) cluster_.fail("server " + server.config.name + " does not start: " + result.error().text());
  return result.has_value();
}

void FirstStarts::end_process(Server& server) {
  ++server.process;
  server.responses.clear();
  server.first_start.reset();
}

void FirstStarts::restart(Server& server) {
  end_process(server);
  cluster_.queue().after(random_.long_tailed(kServerRestartTypical), [this, &server] { run(server); });
}

void FirstStarts::request(Server& server, const std::string& host, const std::string& body, Micros timeout,
                          raft::MemberListClient::Done done) {
  // Shared by the response and the timeout, of which the first one counts.
  const auto waiting = std::make_shared<raft::MemberListClient::Done>(std::move(done));
  const auto finish = [this, &server, waiting,
                       process = server.process](const raft::Result<std::string>& result) {
    if (process != server.process || !*waiting) return;
    server.responses.emplace_back([result, receive = std::exchange(*waiting, nullptr)] { receive(result); });
    schedule_turn(server, 1);
  };
  cluster_.queue().after(timeout, [finish] { finish(unavailable("no response")); });
  Server& other = *std::ranges::find_if(servers_, [&](const Server& one) { return one.config.name == host; });
  cluster_.network().call(server.address, other.address, [this, &server, &other, body, finish] {
    cluster_.network().call(other.address, server.address,
                            [finish, response = respond(other, body)] { finish(response); });
  });
}

/// A member responds as in libkv/member/member.cc.
raft::Result<std::string> FirstStarts::respond(Server& server, const std::string& body) {
  if (server.first_start) return server.respond(body);
  Node* const node = server.member ? cluster_.node(*server.member) : nullptr;
  if (node == nullptr || !node->running()) return unavailable("connection refused");
  const auto asked = kv::member::decode_founding_request(body);
  if (asked && asked->replaces) node->replace_lost_member(*asked->replaces, asked->sender.nonce);
  return kv::member::encode_founding_response(
      {.report = {.cluster = cluster_id_, .sender = {.member = node->self()}, .founders = server.founders},
       .member_list = kv::member::encode_member_list(cluster_id_, node->machine().members())});
}

/// There must never be members of two clusters. And no member may take part again after it has lost its data:
/// it could vote twice in a term.
void FirstStarts::start_member(Server& server, const kv::member::MemberList& list) {
  end_process(server);
  if (cluster_id_ == 0) cluster_id_ = list.cluster;
  if (list.cluster != cluster_id_)
    return cluster_.fail("member " + describe(list.self) + " has founded a second cluster");
  if (cluster_.node(list.self) != nullptr)
    return cluster_.fail("member " + describe(list.self) +
                         " takes part again, although it has lost its data");
  server.member = list.self;
  if (list.is_initial_member) server.lost_data = false;
  const auto file = kv::member::read_founding_file(server.config.directory());
  const bool knows_founders = file && raft::founded_cluster(file->state.founders) == list.cluster;
  server.founders = knows_founders ? file->state.founders : raft::Founders();
  cluster_.start_member(list.self, list.is_initial_member ? list.members : std::vector<kv::MemberInfo>(),
                        server.disk);
}

/// Whether the disk of the server, or that of the new member that has replaced it, counts for a majority.
bool FirstStarts::has_data(Server& server) {
  const Node* const leader = cluster_.leader();
  if (!server.lost_data || !server.member || leader == nullptr) return !server.lost_data;
  const raft::Configuration& newest = leader->core().shared().configurations.newest();
  const bool votes = newest.index <= leader->status().commit && !newest.members.joint() &&
                     newest.members.is_voter(*server.member);
  server.lost_data = !votes;
  return votes;
}

/// If members are lost before a majority has founded the cluster, the others may rightly found another one.
bool FirstStarts::may_lose(const Server& server) {
  const auto others = std::ranges::count_if(servers_, [&](Server& one) {
    const bool counts = one.member || !server.member;
    return &one != &server && counts && has_data(one);
  });
  return 2 * static_cast<std::size_t>(others) > servers_.size();
}

FirstStarts::Server* FirstStarts::server_that_may_lose(raft::NodeId member) {
  const auto found =
      std::ranges::find_if(servers_, [member](const Server& one) { return one.member == member; });
  return found != servers_.end() && may_lose(*found) ? &*found : nullptr;
}

void FirstStarts::give_up_member(Server& server) {
  cluster_.coverage().hit(CoverageEvent::kDiskEmptied);
  if (server.member) cluster_.retire(*server.member);
  server.member.reset();
  server.lost_data = true;
  restart(server);
}

bool FirstStarts::empty_disk(raft::NodeId member) {
  Server* const server = server_that_may_lose(member);
  if (server == nullptr) return false;
  give_up_member(*server);
  replace_disk(*server);
  return true;
}

bool FirstStarts::remove_parts(raft::NodeId member, std::uint64_t parts) {
  Server* const server = server_that_may_lose(member);
  if (server == nullptr) return false;
  Node& node = *cluster_.node(member);
  if (node.running()) node.crash(false);
  const kv::DataDirectory directory = server->config.directory();
  const std::array<std::string, kDirectoryParts> paths = {
      directory.identity_file(), directory.founding_file(), directory.log(), directory.states()};
  auto files = server->disk->image();
  for (const std::string& path : paths) {
    if (parts % 2 == 1) std::erase_if(files, [&](const auto& file) { return file.first.starts_with(path); });
    parts /= 2;
  }
  server->disk->restore(files);
  if (!files.contains(directory.founding_file())) server->founders.clear();
  if (kv::member::FirstStart::is_due(server->config)) {
    server->has_remains = true;
    give_up_member(*server);
  } else if (node.start_unless_refused()) {
    cluster_.coverage().hit(CoverageEvent::kIncompleteDirectoryUsed);
  } else {
    cluster_.coverage().hit(CoverageEvent::kIncompleteDirectoryRefused);
    give_up_member(*server);
    replace_disk(*server);
  }
  return true;
}

void FirstStarts::interrupt(Random& random, bool empty) {
  std::vector<Server*> starting;
  for (Server& server : servers_) {
    if (server.first_start) starting.push_back(&server);
  }
  if (starting.empty()) return;
  Server& server = *random.pick(starting);
  cluster_.coverage().hit(CoverageEvent::kFirstStartInterrupted);
  if (!empty && random.percent(30)) return server.disk->cut_power(random.below(kFirstStartStepsMax));
  restart(server);
  // The others may already have founded the cluster with a server that was ready.
  const auto file = kv::member::read_founding_file(server.config.directory());
  const bool was_ready = file && !file->state.founders.empty();
  if (empty && (!was_ready || may_lose(server))) {
    server.lost_data = server.lost_data || was_ready;
    replace_disk(server);
  }
}

}  // namespace sim
