#include "libkv/rpc/server/server_worker.h"

#include <utility>

#include "libkv/rpc/server/server_connection.h"
#include "libraft/base/check.h"

namespace kv::rpc {

void Registry::add(Method method) {
  const std::size_t slash = method.path.rfind('/');
  RAFT_CHECK(method.path.starts_with('/'));
  RAFT_CHECK(slash != 0);
  services_.insert(method.path.substr(1, slash - 1));
  auto owned = std::make_unique<Method>(std::move(method));
  const bool added = methods_.try_emplace(owned->path, std::move(owned)).second;
  RAFT_CHECK(added);
}

const Method* Registry::find(std::string_view path) const {
  const auto found = methods_.find(path);
  return found == methods_.end() ? nullptr : found->second.get();
}

Status Registry::unimplemented_status(std::string_view path) const {
  const std::string whole(path);
  const std::size_t slash = whole.rfind('/');
  if (!whole.starts_with('/') || slash == 0) {
    return {Code::kUnimplemented, "malformed method name: \"" + whole + "\""};
  }
  const std::string service = whole.substr(1, slash - 1);
  if (!services_.contains(service)) return {Code::kUnimplemented, "unknown service " + service};
  return {Code::kUnimplemented, "unknown method " + whole.substr(slash + 1) + " for service " + service};
}

ServerShared::ServerShared(const ServerOptions& chosen, ServerObserver observers, raft::LogSink sink,
                           std::size_t slow_threads)
    : options(chosen),
      observer(std::move(observers)),
      log(std::move(sink)),
      refusals(std::make_unique<raft::RefusalLog>(log, "client-refused")),
      memory(std::make_shared<ClientMemory>(options.queued_bytes_max)),
      slow_tasks(std::make_unique<SlowTasks>(*memory, slow_threads)),
      limits(std::make_unique<raft::RefusalLog>(log, "client-limited")) {}

ServerWorker::ServerWorker(const ServerShared& shared, std::string name, std::function<void()> progress)
    : shared_(shared),
      progress_(std::move(progress)),
      loop_(std::move(name)),
      stalls_(loop_, *shared.memory, *shared.slow_tasks, shared.options.slow_reader_time) {}

void ServerWorker::add(std::shared_ptr<SocketTransport> transport, std::string peer,
                       std::shared_ptr<const void> counted) {
  if (closed_) return;
  change(open_connections_, 1);
  shared_.report(ConnectionEvent::kOpened);
  auto connection =
      std::make_shared<ServerConnection>(*this, std::move(transport), std::move(peer), std::move(counted));
  connections_.insert(connection);
  connection->start();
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
