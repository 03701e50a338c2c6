#include "libraft/net/peer_listener.h"

#include <algorithm>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/base/url_spelling.h"
#include "libraft/core/describe.h"
#include "libraft/net/codec.h"
#include "libraft/net/frame.h"
#include "libraft/net/peer_url.h"
#include "libraft/socket/stream.h"

namespace raft {
namespace {

/// Returns the address without the port, which is different for each attempt.
std::string host_of(const std::string& remote) {
  return remote.substr(0, remote.rfind(':'));
}

}  // namespace

/// A connection that a peer has opened to this member. It begins with a handshake, after which messages are
/// received.
/// Owned by the listener and by its own pending operations. Used only on the I/O thread.
class IncomingConnection : public std::enable_shared_from_this<IncomingConnection> {
 public:
  /// `listener` must remain valid until close() is called. `remote` is the address of the other side, for the
  /// log.
  IncomingConnection(std::unique_ptr<Stream> stream, NetContext& context, std::string remote,
                     PeerListener& listener)
      : context_(context),
        remote_(std::move(remote)),
        listener_(&listener),
        stream_(std::move(stream)),
        timer_(stream_->socket().get_executor()) {}

  void start() {
    start_timer(context_.limits.handshake_timeout);
    stream_->async_handshake(
        [self = shared_from_this()](const error_code& error) { self->on_tls_handshake(error); });
  }

  /// Closes the connection. Afterwards, no events are reported and no messages are delivered.
  void close() {
    if (peer_ && kind_ == ConnectionKind::kMessages) context_.reported_stalls.set(*peer_, {});
    listener_ = nullptr;
    timer_.cancel();
    stream_->close();
  }

  /// The ID of the peer, after the handshake.
  [[nodiscard]] std::optional<NodeId> peer() const { return peer_; }
  [[nodiscard]] ConnectionKind kind() const { return kind_; }
  /// Whether this connection must be closed when `other` begins or ends. Entries that arrived after the end
  /// of the connection for messages would make a dead leader seem alive, and delay the election.
  [[nodiscard]] bool is_tied_to(const IncomingConnection& other) const {
    const bool follows_messages =
        kind_ == ConnectionKind::kEntries && other.kind_ == ConnectionKind::kMessages;
    return peer_ && peer_ == other.peer_ && (kind_ == other.kind_ || follows_messages);
  }

 private:
  using error_code = boost::system::error_code;

  void start_timer(std::chrono::milliseconds after) {
    timer_.expires_after(after);
    timer_.async_wait([self = shared_from_this()](const error_code& error) {
      if (!error) self->on_timer();
    });
  }

  void on_timer() {
    if (listener_ == nullptr) return;
    if (closing_after_write_) return close_and_report();
    if (!peer_) return close_with_error("no handshake within " + describe(context_.limits.handshake_timeout));
    const bool is_stalled = !std::exchange(has_read_, false) && reader_.has_partial_frame();
    if (is_stalled)
      return close_with_error("incomplete frame: no data for " + describe(context_.limits.stall_timeout));
    start_timer(context_.limits.stall_timeout);
  }

  void on_tls_handshake(const error_code& error) {
    if (listener_ == nullptr) return;
    if (error) return close_with_error(stream_->describe_handshake_error(error));
    read();
  }

  void read() {
    stream_->async_read_some(
        reader_.prepare(),
        [self = shared_from_this()](const error_code& error, std::size_t n) { self->on_read(error, n); });
  }

  void on_read(const error_code& error, std::size_t count) {
    if (listener_ == nullptr) return;
    if (error) return close_and_report();  // the member that opened the connection logs the reason
    // It has connected while the member was down, which is back now.
    if (stats_ && stats_->is_other_process(process_)) return close_and_report();
    if (peer_ && close_if_refused()) return;
    has_read_ = true;
    if (stats_) stats_->bytes_received += count;
    reader_.commit(count);
    on_frames();
    if (listener_ == nullptr || closing_after_write_) return;
    if (kind_ == ConnectionKind::kEntries && reader_.has_partial_frame()) context_.partial_reads += 1;
    respond();
    read();
  }

  /// The rules can change while a connection lasts, for example when logins are enabled.
  bool close_if_refused() {
    const auto now = std::chrono::steady_clock::now();
    if (now - checked_at_ < context_.ping_interval()) return false;
    checked_at_ = now;
    const auto refusal = context_.refusal_of(proof_);
    if (refusal) close_with_error(refusal->reason);
    return refusal.has_value();
  }

  void on_frames() {
    while (listener_ != nullptr && !closing_after_write_) {
      auto frame = reader_.next();
      if (!frame) {
        deliver();
        return close_with_error(frame.error().text());
      }
      if (!*frame) break;
      on_frame(**frame);
    }
    deliver();
  }

  void on_frame(const Frame& frame) {
    if (!peer_) return hellos_ ? on_proof(frame) : on_hello(frame);
    if (frame.type == FrameType::kMessages) return on_messages(frame.body);
    if (frame.type == FrameType::kPing) return on_ping(frame.body);
    close_with_error("unexpected type of frame");
  }

  void on_hello(const Frame& frame) {
    if (frame.type == FrameType::kMemberListRequest) return on_member_list_request(frame.body);
    if (frame.type != FrameType::kHello) return close_with_error("the first frame is not a handshake");
    auto hello = decode_hello(frame.body);
    if (!hello) return close_with_error(hello.error().text());
    const ExpectedHello expected{.cluster_id = context_.cluster_id, .self = context_.self};
    if (const auto refusal = check_hello(*hello, expected)) return refuse(*hello, *refusal);
    Hello response{.cluster_id = context_.cluster_id,
                   .sender = context_.self,
                   .receiver = hello->sender,
                   .process = context_.process};
    if (hello->offers_proof()) response = with_challenge(std::move(response), context_.key);
    if (!response.offers_proof()) return accept_or_refuse(*hello, hello_frame(response));
    response.signature = sign_handshake(*context_.key, HandshakeSide::kResponder, *hello, response);
    write(hello_frame(response));
    hellos_.emplace(std::move(*hello), std::move(response));
  }

  void on_proof(const Frame& frame) {
    const auto& [request, response] = *hellos_;
    if (frame.type != FrameType::kProof ||
        !verify_handshake(frame.body, HandshakeSide::kCaller, request, response))
      return close_with_error("the signature in its handshake is invalid");
    proof_.key = request.key;
    accept_or_refuse(request, make_frame(FrameType::kAdmitted));
  }

  /// Ends the handshake with a refusal, or with the frame `acceptance`.
  void accept_or_refuse(const Hello& hello, std::string acceptance) {
    if (context_.is_removed && context_.is_removed(hello.sender)) {
      return refuse(hello, {RefusalCode::kRemoved,
                            "member " + describe(hello.sender) + " was removed from the cluster"});
    }
    if (!context_.is_member_certificate(*stream_))
      return refuse(hello, {RefusalCode::kSender, describe_foreign_certificate()});
    proof_.member = hello.sender;
    proof_.has_certificate = context_.has_verified(*stream_);
    if (const auto refusal = context_.refusal_of(proof_)) {
      if (refusal->code != RefusalCode::kAddress) return refuse(hello, *refusal);
      // This is how a new member begins. It calls again as soon as this one has called it.
      context_.on_peer_connected(hello.sender);
      closing_after_write_ = true;
      return write(refusal_frame(*refusal));
    }
    if (context_.stats.for_peer(hello.sender)->is_other_process(hello.process))
      return refuse_second_process(hello);
    peer_ = hello.sender;
    process_ = hello.process;
    kind_ = hello.kind;
    stats_ = context_.stats.for_peer(*peer_);
    reader_.set_body_bytes_max(kFrameBodyBytesMax);
    start_timer(context_.limits.stall_timeout);
    write(std::move(acceptance));
    listener_->on_accepted(*this);
  }

  [[nodiscard]] std::string describe_foreign_certificate() const {
    return "the certificate of " + stream_->certificate_subject() +
           " is not valid for the host of any member's peer URL";
  }

  void on_member_list_request(std::string_view request) {
    if (!context_.is_member_certificate(*stream_)) return close_with_error(describe_foreign_certificate());
    const auto& answer = context_.member_list_with_certificate && context_.has_verified(*stream_)
                             ? context_.member_list_with_certificate
                             : context_.member_list;
    const std::string response = answer ? answer(request) : "";
    if (response.empty()) return close_with_error("it requested the list of members, which is not available");
    closing_after_write_ = true;
    write(make_frame(FrameType::kMemberList, response));
  }

  void on_messages(std::string_view body) {
    const std::size_t before = received_.size();
    auto decoded = decode_messages(body, received_);
    stats_->messages_received += received_.size() - before;
    if (decoded) return;
    deliver();
    close_with_error(decoded.error().text());
  }

  void on_ping(std::string_view body) {
    const auto ping = decode_ping(body);
    if (!ping) return close_with_error(ping.error().text());
    if (kind_ == ConnectionKind::kMessages) context_.reported_stalls.set(*peer_, ping->stalled);
    progress_interval_ = ping->interval;
    pong_due_ = true;
  }

  /// Delivers all messages that one read has received in a single call.
  void deliver() {
    if (listener_ == nullptr || received_.empty()) return;
    context_.receive(*peer_, std::exchange(received_, {}));
  }

  /// Tells the peer that its data arrives.
  void respond() {
    if (!progress_interval_ || !output_.empty()) return;
    const auto now = std::chrono::steady_clock::now();
    if (!pong_due_ && now - responded_ < *progress_interval_) return;
    responded_ = now;
    write(make_frame(std::exchange(pong_due_, false) ? FrameType::kPong : FrameType::kProgress));
  }

  /// A member that has restarted also has another number, while the connection to its old process may still
  /// seem to be open. So a process is only reported when the peer has responded since it was first refused.
  void refuse_second_process(const Hello& hello) {
    const std::shared_ptr<PeerCounters> peer = context_.stats.for_peer(hello.sender);
    auto& [process, pongs] = context_.refused_processes[hello.sender];
    if (std::exchange(process, hello.process) != hello.process) pongs = peer->pongs;
    const Refusal refusal{RefusalCode::kSecondProcess,
                          "another process runs as member " + describe(hello.sender) +
                              "; stop the one that was started with a copy of its data directory"};
    if (peer->pongs > pongs + 1) {
      peer->second_processes += 1;
      return refuse(hello, refusal);
    }
    closing_after_write_ = true;
    write(refusal_frame(
        {refusal.code, "still connected to another process of member " + describe(hello.sender)}));
  }

  void refuse(const Hello& hello, const Refusal& refusal) {
    closing_after_write_ = true;
    context_.stats.handshakes_refused += 1;
    // Members of other clusters can have any ID, so they are not counted for a peer.
    if (hello.cluster_id == context_.cluster_id) context_.stats.count_refusal(hello.sender);
    if (hello.cluster_id == context_.cluster_id && context_.on_refused_id) {
      for (const NodeId id : {hello.sender, hello.receiver}) context_.on_refused_id(id);
    }
    if (refusal.code == RefusalCode::kCluster && context_.on_other_urls) {
      if (const auto urls = parse_urls(hello.urls); urls && !urls->empty())
        context_.on_other_urls(hello.cluster_id, *urls);
    }
    if (refusal.code == RefusalCode::kCluster && context_.on_other_cluster)
      context_.on_other_cluster(hello.cluster_id, hello.receiver);
    if (refusal.code == RefusalCode::kCluster && hello.is_leader && context_.on_other_leader)
      context_.on_other_leader(hello.cluster_id, hello.receiver);
    if (context_.cluster_id == 0)
      return write(refusal_frame(refusal));  // this member has nothing to report yet
    context_.event_log.report(LogLevel::kWarning,
                              "refusal " + host_of(remote_) + " " + describe(hello.sender), refusal.reason,
                              "peer-rejected", {{"address", remote_}, {"reason", refusal.reason}});
    write(refusal_frame(refusal));
  }

  void write(std::string frame) {
    if (!output_.empty()) {
      RAFT_CHECK(next_output_.empty());
      next_output_ = std::move(frame);
      return;
    }
    output_ = std::move(frame);
    stream_->async_write(output_,
                         [self = shared_from_this()](const error_code& error) { self->on_written(error); });
  }

  void on_written(const error_code& error) {
    if (listener_ == nullptr) return;
    if (error) return close_and_report();
    output_.clear();
    if (!next_output_.empty()) return write(std::exchange(next_output_, {}));
    if (closing_after_write_) return close_and_report();
    if (pong_due_) respond();
  }

  void close_and_report() {
    if (listener_ != nullptr) listener_->on_ended(*this);
  }

  /// Closes the connection because the other side violates the protocol, or is not a member at all.
  void close_with_error(const std::string& fault) {
    if (listener_ == nullptr) return;
    context_.stats.protocol_errors += 1;
    const std::string who = peer_ ? describe(*peer_) : "";
    LogFields fields{{"address", remote_}, {"reason", fault}};
    if (peer_) fields.insert(fields.begin() + 1, LogField{"peer", who});
    context_.event_log.report(LogLevel::kWarning, "from " + host_of(remote_), who + fault,
                              "peer-connection-closed", fields);
    close_and_report();
  }

  NetContext& context_;
  const std::string remote_;
  PeerListener* listener_;
  std::unique_ptr<Stream> stream_;
  boost::asio::steady_timer timer_;
  FrameReader reader_{kHandshakeBodyBytesMax};
  std::optional<std::pair<Hello, Hello>> hellos_;  // the request and the response, if a proof follows them
  PeerProof proof_;
  std::chrono::steady_clock::time_point checked_at_;  // by close_if_refused()
  std::optional<NodeId> peer_;
  std::uint64_t process_ = 0;  // see Hello
  ConnectionKind kind_ = ConnectionKind::kMessages;
  std::shared_ptr<PeerCounters>
      stats_;  // shared with the peer's other connections; null before the handshake
  std::vector<Message> received_;
  std::string output_;                // empty unless it is being written
  std::string next_output_;           // the end of the handshake, if the hello is still being written
  bool closing_after_write_ = false;  // close the connection after the current write
  bool pong_due_ = false;
  std::optional<std::chrono::milliseconds> progress_interval_;  // as the last ping has asked for
  std::chrono::steady_clock::time_point responded_;
  bool has_read_ = false;  // since on_timer last ran
};

PeerListener::PeerListener(boost::asio::io_context& io, NetContext& context, std::optional<TlsContext> tls)
    : io_(io),
      context_(context),
      listener_(io, {.tls = std::move(tls),
                     .timeouts = context.tcp_timeouts(),
                     .clients = "connections from other members",
                     .log = event_sink([&context](LogLevel level, auto event, const LogFields& fields) {
                       context.event_log.report(level, log_line(event, fields), "", event, fields);
                     }),
                     .descriptors_max = context.limits.descriptors_max,
                     .is_full = {},
                     .on_refused = [&context] { context.stats.rejected += 1; }}) {}

Result<void> PeerListener::open(const std::vector<Url>& urls) {
  for (const Url& url : urls) {
    const bool has_both =
        url.port != 0 && std::ranges::count(urls, canonical_url(with_other_scheme(url)), canonical_url) > 0;
    if (has_both && !url.has_tls()) {
      ports_.push_back(url.port);  // the https URL binds it
      continue;
    }
    const TlsUse use = has_both ? TlsUse::kOptional : url.has_tls() ? TlsUse::kRequired : TlsUse::kNone;
    ASSIGN_OR_RETURN(ports_.emplace_back(), listener_.listen(endpoint_of(url), use));
  }
  return {};
}

void PeerListener::start() {
  listener_.start([this]() -> boost::asio::io_context& { return io_; },
                  std::bind_front(&PeerListener::admit, this));
}

void PeerListener::stop() {
  listener_.stop();
  close_if([](const auto&) { return true; });
}

void PeerListener::disconnect(NodeId peer) {
  close_if([&](const auto& one) { return one.peer() == peer; });
}

void PeerListener::close_if(const std::function<bool(const IncomingConnection&)>& condition) {
  std::erase_if(connections_, [&](const auto& connection) {
    if (!condition(*connection)) return false;
    connection->close();
    return true;
  });
}

void PeerListener::admit(std::unique_ptr<Stream> stream, const std::string& remote) {
  if (connections_.size() >= context_.limits.connections_max) {
    context_.stats.rejected += 1;
    const std::string limit = std::to_string(context_.limits.connections_max);
    context_.event_log.report(
        LogLevel::kWarning, "connections", "full", "peer-connection-rejected",
        {{"address", remote},
         {"reason", "the limit of " + limit + " connections from other members is reached"}});
    if (!make_room()) return;
  }
  context_.stats.accepted += 1;
  auto connection = std::make_shared<IncomingConnection>(std::move(stream), context_, remote, *this);
  connections_.push_back(connection);
  connection->start();
}

/// Closes the connection that has waited longest for its handshake. Otherwise, anybody could keep members
/// from connecting, with connections that do nothing. Returns false if all have completed the handshake.
bool PeerListener::make_room() {
  const auto oldest = std::ranges::find_if(connections_, [](const auto& one) { return !one->peer(); });
  if (oldest == connections_.end()) return false;
  (*oldest)->close();
  connections_.erase(oldest);
  return true;
}

/// A peer that connects again has given up its old connection, even if this side has not noticed it yet. The
/// old connection is closed, so that messages in transit there cannot arrive after newer ones.
void PeerListener::on_accepted(const IncomingConnection& connection) {
  close_if([&](const auto& old) { return &old != &connection && old.is_tied_to(connection); });
  if (connection.kind() != ConnectionKind::kEntries) context_.on_peer_connected(*connection.peer());
}

void PeerListener::on_ended(const IncomingConnection& connection) {
  close_if([&](const auto& one) { return &one == &connection || one.is_tied_to(connection); });
  if (connection.peer() && connection.kind() == ConnectionKind::kMessages)
    context_.disconnected(*connection.peer());
  // Not as soon as there is room for one: during a flood, there would be a line for each connection.
  if (connections_.size() <= context_.limits.connections_max / 2) context_.event_log.clear("connections");
}

}  // namespace raft
