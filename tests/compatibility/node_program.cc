// One raft::Node for nodes.py.
//   node_program DIRECTORY ID PORT...
// The ports are those of the members 1, 2 and so on. Those after the third join an existing cluster. Each
// line of input is `put WORD`, `get -`, `add ID:PORT`, `remove ID` or `voters -`, and gets one line of
// output.
#include <cstdint>
#include <iostream>
#include <string>
#include <vector>

#include "libraft/node/node.h"

namespace {

struct Words final : raft::MemoryState {
  std::string apply(std::string_view word) override { return text.contains(word) ? text : text += word; }
  [[nodiscard]] std::string save() const override { return text; }
  raft::Result<void> load(std::string_view saved) override {
    text = saved;
    return {};
  }
  std::string text;
};

raft::PeerAddress address(std::uint64_t id, const std::string& port) {
  return {raft::NodeId(id), {{"127.0.0.1", static_cast<std::uint16_t>(std::stoul(port))}}};
}

raft::Result<std::string> perform(raft::Node& node, const Words& words, const std::string& verb,
                                  const std::string& argument) {
  if (verb == "put") return node.propose(argument);
  std::string result = "done";
  if (verb == "get") RETURN_IF_ERROR(node.read([&] { result = words.text; }));
  if (verb == "add")
    RETURN_IF_ERROR(node.add_member(address(std::stoul(argument), argument.substr(argument.find(':') + 1))));
  if (verb == "remove") RETURN_IF_ERROR(node.remove_member(raft::NodeId(std::stoul(argument))));
  if (verb != "voters") return result;
  const raft::Membership now = node.driver().membership();
  return now.joint() || !now.learners.empty() ? "changing" : std::to_string(now.voters.size());
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 6) return 64;
  std::vector<raft::PeerAddress> all;
  for (int i = 3; i < argc; ++i) all.push_back(address(all.size() + 1, argv[i]));
  raft::NodeOptions options{
      .self = raft::NodeId(std::stoul(argv[2])), .members = all, .directory = argv[1], .cluster_id = 7};
  options.joins = options.self.value() > 3;
  options.request_timeout = std::chrono::seconds(1);
  options.replica.tick = std::chrono::milliseconds(3);
  // Node 1 never writes its state, so it applies the whole log at each start.
  if (options.self.value() > 1) options.replica.compaction = {.entries = 4, .keep_entries = 1};
  options.log = [](raft::LogLevel, std::string_view line) { std::cerr << std::string(line) + "\n"; };
  Words words;
  const auto node = raft::Node::start(options, words);
  if (!node) {
    std::cerr << node.error().text() << '\n';
    return 1;
  }
  for (std::string verb, argument; std::cin >> verb >> argument;) {
    const auto result = perform(**node, words, verb, argument);
    std::cout << (result ? *result : "error: " + result.error().text()) << std::endl;
  }
}
