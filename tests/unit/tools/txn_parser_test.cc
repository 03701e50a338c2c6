#include "tools/kvctl/keys/txn_parser.h"

#include <gtest/gtest.h>

#include <random>
#include <sstream>

namespace tools::kvctl {
namespace {

using etcdserverpb::Compare;

std::string error_of(std::string_view line) {
  const auto compare = parse_compare(line);
  if (compare) return "none";
  EXPECT_EQ(compare.error().exit, kExitData);
  return compare.error().text;
}

TEST(TxnParser, ReadsEveryTarget) {
  const auto version = parse_compare(R"(version("k") > "0")");
  ASSERT_TRUE(version);
  EXPECT_EQ(version->target(), Compare::VERSION);
  EXPECT_EQ(version->result(), Compare::GREATER);
  EXPECT_EQ(version->key(), "k");
  EXPECT_EQ(version->version(), 0);
  EXPECT_EQ(parse_compare(R"(c("k") = "7")")->create_revision(), 7);
  EXPECT_EQ(parse_compare(R"(mod("k") < "-1")")->mod_revision(), -1);
  EXPECT_EQ(parse_compare(R"(val("k") != "a b\n")")->value(), "a b\n");
  EXPECT_EQ(parse_compare(R"(val("k") != "x")")->result(), Compare::NOT_EQUAL);
  EXPECT_EQ(parse_compare(R"(lease("k") = "1f")")->lease(), 31);
}

TEST(TxnParser, AcceptsBlanksAndUnquotedNumbers) {
  const auto compare = parse_compare("  ver( \"k\\x00\" )<3 ");
  ASSERT_TRUE(compare) << compare.error().text;
  EXPECT_EQ(compare->key(), std::string("k\0", 2));
  EXPECT_EQ(compare->version(), 3);
}

TEST(TxnParser, ReportsInvalidComparisons) {
  EXPECT_EQ(error_of(R"(foo("a") > "0")"), R"(malformed comparison: foo("a") > "0" (unknown target foo))");
  EXPECT_EQ(error_of(R"(mod(a) > "0")"),
            R"(malformed comparison: mod(a) > "0" (the key must be in double quotes))");
  EXPECT_EQ(error_of(R"(mod("a") ~ "0")"),
            R"(malformed comparison: mod("a") ~ "0" (the operator must be one of = != < >))");
  EXPECT_EQ(error_of(R"(mod("a") >= "0")"), R"(malformed comparison: mod("a") >= "0" (not a value for mod))");
  EXPECT_EQ(error_of(R"(mod("a") > "x")"), R"(malformed comparison: mod("a") > "x" (not a value for mod))");
  EXPECT_EQ(error_of(R"(mod("a") > "1" x)"),
            R"(malformed comparison: mod("a") > "1" x (not a value for mod))");
  EXPECT_EQ(error_of("nothing"), "malformed comparison: nothing (a blank line ends the comparisons)");
}

TEST(TxnParser, SplitsWordsLikeAShell) {
  EXPECT_EQ(split_words(R"(put  "sp ace" 'si "ngle' plain "" a"b)").value(),
            (std::vector<std::string>{"put", "sp ace", "si \"ngle", "plain", "", "a\"b"}));
  EXPECT_FALSE(split_words("get 'open"));
  EXPECT_FALSE(split_words("get \"open"));
}

TEST(TxnParser, NoBreakSpacesAreRefusedOutsideOfQuotes) {
  const std::vector<std::string> words{"put", "k", "a\u00a0b"};
  EXPECT_EQ(split_words("put k \"a\u00a0b\"").value(), words);
  EXPECT_EQ(split_words("put k 'a\u00a0b'").value(), words);
  for (const char* const line : {"del a\u00a0b", "del a\u00a0", "\u00a0", "put\u202fk v"})
    EXPECT_TRUE(split_words(line).error().text.starts_with("a word contains a no-break space")) << line;
  for (const char* const line :
       {"val(\"k\")\u00a0= \"v\"", "val(\"k\") =\u00a0\"v\"", "val(\"k\") = v\u00a0"})
    EXPECT_TRUE(parse_compare(line).error().text.contains("no-break space")) << line;
  EXPECT_EQ(parse_compare("val(\"k\") = \"\u00a0\"").value().value(), "\u00a0");
}

TEST(TxnParser, OperationsAcceptTheirOptions) {
  const auto get = parse_operation("get a --prefix --limit 3 --order DESCEND");
  ASSERT_TRUE(get);
  EXPECT_EQ(get->request_range().range_end(), "b");
  EXPECT_EQ(get->request_range().limit(), 3);
  EXPECT_EQ(get->request_range().sort_order(), etcdserverpb::RangeRequest::DESCEND);
  const auto put = parse_operation("put k \"v\\x01 w\" --lease 1f --prev-kv");
  ASSERT_TRUE(put);
  EXPECT_EQ(put->request_put().value(), "v\x01 w");
  EXPECT_EQ(put->request_put().lease(), 31);
  EXPECT_TRUE(put->request_put().prev_kv());
  EXPECT_EQ(parse_operation("put --literal k @file")->request_put().value(), "@file");
  EXPECT_EQ(parse_operation("del --range a b")->request_delete_range().range_end(), "b");
}

TEST(TxnParser, ReportsInvalidOperations) {
  EXPECT_EQ(parse_operation("foo a").error().text,
            "invalid txn request: foo a: unknown request \"foo\"; must be get, put or del");
  EXPECT_EQ(parse_operation("put a").error().text, "invalid txn request: put a: put requires KEY and VALUE");
  EXPECT_EQ(parse_operation("get").error().text, "invalid txn request: get: KEY is missing");
  EXPECT_EQ(parse_operation("get a --foo").error().text,
            "invalid txn request: get a --foo: unknown option --foo");
}

TEST(TxnParser, ReadsAWholeTransaction) {
  std::istringstream in("ver(\"a\") = \"0\"\nmod(\"b\") > \"1\"\n\nput a 1\n\nget a\nget b\n\n");
  std::string prompts;
  const auto request = parse_transaction(in, [&prompts](std::string_view text) { prompts += text; });
  ASSERT_TRUE(request);
  EXPECT_EQ(request->compare_size(), 2);
  EXPECT_EQ(request->success_size(), 1);
  EXPECT_EQ(request->failure_size(), 2);
  EXPECT_EQ(prompts, "compares:success requests (get, put, del):failure requests (get, put, del):");
}

Outcome<etcdserverpb::TxnRequest> transaction_of(const std::string& text) {
  std::istringstream in(text);
  return parse_transaction(in, [](std::string_view) {});
}

TEST(TxnParser, NoBeginningOfATransactionIsAccepted) {
  const std::string whole = "ver(\"a\") = \"0\"\n\nput a 10\nput b 2\n\nget a\n\n";
  EXPECT_TRUE(transaction_of(whole));
  for (std::size_t size = 0; size < whole.size(); ++size)
    EXPECT_FALSE(transaction_of(whole.substr(0, size))) << size;
}

TEST(TxnParser, QuotedTextMaySpanLines) {
  constexpr std::string_view kAlphabet = "a \t\n\n\"'\\(=";
  for (unsigned seed = 0; seed < 300; ++seed) {
    std::mt19937 random(seed);
    std::string value;
    std::string quoted = "\"";
    for (auto left = random() % 12; left > 0; --left) {
      value += kAlphabet[random() % kAlphabet.size()];
      if (value.back() == '"' || value.back() == '\\') quoted += '\\';
      quoted += value.back();
    }
    quoted += '"';
    std::ostringstream text;
    text << "value(" << quoted << ")=" << quoted << "\n\nput it's " << quoted << "\n\nput 'k\n' ";
    text << (value.contains('\'') ? quoted : '\'' + value + '\'') << "\nget a\n\n";
    SCOPED_TRACE(testing::Message() << "seed " << seed << ": " << text.str());
    const auto request = transaction_of(text.str());
    ASSERT_TRUE(request) << request.error().text;
    ASSERT_EQ(request->failure_size(), 2);
    EXPECT_EQ(request->compare(0).key(), value);
    EXPECT_EQ(request->compare(0).value(), value);
    EXPECT_EQ(request->success(0).request_put().value(), value);
    EXPECT_EQ(request->failure(0).request_put().value(), value);
  }
}

TEST(TxnParser, AForgottenQuoteIsReportedWhereItOpens) {
  EXPECT_EQ(transaction_of("\nput a 'x\nput b y\n\n\n").error().text, "line 2: unbalanced quotes: put a 'x");
  EXPECT_TRUE(transaction_of("\nput a \"x\nput b \"y\"\n\n\n").error().text.starts_with("line 2: "));
}

TEST(TxnParser, AQuoteInsideAnOperandOpensNothing) {
  EXPECT_EQ(transaction_of("value(\"disk\") = 3.5\"\n\nget a\n\n\n").value().compare(0).value(), "3.5\"");
}

TEST(TxnParser, ErrorsContainTheLineNumber) {
  std::istringstream in("ver(\"a\") = \"0\"\n\nput a 1\nfoo\n");
  const auto request = parse_transaction(in, [](std::string_view) {});
  ASSERT_FALSE(request);
  EXPECT_EQ(request.error().text,
            "line 4: invalid txn request: foo: unknown request \"foo\"; must be get, put or del");
}

}  // namespace
}  // namespace tools::kvctl
