#include "libkv/rpc/server/connection_room.h"

#include <mutex>
#include <utility>
#include <vector>

#include "libkv/rpc/server/server_connection.h"
#include "libkv/rpc/server/server_worker.h"

namespace kv::rpc {
namespace {

struct Offer {
  ServerWorker* worker = nullptr;  // valid in the tasks of the inbox
  std::shared_ptr<Inbox> inbox;
};

struct Offers {
  std::mutex mutex;  // guards all
  std::vector<Offer> all;
};

/// Not local to a function, so that it outlives a server in a static object of the program.
constinit Offers offers;

/// Visits the threads one after the other, and then that of the connection with the least loss.
class RoomSearch : public std::enable_shared_from_this<RoomSearch> {
 public:
  RoomSearch(const WantedRoom& wanted, std::function<void(bool)> done)
      : wanted_(wanted), done_(std::move(done)) {
    const std::lock_guard lock(offers.mutex);
    unvisited_ = offers.all;
  }

  void visit_next() {
    const auto self = shared_from_this();
    while (!unvisited_.empty()) {
      const Offer next = unvisited_.back();
      unvisited_.pop_back();
      if (next.inbox->post([self, next] { self->visit(next); })) return;
    }
    if (!choice_.has_choice() || !owner_.inbox->post([self] { self->done_(self->close_best()); }))
      done_(false);
  }

 private:
  void visit(const Offer& offer) {
    if (wanted_.server != nullptr && wanted_.server != &offer.worker->shared()) return visit_next();
    for (const auto& connection : offer.worker->connections()) {
      if (wanted_.address != nullptr && wanted_.address != connection->address()) continue;
      if (connection->descriptor() >= wanted_.descriptors_max) continue;
      if (choice_.consider(connection->loss(), offer.worker->options().slow_reader_time)) {
        best_ = connection;
        owner_ = offer;
      }
    }
    visit_next();
  }

  /// Its client may have become active meanwhile.
  bool close_best() {
    const auto connection = best_.lock();
    if (!connection) return true;
    if (!Displacement().consider(connection->loss(), owner_.worker->options().slow_reader_time)) return false;
    connection->give_way();
    return true;
  }

  const WantedRoom wanted_;
  const std::function<void(bool)> done_;
  std::vector<Offer> unvisited_;
  Displacement choice_;
  std::weak_ptr<ServerConnection> best_;
  Offer owner_;  // of best_
};

}  // namespace

void offer_room(ServerWorker& worker) {
  const std::lock_guard lock(offers.mutex);
  offers.all.push_back({.worker = &worker, .inbox = worker.loop().inbox()});
}

void withdraw_room(const ServerWorker& worker) {
  const std::lock_guard lock(offers.mutex);
  std::erase_if(offers.all, [&worker](const Offer& one) { return one.worker == &worker; });
}

void make_room(const WantedRoom& wanted, std::function<void(bool)> done) {
  std::make_shared<RoomSearch>(wanted, std::move(done))->visit_next();
}

}  // namespace kv::rpc
