#include "libraft/net/outgoing_connection.h"

#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/core/describe.h"

namespace raft {
namespace {

namespace asio = boost::asio;
using Clock = std::chrono::steady_clock;

/// No message waits for an unused connection for entries or snapshots, so it is checked less often.
constexpr int kPingsSkippedWhileUnused = 3;

/// Returns the kernel's statistics; zeros if there are none.
tcp_info tcp_statistics(StreamSocket& socket) {
  tcp_info info{};
  socklen_t size = sizeof info;
  return getsockopt(socket.native_handle(), IPPROTO_TCP, TCP_INFO, &info, &size) == 0 ? info : tcp_info{};
}

}  // namespace

OutgoingConnection::OutgoingConnection(asio::io_context& io, NetContext& context, Target target,
                                       Events events)
    : context_(context),
      target_(std::move(target)),
      events_(std::move(events)),
      stats_(context.stats.for_peer(target_.peer)),
      timer_(io),
      stream_(StreamSocket(io)) {}

void OutgoingConnection::start() {
  connect_deadline_ = Clock::now() + context_.limits.connect_timeout;
  connect_next("");
}

void OutgoingConnection::close() {
  closed_ = true;
  timer_.cancel();
  stream_.close();
}

void OutgoingConnection::close_with_error(const std::string& reason) {
  if (closed_) return;
  close();
  events_.lost(reason);
}

void OutgoingConnection::start_timer(Clock::duration after) {
  timer_.expires_after(after);
  timer_.async_wait(guarded([](OutgoingConnection& self, const error_code& error) {
    const bool set_anew = self.timer_.expiry() > Clock::now();
    if (!error && !set_anew) self.on_timer();
  }));
}

void OutgoingConnection::on_timer() {
  if (closed_) return;
  if (!connected_) return connect_next("no response");
  if (!established_)
    return close_with_error("no response within " + describe(context_.limits.connect_timeout));
  if (!close_if_refused()) check_connection();
}

bool OutgoingConnection::close_if_refused() {
  const auto refusal = context_.refusal_of(peer_);
  if (!refusal) return false;
  stats_->refusals += 1;
  close_with_error("rejected: " + refusal->reason);
  return true;
}

std::chrono::milliseconds OutgoingConnection::check_interval() const {
  return std::min(context_.ping_interval(), context_.limits.stall_timeout);
}

void OutgoingConnection::check_connection() {
  stalled_ = is_writing() ? stalled_ + check_interval() : std::chrono::milliseconds();
  if (stalled_ > context_.limits.stall_timeout) {
    return close_with_error("no data could be sent for " + describe(context_.limits.stall_timeout));
  }
  if (context_.client_tls) context_.client_tls->refresh();  // for the connection that replaces this one
  const tcp_info statistics = tcp_statistics(stream_.socket());
  const bool is_main = target_.kind == ConnectionKind::kMessages;
  if (is_main) stats_->round_trip_us = statistics.tcpi_rtt;
  liveness_->on_interval(check_interval());
  fell_silent_ = liveness_->is_dead(!is_main && statistics.tcpi_unacked > 0);
  if (fell_silent_) return close_with_error("the connection is open, but the peer does not respond on it");
  const auto now = Clock::now();
  const auto delay = static_cast<std::uint64_t>(liveness_->delay(now) / std::chrono::microseconds(1));
  publish_stall();
  if (is_main) stats_->delay_us = delay;
  if (target_.kind == ConnectionKind::kEntries) stats_->entries_delay_us = delay;
  if (pings_to_skip_ > 0 && liveness_->delay(now) < check_interval()) {
    --pings_to_skip_;
  } else if (liveness_->begin_ping(now)) {
    ping();
    if (!is_main && !is_writing()) pings_to_skip_ = kPingsSkippedWhileUnused;
  }
  // The common time of all connections that is nearest to one interval from now.
  const Clock::duration interval = check_interval();
  start_timer((interval * 3 / 2) - ((Clock::now() - context_.created + (interval / 2)) % interval));
}

void OutgoingConnection::publish_stall() {
  Counter& stalled =
      target_.kind == ConnectionKind::kEntries ? target_.stalls->entries : target_.stalls->messages;
  stalled = static_cast<std::uint64_t>(liveness_->stalled_for() / std::chrono::milliseconds(1));
}

void OutgoingConnection::ping() {
  ping_waits_ = is_writing();
  if (ping_waits_) return;
  std::string frame = ping_frame(
      check_interval(), std::chrono::milliseconds(static_cast<std::uint64_t>(target_.stalls->entries)));
  static_cast<void>(write(frame));
}

void OutgoingConnection::connect_next(const std::string& why) {
  if (addresses_tried_ == target_.addresses.size()) return close_with_error("cannot connect: " + why);
  start_timer(next_attempt_deadline(connect_deadline_, target_.addresses.size() - addresses_tried_) -
              Clock::now());
  ++addresses_tried_;
  error_code ignored;
  stream_.socket().close(ignored);
  stream_.socket().async_connect(
      address(), guarded([tried = addresses_tried_](OutgoingConnection& self, const error_code& error) {
        self.on_connected(tried, error);
      }));
}

void OutgoingConnection::on_connected(std::size_t tried, const error_code& error) {
  if (closed_ || tried != addresses_tried_) return;  // this attempt has already been given up
  if (error) return connect_next(error.message());
  connected_ = true;
  start_timer(connect_deadline_ - Clock::now());
  set_tcp_options(stream_.socket(), context_.tcp_timeouts());
  if (target_.url.has_tls()) stream_.use_tls(*context_.client_tls, target_.url.host);
  stream_.async_handshake(guarded(&OutgoingConnection::on_tls_handshake));
}

void OutgoingConnection::on_tls_handshake(const error_code& error) {
  if (closed_) return;
  if (error) return close_with_error(stream_.describe_handshake_error(error));
  peer_.has_certificate = context_.has_verified(stream_);
  request_ = with_challenge({.cluster_id = context_.cluster_id,
                             .sender = context_.self,
                             .receiver = target_.peer,
                             .kind = target_.kind,
                             .process = context_.process,
                             .is_leader = context_.is_leader && context_.is_leader(),
                             .urls = comma_list(texts(context_.advertised_urls))},
                            context_.key);
  output_ = hello_frame(request_);
  hello_sent_ = Clock::now();
  write_more();
  read();
}

bool OutgoingConnection::write(std::string& frame) {
  RAFT_CHECK(may_write());
  pings_to_skip_ = 0;
  error_code reported_later;  // by on_writable()
  const std::size_t now = stream_.write_some(frame, reported_later);
  stats_->bytes_sent += now;
  if (now == frame.size()) return true;
  output_.swap(frame);
  output_written_ = now;
  write_more();
  return false;
}

void OutgoingConnection::write_more() {
  stream_.async_wait_writable(guarded(&OutgoingConnection::on_writable));
}

void OutgoingConnection::on_writable(error_code error) {
  if (closed_) return;
  const std::string_view rest = std::string_view(output_).substr(output_written_);
  const std::size_t count = error ? 0 : stream_.write_some(rest, error);
  if (error) return close_with_error("write failed: " + error.message());
  if (count > 0) stalled_ = {};
  stats_->bytes_sent += count;
  output_written_ += count;
  if (output_written_ < output_.size()) return write_more();
  output_.clear();
  if (ping_waits_) ping();
  if (is_writing()) return;
  if (established_) return events_.written();
  if (is_admitted_) establish();
}

void OutgoingConnection::read() {
  stream_.async_wait_readable(guarded(&OutgoingConnection::on_readable));
}

void OutgoingConnection::on_readable(error_code error) {
  if (closed_) return;
  const std::size_t count = error ? 0 : stream_.read_some(reader_.prepare(), error);
  if (closed_by_peer(error)) return close_with_error("connection closed by the peer");
  if (error) return close_with_error("read failed: " + error.message());
  reader_.commit(count);
  while (!closed_) {
    auto frame = reader_.next();
    if (!frame) return close_with_error("invalid response: " + frame.error().text());
    if (!*frame) break;
    on_frame(**frame);
  }
  if (!closed_) read();
}

/// On this connection, a peer only responds. For its messages, it opens connections of its own.
void OutgoingConnection::on_frame(const Frame& frame) {
  if (frame.type == FrameType::kRefusal) return on_refusal(frame.body);
  if (frame.type == FrameType::kHello && !hello_received_) return on_hello(frame.body);
  if (frame.type == FrameType::kAdmitted && hello_received_ && !is_admitted_) return on_admitted();
  stalled_ = {};
  if (frame.type == FrameType::kPong && target_.kind == ConnectionKind::kMessages) stats_->pongs += 1;
  if (!liveness_ || (frame.type != FrameType::kPong && frame.type != FrameType::kProgress))
    return close_with_error("unexpected type of frame");
  frame.type == FrameType::kPong ? liveness_->on_pong(Clock::now()) : liveness_->on_progress();
  publish_stall();
}

void OutgoingConnection::on_hello(std::string_view body) {
  auto hello = decode_hello(body);
  if (!hello) return close_with_error(hello.error().text());
  const ExpectedHello expected{
      .cluster_id = context_.cluster_id, .self = context_.self, .peer = target_.peer};
  if (const auto refusal = check_hello(*hello, expected)) {
    stats_->refusals += 1;
    return close_with_error("rejected: " + refusal->reason);
  }
  const bool has_proofs = request_.offers_proof() && hello->offers_proof();
  if (has_proofs && !verify_handshake(hello->signature, HandshakeSide::kResponder, request_, *hello))
    return close_with_error("the signature in its handshake is invalid");
  if (has_proofs) peer_.key = hello->key;
  if (close_if_refused()) return;
  version_ = std::min(hello->newest, kPeerProtocolNewest);
  if (target_.kind == ConnectionKind::kMessages) stats_->process = hello->process;
  if (stats_->is_other_process(hello->process))
    return close_with_error("a second process responds as this member");
  hello_received_ = true;
  if (!has_proofs) return on_admitted();
  const bool was_writing = is_writing();
  if (!was_writing) output_written_ = 0;
  output_ +=
      make_frame(FrameType::kProof, sign_handshake(*context_.key, HandshakeSide::kCaller, request_, *hello));
  hello_sent_ = Clock::now();
  if (!was_writing) write_more();
}

void OutgoingConnection::on_admitted() {
  is_admitted_ = true;
  if (!is_writing()) establish();
}

void OutgoingConnection::establish() {
  established_ = true;
  // Entries fill the queues of a slow link, which then drops heartbeats too. These are sent again without
  // exponential backoff.
  if (target_.kind == ConnectionKind::kMessages)
    set_option(stream_.socket(), IPPROTO_TCP, TCP_THIN_LINEAR_TIMEOUTS, 1);
  liveness_.emplace(target_.silence_timeout, context_.limits.stall_timeout, Clock::now() - hello_sent_);
  // The kernel would also end a connection whose window stays closed because a proxy forwards slowly.
  set_option(stream_.socket(), IPPROTO_TCP, TCP_USER_TIMEOUT, 0);
  check_connection();
  events_.established();
}

void OutgoingConnection::on_refusal(std::string_view body) {
  stats_->refusals += 1;
  auto refusal = decode_refusal(body);
  // A stranger at the address of a peer must not be able to stop this member.
  if (refusal && refusal->code == RefusalCode::kRemoved && context_.on_removed && !context_.refusal_of(peer_))
    context_.on_removed(refusal->reason);
  close_with_error(refusal ? "rejected by the peer: " + refusal->reason : refusal.error().text());
}

}  // namespace raft
