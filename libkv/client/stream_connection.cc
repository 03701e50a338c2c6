#include "libkv/client/stream_connection.h"

#include <algorithm>

#include "libkv/client/error_class.h"

namespace kv::client {

StreamConnection::~StreamConnection() {
  close();
}

const Endpoint& StreamConnection::endpoint() const {
  const auto& endpoints = client_.settings().endpoints;
  return endpoints[endpoint_ % endpoints.size()];
}

void StreamConnection::next_endpoint() {
  close();
  channel_.reset();
  ++endpoint_;
}

raft::Result<void> StreamConnection::connect(std::chrono::milliseconds timeout) {
  close();
  if (channel_ && channel_->connected()) return {};
  if (!loop_) loop_ = rpc::ClientLoop::create();
  const Settings& settings = client_.settings();
  auto options = channel_options(settings, endpoint(), std::min(timeout, settings.dial_timeout));
  ASSIGN_OR_RETURN(channel_, rpc::Channel::connect(*loop_, std::move(options)));
  return {};
}

Result<void> StreamConnection::open(std::string_view path, std::string request, rpc::CallOptions options,
                                    const Until& until) {
  close();
  ASSIGN_OR_RETURN(token_, client_.token(until));
  if (!token_.empty()) options.metadata.emplace_back("token", token_);
  const auto on_done = [this](rpc::Status status) {
    const std::lock_guard lock(mutex_);
    status_ = std::move(status);
    changed_.notify_all();
  };
  auto stream = channel_->stream(path, std::move(options),
                                 {[this](std::string bytes) { on_message(std::move(bytes)); }, on_done});
  stream->send(std::move(request));
  const std::lock_guard lock(mutex_);
  stream_ = std::move(stream);
  return {};
}

void StreamConnection::send(std::string message) {
  const std::lock_guard lock(mutex_);
  if (stream_) stream_->send(std::move(message));
}

void StreamConnection::close() {
  std::unique_lock lock(mutex_);
  if (!stream_) return;
  closing_ = true;
  changed_.notify_all();
  std::exchange(stream_, nullptr)->cancel();
  changed_.wait(lock, [this] { return status_.has_value(); });
  closing_ = false;
  status_.reset();
  queue_.clear();
  queue_bytes_ = 0;
}

void StreamConnection::on_message(std::string bytes) {
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [this, &bytes] {
    const bool room = queue_.size() < kStreamQueueMax && queue_bytes_ + bytes.size() <= kStreamQueueBytesMax;
    return closing_ || queue_.empty() || room;
  });
  if (closing_) return;
  queue_bytes_ += bytes.size();
  queue_.push_back(std::move(bytes));
  changed_.notify_all();
}

StreamConnection::Received StreamConnection::receive(const Until& until) {
  std::unique_lock lock(mutex_);
  changed_.wait_until(lock, until.stop, until.deadline, [this] { return !queue_.empty() || status_; });
  if (until.stop.stop_requested()) return {};
  if (queue_.empty()) return {.end = status_};
  Received received{.message = std::move(queue_.front())};
  queue_.pop_front();
  queue_bytes_ -= received.message->size();
  changed_.notify_all();
  return received;
}

void StreamConnection::identify_server() {
  is_kvd_ = std::make_shared<std::atomic<bool>>(false);
  rpc::CallOptions options{.timeout = std::chrono::minutes(1)};
  if (!token_.empty()) options.metadata.emplace_back("token", token_);
  // Only kvd has sessions, and one that is not used costs nothing.
  channel_->unary(kvd::Sessions::Open, {}, std::move(options),
                  [found = is_kvd_](const rpc::UnaryResult& result) { *found = result.status.ok(); });
}

bool StreamConnection::discard_refused_token(std::string_view message) {
  if (client_.settings().user.empty() || !is_refused_token(message, token_)) return false;
  client_.forget_token(token_);
  return true;
}

}  // namespace kv::client
