// The client's side of the calls of a server in the same process.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <utility>
#include <variant>

#include "libkv/rpc/client/client_connection.h"
#include "libkv/rpc/local/local_call.h"
#include "libkv/rpc/local/local_connection.h"

namespace kv::rpc {
namespace {

/// Runs the callbacks and the timer of a call on the client's event loop. A callback that blocks therefore
/// holds up no thread of the server; the responses queue up, and their producer waits. The methods of
/// ClientStream and start() are thread-safe.
class LocalStream final : public ClientStream,
                          public LoopUser,
                          public InboxReceiver,
                          public Timer,
                          public std::enable_shared_from_this<LocalStream> {
 public:
  LocalStream(ClientLoopImpl& loop, CallOptions options, std::function<void(std::string)> on_message,
              std::function<void(UnaryResult)> done)
      : loop_(loop),
        options_(std::move(options)),
        on_message_(std::move(on_message)),
        done_(std::move(done)) {}

  void start(const std::shared_ptr<Inbox>& inbox, std::shared_ptr<LocalConnection> connection,
             LocalRequest request) {
    request.on_ready = [inbox, weak = weak_from_this()] {
      inbox->post([weak] {
        if (const auto self = weak.lock()) self->read();
      });
    };
    call_ = std::make_shared<LocalCall>(std::move(connection), std::move(request));
    call_->start();
    if (!inbox->push(shared_from_this(), StartCall{})) abandon();
  }

  void send(std::string message) override {
    if (!is_half_closed_) call_->pass(SendMessage{std::move(message)});
  }
  void half_close() override {
    if (!is_half_closed_.exchange(true)) call_->pass(HalfClose{});
  }
  void cancel() override { call_->cancel(); }

 private:
  /// The call has started. It may have had responses, or even have ended.
  void deliver(InboxItem&& /*item*/) override {
    if (!loop_.add(shared_from_this())) return abandon();
    is_added_ = true;
    if (const auto deadline = call_->deadline()) loop_.loop().arm(*this, *deadline);
    while (read()) continue;
  }
  void on_timer() override { call_->cancel(); }
  void disconnect(Status status) override {
    call_->abort(std::move(status));
    read();
  }
  void abandon() {
    call_->abort(loop_ended());
    done_(std::get<UnaryResult>(call_->take()));
  }

  /// Passes on one message or the result, if there is any. Returns whether more may follow.
  bool read() {
    if (!is_added_) return false;
    auto next = call_->take();
    if (auto* message = std::get_if<std::string>(&next)) {
      if (options_.on_progress) options_.on_progress();
      if (options_.on_received) options_.on_received();
      if (on_message_) on_message_(std::move(*message));
      return true;
    }
    if (auto* result = std::get_if<UnaryResult>(&next)) {
      is_added_ = false;
      disarm();
      loop_.remove(*this);
      on_message_ = nullptr;
      std::exchange(done_, nullptr)(std::move(*result));
    }
    return false;
  }

  ClientLoopImpl& loop_;
  const CallOptions options_;
  std::function<void(std::string)> on_message_;
  std::function<void(UnaryResult)> done_;
  std::shared_ptr<LocalCall> call_;  // shared with the server
  std::atomic<bool> is_half_closed_ = false;
  bool is_added_ = false;  // to the event loop, from the start to the end of the call
};

/// Thread-safe.
class LocalChannel final : public Channel {
 public:
  LocalChannel(ClientLoopImpl& loop, std::size_t response_bytes_max,
               std::shared_ptr<LocalConnection> connection)
      : loop_(loop),
        inbox_(loop.loop().inbox()),
        response_bytes_max_(response_bytes_max),
        connection_(std::move(connection)) {}
  ~LocalChannel() override { connection_->release(); }

  UnaryResult call(std::string_view path, std::string request, CallOptions options) override {
    return cancellable_call(path, std::move(request), std::move(options), {});
  }
  UnaryResult cancellable_call(std::string_view path, std::string request, CallOptions options,
                               const std::stop_token& stop) override {
    const auto started =
        std::make_shared<LocalCall>(connection_, request_of(path, std::move(request), options));
    started->start();
    return started->wait(stop);
  }

  void unary(std::string_view path, std::string request, CallOptions options,
             std::function<void(UnaryResult)> done) override {
    start(path, std::move(request), std::move(options), nullptr, std::move(done));
  }
  std::function<void()> start_call(std::string_view path, std::string request, CallOptions options,
                                   const std::function<void(UnaryResult)>& done) override {
    auto started = start(path, std::move(request), std::move(options), nullptr, done);
    return [started = std::move(started)] { started->cancel(); };
  }
  std::shared_ptr<ClientStream> stream(std::string_view path, CallOptions options,
                                       StreamEvents events) override {
    return start(path, std::nullopt, std::move(options), std::move(events.on_message),
                 [on_done = std::move(events.on_done)](UnaryResult result) {
                   if (on_done) on_done(std::move(result.status));
                 });
  }
  [[nodiscard]] bool connected() const override { return connection_->is_open(); }

 private:
  /// Takes the metadata from `options`.
  LocalRequest request_of(std::string_view path, std::optional<std::string> message,
                          CallOptions& options) const {
    constexpr std::chrono::milliseconds kTimeoutMax = std::chrono::years(100);  // the clock must not overflow
    LocalRequest request{
        .path = std::string(path),
        .metadata = std::move(options.metadata),
        .deadline = std::nullopt,
        .response_bytes_max =
            std::min(response_bytes_max_, options.receive_message_bytes_max.value_or(response_bytes_max_)),
        .message = std::move(message)};
    if (options.timeout) request.deadline = LocalCall::Clock::now() + std::min(*options.timeout, kTimeoutMax);
    return request;
  }

  std::shared_ptr<LocalStream> start(std::string_view path, std::optional<std::string> message,
                                     CallOptions options, std::function<void(std::string)> on_message,
                                     std::function<void(UnaryResult)> done) {
    LocalRequest request = request_of(path, std::move(message), options);
    if (!done) done = [](const UnaryResult&) {};
    auto started =
        std::make_shared<LocalStream>(loop_, std::move(options), std::move(on_message), std::move(done));
    started->start(inbox_, connection_, std::move(request));
    return started;
  }

  ClientLoopImpl& loop_;                // used on its own thread only, because this object may outlive it
  const std::shared_ptr<Inbox> inbox_;  // of loop_
  const std::size_t response_bytes_max_;
  const std::shared_ptr<LocalConnection> connection_;  // shared with the server and the calls
};

}  // namespace

std::shared_ptr<Channel> make_local_channel(ClientLoopImpl& loop, const ChannelOptions& options,
                                            std::shared_ptr<LocalConnection> connection) {
  return std::make_shared<LocalChannel>(loop, options.receive_message_bytes_max, std::move(connection));
}

}  // namespace kv::rpc
