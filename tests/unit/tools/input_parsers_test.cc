// The parsers of import, of saved settings and of times of day, with random input.
#include <gtest/gtest.h>

#include <algorithm>
#include <ctime>
#include <iomanip>
#include <random>
#include <sstream>

#include "libraft/base/base64.h"
#include "tools/common/cluster/contexts.h"
#include "tools/common/output/timestamp.h"
#include "tools/kvctl/output/output.h"
#include "tools/kvctl/transfer/import_decoder.h"
#include "tools/kvctl/transfer/import_line.h"

namespace tools::kvctl {
namespace {

constexpr unsigned kParserSeeds = 200;

Outcome<std::vector<ImportLine>> imported(const std::string& text) {
  std::istringstream in(text);
  std::vector<ImportLine> lines;
  TRY(read_import(in, [&lines](ImportLine line, std::size_t) {
    lines.push_back(std::move(line));
    return Outcome<void>();
  }));
  return lines;
}

std::string some_bytes(std::mt19937& random) {
  std::string bytes(1 + random() % 8, '\0');
  const bool is_text = random() % 2 == 0;
  for (char& c : bytes) c = static_cast<char>(is_text ? 'a' + random() % 26 : random());
  return bytes;
}

TEST(ImportFormats, AllGiveTheSameKeysAndNoDocumentIsReadInPart) {
  for (unsigned seed = 0; seed < kParserSeeds; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937 random(seed);
    etcdserverpb::RangeResponse range;
    range.mutable_header()->set_revision(9);
    std::vector<ImportLine> wanted;
    std::string ours;
    std::string etcds;
    std::string consuls;
    for (auto count = 1 + random() % 4; count > 0; --count) {
      mvccpb::KeyValue& kv = *range.add_kvs();
      kv.set_key("k" + std::to_string(random() % 1000));
      kv.set_value(some_bytes(random));
      kv.set_create_revision(2);
      kv.set_version(1);
      wanted.push_back({.key = kv.key(), .value = kv.value()});
      ours += kv_json(kv, {.metadata = random() % 2 == 0}) + "\n";
      etcds += to_json(kv, false) + "\n";
      consuls += (consuls.empty() ? "[\n" : ",\n") + (R"({"key":")" + kv.key()) + R"(","flags":0,"value":")" +
                 raft::base64_encode(kv.value()) + "\"}";
    }
    consuls += "\n]";
    for (const std::string& text : {ours, etcds}) EXPECT_EQ(imported(text).value(), wanted) << text;
    for (const std::string& text : {consuls, to_json(range, false)}) {
      EXPECT_EQ(imported(text).value(), wanted) << text;
      const std::string cut = text.substr(0, 1 + random() % (text.size() - 1));
      EXPECT_FALSE(imported(cut)) << cut;
    }
  }
}

std::string in_etcdctls_order(const std::string& key, const std::string& value) {
  return R"({"key":")" + key + R"(","create_revision":2,"mod_revision":2,"version":1,"value":")" + value +
         "\"}\n";
}

TEST(ImportFormats, DecodedOutputOfEtcdctlIsNeverMisreadInSilence) {
  // Most of these words are valid base64.
  const std::vector<std::string> words = {"app/", "port", "5432", "true", "root",
                                          "db/",  "user", "INFO", "a.b",  "host"};
  unsigned read_right = 0;
  for (unsigned seed = 0; seed < 10 * kParserSeeds; ++seed) {
    std::mt19937 random(seed);
    const auto word = [&] { return words[random() % words.size()]; };
    const bool has_plain_keys = random() % 2 == 0;
    const bool has_plain_values = random() % 2 == 0;
    std::vector<ImportLine> wanted;
    std::string text;
    for (auto count = 1 + random() % 4; count > 0; --count) {
      const ImportLine& line = wanted.emplace_back(ImportLine{.key = word() + word(), .value = word()});
      text += in_etcdctls_order(has_plain_keys ? line.key : raft::base64_encode(line.key),
                                has_plain_values ? line.value : raft::base64_encode(line.value));
    }
    SCOPED_TRACE("seed " + std::to_string(seed) + "\n" + text);
    std::istringstream in(text);
    std::vector<ImportLine> lines;
    const auto read = read_import(in, [&lines](ImportLine line, std::size_t) {
      lines.push_back(std::move(line));
      return Outcome<void>();
    });
    if (!read) {
      EXPECT_TRUE((has_plain_keys || has_plain_values) && lines.empty() &&
                  read.error().text.starts_with("line "));
    } else if (has_plain_keys == has_plain_values) {
      EXPECT_EQ(lines, wanted);
      EXPECT_EQ(read->doubts, std::vector<std::string>());
      ++read_right;
    } else {
      EXPECT_FALSE(read->doubts.empty());
    }
  }
  EXPECT_GT(read_right, 4 * kParserSeeds);
}

TEST(ImportFormats, ALongKeyInMixedCaseIsNoProofOfBase64) {
  const std::string key = "/service/myApp/config/primaryUrl";
  ASSERT_TRUE(raft::base64_decode(key));
  for (const std::string value : {"true", "postgres://db"}) {
    std::string line = R"({"create_revision":2,"key":")" + key + R"(","mod_revision":2,"value":")";
    line += value + R"(","version":1})";
    const auto sorted = imported(line);
    EXPECT_EQ(sorted.value(), (std::vector<ImportLine>{{key, value}}));
  }
  std::istringstream in(in_etcdctls_order(key, "myDb"));
  const auto read = read_import(in, [](const ImportLine&, std::size_t) { return Outcome<void>(); });
  EXPECT_EQ(read.value().doubts.size(), 1U);
}

TEST(ImportFormats, WithSortedMembersOneWordThatIsBase64DecidesNothing) {
  const auto sorted = [](const std::string& key, const std::string& value) {
    return R"({"create_revision":2,"key":")" + key + R"(","mod_revision":2,"value":")" + value + "\"}\n";
  };
  ASSERT_EQ(raft::base64_decode("cmds").value(), "rgl");
  EXPECT_EQ(imported(sorted("cmds", "ls -l")).value(), (std::vector<ImportLine>{{"cmds", "ls -l"}}));
  EXPECT_EQ(imported(sorted("cmds", "true") + sorted("port", "5432")).value(),
            (std::vector<ImportLine>{{"cmds", "true"}, {"port", "5432"}}));
  EXPECT_EQ(imported(sorted("YXBw", "MQ==")).value(), (std::vector<ImportLine>{{"app", "1"}}));
}

TEST(ImportFormats, EncodedAndPlainLinesCanBeMixedUnlessAKeyCanBeBoth) {
  const std::string mixed =
      in_etcdctls_order("YQ==", "MQ==") + in_etcdctls_order("a.b", "2") + in_etcdctls_order("a.c", "true");
  EXPECT_EQ(imported(mixed).value(), (std::vector<ImportLine>{{"a", "1"}, {"a.b", "2"}, {"a.c", "true"}}));
  const auto unclear = imported(mixed + in_etcdctls_order("app/port", "5432"));
  EXPECT_TRUE(unclear.error().text.starts_with("line 2: the key \"a.b\" is not base64"));
}

TEST(ImportFormats, BinaryKeysOfEtcdctlMayLookLikeWordsByChance) {
  std::string text;
  std::vector<ImportLine> wanted;
  for (const char* const key : {"q83v", "3q2+7w/B", "j8Kf9a0Z"}) {
    text += in_etcdctls_order(key, "wKgB");
    wanted.push_back({raft::base64_decode(key).value(), raft::base64_decode("wKgB").value()});
  }
  EXPECT_EQ(imported(text).value(), wanted);
}

TEST(ImportFormats, AMarkedValueIsReadBelowAHeaderToo) {
  const auto lines =
      imported(R"({"header":{},"kvs":[{"key":"YQ==","value":"MQ=="},{"key":"Yg==","value_b64":"Mg=="}]})");
  EXPECT_EQ(lines.value(), (std::vector<ImportLine>{{"a", "1"}, {"b", "2"}}));
}

TEST(ImportFormats, TheDecisionAlsoHoldsAfterTheSample) {
  const std::string large(ImportDecoder::kSampleBytesMax, 'A');
  const auto plain = imported(in_etcdctls_order("a.b", large) + in_etcdctls_order("app/port", "5432"));
  EXPECT_EQ(plain.value().back(), (ImportLine{"app/port", "5432"}));
  const auto encoded = imported(in_etcdctls_order("YQ==", large) + in_etcdctls_order("a.b", "5432"));
  EXPECT_EQ(encoded.value().back(), (ImportLine{"a.b", "5432"}));
}

TEST(SavedSettingsFile, IsReadOrRefusedWithTheNumberOfALine) {
  const std::string valid =
      "context = b\n# text\nuser = u\n[b]\ncommand-timeout=3s\r\n cert = c.crt\nkey = /k\n";
  std::istringstream whole(valid);
  const SavedSettings saved = parse_saved_settings(whole, "/dir/file").value();
  EXPECT_EQ(saved.current, "b");
  EXPECT_EQ(saved.contexts,
            (decltype(saved.contexts){{"default", {{"user", "u"}}},
                                      {"b", {{"timeout", "3s"}, {"cert", "/dir/c.crt"}, {"key", "/k"}}}}));
  for (unsigned seed = 0; seed < kParserSeeds; ++seed) {
    std::mt19937 random(seed);
    std::string text = valid;
    const std::size_t at = random() % text.size();
    text.replace(at, 1, some_bytes(random));
    std::istringstream in(text);
    const auto parsed = parse_saved_settings(in, "file");
    EXPECT_TRUE(parsed ||
                (parsed.error().exit == kExitConfig && parsed.error().text.starts_with("file line ")))
        << "seed " << seed;
  }
}

TEST(SavedSettingsFile, HasACommentAfterAValueUnlessItCanBePartOfIt) {
  std::istringstream in(
      "context = b # usual\n[b] # lab\nendpoints = h:1  # was: g:1\ntimeout = '3s'\t# slow\npassword = x "
      "#y\nuser = \"u #v\"\n");
  const SavedSettings saved = parse_saved_settings(in, "file").value();
  EXPECT_EQ(saved.current, "b");
  EXPECT_EQ(saved.contexts.at("b"),
            (std::map<std::string, std::string>{
                {"endpoints", "h:1"}, {"timeout", "3s"}, {"password", "x #y"}, {"user", "u #v"}}));
  ASSERT_EQ(saved.warnings.at("b").size(), 1U);
  EXPECT_TRUE(saved.warnings.at("b")[0].starts_with("file line 5: "));
}

TEST(SavedSettingsFile, GivesBackWhatWasWrittenInAnyStyle) {
  for (unsigned seed = 0; seed < kParserSeeds; ++seed) {
    std::mt19937 random(seed);
    const auto one_of = [&random](const std::vector<std::string>& texts) {
      return texts[random() % texts.size()];
    };
    const std::string end = one_of({"\n", "\r\n", " \n\n", "\n# [c]\n"});
    std::string text = one_of({"", "\uFEFF"});
    decltype(SavedSettings::contexts) wanted;
    for (const std::string context : {"default", "a b", "z"}) {
      text.append("[").append(context).append("]").append(end);
      for (const std::string name : {"user", "password", "cacert"}) {
        const std::string value = "/" + one_of({"a", "a=b", "a #b", "[a]", "a\"b", "\u00e4\\"});
        const std::string mark = one_of({"", "\"", "'"});
        text.append(name)
            .append(one_of({"=", " = ", "\t=  "}))
            .append(mark)
            .append(value)
            .append(mark)
            .append(end);
        wanted[context][name] = value;
      }
    }
    std::istringstream in(text);
    EXPECT_EQ(parse_saved_settings(in, "file").value().contexts, wanted) << "seed " << seed << "\n" << text;
  }
}

TEST(TimeOfDay, IsTheLastMomentAtWhichTheClockShowedIt) {
  for (unsigned seed = 0; seed < kParserSeeds; ++seed) {
    std::mt19937 random(seed);
    const std::array zones = {"UTC0", "EST5", "NPT-5:45", "LINT-14", "SST11"};
    ::setenv("TZ", zones[seed % zones.size()], 1);
    ::tzset();
    const auto now = static_cast<std::time_t>(1'800'000'000 + random() % 100'000'000);
    const auto read = [now](const char* format, std::time_t then) {
      std::tm local{};
      std::ostringstream text;
      text << std::put_time(::localtime_r(&then, &local), format);
      return static_cast<std::time_t>(
          parse_timestamp(text.str(), static_cast<std::uint64_t>(now) * 1000).value_or(0) / 1000);
    };
    SCOPED_TRACE("seed " + std::to_string(seed));
    const std::time_t then = now - static_cast<std::time_t>(random() % 86'400);
    for (const char* format : {"%H:%M:%S", "%I:%M:%S %p", "%H:%M:%S %z"})
      EXPECT_EQ(read(format, then), then) << format;
    EXPECT_EQ(read("%H:%M", now), now - now % 60);
    EXPECT_EQ(read("yesterday %H:%M:%S", now), now - 86'400);
  }
  ::unsetenv("TZ");
  ::tzset();
}

}  // namespace
}  // namespace tools::kvctl
