#include "libraft/net/codec.h"

#include <gtest/gtest.h>

#include <limits>

#include "libraft/base/bytes.h"
#include "libraft/base/random.h"
#include "tests/unit/net/sample_messages.h"

namespace raft {
namespace {

std::string encoded(const Message& message) {
  std::string bytes;
  encode(message, bytes);
  return bytes;
}

Result<std::vector<Message>> decoded(std::string_view bytes) {
  std::vector<Message> messages;
  RETURN_IF_ERROR(decode_messages(bytes, messages));
  return messages;
}

/// Returns the beginning of an encoded AppendEntries, up to the number of entries.
std::string append_head(std::uint64_t previous_index) {
  std::string bytes;
  ByteWriter to(bytes);
  to.u8(3);
  to.u64(1);
  to.u64(previous_index);
  to.u64(1);
  to.u64(0);
  to.u64(0);
  return bytes;
}

TEST(Codec, DecodesEveryMessageAsItWasEncoded) {
  for (const Message& message : sample_messages()) {
    const auto back = decoded(encoded(message));
    ASSERT_TRUE(back) << dump(message) << "\n" << back.error().text();
    ASSERT_EQ(back->size(), 1U);
    EXPECT_EQ(dump(back->front()), dump(message));
  }
}

TEST(Codec, DecodesManyMessagesInOrder) {
  std::string bytes;
  for (const Message& message : sample_messages()) encode(message, bytes);
  const auto back = decoded(bytes);
  ASSERT_TRUE(back);
  ASSERT_EQ(back->size(), sample_messages().size());
  for (std::size_t i = 0; i < back->size(); ++i) EXPECT_EQ(dump((*back)[i]), dump(sample_messages()[i]));
}

TEST(Codec, ComputesTheEncodedSize) {
  for (const Message& message : sample_messages()) {
    EXPECT_EQ(encoded_size(message), encoded(message).size()) << dump(message);
  }
}

TEST(Codec, LeavesOutWhatVersion5Lacks) {
  const auto expect_same = [](auto message) {
    const std::string without = encoded(message);
    message.stored = {{NodeId(1), {Index(2), Term(3)}}};
    if constexpr (requires { message.is_sole_voter; }) message.is_sole_voter = true;
    std::string bytes;
    encode(message, bytes, 5);
    EXPECT_EQ(bytes, without);
    EXPECT_NE(encoded(message), without);
  };
  expect_same(RequestVote{.term = Term(4)});
  expect_same(VoteReply{.term = Term(4)});
  expect_same(AppendEntries{.term = Term(4)});
}

TEST(Codec, AppendsToTheBuffer) {
  std::string bytes = "head";
  encode(TimeoutNow{Term(1)}, bytes);
  EXPECT_TRUE(bytes.starts_with("head"));
  EXPECT_EQ(bytes.size(), 4 + encoded_size(TimeoutNow{Term(1)}));
}

TEST(Codec, RefusesTruncatedMessages) {
  for (const Message& message : sample_messages()) {
    const std::string bytes = encoded(message);
    const std::size_t step = bytes.size() > 4096 ? 997 : 1;
    for (std::size_t length = 1; length < bytes.size(); length += step) {
      const auto back = decoded(std::string_view(bytes).substr(0, length));
      ASSERT_FALSE(back) << length << " bytes of " << dump(message);
      EXPECT_EQ(back.error().code, ErrorCode::kCorruption);
    }
  }
}

TEST(Codec, KeepsTheValidMessagesBeforeAnInvalidOne) {
  std::string bytes = encoded(TimeoutNow{Term(1)}) + encoded(TimeoutNow{Term(2)});
  bytes.pop_back();
  std::vector<Message> messages;
  const auto outcome = decode_messages(bytes, messages);
  ASSERT_FALSE(outcome);
  EXPECT_EQ(outcome.error().text(), "message at byte 9: the message is truncated");
  ASSERT_EQ(messages.size(), 1U);
  EXPECT_EQ(term_of(messages.front()), Term(1));
}

TEST(Codec, RefusesAnUnknownKind) {
  for (const std::uint8_t kind : {0, 11, 255}) {
    const auto back = decoded(std::string(1, static_cast<char>(kind)) + std::string(64, '\0'));
    ASSERT_FALSE(back);
    EXPECT_EQ(back.error().what, "unknown kind of message");
  }
}

TEST(Codec, RefusesUnknownFlags) {
  for (const Message& message : std::initializer_list<Message>{RequestVote{}, VoteReply{}, AppendReply{}}) {
    std::string bytes = encoded(message);
    bytes[9] = 4;
    const auto back = decoded(bytes);
    ASSERT_FALSE(back);
    EXPECT_EQ(back.error().what, "unknown flag");
  }
}

TEST(Codec, RefusesAnUnknownEntryType) {
  std::string bytes = append_head(1);
  ByteWriter to(bytes);
  to.varint(1);
  to.u64(1);
  to.u8(3);
  to.bytes("");
  const auto back = decoded(bytes);
  ASSERT_FALSE(back);
  EXPECT_EQ(back.error().what, "unknown entry type");
}

TEST(Codec, RefusesAnEntryWithAnInvalidTime) {
  for (const std::uint64_t time : {std::uint64_t{0}, kEntryTimeMax + 1}) {
    std::string bytes = append_head(1);
    ByteWriter to(bytes);
    to.varint(1);
    to.u64(1);
    to.u8(0x81);
    to.u64(time);
    to.bytes("");
    const auto back = decoded(bytes);
    ASSERT_FALSE(back);
    EXPECT_EQ(back.error().what, "the time of the entry is invalid");
  }
}

TEST(Codec, RefusesATermThatElectionsCannotReach) {
  EXPECT_TRUE(decoded(encoded(TimeoutNow{Term(kCountMax - 1)})));
  for (const std::uint64_t term : {kCountMax, std::numeric_limits<std::uint64_t>::max()}) {
    const auto back = decoded(encoded(TimeoutNow{Term(term)}));
    ASSERT_FALSE(back);
    EXPECT_EQ(back.error().what, "the term is higher than any that elections can reach");
  }
}

TEST(Codec, RefusesACountThatIsTooLargeForTheData) {
  for (const std::uint64_t count : {std::uint64_t{1}, std::uint64_t{7}, std::uint64_t{1} << 40,
                                    std::numeric_limits<std::uint64_t>::max()}) {
    std::string append = append_head(1);
    ByteWriter(append).varint(count);
    EXPECT_FALSE(decoded(append)) << count;
    std::string forward = "\x06" + std::string(8, '\0');
    ByteWriter(forward).varint(count);
    EXPECT_FALSE(decoded(forward)) << count;
  }
}

TEST(Codec, RefusesAPayloadThatIsLongerThanTheData) {
  std::string bytes = append_head(1);
  ByteWriter to(bytes);
  to.varint(1);
  to.u64(1);
  to.u8(1);
  to.varint(std::numeric_limits<std::uint64_t>::max());
  bytes += "short";
  EXPECT_FALSE(decoded(bytes));
}

TEST(Codec, RefusesEntriesBeyondTheLastIndex) {
  std::string bytes = append_head(std::numeric_limits<std::uint64_t>::max());
  ByteWriter to(bytes);
  to.varint(1);
  to.u64(1);
  to.u8(1);
  to.bytes("x");
  const auto back = decoded(bytes);
  ASSERT_FALSE(back);
  EXPECT_EQ(back.error().what, "entries beyond the last index");
}

TEST(Codec, AcceptsTheLargestPayloadAndNoLargerOne) {
  for (const bool too_large : {false, true}) {
    AppendEntries append{.term = Term(1), .previous = {Index(1), Term(1)}};
    append.entries = entries_from(2, 1, {std::string(kPayloadBytesMax + (too_large ? 1 : 0), 'L')});
    const std::string bytes = encoded(append);
    EXPECT_LE(bytes.size(), kMessageBytesMax);
    EXPECT_EQ(decoded(bytes).has_value(), !too_large);
  }
}

TEST(Codec, EmptyPayloadsOfEntriesAreNullAndOfProposalsAreNot) {
  AppendEntries append{.term = Term(1), .previous = {Index(1), Term(1)}};
  append.entries = entries_from(2, 1, {""});
  append.entries.front().payload = shared("");
  EXPECT_EQ(std::get<AppendEntries>(decoded(encoded(append))->front()).entries.front().payload, nullptr);
  const auto forward = decoded(encoded(ForwardProposals{Term(1), {nullptr}}));
  EXPECT_NE(std::get<ForwardProposals>(forward->front()).payloads.front(), nullptr);
}

TEST(Codec, SurvivesRandomBytes) {
  Random random(20260101);
  for (int round = 0; round < 20000; ++round) {
    std::string bytes(1 + random.below(200), '\0');
    for (char& byte : bytes) byte = static_cast<char>(random.next());
    bytes[0] = static_cast<char>(1 + random.below(8));
    std::vector<Message> messages;
    static_cast<void>(decode_messages(bytes, messages));
    for (const Message& message : messages) EXPECT_LE(encoded_size(message), bytes.size());
  }
}

TEST(Codec, SurvivesFlippedBits) {
  Random random(7);
  for (const Message& message : sample_messages()) {
    const std::string good = encoded(message);
    for (int round = 0; round < 500; ++round) {
      std::string bytes = good;
      const std::size_t bit = random.below(std::min<std::size_t>(bytes.size(), 200) * 8);
      bytes[bit / 8] = static_cast<char>(bytes[bit / 8] ^ (1 << (bit % 8)));
      static_cast<void>(decoded(bytes));
    }
  }
}

}  // namespace
}  // namespace raft
