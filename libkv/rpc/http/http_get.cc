#include "libkv/rpc/http/http_get.h"

#include <array>
#include <boost/asio/buffer.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <string_view>
#include <utility>

#include "libkv/rpc/client/client_connection.h"
#include "libkv/rpc/client/client_socket.h"
#include "libkv/rpc/http/http_text.h"

namespace kv::rpc {
namespace {

namespace http = boost::beast::http;
using boost::system::error_code;

constexpr std::uint64_t kPageBytesMax = 64U << 20U;

/// One request on a connected stream. Its handlers refer to it, so it must exist until they have run.
class PageRequest {
 public:
  PageRequest(raft::Stream& stream, std::string request) : stream_(stream), request_(std::move(request)) {
    parser_.eager(true);
    parser_.body_limit(kPageBytesMax);
  }

  void start() {
    stream_.async_handshake([this](const error_code& error) {
      if (error) return end(stream_.describe_handshake_error(error));
      write(request_);
    });
  }

  /// Why there is no page; nothing if it is complete.
  [[nodiscard]] const std::optional<std::string>& problem() const { return problem_; }

  [[nodiscard]] HttpPage take_page() {
    auto message = parser_.release();
    const auto date = message[http::field::date];
    return {.status = static_cast<int>(message.result_int()),
            .body = std::move(message.body()),
            .date = parse_http_date({date.data(), date.size()})};
  }

 private:
  void write(std::string_view rest) {
    if (rest.empty()) return read();
    stream_.async_write_some(rest, [this, rest](const error_code& error, std::size_t count) {
      if (error) return end(error.message());
      write(rest.substr(count));
    });
  }

  void read() {
    stream_.async_read_some(buffer_, [this](error_code error, std::size_t count) {
      const bool is_end = raft::closed_by_peer(error);
      if (is_end) {
        error_code incomplete;
        if (parser_.got_some()) parser_.put_eof(incomplete);
      } else if (!error) {
        unparsed_.append(buffer_.data(), count);
        unparsed_.erase(0, parser_.put(boost::asio::buffer(unparsed_), error));
        if (error == http::error::need_more) error = {};
      }
      if (parser_.is_done()) return end(std::nullopt);
      if (is_end) return end("the server closed the connection before the response was complete");
      if (error) return end(error.message());
      read();
    });
  }

  void end(std::optional<std::string> problem) { problem_ = std::move(problem); }

  raft::Stream& stream_;
  const std::string request_;
  http::response_parser<http::string_body> parser_;
  std::array<char, std::size_t{64} << 10U> buffer_{};
  std::string unparsed_;
  std::optional<std::string> problem_ = "the server did not respond in time";
};

}  // namespace

raft::Result<HttpPage> http_get(const ChannelOptions& server, const std::string& target) {
  const auto limit = SteadyClock::now() + server.connect_timeout;
  // Without ALPN, servers use HTTP/1.1.
  ASSIGN_OR_RETURN(const auto tls, load_tls(server, nullptr));
  const std::string where = name_of(server);
  const std::string request = "GET " + target +
                              " HTTP/1.1\r\nHost: " + (server.unix_path.empty() ? where : host_of(server)) +
                              "\r\nAccept: text/plain\r\nConnection: close\r\n\r\n";
  HttpPage page;
  const auto attempt = [&](const ServerAddress& address,
                           SteadyClock::time_point attempt_limit) -> raft::Result<void> {
    boost::asio::io_context context;
    ASSIGN_OR_RETURN(raft::StreamSocket socket, connect_socket(context, address, where, attempt_limit));
    raft::Stream stream(std::move(socket));
    if (tls) stream.use_tls(*tls, host_of(server));
    PageRequest exchange(stream, request);
    exchange.start();
    context.run_until(attempt_limit);
    const auto problem = exchange.problem();
    stream.close();
    context.restart();
    context.run();  // runs the cancelled handler
    if (problem) return raft::fail(raft::ErrorCode::kUnavailable, where, *problem);
    page = exchange.take_page();
    return {};
  };
  RETURN_IF_ERROR(try_addresses(server, limit, attempt));
  return page;
}

}  // namespace kv::rpc
