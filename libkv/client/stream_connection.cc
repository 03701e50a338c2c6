#include "libkv/client/stream_connection.h"

#include <algorithm>

#include "libkv/client/connect_error.h"
#include "libkv/client/error_class.h"
#include "libraft/base/waiting.h"

namespace kv::client {
namespace {

/// While a server is silent, the call and the attempts to connect elsewhere are checked in turns this long.
constexpr std::chrono::milliseconds kSearchTurn{20};
/// The pause after all other endpoints have failed too.
constexpr std::chrono::milliseconds kSearchPause{500};
/// The pause after the caller has refused another endpoint. Keepalive pings decide in the meantime.
constexpr std::chrono::milliseconds kSearchPauseAfterRefusal{10000};

}  // namespace

StreamConnection::~StreamConnection() {
  close();
}

void StreamConnection::disconnect() {
  close();
  channel_.reset();
  has_moved_ = true;
}

Dialer& StreamConnection::dialer() {
  if (!loop_) loop_ = rpc::ClientLoop::create();
  return dialer_ ? *dialer_ : dialer_.emplace(client_.settings(), *loop_, Dialer::Options());
}

void StreamConnection::stop_dialing() {
  dialer_.reset();
  candidates_.clear();
  is_searching_ = false;
}

bool StreamConnection::connect(Failover& failover, const std::stop_token& stop) {
  close();
  is_searching_ = false;
  if (is_connected()) return true;
  if (failover.candidates().empty()) return false;
  const std::size_t expected = failover.candidates().front();
  auto dialed = std::exchange(replacement_, std::nullopt);
  if (!dialed) dialed = dialer().next(failover, {.stop = stop});
  if (!dialed) return false;
  endpoint_ = dialed->endpoint;
  std::erase(failover.candidates(), endpoint_);
  if (!dialed->channel) {
    failover.record(failure_to_connect(client_.settings(), endpoint_, dialed->channel.error()));
    has_moved_ = true;
    return false;
  }
  channel_ = std::move(*dialed->channel);
  probe_ = {};
  // Already now, because the login comes before the call.
  if (endpoint_ != expected) PreferredEndpoint::set(client_, endpoint_);
  return true;
}

void StreamConnection::settle() {
  stop_dialing();
  if (std::exchange(has_moved_, false)) PreferredEndpoint::set(client_, endpoint_);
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
  changed_.wait_until(lock, until.stop, raft::waitable(until.deadline),
                      [this] { return !queue_.empty() || status_; });
  if (until.stop.stop_requested()) return {};
  if (queue_.empty()) return {.end = status_};
  Received received{.message = std::move(queue_.front())};
  queue_.pop_front();
  queue_bytes_ -= received.message->size();
  changed_.notify_all();
  return received;
}

std::optional<SteadyTime> StreamConnection::check_or_replace(const std::stop_token& stop,
                                                             const std::function<bool(Client&)>& can_resume) {
  if (const auto next_check = check_server()) return next_check;
  if (auto other = find_other_endpoint(stop); other && !check_server()) {
    stop_dialing();
    Client member = client_.at(client_.settings().endpoints[other->endpoint]);
    if (can_resume(member)) {
      replacement_ = std::move(other);
      return std::nullopt;
    }
    next_search_ = SteadyTime::clock::now() + kSearchPauseAfterRefusal;
  }
  return std::min(next_search_, SteadyTime::clock::now() + kSearchPause);
}

std::optional<SteadyTime> StreamConnection::check_server() {
  const SteadyTime now = SteadyTime::clock::now();
  const bool is_probing = probe_.is_open();
  const SteadyTime heard = probe_.heard();
  // A response can queue behind a large message, whose parts show that the server is there.
  const SteadyTime silent_at = std::max(probed_at_, heard) + kProbeTimeout;
  if (is_probing && now >= silent_at) return std::nullopt;
  if (is_searching_) stop_dialing();
  if (is_probing) return silent_at;
  if (now < heard + kProbeInterval) return heard + kProbeInterval;
  probed_at_ = now;
  probe_.send(*channel_);
  return now + kProbeTimeout;
}

std::optional<Dialer::Dialed> StreamConnection::find_other_endpoint(const std::stop_token& stop) {
  const SteadyTime now = SteadyTime::clock::now();
  if (now < next_search_) return std::nullopt;
  if (!std::exchange(is_searching_, true) || candidates_.empty()) {
    candidates_ = endpoints_from(client_.settings(), endpoint_ + 1);
    candidates_.pop_back();
  }
  auto dialed = dialer().next(candidates_, Dialer::IfSilent::kWait, {now + kSearchTurn, stop});
  if (dialed && dialed->channel) return dialed;
  if (candidates_.empty()) next_search_ = SteadyTime::clock::now() + kSearchPause;
  return std::nullopt;
}

bool StreamConnection::discard_refused_token(std::string_view message) {
  if (client_.settings().user.empty() || !is_refused_token(message, token_)) return false;
  client_.forget_token(token_);
  return true;
}

}  // namespace kv::client
