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
#include "tools/kvctl/transfer/import_line.h"

namespace tools::kvctl {
namespace {

constexpr unsigned kParserSeeds = 200;

Outcome<std::vector<ImportLine>> imported(const std::string& text, std::optional<ImportFormat> format = {}) {
  std::istringstream in(text);
  std::vector<ImportLine> lines;
  TRY(read_import(
      in,
      [&lines](ImportLine line, std::size_t) {
        lines.push_back(std::move(line));
        return Outcome<void>();
      },
      format));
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
      ours += kv_json(kv, {.metadata = random() % 2 == 0, .is_export = true}) + "\n";
      etcds += to_json(kv, false) + "\n";
      consuls += (consuls.empty() ? "[\n" : ",\n") + (R"({"key":")" + kv.key()) + R"(","flags":0,"value":")" +
                 raft::base64_encode(kv.value()) + "\"}";
    }
    consuls += "\n]";
    EXPECT_EQ(imported(ours).value(), wanted) << ours;
    EXPECT_EQ(imported(etcds, ImportFormat::kEtcdctl).value(), wanted) << etcds;
    for (const std::string& text : {consuls, to_json(range, false)}) {
      EXPECT_EQ(imported(text).value(), wanted) << text;
      const std::string cut = text.substr(0, 1 + random() % (text.size() - 1));
      EXPECT_FALSE(imported(cut)) << cut;
    }
  }
}

TEST(ImportFormats, NeitherTheOrderOfMembersNorTheLayoutMatters) {
  using enum ImportFormat;
  for (unsigned seed = 0; seed < kParserSeeds; ++seed) {
    std::mt19937 random(seed);
    const auto blank = [&] { return std::array{"", "", " ", "\n", " \r\n", "\n\n\t"}.at(random() % 6); };
    const auto object = [&](std::vector<std::string> members) {
      members.insert(members.end(), {R"("key":"YXBw")", R"("value":"YW5u")"});
      std::ranges::shuffle(members, random);
      std::string text = blank();
      for (const std::string& one : members)
        text.append(&one == members.data() ? "{" : ",").append(blank()).append(one).append(blank());
      return text + "}" + blank();
    };
    SCOPED_TRACE("seed " + std::to_string(seed));
    const std::vector<ImportLine> plain{{"YXBw", "YW5u"}};
    const std::string revision = R"("create_revision":2)";
    const std::string unmarked = object({revision, R"("version":1)"});
    EXPECT_TRUE(imported(unmarked).error().text.contains("--format kvctl"));
    EXPECT_EQ(imported(unmarked, kKvctl).value(), plain);
    EXPECT_EQ(imported(unmarked, kEtcdctl).value(), (std::vector<ImportLine>{{"app", "ann"}}));
    EXPECT_EQ(imported(object({})).value(), plain);
    EXPECT_EQ(imported(object({revision, R"("format":"kvctl")"})).value(), plain);
    EXPECT_EQ(imported(object({R"("flags":0)"})).value(), (std::vector<ImportLine>{{"YXBw", "ann"}}));
    EXPECT_EQ(imported(object({}), kConsul).value(), (std::vector<ImportLine>{{"YXBw", "ann"}}));
  }
}

TEST(ImportFormats, AnInputThatContradictsItselfOrTheOptionIsRefused) {
  const std::string consuls = "{\"key\":\"a\",\"flags\":0,\"value\":\"MQ==\"}\n";
  const std::string bare = "{\"key\":\"b\",\"value\":\"Mg==\"}\n";
  for (const std::string& text : {consuls + bare, bare + consuls}) {
    EXPECT_TRUE(imported(text).error().text.starts_with("line 2: only some objects"));
    EXPECT_EQ(imported(text, ImportFormat::kConsul).value().size(), 2U);
  }
  EXPECT_TRUE(imported(consuls, ImportFormat::kKvctl).error().text.contains("mark of the format consul"));
  EXPECT_TRUE(imported(bare, ImportFormat::kEtcdctl).error().text.contains("the key is not base64"));
  EXPECT_FALSE(imported(R"({"key":"YQ==","create_revision":2})", ImportFormat::kEtcdctl)) << "--keys-only";
}

TEST(ImportFormats, AMarkedValueIsReadBelowAHeaderToo) {
  const auto lines =
      imported(R"({"header":{},"kvs":[{"key":"YQ==","value":"MQ=="},{"key":"Yg==","value_b64":"Mg=="}]})");
  EXPECT_EQ(lines.value(), (std::vector<ImportLine>{{"a", "1"}, {"b", "2"}}));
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

TEST(SavedSettingsFile, NamesWhatCannotBeSeen) {
  const auto fault_in = [](const std::string& text) {
    std::istringstream in(text);
    const auto saved = parse_saved_settings(in, "file");
    return saved ? "" : saved.error().text;
  };
  for (const char* const text : {"user =\u00a0a", "user\u00a0= 'a'", "[a]\u00a0", "password = a\u00a0"})
    EXPECT_TRUE(fault_in(text).contains("no-break space")) << text;
  EXPECT_TRUE(fault_in("password = f\xfcr").contains("not UTF-8"));
  EXPECT_TRUE(fault_in("# a\ruser = a").contains("carriage return"));
  EXPECT_EQ(fault_in("# f\xfcr\u00a0mich\npassword = 'a\u00a0'\n"), "");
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
