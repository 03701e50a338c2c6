#include <gtest/gtest.h>
#include <zlib.h>

#include <vector>

#include "libkv/rpc/grpc/grpc_frame.h"
#include "libkv/rpc/grpc/grpc_headers.h"
#include "libkv/rpc/grpc/gzip.h"
#include "libkv/rpc/http2/keepalive.h"
#include "libkv/rpc/http2/send_queue.h"
#include "libkv/rpc/loop/timers.h"
#include "libkv/rpc/rate_limiter.h"
#include "libkv/rpc/server/server_connection.h"
#include "libkv/rpc/server/server_worker.h"
#include "tests/support/heap.h"

namespace kv::rpc {
namespace {

using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::nanoseconds;
using std::chrono::seconds;

TEST(Timeout, ReadsEveryUnit) {
  EXPECT_EQ(parse_timeout("2H"), nanoseconds(hours(2)));
  EXPECT_EQ(parse_timeout("3M"), nanoseconds(seconds(180)));
  EXPECT_EQ(parse_timeout("5S"), nanoseconds(seconds(5)));
  EXPECT_EQ(parse_timeout("00000007m"), nanoseconds(milliseconds(7)));
  EXPECT_EQ(parse_timeout("8u"), nanoseconds(8000));
  EXPECT_EQ(parse_timeout("0n"), nanoseconds(0));
  EXPECT_EQ(parse_timeout("99999999H"), nanoseconds(kTimeoutMax));
}

TEST(Timeout, RefusesMalformedValues) {
  for (const char* text : {"", "S", "5", "5s", "-5S", "+5S", " 5S", "5 S", "123456789S", "5.0S", "5SS"}) {
    EXPECT_FALSE(parse_timeout(text)) << text;
  }
}

TEST(Timeout, IsFormattedWithAtMostEightDigits) {
  EXPECT_EQ(format_timeout(milliseconds(-1)), "0m");
  EXPECT_EQ(format_timeout(milliseconds(99999999)), "99999999m");
  EXPECT_EQ(format_timeout(milliseconds(100000001)), "100001S");
  EXPECT_TRUE(parse_timeout(format_timeout(milliseconds::max())));
}

TEST(Percent, EncodesBytesThatHeadersCannotContain) {
  EXPECT_EQ(percent_encode("plain text"), "plain text");
  EXPECT_EQ(percent_encode("100%\nä\x7f"), "100%25%0A%C3%A4%7F");
  EXPECT_EQ(percent_decode("100%25%0a%C3%A4%7F"), "100%\nä\x7f");
  EXPECT_EQ(percent_decode("%"), "%");
  EXPECT_EQ(percent_decode("%2"), "%2");
  EXPECT_EQ(percent_decode("%zz%41"), "%zzA");
}

std::string framed(std::string_view message) {
  const auto prefix = frame_prefix(message.size());
  return std::string(prefix.data(), prefix.size()).append(message);
}

TEST(FrameReader, ReadsMessagesFromInputsOfAnySize) {
  const std::vector<std::string> messages{"", "a", std::string(300, 'b'), "", "cc"};
  std::string stream;
  for (const auto& message : messages) stream += framed(message);
  for (std::size_t piece = 1; piece <= stream.size(); ++piece) {
    FrameReader reader(1000);
    std::vector<std::string> found;
    for (std::size_t at = 0; at < stream.size(); at += piece) {
      std::string_view input = std::string_view(stream).substr(at, piece);
      while (true) {
        const auto frame = reader.next(input);
        if (frame.kind != FrameReader::Kind::kMessage) break;
        found.push_back(reader.take(frame));
      }
      EXPECT_TRUE(input.empty());
    }
    EXPECT_EQ(found, messages) << piece;
    EXPECT_TRUE(reader.at_boundary());
  }
}

TEST(FrameReader, FreesAMessageThatHasArrivedInPieces) {
  const std::string stream = framed(std::string(1U << 20U, 'x'));
  FrameReader reader(stream.size());
  const std::size_t before = raft::testing::heap_bytes();
  std::string_view first = std::string_view(stream).substr(0, 100);
  std::string_view rest = std::string_view(stream).substr(100);
  EXPECT_EQ(reader.next(first).kind, FrameReader::Kind::kNeedMore);
  EXPECT_EQ(reader.next(rest).kind, FrameReader::Kind::kMessage);
  EXPECT_EQ(reader.next(rest).kind, FrameReader::Kind::kNeedMore);
  EXPECT_LT(raft::testing::heap_bytes(), before + stream.size() / 2);
}

TEST(FrameReader, RefusesInvalidPrefixes) {
  FrameReader reader(10);
  std::string_view large("\0\0\0\0\x0bxxxx", 9);
  EXPECT_EQ(reader.next(large).kind, FrameReader::Kind::kTooLarge);
  FrameReader flags(10);
  std::string_view flag("\x02\0\0\0\0", 5);
  EXPECT_EQ(flags.next(flag).kind, FrameReader::Kind::kBadFlag);
}

/// Compresses a message like a gRPC client.
std::string gzip(std::string bytes) {
  z_stream stream{};
  EXPECT_EQ(deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, MAX_WBITS + 16, 8, Z_DEFAULT_STRATEGY), Z_OK);
  std::string out(deflateBound(&stream, bytes.size()), '\0');
  stream.next_in = reinterpret_cast<Bytef*>(bytes.data());
  stream.avail_in = static_cast<uInt>(bytes.size());
  stream.next_out = reinterpret_cast<Bytef*>(out.data());
  stream.avail_out = static_cast<uInt>(out.size());
  EXPECT_EQ(deflate(&stream, Z_FINISH), Z_STREAM_END);
  out.resize(stream.total_out);
  deflateEnd(&stream);
  return out;
}

TEST(Gzip, DecompressesUpToTheLimit) {
  const std::string text(100000, 'z');
  const std::string packed = gzip(text);
  EXPECT_EQ(gunzip(packed, 100000), text);
  EXPECT_EQ(gunzip(packed, 99999), std::unexpected(GunzipError::kTooLarge));
  EXPECT_EQ(gunzip(packed.substr(0, packed.size() - 1), 100000), std::unexpected(GunzipError::kBroken));
  EXPECT_EQ(gunzip(packed + "x", 100000), std::unexpected(GunzipError::kBroken));
  EXPECT_EQ(gunzip("not gzip", 100), std::unexpected(GunzipError::kBroken));
  EXPECT_EQ(gunzip("", 100), std::unexpected(GunzipError::kBroken));
  EXPECT_EQ(gunzip(gzip(""), 0), std::string());
}

TEST(SendQueue, ReturnsPiecesOfAnySize) {
  std::string whole;
  for (std::size_t piece = 1; piece < 40; ++piece) {
    SendQueue queue;
    queue.push_message("first");
    queue.push_message("");
    queue.push_raw("raw");
    queue.push_message(std::string(20, 's'));
    const auto part = std::make_shared<const std::string>("shared");
    queue.push_message(std::vector{part, std::make_shared<const std::string>(","), part});
    whole = framed("first") + framed("") + "raw" + framed(std::string(20, 's')) + framed("shared,shared");
    std::string out;
    EXPECT_EQ(queue.size(), whole.size());
    while (queue.size() > 0) queue.take(std::min(piece, queue.size()), out);
    EXPECT_EQ(out, whole) << piece;
    EXPECT_EQ(part.use_count(), 1);
  }
}

TEST(SendQueue, ReleasesSentDataWithoutBeingEmpty) {
  SendQueue queue;
  std::string out;
  queue.push_raw("ab");
  for (int i = 0; i < 1000; ++i) {
    queue.push_raw("ab");
    queue.take(2, out);
  }
  EXPECT_EQ(queue.size(), 2U);
  EXPECT_EQ(out.size(), 2000U);
}

TEST(Timers, OnlyFiresExpiredTimers) {
  Timers timers;
  const auto start = Timers::Clock::now();
  std::vector<int> fired;
  CallbackTimer soon([&] { fired.push_back(1); });
  CallbackTimer later([&] { fired.push_back(2); });
  CallbackTimer never([&] { fired.push_back(3); });
  EXPECT_FALSE(timers.next_wake());
  timers.arm(soon, start + milliseconds(10));
  timers.arm(later, start + seconds(4));
  timers.arm(never, start + milliseconds(10));
  never.disarm();
  timers.expire(start + milliseconds(9));
  EXPECT_TRUE(fired.empty());
  ASSERT_TRUE(timers.next_wake());
  EXPECT_LE(*timers.next_wake(), start + milliseconds(10) + Timers::Ticks(1));
  timers.expire(start + milliseconds(14));
  EXPECT_EQ(fired, std::vector<int>{1});
  timers.expire(start + seconds(60));
  EXPECT_EQ(fired, (std::vector<int>{1, 2}));
  EXPECT_FALSE(timers.next_wake());
}

TEST(Timers, LetsTimersRearmThemselvesAndDisarmOthers) {
  Timers timers;
  const auto start = Timers::Clock::now();
  int fired = 0;
  CallbackTimer other([&] { ADD_FAILURE(); });
  CallbackTimer self([&] {
    ++fired;
    other.disarm();
    timers.arm(self, start + seconds(fired == 1 ? 1 : 100));
  });
  timers.arm(self, start + milliseconds(5));
  timers.arm(other, start + milliseconds(5));
  timers.expire(start + milliseconds(20));
  EXPECT_EQ(fired, 1);
  EXPECT_TRUE(self.armed());
  timers.expire(start + seconds(2));
  EXPECT_EQ(fired, 2);
}

TEST(Timers, ATimerThatIsArmedForThePastWaitsForTheNextTick) {
  Timers timers;
  const auto start = Timers::Clock::now();
  int fired = 0;
  CallbackTimer self([&] {
    ++fired;
    timers.arm(self, start);
  });
  timers.arm(self, start);
  timers.expire(start);
  EXPECT_EQ(fired, 1);
  EXPECT_GT(timers.next_wake(), start);
}

TEST(PingGuard, RefusesOnlyFloods) {
  auto now = PingGuard::Clock::time_point(hours(1));
  PingGuard guard(seconds(5));
  for (int i = 0; i < 10000; ++i) ASSERT_TRUE(guard.allow(now += milliseconds(10)));
  int allowed = 0;
  while (allowed < 10000 && guard.allow(now)) ++allowed;
  EXPECT_NEAR(allowed, kPingBurst, 1);
  guard.on_response_sent();
  EXPECT_TRUE(guard.allow(now));
  EXPECT_FALSE(guard.allow(now));
}

TEST(PingGuard, AllowsTheConfiguredInterval) {
  auto now = PingGuard::Clock::time_point(hours(1));
  PingGuard guard(milliseconds(1));
  for (int i = 0; i < 10000; ++i) ASSERT_TRUE(guard.allow(now += milliseconds(1)));
}

TEST(Keepalive, PingsSilentPeersAndDisconnectsUnresponsiveOnes) {
  const Keepalive::Clock::time_point start{};
  Keepalive keepalive(seconds(10), seconds(3), start);
  EXPECT_EQ(keepalive.check(start).action, Keepalive::Action::kWait);
  EXPECT_EQ(keepalive.check(start + seconds(10)).action, Keepalive::Action::kPing);
  EXPECT_EQ(keepalive.check(start + seconds(12)).action, Keepalive::Action::kWait);
  keepalive.on_data_received(start + seconds(12));
  EXPECT_EQ(keepalive.check(start + seconds(13)).action, Keepalive::Action::kWait);
  EXPECT_EQ(keepalive.check(start + seconds(22)).action, Keepalive::Action::kPing);
  EXPECT_EQ(keepalive.check(start + seconds(25)).action, Keepalive::Action::kDrop);
}

TEST(RateLimiter, AllowsABurstAndThenALimitedRate) {
  const RateLimiter::Clock::time_point start{};
  RateLimiter guard(3, 1);
  EXPECT_TRUE(guard.allow(start));
  EXPECT_TRUE(guard.allow(start));
  EXPECT_TRUE(guard.allow(start));
  EXPECT_FALSE(guard.allow(start));
  EXPECT_TRUE(guard.allow(start + seconds(1)));
  EXPECT_FALSE(guard.allow(start + seconds(1)));
}

TEST(Registry, ErrorsContainTheUnknownName) {
  Registry registry;
  registry.add({"/a.B/C", [](const CallPtr&, std::string_view) {}, {}});
  EXPECT_NE(registry.find("/a.B/C"), nullptr);
  EXPECT_EQ(registry.find("/a.B/D"), nullptr);
  EXPECT_EQ(registry.unimplemented_status("/a.B/D").message, "unknown method D for service a.B");
  EXPECT_EQ(registry.unimplemented_status("/x/D").message, "unknown service x");
  EXPECT_EQ(registry.unimplemented_status("nothing").message, "malformed method name: \"nothing\"");
}

TEST(ClientStatus, MapsHttpErrorsToStatusCodes) {
  EXPECT_EQ(status_of_http("503"), (Status{Code::kUnavailable,
                                           "unexpected HTTP status code received from server: 503 (Service "
                                           "Unavailable)"}));
  EXPECT_EQ(status_of_http("404").code, Code::kUnimplemented);
  EXPECT_EQ(status_of_http("nonsense").code, Code::kUnknown);
  EXPECT_EQ(status_of_reset(8).code, Code::kCancelled);
  EXPECT_EQ(status_of_reset(7).code, Code::kUnavailable);
  EXPECT_EQ(parse_code("14"), Code::kUnavailable);
  EXPECT_EQ(parse_code("17"), Code::kUnknown);
  EXPECT_EQ(parse_code("x"), Code::kUnknown);
}

TEST(WriteSize, FollowsTheRateOfTheLink) {
  WriteSize size;
  auto now = WriteSize::Clock::time_point(hours(1000));
  const auto after_a_second_at = [&](std::size_t bytes_per_second) {
    for (int step = 0; step < 1000; ++step) {
      static_cast<void>(size.at(now += milliseconds(1)));
      size.add(bytes_per_second / 1000);
    }
    return size.at(now);
  };
  EXPECT_EQ(size.at(now), WriteSize::kBytesMin);
  EXPECT_EQ(after_a_second_at(100'000'000), kWriteBytesMax);
  EXPECT_EQ(after_a_second_at(12'500'000), 64U << 10U);
  EXPECT_EQ(after_a_second_at(1'250'000), WriteSize::kBytesMin);
  EXPECT_EQ(after_a_second_at(100'000'000), kWriteBytesMax);
  EXPECT_EQ(size.at(now + hours(1)), WriteSize::kBytesMin);
}

TEST(Code, HasTheNamesOfGrpc) {
  EXPECT_EQ(name(Code::kOk), "OK");
  EXPECT_EQ(name(Code::kCancelled), "Canceled");
  EXPECT_EQ(name(Code::kDeadlineExceeded), "DeadlineExceeded");
}

}  // namespace
}  // namespace kv::rpc
