// Requests, endpoints, lines of an import, and the requests of benchmarks.
#include "tools/kvctl/keys/requests.h"

#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <sstream>

#include "libkv/client/endpoint.h"
#include "tools/kvctl/bench/bench_plan.h"
#include "tools/kvctl/settings.h"
#include "tools/kvctl/transfer/import_line.h"

namespace tools::kvctl {
namespace {

using namespace std::string_literals;

ParsedOptions parse(std::span<const OptionSpec> options, const std::vector<std::string>& words) {
  const Environment nothing = [](const std::string&) { return std::nullopt; };
  auto parsed = parse_options({options, common_options()}, words, nothing);
  EXPECT_TRUE(parsed);
  return parsed.value_or(ParsedOptions());
}

Outcome<KeyRange> range_of(const std::vector<std::string>& words) {
  const ParsedOptions options = parse(kGetRequestOptions, words);
  return key_range(options, options.arguments());
}

TEST(KeyRange, APrefixEndsAfterItsLastKey) {
  EXPECT_EQ(prefix_range("a").range_end, "b");
  EXPECT_EQ(prefix_range("a\xff\xff").range_end, "b");
  EXPECT_EQ(prefix_range("a\x7f").range_end, "a\x80");
  EXPECT_EQ(prefix_range("\xff").range_end, "\0"s);
  EXPECT_EQ(prefix_range("").range_end, "\0"s);
}

TEST(KeyRange, AcceptsKeysInEveryEncoding) {
  EXPECT_EQ(range_of({"a"})->range_end, "");
  EXPECT_EQ(range_of({"a", "c"})->range_end, "c");
  EXPECT_EQ(range_of({"a", "--from-key"})->range_end, "\0"s);
  EXPECT_EQ(range_of({"61ff", "--key-hex"})->key, "a\xff");
  EXPECT_EQ(range_of({"YQ==", "Yw==", "--key-b64"})->range_end, "c");
}

TEST(KeyRange, AnEmptyPrefixMeansAllKeys) {
  for (const std::string option : {"--prefix", "--from-key"}) {
    const auto range = range_of({"", option});
    ASSERT_TRUE(range);
    EXPECT_EQ(range->key, "\0"s);
    EXPECT_TRUE(covers_all_keys(*range));
  }
  EXPECT_FALSE(covers_all_keys(*range_of({"a", "--from-key"})));
  EXPECT_FALSE(covers_all_keys(*range_of({""})));
}

TEST(KeyRange, RefusesContradictoryOptions) {
  EXPECT_EQ(range_of({"a", "--prefix", "--from-key"}).error().exit, kExitUsage);
  EXPECT_EQ(range_of({"a", "b", "--prefix"}).error().exit, kExitUsage);
  EXPECT_EQ(range_of({"6", "--key-hex"}).error().text, "invalid key \"6\": must be hexadecimal");
  EXPECT_EQ(range_of({"61", "--key-hex", "--key-b64"}).error().exit, kExitUsage);
}

TEST(RangeRequest, IsCreatedFromAllOptions) {
  const auto request = range_request(
      parse(kGetRequestOptions,
            {"a", "--limit", "3", "--rev", "7", "--sort-by", "modify", "--keys-only", "--consistency", "s",
             "--min-mod-rev", "1", "--max-mod-rev", "2", "--min-create-rev", "3", "--max-create-rev", "4"}));
  ASSERT_TRUE(request);
  std::string text;
  ASSERT_TRUE(google::protobuf::TextFormat::PrintToString(*request, &text));
  EXPECT_EQ(text,
            "key: \"a\"\nlimit: 3\nrevision: 7\nsort_order: ASCEND\nsort_target: MOD\nserializable: true\n"
            "keys_only: true\n"
            "min_mod_revision: 1\nmax_mod_revision: 2\nmin_create_revision: 3\nmax_create_revision: 4\n");
}

TEST(PutRequest, LeasesAreHexadecimal) {
  EXPECT_EQ(put_request(parse(kPutRequestOptions, {"a", "--lease", "694d"}), "v")->lease(), 0x694d);
  EXPECT_EQ(put_request(parse(kPutRequestOptions, {"a", "--lease", "xyz"}), "v").error().exit, kExitUsage);
}

TEST(Endpoint, IsParsedInEveryForm) {
  EXPECT_EQ(parse_endpoint("h"), (Endpoint{"h", "h", 2379, std::nullopt}));
  EXPECT_EQ(kv::client::parse_endpoints("\"http://a:1\", \"b:2\"").value(),
            kv::client::parse_endpoints("http://a:1,b:2").value());
  EXPECT_EQ(parse_endpoint("h:1"), (Endpoint{"h:1", "h", 1, std::nullopt}));
  EXPECT_EQ(parse_endpoint("http://h:1/"), (Endpoint{"http://h:1/", "h", 1, false}));
  EXPECT_EQ(parse_endpoint("https://[::1]:9"), (Endpoint{"https://[::1]:9", "::1", 9, true}));
  EXPECT_EQ(parse_endpoints("a:1,,b:2")->size(), 2U);
}

TEST(Endpoint, MayBeAUnixSocket) {
  const auto endpoint = parse_endpoint("unix:///run/kvd.sock");
  ASSERT_TRUE(endpoint);
  EXPECT_EQ(endpoint->unix_path, "/run/kvd.sock");
  EXPECT_EQ(endpoint->tls, false);
  EXPECT_EQ(parse_endpoint("unixs://localhost:1")->unix_path, "localhost:1");
  EXPECT_EQ(parse_endpoint("unixs://localhost:1")->tls, true);
  EXPECT_FALSE(parse_endpoint("unix://"));
}

TEST(Endpoint, BlanksInAListAreIgnored) {
  const auto endpoints = parse_endpoints(" http://a:1 ,\tb:2\n");
  ASSERT_TRUE(endpoints);
  ASSERT_EQ(endpoints->size(), 2U);
  EXPECT_EQ(endpoints->front().text, "http://a:1");
  EXPECT_EQ(endpoints->back().text, "b:2");
}

TEST(Endpoint, RefusesInvalidEndpoints) {
  for (const std::string_view text :
       {"", "ftp://h", "h:", "h:0", "h:65536", "h:x", "::1", "[::1", "h/p", "[::1]x"}) {
    EXPECT_FALSE(parse_endpoint(text)) << text;
  }
  EXPECT_FALSE(parse_endpoints(","));
}

Outcome<ImportLine> parse_import_line(const std::string& text) {
  std::istringstream in(text);
  ImportLine found;
  TRY(read_import(in, [&found](ImportLine line, std::size_t) {
    found = std::move(line);
    return Outcome<void>();
  }));
  return found;
}

TEST(ImportLine, ReadsTextAndBytes) {
  EXPECT_EQ(parse_import_line(R"({"key":"k\u0000","value":"é"})").value(), (ImportLine{"k\0"s, "é"}));
  EXPECT_EQ(parse_import_line(R"({"value_b64":"/w==","key_b64":"YQ==","version":3})").value(),
            (ImportLine{"a", "\xff"}));
  EXPECT_TRUE(parse_import_line(R"({"key":"k","value":"","lease":5})")->had_lease);
}

TEST(ImportLine, SaysWhatIsWrong) {
  const std::vector<std::pair<std::string, std::string>> faults = {
      {R"({"key")", "not JSON: incomplete JSON"},
      {"true", "not a JSON object"},
      {"{}", "\"key\" or \"key_b64\" is missing"},
      {R"({"key":"k"})", "\"value\" or \"value_b64\" is missing"},
      {R"({"key":"k","key_b64":"YQ==","value":""})", "\"key\" and \"key_b64\" cannot be used together"},
      {R"({"key":1,"value":""})", "the key is not a string"},
      {R"({"key":"","value":""})", "the key is empty"},
      {R"({"key":"k","value_b64":"!"})", "\"value_b64\" is not base64"},
  };
  for (const auto& [line, fault] : faults) {
    const auto parsed = parse_import_line(line);
    ASSERT_FALSE(parsed) << line;
    EXPECT_EQ(parsed.error().exit, kExitData);
    EXPECT_TRUE(parsed.error().text.starts_with("line 1: " + fault)) << parsed.error().text;
  }
}

Outcome<BenchPlan> plan_of(const std::vector<std::string>& words) {
  return read_bench_plan(parse(bench_options(), words));
}

TEST(Bench, RequestsDifferInTheirKeysOnly) {
  for (const std::string operation : {"put", "get", "txn", "range"}) {
    const auto plan = plan_of({operation, "--key-size", "12", "--val-size", "20"});
    ASSERT_TRUE(plan);
    const RequestTemplate request_template(*plan);
    EXPECT_EQ(request_template.key(42), "bench/000042");
    EXPECT_EQ(request_template.make(0).size(), request_template.make(99999).size());
    EXPECT_NE(request_template.make(0), request_template.make(1));
    EXPECT_NE(request_template.make(77).find("bench/000077"), std::string::npos);
  }
}

TEST(Bench, RequestsParse) {
  const auto plan = plan_of({"txn", "--val-size", "3"});
  ASSERT_TRUE(plan);
  etcdserverpb::TxnRequest request;
  ASSERT_TRUE(request.ParseFromString(RequestTemplate(*plan).make(99999)));
  EXPECT_EQ(request.compare(0).key(), "bench/0000099999");
  EXPECT_EQ(request.success(0).request_put().key(), "bench/0000099999");
  EXPECT_EQ(request.success(0).request_put().value().size(), 3U);
}

TEST(Bench, RefusesInvalidPlans) {
  EXPECT_EQ(plan_of({"dance"}).error().text,
            "unknown benchmark \"dance\"; must be put, get, txn, create, update, range, lease-grant, "
            "lease-keep-alive, "
            "watch or kubernetes");
  EXPECT_EQ(plan_of({"put", "--key-size", "8"}).error().exit, kExitUsage);
  EXPECT_EQ(plan_of({"put", "--connections", "0"}).error().text,
            "invalid value 0 for --connections: must be between 1 and 10000");
  EXPECT_EQ(plan_of({"put", "--total", "1", "--duration", "1s"}).error().exit, kExitUsage);
}

}  // namespace
}  // namespace tools::kvctl
