#include "libraft/socket/stream.h"

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <array>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <memory>
#include <string>

#include "tests/support/certificates.h"

namespace raft {
namespace {

using boost::system::error_code;

enum class Encryption { kNone, kTls, kTlsWithHandshakeThread };

/// Both ends of a connection.
class StreamTest : public ::testing::TestWithParam<Encryption> {
 protected:
  void SetUp() override {
    std::array<int, 2> ends{};
    ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
    client_.socket().assign({AF_UNIX, 0}, ends[0]);
    server_.socket().assign({AF_UNIX, 0}, ends[1]);
    if (GetParam() != Encryption::kNone) use_tls();
    if (GetParam() == Encryption::kTlsWithHandshakeThread) {
      server_.share_handshake_threads(std::make_shared<Handshakes>(1, 1, nullptr), "client");
    }
    auto work = boost::asio::make_work_guard(io_);  // there is none while the handshake thread is busy
    int completed = 0;
    const auto done = [&completed](const error_code& error) {
      EXPECT_FALSE(error) << error.message();
      ++completed;
    };
    client_.async_handshake(done);
    server_.async_handshake(done);
    while (completed < 2) io_.run_one();
    work.reset();
    io_.restart();
  }
  void use_tls() {
    const TlsOptions options{.cert_file = testing::certificate_file("server.pem"),
                             .key_file = testing::certificate_file("server.key"),
                             .trusted_ca_file = testing::certificate_file("ca.pem"),
                             .client_cert_auth = true};
    client_.use_tls(TlsContext::for_client(options).value(), "localhost");
    server_.use_tls(TlsContext::for_server(options).value(), "");
  }

  void write(std::string_view bytes) {
    if (bytes.empty()) return;
    client_.async_write_some(bytes, [this, bytes](const error_code& error, std::size_t count) {
      ASSERT_FALSE(error) << error.message();
      write(bytes.substr(count));
    });
  }
  void read(std::string& received, std::size_t size) {
    if (received.size() >= size) return;
    server_.async_read_some(buffer_, [this, &received, size](const error_code& error, std::size_t count) {
      ASSERT_FALSE(error) << error.message();
      received.append(buffer_.data(), count);
      read(received, size);
    });
  }

  boost::asio::io_context io_;
  Stream client_{StreamSocket(io_)};
  Stream server_{StreamSocket(io_)};
  std::array<char, 10000> buffer_{};
};

TEST_P(StreamTest, ContinuesAWriteThatDidNotFitIntoTheSocket) {
  std::string sent;
  while (sent.size() < (4U << 20U)) sent += std::to_string(sent.size()) + " ";
  error_code error;
  std::size_t written = 0;
  while (const std::size_t count = client_.write_some(std::string_view(sent).substr(written), error)) {
    written += count;
  }
  EXPECT_FALSE(error) << error.message();
  EXPECT_LT(written, sent.size());
  write(std::string_view(sent).substr(written));
  std::string received;
  read(received, sent.size());
  io_.run();
  EXPECT_TRUE(received == sent);
}

TEST_P(StreamTest, OneReadReturnsAllThatHasArrivedAndTheNextOneTheEnd) {
  error_code error;
  for (const char* record : {"one ", "two ", "three"}) client_.write_some(record, error);
  client_.close();
  const std::size_t count = server_.read_some(buffer_, error);
  EXPECT_FALSE(error) << error.message();
  EXPECT_EQ(std::string_view(buffer_.data(), count), "one two three");
  EXPECT_EQ(server_.read_some(buffer_, error), 0U);
  EXPECT_TRUE(closed_by_peer(error)) << error.message();
}

TEST_P(StreamTest, AWriteToALostConnectionFailsWithoutASignal) {
  server_.close();
  error_code error;
  EXPECT_EQ(client_.write_some("data", error), 0U);
  EXPECT_EQ(error, boost::asio::error::broken_pipe);
}

class TlsStreamTest : public StreamTest {};

TEST_P(TlsStreamTest, ADamagedRecordIsReportedAfterTheDataBeforeIt) {
  error_code error;
  client_.write_some("intact", error);
  const std::string damaged = std::string("\x17\x03\x03\x00\x20", 5) + std::string(32, 'x');
  client_.socket().write_some(boost::asio::buffer(damaged));
  EXPECT_EQ(server_.read_some(buffer_, error), 6U);
  EXPECT_FALSE(error) << error.message();
  error_code reported;
  server_.async_read_some(buffer_, [&reported](const error_code& found, std::size_t) { reported = found; });
  io_.run();
  EXPECT_TRUE(reported);
  EXPECT_FALSE(closed_by_peer(reported)) << reported.message();
}

TEST_P(TlsStreamTest, AWriteThatFailsAfterAnAlertReportsTheAlert) {
  const std::string damaged = std::string("\x17\x03\x03\x00\x20", 5) + std::string(32, 'x');
  client_.socket().write_some(boost::asio::buffer(damaged));
  error_code error;
  server_.read_some(buffer_, error);
  server_.close();
  client_.write_some("late", error);
  EXPECT_TRUE(error.message().contains("alert bad record mac")) << error.message();
  error_code of_read;
  client_.read_some(buffer_, of_read);
  EXPECT_EQ(of_read, error);
}

TEST_P(TlsStreamTest, AWriteThatFailsLeavesTheInputToBeRead) {
  error_code error;
  server_.write_some("last words", error);
  server_.close();
  client_.write_some("late", error);
  EXPECT_EQ(error, boost::asio::error::broken_pipe);
  EXPECT_EQ(std::string_view(buffer_.data(), client_.read_some(buffer_, error)), "last words");
}

TEST_P(TlsStreamTest, EveryWriteToALostConnectionReportsTheLossAndNoBytes) {
  server_.socket().close();  // without close_notify, as when a process is killed
  for (const std::size_t size : {100'000U, 10U, 1U}) {
    error_code error;
    EXPECT_EQ(client_.write_some(std::string(size, 'x'), error), 0U);
    EXPECT_EQ(error, boost::asio::error::broken_pipe) << error.message();
  }
}

TEST_P(TlsStreamTest, CloseSendsCloseNotify) {
  server_.close();
  error_code error;
  client_.read_some(buffer_, error);
  EXPECT_EQ(error, boost::asio::error::eof) << error.message();
}

TEST_P(TlsStreamTest, TheInputStaysOpenAfterCloseNotify) {
  server_.end_output();
  error_code error;
  client_.write_some("late", error);
  EXPECT_EQ(server_.read_some(buffer_, error), 4U) << error.message();
  client_.read_some(buffer_, error);
  EXPECT_EQ(error, boost::asio::error::eof) << error.message();
}

TEST_P(TlsStreamTest, CloseDoesNotWaitForRoomInTheSocket) {
  const std::string bytes(1U << 20U, 'x');
  error_code error;
  while (server_.write_some(bytes, error) > 0) ASSERT_FALSE(error) << error.message();
  server_.close();
  while (!error) client_.read_some(buffer_, error);
  EXPECT_EQ(error, stream_truncated()) << error.message();
}

INSTANTIATE_TEST_SUITE_P(Tls, TlsStreamTest, ::testing::Values(Encryption::kTls));
INSTANTIATE_TEST_SUITE_P(Plain, StreamTest, ::testing::Values(Encryption::kNone));
INSTANTIATE_TEST_SUITE_P(Tls, StreamTest,
                         ::testing::Values(Encryption::kTls, Encryption::kTlsWithHandshakeThread));

}  // namespace
}  // namespace raft
