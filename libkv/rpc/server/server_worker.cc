#include "libkv/rpc/server/server_worker.h"

#include <utility>

#include "libkv/rpc/server/server_connection.h"

namespace kv::rpc {

ServerWorker::ServerWorker(const ServerShared& shared, std::string name, std::function<void()> progress)
    : shared_(shared), progress_(std::move(progress)), loop_(std::move(name)) {}

ServerWorker::~ServerWorker() {
  loop_.stop([this] { close_all(); });
}

void ServerWorker::add(std::shared_ptr<Transport> transport, std::string peer,
                       std::shared_ptr<const void> counted) {
  if (closed_) return;
  change(open_connections_, 1);
  shared_.report(ConnectionEvent::kOpened);
  auto connection =
      std::make_shared<ServerConnection>(*this, std::move(transport), std::move(peer), std::move(counted));
  connections_.insert(connection);
  connection->start();
  if (draining_) connection->shut_down(&Protocol::drain);
}

void ServerWorker::remove(ServerConnection& connection) {
  const auto held = std::static_pointer_cast<ServerConnection>(connection.shared_from_this());
  if (connections_.erase(held) != 0) loop_.retire(held);
}

void ServerWorker::on_connection_ended() {
  change(open_connections_, -1);
  shared_.report(ConnectionEvent::kClosed);
  if (draining_) progress_();
}

void ServerWorker::on_unary_finished() {
  change(open_unary_, -1);
  if (draining_) progress_();
}

void ServerWorker::count_bytes(std::size_t received, std::size_t sent) {
  if (shared_.observer.bytes) shared_.observer.bytes(received, sent);
}

std::vector<std::shared_ptr<ServerConnection>> ServerWorker::snapshot() const {
  return {connections_.begin(), connections_.end()};
}

void ServerWorker::close_slow_readers() {
  for (const auto& connection : snapshot()) connection->close_if_reading_slowly();
}

void ServerWorker::drain() {
  draining_ = true;
  for (const auto& connection : snapshot()) connection->shut_down(&Protocol::drain);
  progress_();
}

void ServerWorker::end() {
  for (const auto& connection : snapshot()) connection->shut_down(&Protocol::end);
}

void ServerWorker::close_all() {
  closed_ = true;
  for (const auto& connection : snapshot()) connection->close("server stopped");
}

}  // namespace kv::rpc
