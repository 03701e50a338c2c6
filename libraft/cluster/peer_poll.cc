#include "libraft/cluster/peer_poll.h"

#include <algorithm>

#include "libraft/base/check.h"
#include "libraft/base/escape.h"
#include "libraft/base/log_event.h"

namespace raft {
namespace {

/// The reason for a wait is logged at the first interval while it changes, and at the second while it stays.
constexpr std::chrono::seconds kNewReasonInterval{1};
constexpr std::chrono::seconds kSameReasonInterval{10};

}  // namespace

PeerPoll::PeerPoll(const ClusterConfig& config, std::string request)
    : PeerPoll(config, [request = std::move(request)](const std::string& /*peer*/) { return request; }) {}

Result<void> PeerPoll::open() {
  if (client_) return {};
  ASSIGN_OR_RETURN(client_, config_.member_list_client(config_.tls));
  return {};
}

void PeerPoll::add(const std::string& peer, std::vector<Url> urls) {
  RAFT_CHECK(!urls.empty());
  peers_.try_emplace(peer, Peer{.urls = std::move(urls), .ask_at = config_.now()});
}

void PeerPoll::ask_again(const std::string& peer, Clock::time_point time) {
  std::optional<Clock::time_point>& ask_at = peers_.at(peer).ask_at;
  ask_at = std::min(ask_at.value_or(time), time);
}

Result<void> PeerPoll::ask(const std::vector<std::string>& urls) {
  RETURN_IF_ERROR(open());
  for (const std::string& text : urls) {
    ASSIGN_OR_RETURN(Url url, parse_url(text));
    add(text, {std::move(url)});
    if (!peers_.at(text).is_pending) ask_again(text, config_.now());
    send_due_requests();
  }
  return {};
}

void PeerPoll::send_due_requests() {
  for (auto& [name, peer] : peers_) {
    if (peer.is_pending || !peer.ask_at || *peer.ask_at > config_.now()) continue;
    peer.ask_at.reset();
    peer.is_pending = true;
    const auto done = [this, &name](Result<std::string> bytes) {
      auto list = bytes ? decode_member_list(config_.codec, *bytes) : fail(bytes.error());
      responses_.push_back({.peer = name, .bytes = std::move(bytes), .list = std::move(list)});
    };
    client_->request_url(peer.urls[peer.failures % peer.urls.size()], request_(name),
                         request_timeout(config_), done);
  }
}

std::optional<PeerPoll::Response> PeerPoll::next(std::chrono::milliseconds limit) {
  RAFT_CHECK(client_ != nullptr);
  send_due_requests();
  Clock::time_point until = config_.now() + limit;
  for (const auto& [name, peer] : peers_) {
    if (!peer.is_pending) until = std::min(until, peer.ask_at.value_or(until));
  }
  if (responses_.empty()) client_->run_until(until);
  if (responses_.empty()) return std::nullopt;
  Response response = std::move(responses_.front());
  responses_.pop_front();
  Peer& peer = peers_.at(response.peer);
  RAFT_CHECK(peer.is_pending);
  peer.is_pending = false;
  if (!response.bytes) ++peer.failures;
  return response;
}

bool PeerPoll::is_done() const {
  return std::ranges::none_of(peers_, [](const auto& one) { return one.second.is_pending; });
}

void PeerPoll::wake() {
  if (client_) client_->wake();
}

Result<void> PeerPoll::wait(const Wait& steps, const WaitingSink& waiting, const LogSink& log,
                            const std::stop_token& stop) {
  const std::stop_callback wake_at_stop(stop, [this] { wake(); });
  std::string logged;
  Clock::time_point log_new_at = config_.now() + steps.quiet_time;
  Clock::time_point log_same_at;
  for (;;) {
    ASSIGN_OR_RETURN(const bool is_over, steps.is_over());
    if (is_over) return {};
    const std::string reason = printable(steps.reason());
    if (stop.stop_requested())
      return fail(ErrorCode::kCancelled, config_.data_dir,
                  reason.empty() ? "the start was cancelled" : reason);
    if (!reason.empty()) {
      waiting(reason);
      if (const auto now = config_.now(); now >= (reason == logged ? log_same_at : log_new_at)) {
        log_event(log, LogLevel::kWarning, "waiting-for-members", {{"msg", reason}});
        logged = reason;
        log_new_at = now + kNewReasonInterval;
        log_same_at = now + kSameReasonInterval;
      }
    }
    if (auto response = next(steps.interval)) steps.on_response(std::move(*response));
  }
}

bool ask_peers(const ClusterConfig& config, const std::vector<std::string>& urls, std::string request,
               const std::function<bool(const PeerPoll::Response&)>& is_enough,
               std::optional<std::chrono::milliseconds> limit) {
  using std::chrono::milliseconds;
  PeerPoll poll(config, std::move(request));
  for (const std::string& url : urls) {
    // One URL that cannot be used must not keep this member from asking the others.
    if (const auto asked = poll.ask({url});
        !asked && is_enough({url, fail(asked.error()), fail(asked.error())}))
      return true;
  }
  const auto deadline = config.now() + limit.value_or(milliseconds());
  while (!poll.is_done() && (!limit || config.now() < deadline)) {
    const auto response =
        poll.next(limit ? std::chrono::ceil<milliseconds>(deadline - config.now()) : request_timeout(config));
    if (response && is_enough(*response)) return true;
  }
  return false;
}

}  // namespace raft
