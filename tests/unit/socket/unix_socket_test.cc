#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <optional>
#include <string>

#include "libraft/socket/listener.h"
#include "tests/support/temporary_directory.h"

namespace raft {
namespace {

namespace fs = std::filesystem;
using boost::asio::local::stream_protocol;

class UnixSocketTest : public ::testing::Test {
 protected:
  /// Leaves a socket file behind, as a killed server does.
  void leave_stale_file() {
    stream_protocol::acceptor(io_, stream_protocol::endpoint(path_));
    ASSERT_TRUE(fs::is_socket(path_));
  }
  bool accepts_connections() {
    boost::system::error_code error;
    stream_protocol::socket(io_).connect(stream_protocol::endpoint(path_), error);
    return !error;
  }
  std::string listen_error() {
    const auto refused = listen_unix(io_, path_);
    return refused ? "" : refused.error().text();
  }

  testing::TemporaryDirectory directory_;
  std::string path_ = directory_.path() + "/kvd.sock";
  boost::asio::io_context io_;
};

TEST_F(UnixSocketTest, TheFileIsRemovedWithTheListener) {
  {
    const auto listener = listen_unix(io_, path_);
    ASSERT_TRUE(listener) << listener.error().text();
    EXPECT_TRUE(accepts_connections());
  }
  EXPECT_FALSE(fs::exists(path_));
}

TEST_F(UnixSocketTest, TheFileOfAKilledServerIsReplaced) {
  leave_stale_file();
  EXPECT_FALSE(accepts_connections());
  const auto listener = listen_unix(io_, path_);
  ASSERT_TRUE(listener) << listener.error().text();
  EXPECT_TRUE(accepts_connections());
}

TEST_F(UnixSocketTest, TheFileOfARunningServerIsNotReplaced) {
  const auto first = listen_unix(io_, path_);
  ASSERT_TRUE(first);
  EXPECT_EQ(listen_error(), path_ + ": cannot listen: another process is listening on it");
  EXPECT_TRUE(accepts_connections());
}

TEST_F(UnixSocketTest, TheFileOfAHungServerIsNotReplaced) {
  stream_protocol::acceptor hung(io_, stream_protocol());
  hung.bind(stream_protocol::endpoint(path_));
  hung.listen(0);  // the backlog is full after one connection
  stream_protocol::socket waiting(io_);
  waiting.connect(stream_protocol::endpoint(path_));
  EXPECT_NE(listen_error().find("another process is listening on it"), std::string::npos) << listen_error();
  EXPECT_TRUE(fs::is_socket(path_));
}

TEST_F(UnixSocketTest, AFileThatIsNotASocketIsNotReplaced) {
  std::ofstream(path_) << "data";
  EXPECT_EQ(listen_error(), path_ + ": cannot listen: the file exists and is not a socket");
  EXPECT_EQ(fs::file_size(path_), 4U);
}

TEST_F(UnixSocketTest, TheFileOfALaterServerIsNotRemoved) {
  auto first = listen_unix(io_, path_);
  ASSERT_TRUE(first);
  fs::rename(path_, path_ + ".old");  // so that its inode number is not used again
  const auto second = listen_unix(io_, path_);
  ASSERT_TRUE(second);
  first->file.reset();
  EXPECT_TRUE(accepts_connections());
}

TEST_F(UnixSocketTest, APathThatIsTooLongIsRefused) {
  path_ += std::string(108, 'x');
  EXPECT_NE(listen_error().find("the limit is 107 bytes"), std::string::npos);
}

}  // namespace
}  // namespace raft
