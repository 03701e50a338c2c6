// Clients that write in sessions. They number their writes, and send each write again, to any member and
// sometimes to two, until they know its result. The results must show that each write was applied exactly
// once.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/cluster/node.h"

namespace sim {

/// Not thread-safe.
class SessionClients {
 public:
  /// `choose` returns the member to which a client connects, or null if that member is down.
  SessionClients(const SimContext& context, std::function<Node*(Random&)> choose);

  void start();
  void stop() { stopped_ = true; }

 private:
  /// Each client has a key that no other client writes, and knows its version.
  struct Client {
    kv::SessionId session;
    std::uint64_t sequence = 0;          // number of the current write, or of the last one
    std::optional<kv::Operation> write;  // the current write
    std::uint32_t attempts = 0;          // number of attempts for the current write
    std::string key;
    std::int64_t version = 0;       // version of the key before the current write
    std::uint32_t writes_left = 0;  // number of writes until a new session is opened
  };

  void schedule_next(std::size_t client, Micros typical);
  void perform_next(std::size_t client);
  void open(std::size_t client, const Node& node);
  [[nodiscard]] kv::Operation draw(const Client& client);
  void send(std::size_t client, Node& node);
  void handle_result(std::size_t client, const kv::Outcome& outcome);
  /// Whether the result shows that the write was applied once: the previous version of the key must be the
  /// expected one.
  [[nodiscard]] bool is_consistent(Client& client, const kv::OperationResult& result) const;

  const SimContext context_;
  const std::function<Node*(Random&)> choose_;
  Random random_;
  std::vector<Client> clients_;
  std::uint64_t keys_ = 0;
  bool stopped_ = false;
};

}  // namespace sim
