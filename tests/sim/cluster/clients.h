// Clients that put, delete and read keys, and give up when they get no response in time. Every other one
// repeats a call when it is sent elsewhere, as etcd's Go client does.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "libkv/machine/command.h"
#include "tests/sim/cluster/history.h"
#include "tests/sim/cluster/node.h"

namespace sim {

/// Not thread-safe.
class Clients {
 public:
  /// `choose` returns the member to which a client connects, or null if that member is down.
  Clients(const SimContext& context, std::function<Node*(Random&)> choose);

  /// Starts all clients. They work until stop() is called.
  void start();
  void stop() { stopped_ = true; }

  /// Sends one operation that belongs to none of the clients. Returns its number.
  std::uint64_t write(Node& node, const kv::Operation& operation, Micros timeout);
  std::uint64_t read(Node& node, Micros timeout);
  /// Puts a new value under one of the clients' keys.
  std::uint64_t put(Node& node, Micros timeout);
  [[nodiscard]] bool done(std::uint64_t number) const;
  [[nodiscard]] const History& history() const { return history_; }

  void on_node_stopped(raft::NodeId node);

  /// Checks that the history of each key is linearizable. Takes long, so it is called once, at the end.
  void check() { history_.check(context_.kv); }
  void drop_lost(std::int64_t shared_revision) { history_.drop_lost(context_.kv, shared_revision); }

 private:
  struct Client {
    std::uint64_t operation = 0;                   // the current one; 0: none
    Micros deadline = 0;                           // of all its attempts
    std::map<std::string, std::int64_t> versions;  // the versions that the client has seen last, by key
  };
  struct Waiting {
    std::size_t client;  // kNoClient if it belongs to none of them
    raft::NodeId node;
    std::vector<std::string> keys;  // the keys to read
  };
  static constexpr std::size_t kNoClient = ~std::size_t{0};

  void schedule_next(std::size_t client);
  void perform_next(std::size_t client);
  std::uint64_t begin_write(Node& node, const kv::Operation& operation, Micros timeout, std::size_t client);
  std::uint64_t begin_read(Node& node, std::vector<std::string> keys, Micros timeout, std::size_t client);
  [[nodiscard]] static bool retries(std::size_t client) { return client != kNoClient && client % 2 == 0; }
  /// Returns what a client does when its operation is sent elsewhere: it calls `begin` with another member.
  std::function<void()> retry_elsewhere(std::uint64_t number,
                                        std::function<std::uint64_t(Node&, Micros)> begin);
  void await_response(std::uint64_t number, Waiting waiting, Micros timeout);
  void give_up(std::uint64_t number);
  kv::Operation draw_operation(const Client& client);
  kv::Operation draw_txn(const Client& client);
  std::string draw_key() { return "k" + std::to_string(random_.below(context_.options.load.keys)); }
  std::string fresh_value();
  void count_membership_change(const kv::OperationResult& result);
  void check_old_revision(raft::NodeId node, const kv::ReadView& view);
  void finish_write(std::uint64_t number, const WriteResult& result);
  void finish_read(const Node& node, std::uint64_t number, const ReadResult& response);

  const SimContext context_;
  const std::function<Node*(Random&)> choose_;
  Random random_;
  History history_;
  std::vector<Client> clients_;
  std::map<std::uint64_t, Waiting> waiting_;
  std::vector<std::string> keys_;
  std::uint64_t next_value_ = 1;
  bool stopped_ = false;
};

}  // namespace sim
