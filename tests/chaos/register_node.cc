// A small application on raft::Node, for raft_node_test.py: registers that remember all their writes.
//
// Usage: register_node DIRECTORY new|joins ID PORT [ID PORT]...    The first member is this one.
// Each line of standard input is a request, "TAG VERB ARGUMENT...". Requests run concurrently. The response
// is "TAG ok RESULT..." or "TAG ERROR-CODE TEXT". It also compiles with the headers of the last release.
#include <libraft/node/node.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <future>
#include <iostream>
#include <list>
#include <map>
#include <sstream>
#include <string>

namespace {

/// The revision of a write is its position among all writes.
class Registers final : public raft::MemoryState {
 public:
  /// "KEY VALUE [REVISION]" writes, unless the key has another revision. Returns get(KEY).
  std::string apply(std::string_view command) override {
    std::istringstream words{std::string(command)};
    std::string key;
    std::string value;
    std::size_t expected = 0;
    if (!(words >> key >> value >> expected) || newest_[key].revision == expected) write(key, value);
    return get(key);
  }
  [[nodiscard]] std::string save() const override { return history_; }
  raft::Result<void> load(std::string_view saved) override {
    *this = {};
    std::istringstream words{std::string(saved)};
    for (std::string key, value; words >> key >> value;) write(key, value);
    return {};
  }

  /// Returns the newest revision of all, and the revision and the value of the key.
  [[nodiscard]] std::string get(const std::string& key) const {
    const Version found = newest_.contains(key) ? newest_.at(key) : Version();
    return std::to_string(revision_) + " " + std::to_string(found.revision) + " " + found.value;
  }

 private:
  struct Version {
    std::size_t revision = 0;
    std::string value = "-";
  };

  void write(const std::string& key, const std::string& value) {
    history_ += key + " " + value + " ";
    newest_[key] = {++revision_, value};
  }

  std::string history_;
  std::size_t revision_ = 0;
  std::map<std::string, Version> newest_;
};

raft::PeerAddress address_of(const std::string& id, const std::string& port) {
  return {raft::NodeId(std::stoull(id)), {{"127.0.0.1", static_cast<std::uint16_t>(std::stoi(port))}}};
}

/// Returns the leader, or 0, and then the members that vote; none while they are being changed.
std::string roles(auto& node) {
  std::string text = std::to_string(node.leader().value_or(raft::NodeId(0)).value());
  const raft::Membership membership = node.driver().membership();
  if (membership.joint()) return text;
  for (const raft::PeerAddress& member : node.members()) {
    std::optional id = member.id;
    if constexpr (requires { node.raft_id(*id); }) id = node.raft_id(*id);
    if (id && membership.is_voter(*id)) text += " " + std::to_string(member.id.value());
  }
  return text;
}

raft::Result<std::string> perform(raft::Node& node, const Registers& state, std::istream& request) {
  std::string verb;
  std::string first;
  std::string rest;
  std::getline(request >> verb >> first, rest);
  if (verb == "put") return node.propose(first + rest);
  if (verb == "roles") return roles(node);
  std::string result;
  if (verb == "add") {
    RETURN_IF_ERROR(node.add_member(address_of(first, rest)));
  } else if (verb == "remove") {
    RETURN_IF_ERROR(node.remove_member(raft::NodeId(std::stoull(first))));
  } else {
    RETURN_IF_ERROR(node.read([&] { result = verb == "get" ? state.get(first) : state.save(); }));
  }
  return result;
}

void respond(raft::Node& node, const Registers& state, const std::string& line) {
  std::istringstream request(line);
  std::string tag;
  request >> tag;
  const auto result = perform(node, state, request);
  const std::string text =
      result ? "ok " + *result : std::string(name(result.error().code)) + " " + result.error().text();
  std::printf("%s %s\n", tag.c_str(), text.c_str());
  std::fflush(stdout);
}

[[noreturn]] void exit_with(const raft::Error& error) {
  std::fprintf(stderr, "fatal: %s\n", error.text().c_str());
  std::_Exit(1);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 5) return 2;
  raft::NodeOptions options;
  options.directory = argv[1];
  options.joins = std::string_view(argv[2]) == "joins";
  for (int at = 3; at + 1 < argc; at += 2) options.members.push_back(address_of(argv[at], argv[at + 1]));
  options.self = options.members.front().id;
  std::ranges::sort(options.members, {}, &raft::PeerAddress::id);
  // Quick elections, and a log so short that a member that was away needs a snapshot.
  options.replica.tick = std::chrono::milliseconds(4);
  options.replica.compaction.entries = 40;
  options.replica.compaction.keep_entries = 10;
  options.request_timeout = std::chrono::seconds(1);
  options.log = [](raft::LogLevel, std::string_view line) {
    std::fprintf(stderr, "%s\n", std::string(line).c_str());
  };
  options.failed = exit_with;
  Registers state;
  const auto node = raft::Node::start(options, state);
  if (!node) exit_with(node.error());
  std::list<std::future<void>> running;
  for (std::string line; std::getline(std::cin, line);) {
    running.remove_if(
        [](const auto& one) { return one.wait_for(std::chrono::seconds(0)) == std::future_status::ready; });
    running.push_back(std::async(std::launch::async, [&, line] { respond(**node, state, line); }));
  }
}
