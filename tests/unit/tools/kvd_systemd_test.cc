#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <cstddef>
#include <string>

#include "tools/kvd/systemd.h"

namespace tools::kvd {
namespace {

TEST(Systemd, AJournalValueMayHaveLineBreaksAndEqualsSigns) {
  using std::string_literals::operator""s;
  std::string first = "MESSAGE=a\nB=c";
  std::string second = "LONG=" + std::string(258, 'x');
  const std::array fields{iovec{first.data(), first.size()}, iovec{second.data(), second.size()}};
  EXPECT_EQ(encode_journal_entry(fields),
            "MESSAGE\n\5\0\0\0\0\0\0\0a\nB=c\nLONG\n\2\1\0\0\0\0\0\0"s + std::string(258, 'x') + "\n");
}

TEST(Systemd, TheWatchdogNeedsAValidIntervalForThisProcess) {
  EXPECT_EQ(watchdog_interval("30000000", nullptr), std::chrono::seconds(30));
  EXPECT_EQ(watchdog_interval("5", std::to_string(::getpid()).c_str()), std::chrono::microseconds(5));
  EXPECT_FALSE(watchdog_interval("5", std::to_string(::getpid() + 1).c_str()));
  EXPECT_FALSE(watchdog_interval(nullptr, nullptr));
  for (const char* invalid : {"", "0", "-1", "5s", "99999999999999999999"})
    EXPECT_FALSE(watchdog_interval(invalid, nullptr)) << invalid;
}

TEST(Systemd, ADatagramReachesAnAbstractSocketWhileItIsOpen) {
  const int receiver = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  sockaddr_un address{.sun_family = AF_UNIX};
  socklen_t length = sizeof address;
  // Without a name, the kernel chooses an abstract one.
  ASSERT_EQ(::bind(receiver, reinterpret_cast<sockaddr*>(&address), sizeof address.sun_family), 0);
  ASSERT_EQ(::getsockname(receiver, reinterpret_cast<sockaddr*>(&address), &length), 0);
  std::string name(address.sun_path, length - offsetof(sockaddr_un, sun_path));
  name.front() = '@';

  EXPECT_TRUE(DatagramSender(name).send("READY=1"));
  std::array<char, 16> received{};
  EXPECT_EQ(::recv(receiver, received.data(), received.size(), 0), 7);
  EXPECT_STREQ(received.data(), "READY=1");
  ::close(receiver);
  EXPECT_FALSE(DatagramSender(name).send("READY=1"));
  EXPECT_FALSE(DatagramSender("").send("READY=1"));
  EXPECT_FALSE(DatagramSender(name + std::string(200, 'x')).send("READY=1"));
}

}  // namespace
}  // namespace tools::kvd
