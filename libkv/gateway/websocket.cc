#include "libkv/gateway/websocket.h"

#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libkv/api/auth/http_access.h"
#include "libkv/gateway/websocket_frames.h"
#include "libraft/base/base64.h"
#include "libraft/base/check.h"
#include "libraft/base/text.h"
#include "libraft/base/url.h"

namespace kv::gateway {
namespace {

constexpr std::string_view kWebSocketVersion = "13";
constexpr std::size_t kWebSocketKeyBytes = 16;
/// Browsers cannot set headers, so they offer this subprotocol, and the token as the next one.
constexpr std::string_view kTokenProtocol = "Bearer";
constexpr std::string_view kTokenCookie = "token=";

class WebSocketFraming final : public Framing {
 public:
  explicit WebSocketFraming(std::shared_ptr<rpc::HttpExchange> exchange) : exchange_(std::move(exchange)) {}

  Received receive(std::string_view bytes) override {
    ClientInput input = reader_.read(bytes);
    const std::lock_guard lock(mutex_);
    for (const std::string& ping : input.pings) {
      // Of the pings that have to wait, only the last one needs an answer (RFC 6455 section 5.5.3).
      if (writer_.is_in_frame()) pongs_.clear();
      pongs_ += pong_frame(ping);
    }
    if (input.close) close_ = input.close;
    send_control_frames();
    return {.text = std::move(input.text), .has_client_left = input.close.has_value()};
  }

  void answer(rpc::HttpResponse response) override {
    write(std::move(response.body) + '\n');
    end(response.status == 200);
  }

  void begin(rpc::HttpResponse /*head*/) override {}

  void announce(std::size_t line_bytes) override {
    const std::lock_guard lock(mutex_);
    send(writer_.announce(line_bytes));
  }

  void write(std::string text) override {
    const std::lock_guard lock(mutex_);
    send(writer_.write(text));
    send_control_frames();
  }

  void end(bool has_succeeded) override {
    const std::lock_guard lock(mutex_);
    send(writer_.write("\n"));  // a unary response in pieces has no newline
    close_ = has_succeeded ? CloseCode::kNormal : failure_;
    send_control_frames();
  }

  void on_request_too_large() override { failure_ = CloseCode::kTooLarge; }

 private:
  // These two require the lock.
  void send(std::string frames) {
    if (!is_closed_ && !frames.empty()) exchange_->write(std::move(frames));
  }
  void send_control_frames() {
    if (writer_.is_in_frame()) return;
    send(std::exchange(pongs_, {}));
    if (!close_) return;
    send(close_frame(*close_));
    if (!std::exchange(is_closed_, true)) exchange_->end();
  }

  const std::shared_ptr<rpc::HttpExchange> exchange_;  // shared with the connection
  FrameReader reader_;
  CloseCode failure_ = CloseCode::kFailure;
  std::mutex mutex_;  // guards the following members, and keeps the Close frame last
  FrameWriter writer_;
  // These two wait for the end of the current frame.
  std::string pongs_;
  std::optional<CloseCode> close_;
  bool is_closed_ = false;
};

/// The items of all headers with this name, without the spaces around them.
std::vector<std::string_view> header_items(const rpc::Metadata& headers, std::string_view name,
                                           char separator = ',') {
  std::vector<std::string_view> items;
  for (const auto& [key, value] : headers) {
    if (key != name) continue;
    for (const std::string_view item : raft::split_list(value, separator)) {
      if (!item.empty()) items.push_back(item);
    }
  }
  return items;
}

/// Ignores the case of the items.
bool has_header_item(const rpc::Metadata& headers, std::string_view name, std::string_view wanted) {
  return std::ranges::any_of(header_items(headers, name), [wanted](std::string_view item) {
    return raft::lower_case(std::string(item)) == wanted;
  });
}

enum class OriginAccess : std::uint8_t { kNone, kWithoutCookie, kFull };

/// As in CORS, "*" does not let a page use the credentials that the browser adds by itself.
OriginAccess origin_access(const rpc::HttpRequest& request) {
  const auto origin = rpc::find(request.headers, "origin");
  if (!origin || api::is_own_origin(*origin, request)) return OriginAccess::kFull;
  const auto allowed = rpc::find(request.exchange->added_headers, "Access-Control-Allow-Origin");
  if (allowed == "*") return OriginAccess::kWithoutCookie;
  return allowed == origin ? OriginAccess::kFull : OriginAccess::kNone;
}

std::optional<std::string> token_in_cookie(const rpc::Metadata& headers) {
  for (std::string_view cookie : header_items(headers, "cookie", ';')) {
    if (!cookie.starts_with(kTokenCookie)) continue;
    cookie.remove_prefix(kTokenCookie.size());
    const bool is_quoted = cookie.size() >= 2 && cookie.starts_with('"') && cookie.ends_with('"');
    return std::string(is_quoted ? cookie.substr(1, cookie.size() - 2) : cookie);
  }
  return std::nullopt;
}

/// RFC 6455 section 4.2.2.
std::string accept_value(std::string_view key) {
  const std::string text = std::string(key) + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned size = 0;
  RAFT_CHECK(EVP_Digest(text.data(), text.size(), digest.data(), &size, EVP_sha1(), nullptr) == 1);
  return raft::base64_encode({reinterpret_cast<const char*>(digest.data()), size});
}

std::unexpected<rpc::HttpResponse> refuse_handshake(int status, std::string_view reason) {
  return std::unexpected(
      rpc::HttpResponse{.status = status,
                        .body = std::string(reason) + '\n',
                        .headers = {{"Sec-WebSocket-Version", std::string(kWebSocketVersion)}}});
}

}  // namespace

bool asks_for_websocket(const rpc::HttpRequest& request) {
  return has_header_item(request.headers, "upgrade", "websocket") &&
         has_header_item(request.headers, "connection", "upgrade");
}

std::expected<std::unique_ptr<Framing>, rpc::HttpResponse> accept_websocket(rpc::HttpRequest& request) {
  if (request.method != "GET") return refuse_handshake(405, "A WebSocket handshake must use the method GET.");
  if (request.body_continues || !request.body.empty())
    return refuse_handshake(400, "A WebSocket handshake must not have a body.");
  if (!has_header_item(request.headers, "sec-websocket-version", kWebSocketVersion))
    return refuse_handshake(400, "Sec-WebSocket-Version must be 13.");
  const std::string_view key = rpc::find(request.headers, "sec-websocket-key").value_or("");
  if (raft::base64_decode_lenient(key).value_or("").size() != kWebSocketKeyBytes)
    return refuse_handshake(400, "Sec-WebSocket-Key must be 16 bytes in base64.");
  const OriginAccess access = origin_access(request);
  if (access == OriginAccess::kNone)
    return refuse_handshake(403, "The origin of this request is not permitted. Add it to --cors.");

  rpc::Metadata headers{
      {"Upgrade", "websocket"}, {"Connection", "Upgrade"}, {"Sec-WebSocket-Accept", accept_value(key)}};
  auto token = access == OriginAccess::kFull ? token_in_cookie(request.headers) : std::nullopt;
  const auto protocols = header_items(request.headers, "sec-websocket-protocol");
  if (auto offered = std::ranges::find(protocols, kTokenProtocol); offered != protocols.end()) {
    headers.emplace_back("Sec-WebSocket-Protocol", kTokenProtocol);
    if (!token && ++offered != protocols.end()) token = std::string(*offered);
  }
  request.exchange->begin({.status = 101, .content_type = {}, .body = {}, .headers = std::move(headers)});

  // The first header of a name counts.
  if (token) request.headers.emplace(request.headers.begin(), "authorization", std::move(*token));
  request.method = "POST";
  request.body_continues = true;
  return std::make_unique<WebSocketFraming>(request.exchange);
}

}  // namespace kv::gateway
