// One gRPC call on the server.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "libkv/rpc/grpc/grpc_frame.h"
#include "libkv/rpc/http/request_head.h"
#include "libkv/rpc/http2/server_stream.h"
#include "libkv/rpc/loop/loop.h"
#include "libkv/rpc/server.h"

namespace kv::rpc {

class H2Server;
struct ConnectionInfo;

/// The status of calls that are refused or aborted because the server stops.
Status server_stopped();
/// Refuses a request with a single HEADERS frame that contains the status (a Trailers-Only response).
void send_trailers_only(H2Session& session, std::int32_t id, const Status& status);

/// The methods of ServerCall are thread-safe, and may be called after the stream was closed. Everything else
/// is used on the event loop's thread only, and not after on_closed().
class GrpcCall final : public ServerCall,
                       public InboxReceiver,
                       public ServerStream,
                       public Timer,
                       public std::enable_shared_from_this<GrpcCall> {
 public:
  using Clock = std::chrono::steady_clock;

  GrpcCall(H2Server& server, const Method& method);

  // ServerCall: thread-safe.
  [[nodiscard]] std::string_view path() const override { return method_.path; }
  [[nodiscard]] const Metadata& metadata() const override { return metadata_; }
  [[nodiscard]] std::optional<Clock::time_point> deadline() const override { return deadline_; }
  [[nodiscard]] std::string_view peer() const override;
  [[nodiscard]] std::string_view certificate_name() const override;
  [[nodiscard]] bool cancelled() const override { return cancelled_.load(std::memory_order_relaxed); }
  void send(std::string message) override;
  void send_parts(std::vector<std::shared_ptr<const std::string>> parts) override;
  void finish(Status status) override { pass_to_loop(std::move(status)); }
  void reply(std::string message) override;
  void reply_parts(std::vector<std::shared_ptr<const std::string>> parts) override;
  void reply_in_pieces(const std::shared_ptr<ResponsePieces>& pieces) override;
  void finish_at_limit(std::string_view limit, Status status) override;
  void finish_for_retry(Status status) override;
  void retire_connection(std::chrono::milliseconds pause) override;
  void post_urgent(std::function<void()> work) override;
  void post(std::function<void()> work) override;
  void post_slow(std::function<void()> work) override;
  void post_sliced(Steps steps) override;
  [[nodiscard]] bool is_memory_short() const override;
  void hold_memory(std::size_t bytes) override;
  void hold_data(const std::function<bool()>& is_outdated, std::size_t final_bytes) override;
  [[nodiscard]] std::size_t queued_bytes() const override {
    return queued_bytes_.load(std::memory_order_relaxed);
  }
  // ServerCall: on the event loop's thread.
  [[nodiscard]] bool congested() const override;
  void pause_requests(bool paused) override;
  void delay_stop() override;

 private:
  // ServerStream
  void open(RequestHead& head) override;
  void on_data(std::string_view bytes) override;
  void on_peer_end() override;
  void on_closed() override;
  void resume_input() override;
  void on_shutdown() override;
  [[nodiscard]] bool awaits_request() const override;
  void abandon() override;
  // PacedCall
  Holding review() override;
  void give_up(std::string_view limit) override;
  void on_source_changed() override;
  // H2Stream
  bool submit_trailers() override;
  void on_output_taken(std::size_t count) override;
  // InboxReceiver
  void deliver(InboxItem&& item) override;
  // Timer
  void on_timer() override;

  [[nodiscard]] bool is_over() const { return finished_ || server_ == nullptr; }
  [[nodiscard]] bool has_more_pieces() const { return source.unmade_bytes > 0; }
  void post_task(SlowTask task);
  void pass_to_loop(InboxItem&& item);
  /// Runs `work` in the next turn of the event loop, unless the call is over by then.
  void on_loop(Work work);
  /// Returns the number of bytes that were processed.
  std::size_t read_messages(std::string_view bytes);
  void hold_input();
  [[nodiscard]] bool hold(std::size_t bytes);
  void handle_frame(const FrameReader::Frame& frame);
  void decompress_and_dispatch(std::string_view compressed);
  void dispatch(std::string_view message);
  void end_of_requests();
  [[nodiscard]] bool must_pause_input() const;
  template <class Message>
  void queue(std::size_t bytes, Message&& message);
  template <class Message>
  void queue_reply(std::size_t bytes, Message&& message);
  void queue_bytes(std::string bytes);
  void send_queued(bool was_idle);
  void begin_pieces(std::shared_ptr<ResponsePieces> pieces);
  void await_reader(std::shared_ptr<ResponsePieces> pieces);
  void on_piece(std::shared_ptr<ResponsePieces> pieces, std::expected<std::string, Status> piece);
  void finish_on_loop(Status status);
  void mark_finished(Code code);
  void end_handler();

  // Not changed after open().
  const Method& method_;
  const std::shared_ptr<const ConnectionInfo>
      connection_info_;  // shared with the connection and its other calls
  Metadata metadata_;
  std::optional<Clock::time_point> deadline_;
  Clock::time_point began_;
  std::string encoding_;

  std::atomic<bool> cancelled_ = false;
  std::atomic<std::size_t> queued_bytes_ = 0;

  // Used on the event loop's thread only.
  H2Server* server_;  // null after the stream was closed
  FrameReader reader_;
  std::unique_ptr<StreamHandler> handler_;
  std::string paused_input_;     // received, but not processed yet
  std::size_t paused_from_ = 0;  // the bytes of paused_input_ before this were processed
  std::size_t head_bytes_ = 0;   // size of the headers
  bool is_paused_ = false;       // by the handler
  bool paused_end_ = false;
  bool dispatched_ = false;  // the request of the unary call was received
  bool delays_stop_ = false;
  bool headers_sent_ = false;
  bool finished_ = false;  // by the handler, the deadline or the end of the connection
  std::size_t response_bytes_ = 0;
  Status status_;
};

}  // namespace kv::rpc
