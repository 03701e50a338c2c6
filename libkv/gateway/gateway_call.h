// Runs a request of the gateway as a call of the gRPC handler that is registered for the method.
#pragma once

#include <google/protobuf/descriptor.h>

#include <atomic>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "libkv/gateway/json_stream.h"
#include "libkv/gateway/request_reader.h"
#include "libkv/rpc/server.h"

namespace kv::gateway {

using HttpAnswer = std::function<void(rpc::HttpResponse)>;

/// Thread-safe like rpc::ServerCall, except that it must be created and run on the connection's thread.
class GatewayCall final : public rpc::ServerCall, public std::enable_shared_from_this<GatewayCall> {
 public:
  struct Parts {
    const rpc::Method* method = nullptr;  ///< must outlive the call
    const google::protobuf::MethodDescriptor* types = nullptr;
    std::shared_ptr<rpc::HttpExchange> exchange;  // shared with the connection
    HttpAnswer answer;
    rpc::Metadata metadata;
    std::string client;
    std::size_t message_bytes_max = 0;
  };

  explicit GatewayCall(Parts parts);

  /// Passes the client's messages to the handler, then signals their end. See rpc::HttpRequest.
  void run(std::string_view body, bool body_continues);

  [[nodiscard]] std::string_view path() const override { return parts_.method->path; }
  [[nodiscard]] const rpc::Metadata& metadata() const override { return parts_.metadata; }
  /// The gateway has no deadlines.
  [[nodiscard]] std::optional<Clock::time_point> deadline() const override { return std::nullopt; }
  [[nodiscard]] std::string_view peer() const override { return parts_.client; }
  /// Certificates do not identify the user of the gateway, as in etcd.
  [[nodiscard]] std::string_view certificate_name() const override { return {}; }
  [[nodiscard]] bool cancelled() const override { return cancelled_.load(std::memory_order_acquire); }
  void send(std::string message) override;
  void finish(rpc::Status status) override;
  void reply(std::string message) override;
  void reply_in_pieces(const std::shared_ptr<rpc::ResponsePieces>& pieces) override;
  void finish_at_limit(std::string_view limit, rpc::Status status) override;
  void post_urgent(std::function<void()> work) override { parts_.exchange->post_urgent(std::move(work)); }
  [[nodiscard]] bool congested() const override { return parts_.exchange->congested(); }
  void pause_requests(bool paused) override;
  void post(std::function<void()> work) override { parts_.exchange->post(std::move(work)); }
  void post_slow(std::function<void()> work) override { parts_.exchange->post_slow(std::move(work)); }
  [[nodiscard]] std::size_t queued_bytes() const override {
    return posted_bytes_.load(std::memory_order_relaxed) + parts_.exchange->queued_bytes();
  }

 private:
  void write_next_piece(const std::shared_ptr<rpc::ResponsePieces>& pieces,
                        const std::shared_ptr<JsonStream>& json);
  [[nodiscard]] std::expected<std::string, rpc::Status> response_json(const std::string& message) const;
  // The following functions run on the connection's thread.
  void read_requests();
  void pass_requests();
  void write(const std::string& message);
  void end(const rpc::Status& status);
  void send_whole_response(std::expected<std::string, rpc::Status> json);
  void begin();
  void end_call(rpc::Code code);

  const Parts parts_;
  std::atomic<bool> cancelled_ = false;
  std::atomic<bool> finished_ = false;
  std::atomic<std::size_t> response_bytes_ = 0;  // of a unary call, before it becomes JSON
  std::atomic<std::size_t> posted_bytes_ =
      0;  ///< bytes of messages that are posted to the connection's thread
  // The following members are used on the connection's thread only.
  Clock::time_point began_;
  std::unique_ptr<rpc::StreamHandler> handler_;
  RequestReader reader_;
  std::deque<std::string> requests_;    // read, but not passed to the handler yet
  std::optional<rpc::Status> refusal_;  // why the request after them cannot be read
  bool is_drained_ = false;             // reader_ has no further complete request
  bool is_paused_ = false;
  bool is_half_closed_ = false;
  bool begun_ = false;
  bool ended_ = false;
};

}  // namespace kv::gateway
