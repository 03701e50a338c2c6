// What a client does beside its calls.
#pragma once

#include <memory>

#include "libkv/client/lease_hub.h"
#include "libkv/client/watch_hub.h"

namespace kv::client {

/// Each part begins to use threads and connections when it is first needed.
struct Background {
  explicit Background(Client& client) : watches(client), lock_watches(client), leases(client) {}
  /// Shared with watchers and leases.
  static const std::shared_ptr<Background>& of(Client& client) { return client.background_; }
  /// The event loop of the client's calls.
  static rpc::ClientLoop& loop_of(Client& client) { return client.loop(); }

  WatchHub watches;
  /// Those that locks make. They neither slow down the watches of the program, nor wait for its handlers.
  WatchHub lock_watches;
  /// For the reads of locks whose watch was overtaken by a compaction.
  TaskThread lock_reads;
  LeaseHub leases;
};

}  // namespace kv::client
