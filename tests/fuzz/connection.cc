#include "tests/fuzz/connection.h"

#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <boost/asio/io_context.hpp>
#include <memory>

#include "libkv/rpc/server/server_worker.h"
#include "libraft/base/check.h"
#include "libraft/socket/stream.h"

namespace fuzz {
namespace {

using namespace kv::rpc;

class EchoStream final : public StreamHandler {
 public:
  explicit EchoStream(CallPtr call) : call_(std::move(call)) {}
  void on_message(std::string_view message) override { call_->send(std::string(message)); }
  void on_half_close() override { call_->finish({}); }
  void on_done() override {}

 private:
  const CallPtr call_;  // shared with the connection
};

/// An I/O thread's part of a server, which runs on the calling thread.
class SingleThreadServer {
 public:
  SingleThreadServer() {
    shared_.registry.add(
        {.path = "/etcdserverpb.KV/Range",
         .unary = [](const CallPtr& call, std::string_view request) { call->reply(std::string(request)); },
         .stream = {},
         .observer = &observer_});
    shared_.registry.add({.path = "/etcdserverpb.Watch/Watch",
                          .unary = {},
                          .stream = [](const CallPtr& call) { return std::make_unique<EchoStream>(call); },
                          .observer = &observer_});
    shared_.http = [](HttpRequest request, const std::function<void(HttpResponse)>& answer) {
      answer({.body = std::move(request.body)});
    };
    worker_.loop().inbox()->adopt_thread();
  }

  void receive(std::string_view input) {
    std::array<int, 2> sockets{};
    RAFT_CHECK(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, sockets.data()) == 0);
    raft::StreamSocket socket(worker_.loop().context(), {AF_UNIX, 0}, sockets[0]);
    {
      const Loop::Turn turn(worker_.loop());
      worker_.add(std::make_shared<SocketTransport>(worker_.loop(),
                                                    std::make_unique<raft::Stream>(std::move(socket))),
                  "client");
    }
    // An input that does not fit into the socket's buffer is truncated.
    static_cast<void>(::send(sockets[1], input.data(), input.size(), MSG_NOSIGNAL));
    run(sockets[1]);
    ::close(sockets[1]);
    run(-1);
    RAFT_CHECK(worker_.open_connections() == 0);
  }

 private:
  /// Runs the server until nothing happens any more, and discards its responses.
  void run(int client) {
    std::array<char, 65536> response{};
    do {
      while (client >= 0 && ::recv(client, response.data(), response.size(), 0) > 0) {
      }
    } while (worker_.loop().context().poll() > 0);
  }

  MethodObserver observer_;
  ServerShared shared_{{}, {}, {}, 1};
  ServerWorker worker_{shared_, "fuzz", [] {}};
};

}  // namespace

void send_to_server(std::string_view input) {
  static SingleThreadServer server;
  server.receive(input);
}

}  // namespace fuzz
