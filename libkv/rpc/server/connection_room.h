// Makes room for a new connection, by closing one whose client makes no progress (stall_rule.h).
#pragma once

#include <functional>
#include <limits>
#include <memory>

namespace kv::rpc {

class ServerWorker;
struct ServerShared;

/// The connections whose end would help.
struct WantedRoom {
  const ServerShared* server = nullptr;  ///< null: of any server, as all of a process share its descriptors
  const void* address = nullptr;         ///< null: from any; see ServerConnection::address()
  int descriptors_max = std::numeric_limits<int>::max();

  bool operator==(const WantedRoom&) const = default;
};

/// A worker offers its connections while its thread runs. Thread-safe.
void offer_room(ServerWorker& worker);
void withdraw_room(const ServerWorker& worker);

/// Closes at most one connection, and then calls `done` with whether it has, on any thread. Thread-safe.
void make_room(const WantedRoom& wanted, std::function<void(bool)> done);

}  // namespace kv::rpc
