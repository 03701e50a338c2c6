#include "libraft/net/member_list.h"

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/base/detached.h"
#include "libraft/base/system_error.h"
#include "libraft/net/frame.h"
#include "libraft/net/peer_url.h"
#include "libraft/socket/event_loop.h"
#include "libraft/socket/lookup.h"
#include "libraft/socket/stream.h"

namespace raft {
namespace {

namespace asio = boost::asio;
using boost::system::error_code;
using Clock = std::chrono::steady_clock;

static_assert(kMemberListRequestBytesMax <= kHandshakeBodyBytesMax);

/// One request. Tries the addresses of the endpoint in turn. Owned by its pending operations.
class MemberListRequest : public std::enable_shared_from_this<MemberListRequest> {
 public:
  MemberListRequest(asio::io_context& io, const Url& url, const std::optional<TlsContext>& tls,
                    const std::string& body, MemberListClient::Done done)
      : io_(io),
        endpoint_(endpoint_of(url)),
        has_tls_(url.has_tls()),
        tls_(tls),
        done_(std::move(done)),
        timer_(io) {
    request_ = make_frame(FrameType::kMemberListRequest, body);
  }

  void start(std::chrono::milliseconds timeout) {
    timeout_ = timeout;
    lookup_ = Lookups::of_process().begin(endpoint_);
    await_lookup({});
  }

 private:
  /// A connection to one address. Shared with its pending operations, which may end after the next attempt
  /// has begun.
  struct Attempt {
    explicit Attempt(asio::io_context& io) : stream(StreamSocket(io)) {}
    Stream stream;
    FrameReader reader{kMemberListBytesMax};
  };
  using AttemptPtr = std::shared_ptr<Attempt>;

  /// Returns a handler that is called only while `attempt` is the current one. An error ends the attempt.
  template <class Next>
  auto unless_failed(const AttemptPtr& attempt, const char* step, Next next) {
    return [self = shared_from_this(), attempt, step, next](const error_code& error, std::size_t count = 0) {
      if (self->attempt_ != attempt) return;
      if (closed_by_peer(error)) return self->fail_with("connection closed by the peer");
      if (error) return self->fail_with(step + error.message(), ErrorCode::kUnavailable, cause_of(error));
      next(count);
    };
  }

  void await_lookup(Clock::duration delay) {
    timer_.expires_after(delay);
    timer_.async_wait([self = shared_from_this()](const error_code& error) {
      if (!error) is_ready(self->lookup_) ? self->begin() : self->await_lookup(kLookupPollInterval);
    });
  }

  void begin() {
    if (has_tls_ && !tls_) return fail_with(kNoPeerTls);
    if (const error_code error = lookup_.get().error)
      return fail_with(describe_lookup_error(error), ErrorCode::kUnavailable, cause_of(error));
    addresses_ = lookup_.get().addresses;
    deadline_ = Clock::now() + timeout_;
    connect_next();
  }

  void fail_at(Clock::time_point time) {
    timer_.expires_at(time);
    timer_.async_wait([self = shared_from_this()](const error_code& error) {
      if (!error && self->done_ && self->timer_.expiry() <= Clock::now())
        self->fail_with("no response in time");
    });
  }

  void connect_next() {
    fail_at(next_attempt_deadline(deadline_, addresses_.size() - addresses_tried_));
    attempt_ = std::make_shared<Attempt>(io_);
    attempt_->stream.socket().async_connect(
        addresses_[addresses_tried_++], unless_failed(attempt_, "cannot connect: ", [this](std::size_t) {
          if (has_tls_) attempt_->stream.use_tls(*tls_, endpoint_.host);
          attempt_->stream.async_handshake(
              [self = shared_from_this(), attempt = attempt_](const error_code& error) {
                if (self->attempt_ != attempt) return;
                if (error) return self->fail_with(attempt->stream.describe_handshake_error(error));
                self->write();
              });
        }));
  }

  void write() {
    attempt_->stream.async_write(request_,
                                 unless_failed(attempt_, "write failed: ", [this](std::size_t) { read(); }));
  }

  void read() {
    attempt_->stream.async_read_some(
        attempt_->reader.prepare(), unless_failed(attempt_, "read failed: ", [this](std::size_t count) {
          attempt_->reader.commit(count);
          auto frame = attempt_->reader.next();
          if (!frame) return fail_with(frame.error().text(), ErrorCode::kCorruption);
          if (!*frame) return read();
          if ((*frame)->type != FrameType::kMemberList) {
            return fail_with("the response is not a list of members", ErrorCode::kCorruption);
          }
          finish(std::string((*frame)->body));
        }));
  }

  /// Tries the next address, if there is one.
  void fail_with(const std::string& what, ErrorCode code = ErrorCode::kUnavailable,
                 Cause cause = Cause::kOther) {
    if (attempt_) attempt_->stream.close();
    attempt_.reset();
    if (addresses_tried_ < addresses_.size()) return connect_next();
    finish(fail(code, describe(endpoint_), what, cause));
  }

  void finish(Result<std::string> response) {
    if (attempt_) attempt_->stream.close();
    attempt_.reset();
    timer_.cancel();
    std::exchange(done_, nullptr)(std::move(response));
  }

  asio::io_context& io_;
  const Endpoint endpoint_;
  const bool has_tls_;
  const std::optional<TlsContext>& tls_;
  MemberListClient::Done done_;  // null afterwards
  Lookup lookup_;
  asio::steady_timer timer_;
  std::chrono::milliseconds timeout_{0};
  Clock::time_point deadline_;
  Addresses addresses_;
  std::size_t addresses_tried_ = 0;
  AttemptPtr attempt_;
  std::string request_;
};

}  // namespace

class AsioMemberListClient final : public MemberListClient {
 public:
  explicit AsioMemberListClient(std::optional<TlsContext> tls)
      : tls_(std::move(tls)), work_(io_.get_executor()) {}

  Result<void> open() { return open_event_loop(io_); }
  void request(const Endpoint& endpoint, const std::string& body, std::chrono::milliseconds timeout,
               Done done) override {
    request_url(url_at(endpoint, tls_.has_value()), body, timeout, std::move(done));
  }
  void request_url(const Url& url, const std::string& body, std::chrono::milliseconds timeout,
                   Done done) override {
    RAFT_CHECK(body.size() <= kMemberListRequestBytesMax);
    std::make_shared<MemberListRequest>(io_, url, tls_, body,
                                        [this, done = std::move(done)](Result<std::string> response) {
                                          woken_ = true;
                                          done(std::move(response));
                                        })
        ->start(timeout);
  }
  void run_until(Clock::time_point time) override {
    while (!woken_ && io_.run_one_until(time) > 0) {
    }
    woken_ = false;
  }
  void wake() override {
    asio::post(io_, [this] { woken_ = true; });
  }

 private:
  const std::optional<TlsContext> tls_;
  bool woken_ = false;  // only for the thread that calls run_until()
  asio::io_context io_{1};
  asio::executor_work_guard<asio::io_context::executor_type> work_;
};

void MemberListClient::request_url(const Url& url, const std::string& body, std::chrono::milliseconds timeout,
                                   Done done) {
  request(endpoint_of(url), body, timeout, std::move(done));
}

Result<std::unique_ptr<MemberListClient>> MemberListClient::create(const std::optional<TlsOptions>& tls) {
  std::optional<TlsContext> context;
  if (tls) {
    ASSIGN_OR_RETURN(context, TlsContext::for_client(*tls));
  }
  auto client = std::make_unique<AsioMemberListClient>(std::move(context));
  RETURN_IF_ERROR(client->open());
  return client;
}

}  // namespace raft
