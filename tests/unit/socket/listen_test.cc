#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "libraft/socket/listener.h"

namespace raft {
namespace {

using boost::asio::ip::tcp;

tcp::endpoint at(const char* address, std::uint16_t port = 0) {
  return {boost::asio::ip::make_address(address), port};
}

/// An address of a network that is reserved for documentation, so no machine has it.
constexpr const char* kRemoteAddress = "192.0.2.1";

class ListenTest : public ::testing::Test {
 protected:
  Result<std::vector<tcp::acceptor>> listen_at(Addresses addresses) {
    return listen(io_, std::move(addresses),
                  [this](LogLevel, std::string_view line) { lines_.emplace_back(line); });
  }
  bool accepts_connections(const tcp::endpoint& address) {
    boost::system::error_code error;
    tcp::socket(io_).connect(address, error);
    return !error;
  }

  boost::asio::io_context io_;
  std::vector<std::string> lines_;
};

TEST_F(ListenTest, AllAddressesAreServedOnTheSamePort) {
  const auto acceptors = listen_at({at("127.0.0.1"), at("127.0.0.2")});
  ASSERT_TRUE(acceptors) << acceptors.error().text();
  ASSERT_EQ(acceptors->size(), 2U);
  const std::uint16_t port = acceptors->front().local_endpoint().port();
  EXPECT_TRUE(accepts_connections(at("127.0.0.1", port)));
  EXPECT_TRUE(accepts_connections(at("127.0.0.2", port)));
  EXPECT_EQ(lines_, std::vector<std::string>());
}

TEST_F(ListenTest, AnAddressOfAnotherMachineIsSkippedAndLogged) {
  for (const Addresses& addresses :
       {Addresses{at(kRemoteAddress), at("127.0.0.1")}, {at("127.0.0.1"), at(kRemoteAddress)}}) {
    lines_.clear();
    const auto acceptors = listen_at(addresses);
    ASSERT_TRUE(acceptors) << acceptors.error().text();
    ASSERT_EQ(acceptors->size(), 1U);
    EXPECT_EQ(acceptors->front().local_endpoint().address(), at("127.0.0.1").address());
    ASSERT_EQ(lines_.size(), 1U);
    EXPECT_NE(lines_.front().find(kRemoteAddress), std::string::npos) << lines_.front();
  }
}

TEST_F(ListenTest, FailsWithoutAnAddressOfThisMachine) {
  const auto acceptors = listen_at({at(kRemoteAddress, 7), at(kRemoteAddress, 8)});
  ASSERT_FALSE(acceptors);
  EXPECT_EQ(acceptors.error().code, ErrorCode::kUnavailable);
  EXPECT_EQ(acceptors.error().text(), "192.0.2.1:8: cannot listen: Cannot assign requested address");
}

TEST_F(ListenTest, FailsIfThePortIsInUseOnOneAddress) {
  const auto other = listen_at({at("127.0.0.2")});
  ASSERT_TRUE(other);
  const std::uint16_t port = other->front().local_endpoint().port();
  // On 127.0.0.1, another test may have this port.
  const auto acceptors = listen_at({at("127.0.0.3", port), at("127.0.0.2", port)});
  ASSERT_FALSE(acceptors);
  EXPECT_EQ(acceptors.error().text(),
            "127.0.0.2:" + std::to_string(port) + ": cannot listen: Address already in use");
  EXPECT_FALSE(accepts_connections(at("127.0.0.3", port)));
}

TEST(Resolve, AcceptsIpv4AndIpv6Addresses) {
  EXPECT_EQ(resolve({"127.0.0.1", 1}).value(), Addresses{at("127.0.0.1", 1)});
  EXPECT_EQ(resolve({"::1", 1}).value(), Addresses{at("::1", 1)});
}

TEST(Resolve, ReportsTheUnknownHostName) {
  const auto found = resolve({"no such name", 1});
  ASSERT_FALSE(found);
  EXPECT_EQ(found.error().code, ErrorCode::kUnavailable);
  EXPECT_TRUE(found.error().text().starts_with("no such name:1: cannot resolve the host name: "));
}

TEST(Resolve, DividesTheTimeBetweenTheAddresses) {
  const auto now = std::chrono::steady_clock::now();
  const auto limit = now + std::chrono::hours(3);
  EXPECT_LT(next_attempt_deadline(limit, 3), now + std::chrono::minutes(61));
  EXPECT_GE(next_attempt_deadline(limit, 3), now + std::chrono::minutes(60));
  EXPECT_EQ(next_attempt_deadline(limit, 1), limit);
}

}  // namespace
}  // namespace raft
