#include "libraft/net/peer.h"

#include <algorithm>
#include <boost/asio/error.hpp>
#include <utility>

#include "libraft/base/detached.h"
#include "libraft/base/url_spelling.h"
#include "libraft/core/describe.h"
#include "libraft/net/peer_url.h"

namespace raft {

Peer::Peer(boost::asio::io_context& io, NetContext& context, NodeId id, std::vector<Url> urls,
           ConnectionKind kind, Random random)
    : context_(context),
      id_(id),
      kind_(kind),
      stats_(kind == ConnectionKind::kMessages ? context.stats.for_peer(id)
                                               : std::make_shared<PeerCounters>()),
      main_(std::make_shared<Sender>(io, context, stats_)),
      entries_(std::make_shared<Sender>(io, context, stats_)),
      urls_(std::move(urls)),
      backoff_(context.limits.reconnect_delay_min, context.limits.reconnect_delay_max, random),
      silence_timeout_(context.limits.silence_timeout),
      timer_(io) {
  // The first chunk opens this connection. If it were dropped, the transfer would wait for a probe.
  if (kind == ConnectionKind::kSnapshots) main_->accept_messages();
}

void Peer::send(ConnectionKind kind, std::vector<Message>&& messages) {
  const bool is_data = kind == ConnectionKind::kEntries && !bypass_.admits(messages);
  (is_data ? entries_ : main_)->send(std::move(messages));
}

void Peer::start() {
  if (!stopped_ && !attempting_) connect();
}

void Peer::set_urls(std::vector<Url> urls) {
  if (stopped_ || urls == urls_) return;
  urls_ = std::move(urls);
  hosts_.clear();
  auto kept = std::ranges::find(urls_, dialled_);
  if (kept == urls_.end()) kept = std::ranges::find(urls_, with_other_scheme(dialled_));
  if (established_ && kept != urls_.end()) {
    attempts_ = static_cast<std::size_t>(kept - urls_.begin());
    if (kept->has_tls() && !dialled_.has_tls())
      report(LogLevel::kWarning, "peer-not-encrypted",
             !context_.client_tls
                 ? kNoPeerTls
                 : "its URL is https now, but the connection from before remains until that member restarts");
    return;
  }
  attempts_ = 0;
  backoff_.reset();
  disconnect();
  connect();
}

void Peer::stop() {
  stopped_ = true;
  disconnect();
}

Endpoint Peer::endpoint() const {
  return endpoint_of(dialled_);
}

void Peer::after(Clock::duration delay, std::function<void()> then) {
  timer_.expires_after(delay);
  timer_.async_wait([self = shared_from_this(), use = ++timers_,
                     then = std::move(then)](const boost::system::error_code& error) {
    if (!error && use == self->timers_) then();
  });
}

void Peer::connect() {
  if (!context_.is_started) return;
  attempting_ = true;
  dialled_ = urls_[attempts_ % urls_.size()];
  ++timers_;
  if (dialled_.has_tls() && !context_.client_tls) return on_lost(kNoPeerTls);
  Host& host = hosts_[describe(endpoint())];
  if (!host.lookup.valid()) host.lookup = Lookups::of_process().begin(endpoint());
  await_lookup({});
}

/// While the name server does not respond, its last answer is used. If that is outdated, the handshake fails.
void Peer::await_lookup(Clock::duration waited) {
  Host& host = hosts_[describe(endpoint())];
  boost::system::error_code error = boost::asio::error::timed_out;
  if (is_ready(host.lookup)) {
    const LookupResult result = std::exchange(host.lookup, {}).get();
    error = result.error;
    if (error != boost::asio::error::host_not_found_try_again) host.addresses = result.addresses;
  } else if (waited < (host.addresses.empty() ? context_.limits.connect_timeout : context_.ping_interval())) {
    return after(kLookupPollInterval, [this, waited] { await_lookup(waited + kLookupPollInterval); });
  }
  if (host.addresses.empty()) return on_lost(describe_lookup_error(error));
  // The first address changes from attempt to attempt, because the server there may not be the member.
  Addresses addresses = host.addresses;
  const std::size_t first = attempts_ / urls_.size() % addresses.size();
  std::ranges::rotate(addresses, addresses.begin() + static_cast<std::ptrdiff_t>(first));
  open(*main_, kind_, std::move(addresses), [this] { on_main_established(); });
}

void Peer::open(Sender& sender, ConnectionKind kind, Addresses addresses, std::function<void()> established) {
  sender.connect({.peer = id_,
                  .url = dialled_,
                  .addresses = std::move(addresses),
                  .kind = kind,
                  .silence_timeout = silence_timeout_,
                  .stalls = stalls_},
                 std::move(established), [this](const std::string& why) { on_lost(why); });
}

void Peer::on_main_established() {
  const bool has_entries = kind_ == ConnectionKind::kMessages;
  if (has_entries) entries_->accept_messages();
  main_->accept_messages();
  if (!has_entries) return on_established();
  open(*entries_, ConnectionKind::kEntries, {main_->connection()->address()}, [this] { on_established(); });
}

void Peer::on_established() {
  established_ = true;
  established_at_ = Clock::now();
  stats_->connects += 1;
  stats_->connected = true;
  report(LogLevel::kInfo, "peer-connected", "");
  if (!dialled_.has_tls() && std::ranges::any_of(context_.listen_urls, &Url::has_tls))
    report(LogLevel::kWarning, "peer-not-encrypted",
           "this member listens on https, but that one has an http URL");
}

void Peer::on_lost(const std::string& reason) {
  const TransportLimits& limits = context_.limits;
  const bool was_established = established_;
  const Clock::duration lasted = was_established ? Clock::now() - established_at_ : Clock::duration();
  // A connection that is lost soon after it was established counts as a failed attempt. Otherwise it would be
  // retried without delay.
  if (lasted >= limits.reconnect_delay_max) backoff_.reset();
  // A server on this machine that has lost its data does not wait long for its former peers (Bootstrap).
  if (is_local_url(dialled_) && main_->connection() && !main_->connection()->was_accepted()) backoff_.reset();
  if (!was_established) stats_->connect_failures += 1;
  const auto fell_silent = [](const Sender& one) {
    return one.connection() && one.connection()->fell_silent();
  };
  if (lasted >= 2 * limits.stall_timeout) {
    silence_timeout_ = limits.silence_timeout;
  } else if (fell_silent(*main_) || fell_silent(*entries_)) {
    silence_timeout_ = std::max(limits.silence_timeout, std::min(2 * silence_timeout_, limits.stall_timeout));
  }
  disconnect();
  report(LogLevel::kWarning, was_established ? "peer-disconnected" : "peer-unreachable", reason);
  ++attempts_;
  after(backoff_.next(), [this] { start(); });
}

void Peer::disconnect() {
  ++timers_;
  timer_.cancel();
  main_->close();
  entries_->close();
  stats_->connected = false;
  stats_->round_trip_us = stats_->delay_us = stats_->entries_delay_us = 0;
  stalls_->messages = stalls_->entries = 0;
  attempting_ = established_ = false;
}

/// Each URL is a separate subject of the log. Attempts alternate between URLs, so with a common
/// subject every attempt would be logged.
void Peer::report(LogLevel level, std::string_view event, const std::string& reason) {
  LogFields fields{{"peer", describe(id_)}, {"address", describe(endpoint())}};
  const std::string subject = log_line(dialled_.scheme, fields);
  if (!reason.empty()) fields.push_back({"reason", reason});
  fields.push_back({"scheme", dialled_.scheme});
  context_.event_log.report(level, subject, std::string(event) + reason, event, fields);
}

}  // namespace raft
