// Connects the handler of a plain HTTP request, which may answer on any thread, with the connection, which
// may be closed meanwhile.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "libkv/rpc/loop/loop.h"
#include "libkv/rpc/server.h"
#include "libkv/rpc/server/paced_call.h"

namespace kv::rpc {

class ServerWorker;

/// Writes responses to a connection. Used on the event loop's thread only.
class HttpResponseWriter {
 public:
  virtual void respond(HttpResponse response) = 0;
  // The following functions send a response in pieces.
  virtual void begin(const HttpResponse& head) = 0;
  virtual void announce_chunk(std::size_t /*bytes*/) {}
  virtual void stream(std::string_view piece) = 0;
  virtual void finish_stream() = 0;
  /// Runs a task of the handler, now or after other connections had their turn. Tasks run in order.
  virtual void run(Work&& task) = 0;
  /// See the functions of HttpExchange.
  virtual void run_urgent(Work&& task) = 0;
  virtual void run_slow(SlowTask&& task) = 0;
  [[nodiscard]] virtual bool congested() const = 0;
  virtual void report_limit(std::string_view limit) = 0;
  [[nodiscard]] virtual bool hold_request(std::size_t bytes) = 0;
  virtual PacedCall& call() = 0;
  virtual ServerWorker& worker() = 0;
  /// HttpExchangeImpl::wants_body() has become true. Must not call the reader at once.
  virtual void resume_body() = 0;

 protected:
  ~HttpResponseWriter() = default;
};

/// The object that a handler uses to answer. Thread-safe, unless stated otherwise. Does nothing after the
/// connection was closed.
class HttpExchangeImpl final : public InboxReceiver,
                               public HttpExchange,
                               public std::enable_shared_from_this<HttpExchangeImpl> {
 public:
  HttpExchangeImpl(HttpResponseWriter& writer, std::shared_ptr<Inbox> inbox,
                   std::shared_ptr<const SlowTasks::Account> account)
      : writer_(&writer), inbox_(std::move(inbox)), account_(std::move(account)) {}

  void answer(HttpResponse response);
  void begin(HttpResponse head) override;
  void announce_chunk(std::size_t bytes) override;
  void write(std::string piece) override;
  void end() override;
  [[nodiscard]] std::size_t queued_bytes() const override { return queued_bytes_.load(); }
  void post(std::function<void()> work) override;
  void post_slow(std::function<void()> work) override;
  void post_urgent(std::function<void()> work) override;
  void post_next_piece(std::function<void()> work) override;
  void post_piece(std::size_t unmade_bytes, std::function<void(std::size_t)> work) override;
  void post_sliced(Steps steps) override;
  [[nodiscard]] bool is_memory_short() const override { return account_->is_memory_short(); }
  void hold_memory(std::size_t bytes) override;
  void hold_data(const std::function<bool()>& is_outdated, std::size_t final_bytes) override;
  void report_limit(std::string_view limit) override;

  // The following functions are used on the event loop's thread only.
  void on_closed(std::function<void()> closed) override;
  void set_deadline(Timer::Clock::time_point when, const std::function<void()>& expired) override;
  [[nodiscard]] bool congested() const override { return writer_ != nullptr && writer_->congested(); }
  void read_body(const BodyReader& reader) override;
  void pause_body(bool paused) override;
  [[nodiscard]] bool hold_request(std::size_t bytes) override {
    return writer_ == nullptr || writer_->hold_request(bytes);
  }
  [[nodiscard]] bool wants_body() const { return body_reader_ && !is_body_paused_; }
  /// Requires wants_body().
  void on_body(std::string_view piece, bool is_last);
  void delay_stop() override;
  void on_stop(const std::function<void()>& end) override;
  /// The server stops. Returns whether the handler ends the response.
  [[nodiscard]] bool stop();
  /// The response is complete.
  void complete();
  /// The connection was closed, or is about to be.
  void disconnect();
  /// `bytes` of the response were sent.
  void on_sent(std::size_t bytes);

 private:
  /// Calls `work` on the event loop's thread, unless the response is complete by then.
  void with_writer(std::function<void(HttpResponseWriter&)> work);
  void change_source(std::function<void(ResponseSource&)> change);
  void post_task(SlowTask task);
  void deliver(InboxItem&& item) override;

  HttpResponseWriter*
      writer_;  // null after the response is complete or the connection was closed; event loop's thread only
  std::shared_ptr<Inbox> inbox_;
  const std::shared_ptr<const SlowTasks::Account> account_;
  std::atomic<bool> is_over_ = false;  // writer_ is null
  std::atomic<std::size_t> queued_bytes_ = 0;
  // Used on the event loop's thread only.
  std::function<void()> closed_;
  std::function<void()> expired_;
  std::function<void()> stopped_;
  bool delays_stop_ = false;
  CallbackTimer deadline_{[this] { post_urgent(std::exchange(expired_, nullptr)); }};
  std::size_t streamed_ = 0;  // the part of queued_bytes_ that the writer has got
  BodyReader body_reader_;
  bool is_body_paused_ = false;
};

}  // namespace kv::rpc
