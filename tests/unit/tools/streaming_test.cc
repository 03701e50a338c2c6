// The parts that keep the memory of commands bounded, with random input.
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <boost/json.hpp>
#include <map>
#include <random>
#include <sstream>
#include <string>

#include "libkv/client/pages.h"
#include "tests/unit/tools/fake_etcd.h"
#include "tools/common/files/spool.h"
#include "tools/kvctl/output/output.h"
#include "tools/kvctl/transfer/json_document.h"

namespace tools::kvctl {
namespace {

/// Appends and reads at random, and compares with a string.
void exercise(Spool& spool, std::mt19937& random) {
  std::string model;
  std::size_t offset = 0;
  for (int step = 0; step < 200; ++step) {
    const std::size_t bytes = random() % (random() % 8 == 0 ? 600'000 : 300);
    if (random() % 3 == 0) {
      std::string added = std::to_string(random());
      while (added.size() < bytes) added += added + std::to_string(random());
      added.resize(bytes);
      ASSERT_EQ(spool.append(added), model.size());
      model += added;
      continue;
    }
    if (random() % 4 == 0) offset = random() % (model.size() + 1);
    const std::string wanted = model.substr(offset, bytes);
    ASSERT_TRUE(spool.read(offset, bytes).value() == wanted) << bytes << " bytes at " << offset;
    offset += wanted.size();
  }
  ASSERT_TRUE(spool.read(0, spool.size()).value() == model);
}

TEST(Spool, ReturnsWhatWasAppended) {
  for (unsigned seed = 0; seed < 20; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937 random(seed);
    Spool spool(seed % 2 == 0 ? 0 : 1'000'000);
    exercise(spool, random);
    spool.clear();
    exercise(spool, random);
  }
}

TEST(Spool, UsesAFileOnlyBeyondItsLimit) {
  Spool spool(1'000'000);
  spool.append(std::string(1'000'000, 'a'));
  EXPECT_FALSE(spool.as_file());
  spool.append(std::string(1'000'000, 'b'));
  EXPECT_TRUE(spool.as_file());
}

TEST(Spool, GoesOnInMemoryIfItsFileCannotGrow) {
  rlimit before{};
  ASSERT_EQ(::getrlimit(RLIMIT_FSIZE, &before), 0);
  const rlimit small{.rlim_cur = 600'000, .rlim_max = before.rlim_max};
  ::testing::internal::CaptureStderr();
  ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &small), 0);
  const unsigned seed = 1;
  std::mt19937 random(seed);  // NOLINT(cert-msc32-c,cert-msc51-cpp): the test must be repeatable
  Spool spool(0);
  exercise(spool, random);
  const bool is_file = spool.as_file().has_value();
  ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &before), 0);
  EXPECT_TRUE(::testing::internal::GetCapturedStderr().contains("not enough space"));
  EXPECT_GT(spool.size(), small.rlim_cur);
  EXPECT_FALSE(is_file);
}

/// Objects often have "kvs", also twice.
std::string random_json(std::mt19937& random, int depth) {
  constexpr auto kScalars =
      std::to_array({"1", "-7", "18446744073709551615", "2.5", "null", "true", R"("a\n]b")"});
  constexpr auto kNames = std::to_array({R"("kvs")", R"("kv\u0073")", R"("kvs2")", R"("kv")", R"("header")"});
  const auto kind = random() % (depth == 0 ? 2 : 3);
  if (kind == 2 || depth == 4) return kScalars.at(random() % kScalars.size());
  std::string text;
  for (auto count = random() % 4; count > 0; --count) {
    if (kind == 1) text += std::string(kNames.at(random() % kNames.size())) + ": ";
    text += random_json(random, depth + 1) + (count > 1 ? "," : "");
  }
  return kind == 0 ? '[' + text + ']' : '{' + text + '}';
}

/// Puts the elements back into the list of the outline.
boost::json::value reassembled(JsonDocument& document) {
  boost::json::value whole = document.outline();
  boost::json::value* const list = whole.is_object() ? whole.get_object().if_contains("kvs") : &whole;
  if (list == nullptr || !list->is_array()) return whole;
  EXPECT_TRUE(list->get_array().empty());
  EXPECT_TRUE(document.for_each_element([list](const boost::json::value& element) {
    list->get_array().push_back(element);
    return true;
  }));
  return whole;
}

TEST(JsonDocument, GivesTheValuesAndTheErrorsOfAnOrdinaryParser) {
  for (unsigned seed = 0; seed < 3000; ++seed) {
    std::mt19937 random(seed);
    std::string text = random_json(random, 0);
    if (seed % 3 == 0) text.erase(random() % text.size(), 1);
    SCOPED_TRACE("seed " + std::to_string(seed) + ": " + text);
    JsonDocument document;
    boost::json::stream_parser ordinary;
    boost::system::error_code error;
    boost::system::error_code wanted;
    for (std::string_view rest = text; !rest.empty() && !error;) {
      const std::string_view piece = rest.substr(0, 1 + random() % 9);
      rest.remove_prefix(piece.size());
      document.write(piece, error);
      ordinary.write(piece.data(), piece.size(), wanted);
      ASSERT_EQ(error, wanted);
    }
    if (error) continue;
    document.finish(error);
    ordinary.finish(wanted);
    ASSERT_EQ(error, wanted);
    if (error) continue;
    ASSERT_EQ(reassembled(document), ordinary.release());
  }
}

TEST(JsonDocument, StopsAtTheFailureOfItsVisitor) {
  JsonDocument document;
  boost::system::error_code error;
  document.write("[1,2,3]", error);
  ASSERT_TRUE(document.done());
  int visits = 0;
  const auto result = document.for_each_element([&visits](const boost::json::value&) -> Outcome<bool> {
    if (++visits == 2) return refuse(kExitData, "the second");
    return true;
  });
  EXPECT_EQ(result.error().text, "the second");
  EXPECT_EQ(visits, 2);
}

TEST(RangeParts, HaveTheJsonOfTheWholeResponseWithAnyOfItsFields) {
  ASSERT_EQ(etcdserverpb::RangeResponse::descriptor()->field_count(), 4);
  for (unsigned fields = 0; fields < 24; ++fields) {
    etcdserverpb::RangeResponse whole;
    if ((fields & 1U) != 0) whole.mutable_header()->set_member_id(255);
    whole.set_more((fields & 2U) != 0);
    whole.set_count(fields & 4U);
    for (unsigned key = 0; key < fields / 8; ++key) whole.add_kvs()->set_lease(key);
    for (const bool hex : {false, true}) {
      std::ostringstream wanted;
      std::ostringstream found;
      print(wanted, {.format = Format::kJson, .hex = hex}, whole);
      print_part(found, {.format = Format::kJson, .hex = hex}, {.response = whole});
      EXPECT_EQ(found.str(), wanted.str());
    }
  }
}

TEST(RangeParts, CanEndWithAPartWithoutKeys) {
  for (const int count : {0, 1}) {
    etcdserverpb::RangeResponse whole;
    whole.mutable_header()->set_revision(3);
    whole.set_count(count);
    const RangePart last{.response = whole, .is_first = false};
    whole.add_kvs()->set_key("a");
    for (const Format format : kKeyFormats) {
      std::ostringstream wanted;
      std::ostringstream found;
      print(wanted, {.format = format}, whole);
      print_part(found, {.format = format}, {.response = whole, .is_last = false});
      print_part(found, {.format = format}, last);
      EXPECT_EQ(found.str(), wanted.str());
    }
  }
}

TEST(ClusterPages, HaveAtMost8MiBInAnyOrderOfSizes) {
  for (unsigned seed = 0; seed < 3; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937 random(seed);
    FakeEtcd etcd;
    Client client({.endpoints = kv::client::parse_endpoints(etcd.endpoint()).value(),
                   .timeout = std::chrono::minutes(1)});
    std::map<std::string, std::size_t> written;
    for (int run = 0; run < 4; ++run) {
      const bool is_large = (run + seed) % 2 == 0;
      for (auto count = is_large ? 10 + random() % 5 : random() % 300; count > 0; --count) {
        const std::string key = std::to_string(10'000 + written.size());
        written[key] = is_large ? 900'000 : random() % 20;
        ASSERT_TRUE(client.put(key, std::string(written[key], 'v')));
      }
    }
    std::map<std::string, std::size_t> read;
    for (Pages pages(client, {.range = prefix_range("")}); pages.more();) {
      const auto page = pages.next().value();
      EXPECT_LE(page.ByteSizeLong(), 8U << 20U);
      for (const auto& kv : page.kvs()) EXPECT_TRUE(read.emplace(kv.key(), kv.value().size()).second);
    }
    EXPECT_EQ(read, written);
  }
}

TEST(ClusterPages, AreRequestedWithFewerKeysAfterATimeout) {
  FakeEtcd etcd;
  const auto endpoints = kv::client::parse_endpoints(etcd.endpoint()).value();
  Client writer({.endpoints = endpoints, .timeout = std::chrono::minutes(1)});
  for (int key = 100; key < 300; ++key) ASSERT_TRUE(writer.put(std::to_string(key), "v"));
  Client client({.endpoints = endpoints, .timeout = std::chrono::seconds(1)});
  etcd.time_out_ranges_above(100);
  int read = 0;
  EXPECT_TRUE(
      for_each_key(client, {.range = prefix_range("")}, [&read](const mvccpb::KeyValue&) { ++read; }));
  EXPECT_EQ(read, 200);

  Pages pages(client, {.range = prefix_range("")});
  ASSERT_TRUE(pages.next());
  etcd.time_out_ranges_above(0);
  EXPECT_EQ(pages.next().error().code, ErrorCode::kTimeout);
}

}  // namespace
}  // namespace tools::kvctl
