#include "tests/sim/cluster/watch_clients.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "tests/sim/check/watch_checks.h"
#include "tests/sim/cluster/watch_connection.h"

namespace sim {
namespace {

constexpr std::uint64_t kWatchRandomStream = 12;
/// The mean time between two reads of a client after catch_up().
constexpr Micros kCatchUpThinkTime = 20 * kMillisecond;

kv::WatchRequest some_request(Random& random) {
  kv::WatchRequest request{.key = std::string(1, '\0'), .range_end = std::string(1, '\0')};
  if (random.percent(40)) {
    request.key = "k";
    request.range_end = "l";
  } else if (random.percent(30)) {
    request.key = "lease/";
    request.range_end = "lease0";
  } else if (random.percent(30)) {
    request.key = "k" + std::to_string(random.below(4));
    request.range_end.clear();
  }
  request.prev_kv = random.percent(50);
  request.progress_notify = random.percent(50);
  return request;
}

}  // namespace

class WatchClients::Client {
 public:
  Client(const SimContext& context, kv::WatchRequest what, std::size_t number)
      : coverage(context.coverage),
        request(std::move(what)),
        checks(context.verdict, context.kv.model(), request, "watch client " + std::to_string(number)) {}

  /// Reads at most `most` responses.
  void read(std::size_t most) {
    for (; connection != nullptr && most > 0 && !connection->received.empty(); --most) {
      const WatchConnection::Notification received = std::move(connection->received.front());
      connection->received.pop_front();
      std::visit([this](const auto& one) { handle(one); }, received);
    }
  }

  Coverage& coverage;
  const kv::WatchRequest request;
  WatchChecks checks;
  std::shared_ptr<WatchConnection> connection;  // shared with the hub; null: not connected
  raft::NodeId member;
  std::uint64_t stream = 0;
  bool slow = false;
  std::uint64_t late_moves = 0;  // since catch_up()

 private:
  void handle(const kv::WatchCreated& created) {
    if (checks.next_revision() == 0) checks.start_at(created.revision + 1);
  }
  void handle(const WatchConnection::Response& response) {
    for (const kv::Event& event : response.events) connection->bytes -= event.bytes();
    checks.check_events(response.revision, response.events);
  }
  void handle(const WatchConnection::Progress& progress) { checks.check_progress(progress.revision); }
  void handle(const WatchConnection::Compacted& compacted) {
    coverage.hit(CoverageEvent::kWatchCompacted);
    checks.check_compaction(compacted.revision);
    checks.start_at(compacted.revision);
    connection = nullptr;
  }
  void handle(const WatchConnection::Ended&) { connection = nullptr; }
};

WatchClients::WatchClients(const SimContext& context, std::function<Node*(Random&)> choose,
                           std::function<Node*(raft::NodeId)> find)
    : context_(context),
      choose_(std::move(choose)),
      find_(std::move(find)),
      random_(context.options.seed, kWatchRandomStream) {
  for (std::uint32_t i = 0; i < context_.options.load.watchers; ++i) {
    clients_.push_back(std::make_unique<Client>(context_, some_request(random_), i));
    clients_.back()->slow = random_.percent(30);
  }
}

WatchClients::~WatchClients() = default;

void WatchClients::start() {
  for (const auto& client : clients_) schedule_next(*client);
}

void WatchClients::schedule_next(Client& client) {
  const Micros think_time =
      catching_up_ ? kCatchUpThinkTime : context_.options.load.watch_think_time * (client.slow ? 10 : 1);
  context_.queue.after(random_.long_tailed(think_time), [this, &client] { perform_next(client); });
}

void WatchClients::perform_next(Client& client) {
  schedule_next(client);
  if (client.connection == nullptr) {
    Node* const node = choose_(random_);
    if (node == nullptr) return;
    if (client.checks.next_revision() > 0) context_.coverage.hit(CoverageEvent::kWatchResumed);
    client.connection = std::make_shared<WatchConnection>();
    client.member = node->self();
    client.stream = next_stream_++;
    kv::WatchRequest request = client.request;
    request.start_revision = client.checks.next_revision();
    if (client.checks.next_revision() == 0 && random_.percent(30)) {
      request.start_revision = 1;
      client.checks.start_at(1);
    }
    node->open_watch(client.stream, client.connection, {.needs_leader = random_.percent(20)},
                     std::move(request));
    return;
  }
  client.read(catching_up_ ? SIZE_MAX : random_.between(1, 20));
  Node* const node = find_(client.member);
  if (node == nullptr || !node->running()) return;
  // Some clients change to another member even after catch_up(), because a disconnected member never sends
  // all events. They stay longer each time: a watch without events begins its search of the history anew at
  // each member, and that can take seconds.
  const bool moves = catching_up_ && random_.below(10 + client.late_moves) == 0;
  if (client.connection == nullptr || moves || (!catching_up_ && random_.percent(2))) {
    client.late_moves += moves ? 1 : 0;
    node->close_watch(client.stream);
    client.connection = nullptr;
  } else if (catching_up_ || random_.percent(30)) {
    node->request_watch_progress(client.stream);
  }
}

void WatchClients::rewind_to(std::int64_t revision) {
  for (const auto& client : clients_) {
    if (std::exchange(client->connection, nullptr) != nullptr)
      find_(client->member)->close_watch(client->stream);
    client->checks.start_at(std::min(client->checks.next_revision(), revision + 1));
  }
}

void WatchClients::on_node_stopped(raft::NodeId member) {
  for (const auto& client : clients_) {
    if (client->connection != nullptr && client->member == member) client->connection = nullptr;
  }
}

bool WatchClients::have_received(std::int64_t revision) const {
  return std::ranges::all_of(clients_,
                             [&](const auto& client) { return client->checks.next_revision() > revision; });
}

}  // namespace sim
