// A counter that is replicated on three nodes. It survives the loss of the leader and a restart of all nodes.
// The nodes run in one process, so that one command shows everything; usually each node is a process on its
// own machine.
//   counter DIRECTORY [PORT PORT PORT]
#include <libraft/node/node.h>

#include <array>
#include <charconv>
#include <iostream>
#include <memory>
#include <string>

namespace {

std::uint64_t to_number(std::string_view text) {
  std::uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

/// The replicated state. A command contains the new value, so a command that is sent twice takes effect only
/// once.
class Counter final : public raft::MemoryState {
 public:
  std::string apply(std::string_view command) override {
    if (to_number(command) == value_ + 1) ++value_;
    return save();
  }
  std::string save() const override { return std::to_string(value_); }
  raft::Result<void> load(std::string_view saved) override {
    value_ = to_number(saved);
    return {};
  }
  std::uint64_t value() const { return value_; }

 private:
  std::uint64_t value_ = 0;
};

struct Member {
  std::unique_ptr<Counter> counter;
  std::unique_ptr<raft::Node> node;  // declared after the counter, because it uses the counter
};
using Cluster = std::array<Member, 3>;
using Ports = std::array<std::uint16_t, 3>;

/// Starts or restarts a node. Errors are thrown, because this example does not handle them.
void start(Cluster& cluster, std::size_t at, const std::string& directory, const Ports& ports) {
  raft::NodeOptions options;
  options.self = raft::NodeId(at + 1);
  for (std::size_t i = 0; i < ports.size(); ++i) {
    options.members.push_back({raft::NodeId(i + 1), {{"127.0.0.1", ports[i]}}});
  }
  options.directory = directory + "/node" + std::to_string(at + 1);
  cluster[at].counter = std::make_unique<Counter>();
  cluster[at].node = raft::Node::start(options, *cluster[at].counter).value();
}

/// Reads the value on `member`. The read is linearizable: the value includes every increment that was
/// completed before.
std::uint64_t read(Member& member) {
  std::uint64_t value = 0;
  while (!member.node->read([&] { value = member.counter->value(); })) {
  }
  return value;
}

/// Increments the counter up to `target` through `member`, which need not be the leader. Failed commands are
/// sent again.
void count_to(std::uint64_t target, Member& member) {
  for (std::uint64_t value = read(member); value < target;) {
    if (const auto result = member.node->propose(std::to_string(value + 1))) value = to_number(*result);
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2 && argc != 5) {
    std::cerr << "usage: counter DIRECTORY [PORT PORT PORT]\n";
    return 64;
  }
  const std::string directory = argv[1];
  Ports ports = {7101, 7102, 7103};
  for (int i = 2; i < argc; ++i) ports[i - 2] = static_cast<std::uint16_t>(to_number(argv[i]));
  Cluster cluster;
  for (std::size_t i = 0; i < cluster.size(); ++i) start(cluster, i, directory, ports);
  const std::uint64_t first = read(cluster[0]);
  std::cout << "three nodes start at " << first << std::endl;

  count_to(first + 100, cluster[0]);
  std::cout << "node 1 counted to " << read(cluster[0]) << ", node 3 reads " << read(cluster[2]) << std::endl;

  const std::size_t leader = cluster[0].node->leader().value().value() - 1;
  Member& other = cluster[(leader + 1) % cluster.size()];
  cluster[leader].node.reset();
  count_to(first + 200, other);
  std::cout << "without their leader, the others counted to " << read(other) << std::endl;

  start(cluster, leader, directory, ports);
  std::cout << "the old leader is back and reads " << read(cluster[leader]) << std::endl;
}
