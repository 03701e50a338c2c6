// A program for the headers that release 588fb1c installs. It must build and run with every later one, so do
// not adapt it. It implements interfaces, and assembles a member from its parts.
//   program DIRECTORY PORT
#include <libkv/server/replica_server.h>
#include <libraft/node/node.h>

#include <atomic>
#include <future>
#include <iostream>

namespace {

class NoTransport final : public raft::Transport {
 public:
  void send(raft::NodeId /*to*/, std::vector<raft::Message> /*messages*/) override {}
  [[nodiscard]] bool connected(raft::NodeId /*peer*/) const override { return false; }
};

class Echo final : public raft::MemoryState {
 public:
  std::string apply(std::string_view command) override { return std::string(command); }
  [[nodiscard]] std::string save() const override { return {}; }
  raft::Result<void> load(std::string_view /*saved*/) override { return {}; }
};

void use_libraft(const std::string& directory, std::uint16_t port) {
  Echo echo;
  raft::NodeOptions options;
  options.self = raft::NodeId(1);
  options.members.push_back({options.self, {{"127.0.0.1", port}}});
  options.directory = directory + "/node";
  const auto node = raft::Node::start(options, echo).value();
  auto answer = node->propose("echo");
  while (!answer) answer = node->propose("echo");
  std::cout << *answer << '\n';
}

void use_libkv(const std::string& directory) {
  const auto env = raft::make_disk_env({});
  const raft::EntryId first{raft::Index(1), raft::Term(1)};
  const auto log =
      raft::open_log_store({.env = env.get(), .path = directory + "/wal", .first_base = first}).value();
  const auto machine = kv::KvStateMachine::open({.env = env.get(),
                                                 .path = directory + "/snap",
                                                 .members = {{.id = raft::NodeId(1)}},
                                                 .log_base = first.index,
                                                 .first = first});
  NoTransport transport;
  kv::ReplicaServerOptions options;
  options.replica.self = raft::NodeId(1);
  std::atomic<bool> logged = false;
  const std::function<void(raft::LogLevel, std::string_view)> sink = [&](auto, std::string_view line) {
    if (line.starts_with("event=leader-changed")) logged = true;
  };
  const auto server = kv::ReplicaServer::start(options, {log.get(), machine.value().get(), &transport}, sink,
                                               {.failed = [](const raft::Error&) { std::abort(); }})
                          .value();
  std::promise<bool> written;
  server->write(kv::PutOp{.key = "k", .value = "v"},
                [&](const auto& outcome) { written.set_value(outcome.has_value()); });
  if (written.get_future().get()) std::cout << "revision " << server->local_view().revision() << '\n';
  server->stop();
  if (logged) std::cout << "logged\n";
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) return 64;
  use_libraft(argv[1], static_cast<std::uint16_t>(std::stoi(argv[2])));
  use_libkv(argv[1]);
}
