// The client's I/O thread and its connections.
#pragma once

#include <memory>
#include <vector>

#include "libkv/rpc/client.h"
#include "libkv/rpc/loop/loop.h"

namespace kv::rpc {

class ClientConnection;

/// loop() is thread-safe. All other functions must be called on the event loop's thread.
class ClientLoopImpl final : public ClientLoop {
 public:
  ClientLoopImpl();
  ~ClientLoopImpl() override;

  [[nodiscard]] Loop& loop() { return loop_; }
  void add(std::shared_ptr<ClientConnection> connection);
  /// Called when the connection was lost.
  void remove(ClientConnection& connection);

 private:
  Loop loop_;
  std::vector<std::shared_ptr<ClientConnection>> connections_;  // shared with channels and calls
};

}  // namespace kv::rpc
