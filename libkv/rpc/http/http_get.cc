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
#include "libraft/socket/event_loop.h"

namespace kv::rpc {
namespace {

namespace http = boost::beast::http;
using boost::system::error_code;

constexpr std::uint64_t kPageBytesMax = 64U << 20U;

/// Sends one request on a connected stream of `context`. Returns the page, or why there is none.
std::expected<HttpPage, std::string> request_page(boost::asio::io_context& context, raft::Stream& stream,
                                                  std::string_view request, SteadyClock::time_point limit) {
  error_code error;
  std::size_t count = 0;
  const auto done = [&](const error_code& outcome, std::size_t bytes = 0) {
    error = outcome;
    count = bytes;
  };
  const std::unexpected<std::string> late("the server did not respond in time");

  stream.async_handshake(done);
  if (!await_operation(context, stream, limit)) return late;
  if (error) return std::unexpected(stream.describe_handshake_error(error));

  for (; !request.empty(); request.remove_prefix(count)) {
    stream.async_write_some(request, done);
    if (!await_operation(context, stream, limit)) return late;
    if (error) return std::unexpected(error.message());
  }

  http::response_parser<http::string_body> parser;
  parser.eager(true);
  parser.body_limit(kPageBytesMax);
  std::array<char, std::size_t{64} << 10U> buffer{};
  for (std::string unparsed; !parser.is_done();) {
    stream.async_read_some(buffer, done);
    if (!await_operation(context, stream, limit)) return late;
    if (raft::closed_by_peer(error)) {
      if (parser.got_some()) parser.put_eof(error);
      if (!parser.is_done())
        return std::unexpected("the server closed the connection before the response was complete");
    } else if (!error) {
      unparsed.append(buffer.data(), count);
      unparsed.erase(0, parser.put(boost::asio::buffer(unparsed), error));
    }
    if (error && error != http::error::need_more && !parser.is_done())
      return std::unexpected(error.message());
  }
  const auto date = parser.get()[http::field::date];
  return HttpPage{.status = static_cast<int>(parser.get().result_int()),
                  .body = std::move(parser.get().body()),
                  .date = parse_http_date({date.data(), date.size()})};
}

}  // namespace

raft::Result<HttpPage> http_get(const ChannelOptions& server, const std::string& target) {
  const auto limit = SteadyClock::now() + server.connect_timeout;
  // Without ALPN, servers use HTTP/1.1.
  ASSIGN_OR_RETURN(const auto tls, ClientCertificates().load(server, nullptr));
  const std::string where = name_of(server);
  const std::string request = "GET " + target +
                              " HTTP/1.1\r\nHost: " + (server.unix_path.empty() ? where : host_of(server)) +
                              "\r\nAccept: text/plain\r\nConnection: close\r\n\r\n";
  HttpPage page;
  const auto attempt = [&](const ServerAddress& address,
                           SteadyClock::time_point attempt_limit) -> raft::Result<void> {
    boost::asio::io_context context;
    RETURN_IF_ERROR(raft::open_event_loop(context));
    ASSIGN_OR_RETURN(raft::StreamSocket socket, connect_socket(context, address, where, attempt_limit));
    raft::Stream stream(std::move(socket));
    if (tls) stream.use_tls(*tls, host_of(server));
    auto response = request_page(context, stream, request, attempt_limit);
    stream.close();
    if (!response) return raft::fail(raft::ErrorCode::kUnavailable, where, response.error());
    page = std::move(*response);
    return {};
  };
  RETURN_IF_ERROR(try_addresses(server, limit, attempt));
  return page;
}

}  // namespace kv::rpc
