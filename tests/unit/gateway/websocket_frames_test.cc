#include "libkv/gateway/websocket_frames.h"

#include <gtest/gtest.h>

#include <array>
#include <random>
#include <string>
#include <vector>

#include "tests/unit/gateway/client_frames.h"

namespace kv::gateway::test {
namespace {

using namespace std::string_literals;

ClientInput read_frames(std::string_view bytes) {
  return FrameReader().read(bytes);
}

TEST(WebSocketFrames, ReadsTheMaskedExampleOfTheRfc) {
  const ClientInput input = read_frames("\x81\x85\x37\xfa\x21\x3d\x7f\x9f\x4d\x51\x58");
  EXPECT_EQ(input.text, "Hello\n");
  EXPECT_FALSE(input.close);
}

TEST(WebSocketFrames, ControlFramesMayComeBetweenFragments) {
  const ClientInput input =
      read_frames(client_frame(kFirstFragment, "a") + client_frame(kPing, "1") + client_frame(kPong, "2") +
                  client_frame(kMiddleFragment, "") + client_frame(kPing, "") +
                  client_frame(kLastFragment, "b") + client_frame(kWholeBinary, "c"));
  EXPECT_EQ(input.text, "ab\nc\n");
  EXPECT_EQ(input.pings, (std::vector<std::string>{"1", ""}));
  EXPECT_FALSE(input.close);
}

TEST(WebSocketFrames, PayloadIsPassedOnBeforeItsFrameIsComplete) {
  FrameReader reader;
  EXPECT_EQ(reader.read("\x81\xff\x7f\xff\xff\xff\xff\xff\xff\xff\0\0\0\0one"s).text, "one");
  EXPECT_EQ(reader.read("two").text, "two");
}

TEST(WebSocketFrames, ACloseFrameIsAnsweredWithItsCodeAndEndsTheInput) {
  EXPECT_EQ(read_frames(client_frame(kClose, "")).close, CloseCode::kNone);
  for (const unsigned code : {1000U, 1003U, 1007U, 1014U, 3000U, 4999U}) {
    FrameReader reader;
    const ClientInput input = reader.read(client_frame(kWholeText, "a") + client_close(code, "bye") +
                                          client_frame(kWholeText, "b"));
    EXPECT_EQ(input.text, "a\n");
    EXPECT_EQ(input.close, static_cast<CloseCode>(code));
    const ClientInput later = reader.read(client_frame(kWholeText, "c") + client_close(code));
    EXPECT_EQ(later.text, "");
    EXPECT_FALSE(later.close);
  }
}

TEST(WebSocketFrames, ViolationsOfTheProtocolEndTheInput) {
  const std::vector<std::pair<std::string, std::string>> violations{
      {"no mask", "\x81\x01x"},
      {"reserved bit", client_frame(0xC1, "x")},
      {"unknown data opcode", client_frame(0x83, "x")},
      {"unknown control opcode", client_frame(0x8B, "x")},
      {"continuation without a beginning", client_frame(kLastFragment, "x")},
      {"message within a message", client_frame(kFirstFragment, "") + client_frame(kWholeText, "x")},
      {"fragmented ping", client_frame(0x09, "x")},
      {"long ping", client_frame(kPing, std::string(kControlPayloadBytesMax + 1, 'x'))},
      {"size with the highest bit", "\x81\xff\x80\0\0\0\0\0\0\0mask"s},
      {"half a close code", client_frame(kClose, "x")},
      {"close code below the range", client_close(999)},
      {"close code that is never sent", client_close(1005)},
      {"close code above the range", client_close(5000)},
      {"close reason that is not UTF-8", client_close(1000, "\xff")},
  };
  for (const auto& [name, bytes] : violations) {
    const ClientInput input = read_frames(bytes + client_frame(kPing, "later"));
    EXPECT_EQ(input.close, CloseCode::kProtocolError) << name;
    EXPECT_EQ(input.text, "") << name;
    EXPECT_TRUE(input.pings.empty()) << name;
  }
}

TEST(WebSocketFrames, ATextMessageMustBeUtf8AcrossItsFragments) {
  const auto close_of = [](const std::string& text, std::size_t at) {
    return read_frames(client_frame(kFirstFragment, text.substr(0, at)) + client_frame(kPing, "\xff") +
                       client_frame(kLastFragment, text.substr(at)))
        .close;
  };
  const std::string valid = "\xc3\xa4\xe0\xa0\x80\xed\x9f\xbf\xf0\x90\x80\x80\xf4\x8f\xbf\xbf";
  for (std::size_t at = 0; at <= valid.size(); ++at) EXPECT_FALSE(close_of(valid, at)) << at;
  for (const char* const invalid : {"\x80", "\xc3", "\xc3x", "\xc0\x80", "\xed\xa0\x80", "\xf4\x90\x80\x80"})
    EXPECT_EQ(close_of(invalid, 1), CloseCode::kInvalidText) << invalid;
}

TEST(WebSocketFrames, RandomMessagesSurviveAnyFragmentationAndAnyPieces) {
  constexpr std::array<std::size_t, 8> kSizes{0, 1, 7, 125, 126, 127, 65535, 65536};
  for (unsigned seed = 0; seed < 30; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937 random(seed);
    const auto random_bytes = [&random](std::size_t size) {
      std::string bytes(size, '\0');
      for (char& byte : bytes) byte = static_cast<char>(random());
      return bytes;
    };
    ClientInput sent;
    std::string bytes;
    bool is_first = true;
    for (int frame = 0; frame < 12; ++frame) {
      if (random() % 3 == 0) {
        sent.pings.push_back(random_bytes(random() % (kControlPayloadBytesMax + 1)));
        bytes += client_frame(kPing, sent.pings.back(), random_bytes(4));
      }
      const bool is_last = random() % 2 == 0;
      const auto start = static_cast<std::uint8_t>((is_first ? 2U : 0U) | (is_last ? 0x80U : 0U));
      const std::string payload = random_bytes(kSizes[random() % kSizes.size()]);
      bytes += client_frame(start, payload, random_bytes(4));
      sent.text.append(payload).append(is_last ? "\n" : "");
      is_first = is_last;
    }

    FrameReader reader;
    ClientInput received;
    for (std::string_view rest = bytes; !rest.empty();) {
      const std::size_t size_max = random() % 16 == 0 ? 20000 : 8;
      const std::string_view piece = rest.substr(0, random() % size_max);
      rest.remove_prefix(piece.size());
      const ClientInput input = reader.read(piece);
      ASSERT_FALSE(input.close);
      received.text += input.text;
      received.pings.insert(received.pings.end(), input.pings.begin(), input.pings.end());
    }
    ASSERT_TRUE(received.text == sent.text);
    ASSERT_EQ(received.pings, sent.pings);
  }
}

TEST(WebSocketFrames, EachLineThatIsNotEmptyBecomesAMessage) {
  EXPECT_EQ(FrameWriter().write("one\n\nx\n"), "\x81\x03one\x81\x01x");
  EXPECT_EQ(FrameWriter().write("\n"), "");
}

TEST(WebSocketFrames, ALineInPiecesBecomesFragments) {
  FrameWriter writer;
  EXPECT_EQ(writer.write("x"), "\x01\x01x");
  EXPECT_EQ(writer.write(""), "");
  EXPECT_EQ(writer.write("y"), "\x00\x01y"s);
  EXPECT_EQ(writer.write("z\nw"), "\x80\x01z\x01\x01w");
  EXPECT_EQ(writer.write("\n"), "\x80\x00"s);
}

TEST(WebSocketFrames, AnAnnouncedLineBecomesOneFrame) {
  FrameWriter writer;
  EXPECT_EQ(writer.announce(4), "\x81\x03");
  EXPECT_EQ(writer.write("xy"), "xy");
  EXPECT_EQ(writer.write(""), "");
  EXPECT_TRUE(writer.is_in_frame());
  EXPECT_EQ(writer.write("z\n"), "z");
  EXPECT_FALSE(writer.is_in_frame());
  EXPECT_EQ(writer.write("w\n"), "\x81\x01w");
}

TEST(WebSocketFrames, SizesAreWrittenInTheShortestForm) {
  const auto header = [](std::size_t size) {
    const std::string frame = FrameWriter().write(std::string(size, 'x') + '\n');
    return frame.substr(0, frame.size() - size);
  };
  EXPECT_EQ(header(125), "\x81\x7d");
  EXPECT_EQ(header(126), "\x81\x7e\x00\x7e"s);
  EXPECT_EQ(header(65535), "\x81\x7e\xff\xff");
  EXPECT_EQ(header(65536), "\x81\x7f\0\0\0\0\0\x01\0\0"s);
}

TEST(WebSocketFrames, WritesControlFrames) {
  EXPECT_EQ(pong_frame("hi"), "\x8a\x02hi");
  EXPECT_EQ(close_frame(CloseCode::kNormal), "\x88\x02\x03\xe8");
  EXPECT_EQ(close_frame(CloseCode::kNone), "\x88\x00"s);
}

}  // namespace
}  // namespace kv::gateway::test
