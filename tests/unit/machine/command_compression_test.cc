// Compressed values, from the command to the record and back.
#include <gtest/gtest.h>

#include <random>

#include "libkv/machine/command_version.h"
#include "libkv/mvcc/rows/compressed_value.h"
#include "libkv/mvcc/rows/record.h"
#include "tests/unit/machine/machine_fixture.h"

namespace kv {
namespace {

const std::string kObjectPrefix("k8s\0", 4);

std::string partly_random(std::size_t bytes, std::size_t random_bytes) {
  std::mt19937_64 random(bytes);
  std::string value(bytes, 'v');
  for (std::size_t i = 0; i < random_bytes; ++i) value[i] = static_cast<char>(random());
  return value;
}

std::string command_with(const std::string& value, std::uint32_t version = kCompressionVersion) {
  Operation operation = PutOp{.key = "key", .value = value};
  compress_values(operation, version);
  const SessionTag session{.session = {.opened_index = 5, .nonce = 6}, .sequence = 3, .acknowledged = 2};
  return encode_command(raft::NodeId(1), 2, operation, session, Principal{.user = "user", .revision = 3},
                        raft::Term(4));
}

TEST(CommandCompression, KeepsTheValueAndAQuarterOfTheSize) {
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937_64 random(seed);
    const std::size_t bytes = 1 + random() % (seed % 2 == 0 ? 2000 : 70000);
    const std::string value = partly_random(bytes, random() % bytes);
    const std::string plain = command_with(value, kBaseVersion);
    const std::string compressed = command_with(value);
    EXPECT_LE(compressed.size(), plain.size());
    EXPECT_GE(compressed.size(), plain.size() / 4);
    Command decoded = decode_command(compressed).value();
    std::get<PutOp>(decoded.operation).compressed.clear();
    EXPECT_TRUE(decoded == decode_command(plain).value());
  }
}

TEST(CommandCompression, ACommandDoesNotKeepTheMemoryOfItsPlainValue) {
  const std::string command = command_with(partly_random(60000, 0));
  EXPECT_LE(command.capacity(), 2 * command.size());
}

TEST(CommandCompression, IsOnlyUsedWhereItPays) {
  EXPECT_LT(command_with(partly_random(4096, 2048)).size(), 2300U);
  for (const auto& value : {partly_random(900, 0), partly_random(4096, 4000), partly_random(66000, 0)})
    EXPECT_EQ(command_with(value), command_with(value, kBaseVersion));
}

TEST(CommandCompression, NeedsItsCommandVersionAndIgnoresWhatTheCallerHasSet) {
  Operation operation = PutOp{.key = "key", .value = std::string(4000, 'v'), .compressed = "anything"};
  EXPECT_EQ(compress_values(operation, kCompressionVersion - 1), 0U);
  EXPECT_EQ(std::get<PutOp>(operation).compressed, "");
  EXPECT_EQ(compress_values(operation, kCompressionVersion), 3000U);
}

TEST(CommandCompression, UsesTheDictionaryFromCommandVersion8On) {
  const std::string value = kObjectPrefix + partly_random(3000, 500);
  for (const auto& [version, encoding] :
       {std::pair(6U, ValueEncoding::kPlain), std::pair(7U, ValueEncoding::kLz4),
        std::pair(8U, ValueEncoding::kDictionary)}) {
    const Command decoded = decode_command(command_with(value, version)).value();
    EXPECT_EQ(encoding_of(std::get<PutOp>(decoded.operation).compressed), encoding) << version;
    EXPECT_EQ(std::get<PutOp>(decoded.operation).value, value) << version;
  }
}

TEST(CommandCompression, ReportsExactlyHowMuchShorterTheCommandIs) {
  for (const std::size_t bytes : {1024U, 16383U, 16384U, 65535U, 65536U}) {
    Operation operation = PutOp{.key = "key", .value = std::string(bytes, 'v')};
    const std::size_t plain_bytes = encode_command(kSelf, 1, operation).size();
    const std::size_t saved = compress_values(operation, kCompressionVersion);
    EXPECT_EQ(encode_command(kSelf, 1, operation).size() + saved, plain_bytes) << bytes;
  }
}

TEST(CommandCompression, RejectsMissingAndTrailingBytes) {
  for (const std::size_t random_bytes : {0U, 600U}) {
    const std::string command = command_with(partly_random(1200, random_bytes));
    for (std::size_t size = 0; size < command.size(); ++size)
      EXPECT_FALSE(decode_command(command.substr(0, size))) << size;
    EXPECT_FALSE(decode_command(command + '\xff'));
  }
}

TEST(CommandCompression, RejectsAWrongSizeInACommandAndInARecord) {
  const auto is_accepted = [](const std::string& compressed) {
    std::string row;
    encode_record({2, 0}, {.key = "key", .value = {}, .compressed = compressed}, row);
    const auto command =
        decode_command(encode_command(kSelf, 1, PutOp{.key = "key", .compressed = compressed}));
    EXPECT_EQ(command.has_value(), decode_record({2, 0}, row).has_value());
    return command.has_value();
  };
  const std::string compressed = compress_value(partly_random(1200, 600), ValueEncoding::kLz4);
  ASSERT_TRUE(is_accepted(compressed));
  for (const int error : {-1, 1}) {
    std::string wrong = compressed;
    wrong[0] = static_cast<char>(wrong[0] + error);
    EXPECT_FALSE(is_accepted(wrong));
  }
  EXPECT_FALSE(is_accepted("\xff\xff\xff\xff\x7f" + compressed.substr(2)));
  EXPECT_FALSE(is_accepted(compressed + '\xff'));
}

/// Applies random commands with or without compression, and collects all that a client can see.
class CompressedState : public MachineTest {
 public:
  CompressedState(std::uint64_t seed, std::uint32_t version) : random_(seed), version_(version) {
    open();
    revision_of(RaiseVersionOp{.version = kSupportedVersion, .members = {}});
    for (int round = 0; round < 30; ++round) {
      apply_batch();
      if (round % 7 == 6) compact();
      if (round % 10 == 9) reopen();
      read();
    }
    const auto always = [] { return true; };
    EXPECT_TRUE(machine_->defragment(always));
    EXPECT_TRUE(machine_->verify(always));
    read();
  }
  void TestBody() override {}

  std::vector<KeyValue> seen;
  std::vector<std::uint64_t> numbers;
  std::size_t saved = 0;

 private:
  std::string key() { return "key" + std::to_string(random_() % 60); }

  void apply_batch() {
    std::vector<raft::Entry> entries;
    for (std::uint64_t i = 0; i < 8; ++i) {
      const std::size_t bytes = 500 + random_() % 5000;
      const std::string name = key();
      const bool keeps_value = random_() % 6 == 0;
      const PutOp put{.key = name,
                      .value = (i % 2 == 0 ? kObjectPrefix : "") + partly_random(bytes, random_() % bytes),
                      .ignore_value = keeps_value};
      Operation operation = TxnOp{.success = {txn_op({.success = {{put}}}), range_op(name)}};
      saved += compress_values(operation, version_);
      entries.push_back(next_entry(encode_command(kSelf, 1, operation)));
      entries.back().index = raft::Index(entries.back().index.value() + i);
      entries.back().time = 1000;
    }
    const auto applied = machine_->apply(entries);
    ASSERT_TRUE(applied);
    for (const AppliedCommand& one : *applied) {
      if (one.outcome.result)
        seen.push_back(as_range(std::get<TxnResult>(*one.outcome.result).responses[1]).kvs[0]);
    }
  }

  void compact() {
    revision_of(CompactOp{.revision = machine_->view().revision() - 5});
    while (machine_->compact_some().value()) continue;
  }

  void read() {
    const ReadView view = machine_->view();
    for (const RangeOp& op : {RangeOp{.key = "a", .range_end = "z"}, RangeOp{.key = key(), .range_end = ""}})
      std::ranges::copy(view.range(op).value().kvs, std::back_inserter(seen));
    const ChangesOp history{.from = std::max<std::int64_t>(view.compacted_revision(), 1),
                            .to = view.revision(),
                            .previous = true};
    const ChangesResult changes = view.changes(history).value();
    for (const Change& change : changes.changes) {
      seen.push_back(change.kv);
      if (change.previous) seen.push_back(*change.previous);
    }
    numbers.push_back(view.hash(0, [] { return false; }).value().value_or(HistoryHash{}).hash);
    numbers.push_back(machine_->bytes_in_use());
  }

  std::mt19937_64 random_;
  const std::uint32_t version_;
};

TEST(CommandCompression, ChangesNothingThatClientsSee) {
  for (std::uint64_t seed = 0; seed < 3; ++seed) {
    SCOPED_TRACE(seed);
    const CompressedState plain(seed, kBaseVersion);
    const CompressedState compressed(seed, kCompressionVersion);
    EXPECT_GT(compressed.saved, 100'000U);
    EXPECT_GT(plain.seen.size(), 1000U);
    EXPECT_TRUE(compressed.seen == plain.seen);
    EXPECT_EQ(compressed.numbers, plain.numbers);
    const CompressedState with_dictionary(seed, kSupportedVersion);
    EXPECT_GT(with_dictionary.saved, compressed.saved);
    EXPECT_TRUE(with_dictionary.seen == plain.seen);
    EXPECT_EQ(with_dictionary.numbers, plain.numbers);
  }
}

}  // namespace
}  // namespace kv
