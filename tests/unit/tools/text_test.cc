// Text utilities: units, suggestions, JSON, tables, lines and progress.
#include "tools/common/output/text.h"

#include <gtest/gtest.h>

#include <array>
#include <cstdlib>
#include <ctime>
#include <random>
#include <sstream>

#include "tools/common/cli/help.h"
#include "tools/common/files/line_reader.h"
#include "tools/common/output/format.h"
#include "tools/common/output/progress.h"
#include "tools/common/output/timestamp.h"

namespace tools {
namespace {

using namespace std::chrono_literals;
using std::chrono::nanoseconds;

TEST(Units, ParsesGoDurations) {
  EXPECT_EQ(parse_duration("300ms"), 300ms);
  EXPECT_EQ(parse_duration("1m30s"), 90s);
  EXPECT_EQ(parse_duration("1.5h"), 90min);
  EXPECT_EQ(parse_duration("5"), 5s);
  EXPECT_EQ(parse_duration("0"), 0s);
  EXPECT_EQ(parse_duration("10us"), 10us);
}

TEST(Units, AllSpellingsOfADurationOrASizeAgree) {
  for (unsigned seed = 0; seed < 500; ++seed) {
    SCOPED_TRACE(seed);
    const auto count = static_cast<std::int64_t>(std::mt19937(seed)() % 5000);
    const std::string number = std::to_string(count);
    EXPECT_EQ(parse_duration(number + "w"), count * 168h);
    EXPECT_EQ(parse_duration(number + ".5d1ms"), count * 24h + 12h + 1ms);
    EXPECT_EQ(parse_duration(number + " days 1 minute"), count * 24h + 1min);
    EXPECT_EQ(parse_size(number), count);
    EXPECT_EQ(parse_size(number + ".5 kB"), count * 1000 + 500);
    for (const char* unit : {"GiB", "Gi", " gib"}) EXPECT_EQ(parse_size(number + unit), count << 30U);
    const std::string printed = format_bytes(static_cast<std::uint64_t>(count * count));
    EXPECT_LE(std::abs(parse_size(printed).value() - count * count), count * count / 15) << printed;
  }
}

TEST(Units, RefusesInvalidSizes) {
  for (const std::string_view text :
       {"", "kB", "-1kB", "1.5", "1.5B", "1iB", "1kk", "1 ", "1e3", "0.0001kB", "9000PiB", "1kB2"})
    EXPECT_FALSE(parse_size(text)) << text;
}

TEST(Units, RefusesInvalidDurations) {
  for (const std::string_view text : {"", "s", "-1s", "5x", "1s5", "1e3s", " 5s", "99999999h", "1..2s", ".",
                                      "d", "1d5", "1ds", "1M", "1d ", "36526d", "5000w5000w"}) {
    EXPECT_FALSE(parse_duration(text)) << text;
  }
}

TEST(Units, FormatsDurationsLikeGo) {
  EXPECT_EQ(format_duration(0ns), "0s");
  EXPECT_EQ(format_duration(999ns), "999ns");
  EXPECT_EQ(format_duration(1500ns), "1.5µs");
  EXPECT_EQ(format_duration(1983306ns), "1.983306ms");
  EXPECT_EQ(format_duration(5000957465ns), "5.000957465s");
  EXPECT_EQ(format_duration(123s), "2m3s");
  EXPECT_EQ(format_duration(3600s), "1h0m0s");
}

TEST(Units, FormatsSizesLikeEtcdctl) {
  EXPECT_EQ(format_bytes(0), "0 B");
  EXPECT_EQ(format_bytes(9), "9 B");
  EXPECT_EQ(format_bytes(20480), "20 kB");
  EXPECT_EQ(format_bytes(2147483648), "2.1 GB");
  EXPECT_EQ(format_bytes(1000), "1.0 kB");
}

constexpr std::uint64_t kNow = 1'797'516'005'120;  // 2026-12-17T14:00:05.120Z

std::string parsed_time(std::string_view text) {
  const auto time = parse_timestamp(text, kNow);
  return time ? format_timestamp(*time) : time.error().text;
}

TEST(Timestamps, CanBeRelative) {
  EXPECT_EQ(parsed_time("now"), "2026-12-17T14:00:05.120Z");
  for (const char* text : {"5 minutes ago", "5 Minutes ago", "5m", "5m ago", "5min ago", "300 seconds",
                           "4 minutes 60s ago", "0h5m"})
    EXPECT_EQ(parsed_time(text), "2026-12-17T13:55:05.120Z") << text;
  EXPECT_EQ(parsed_time("2h30m ago"), "2026-12-17T11:30:05.120Z");
  EXPECT_EQ(parsed_time("1 day 1 hour ago"), "2026-12-16T13:00:05.120Z");
  EXPECT_EQ(parsed_time("2 weeks ago"), "2026-12-03T14:00:05.120Z");
}

TEST(Timestamps, CanBeAbsolute) {
  for (const char* text : {"2026-12-17T13:00Z", "2026-12-17 13:00:00Z", "2026-12-17T14:00:00+01:00",
                           "2026-12-17T08:30:00.000-0430"})
    EXPECT_EQ(parsed_time(text), "2026-12-17T13:00:00Z") << text;
  EXPECT_EQ(parsed_time("2026-12-17T13:00:00.0459Z"), "2026-12-17T13:00:00.045Z");
  EXPECT_EQ(parsed_time(format_timestamp(kNow)), format_timestamp(kNow));
}

TEST(Timestamps, CanBePastedFromOtherPrograms) {
  for (const char* text :
       {"Thu Dec 17 13:00:05 UTC 2026", "Thu Dec 17 02:00:05 PM CET 2026",
        "Thu 17 Dec 2026 08:00:05\u202fAM EST", "Thu, 17 Dec 2026 13:00:05 +0000",
        "Thu Dec 17 16:00:05 +03 2026", "Thu Dec 17 14:00:05 2026 +0100", "2026-12-17 13:00:05 UTC",
        "2026-12-17 18:30:05 +0530", "2026-12-17 14:00:05.000 +0100 CET",
        "2026-12-17T13:00:05,000000000+00:00", " 2026-12-17\u00a013:00:05Z\r\n", "@1797512405",
        "20261217T130005Z", "2026-12-17T130005Z", "/var/lib/kvd-backup/2026-12-17T130005Z.snap"})
    EXPECT_EQ(parsed_time(text), "2026-12-17T13:00:05Z") << text;
  EXPECT_EQ(parsed_time("@1797512405.25"), "2026-12-17T13:00:05.250Z");
  EXPECT_EQ(parsed_time("Tue Dec  1 12:30:00 AM UTC 2026"), "2026-12-01T00:30:00Z");
  EXPECT_EQ(parsed_time("2026-12-17 UTC"), "2026-12-17T00:00:00Z");
}

TEST(Timestamps, CanBePastedFromMachinesInOtherZones) {
  for (const char* text :
       {"Fri 18 Dec 2026 00:00:05 AEDT", "Thu 17 Dec 16:00:05 MSK 2026", "Thu 17 Dec 13:00:05 GMT 2026",
        "Thursday, 17 December, 2026 09:00:05 PM HKT", "Thu Dec 17 06:45:05 PM +0545 2026"})
    EXPECT_EQ(parsed_time(text), "2026-12-17T13:00:05Z") << text;
  EXPECT_EQ(parsed_time("2026-10-25 02:30 CEST"), "2026-10-25T00:30:00Z");
  EXPECT_EQ(parsed_time("2026-10-25 02:30 CET"), "2026-10-25T01:30:00Z");
  EXPECT_TRUE(parsed_time("9999-01-01 00:00 CET").contains("is in the future"));
  for (const char* text : {"2026-12-17 02:00 CST", "2026-12-17 02:00 PST", "2026-12-17 02:00 XYZ",
                           "2026-12-17 02:00 +0100 EST", "2026-12-17 13:00 +0100 +0200"})
    EXPECT_TRUE(parsed_time(text).contains("unknown or ambiguous")) << text;
}

TEST(Timestamps, CanBePastedFromSystemd) {
  ::setenv("TZ", "CET-1", 1);
  for (const char* text : {"Dec 17 14:00:05", "Dec 17 14:00:05.000123", "Thu 2026-12-17 14:00:05 CET",
                           "Thu 2026-12-17 13:00:05 UTC; 1h 0min ago", "2026-12-17T14:00:05+0100"})
    EXPECT_EQ(parsed_time(text), "2026-12-17T13:00:05Z") << text;
  EXPECT_TRUE(parsed_time("Dec 18 14:00:05").contains("is in the future"));
  constexpr std::uint64_t kMonth = 30 * 86'400'000ULL;
  EXPECT_EQ(format_timestamp(parse_timestamp("Dec 17 14:00:05", kNow + kMonth).value_or(0)),
            "2026-12-17T13:00:05Z");
  ::unsetenv("TZ");
  ::tzset();
}

TEST(Timestamps, AreNotGuessedIfTheyAreAmbiguous) {
  ::setenv("TZ", "CST6CDT,M3.2.0,M11.1.0", 1);
  EXPECT_EQ(parsed_time("2026-11-01 01:30 CDT"), "2026-11-01T06:30:00Z");
  EXPECT_EQ(parsed_time("2026-11-01 01:30 CST"), "2026-11-01T07:30:00Z");
  EXPECT_TRUE(parsed_time("2026-11-01 01:30").contains("occurred twice"));
  EXPECT_TRUE(parsed_time("2026-03-08 02:30").contains("did not occur"));
  EXPECT_TRUE(parsed_time("2026-12-01 01:30 IST").contains("write it with its offset to UTC"));
  ::unsetenv("TZ");
  ::tzset();
}

TEST(Timestamps, AreInLocalTimeWithoutAZone) {
  ::setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
  ::tzset();
  EXPECT_EQ(parsed_time("2026-12-17 13:00"), "2026-12-17T12:00:00Z");
  EXPECT_EQ(parsed_time("2026-07-17T13:00:01"), "2026-07-17T11:00:01Z");
  EXPECT_EQ(parsed_time("2026-12-17"), "2026-12-16T23:00:00Z");
  ::unsetenv("TZ");
  ::tzset();
}

TEST(Timestamps, WithoutADateAreOfTheLastDay) {
  const auto at = [](std::string_view text) {
    const auto time = parse_timestamp(text, parse_timestamp("2026-03-01T13:00Z", UINT64_MAX).value());
    return time ? format_timestamp(*time) : "refused";
  };
  ::setenv("TZ", "CET-1", 1);
  EXPECT_EQ(at("12:16"), "2026-03-01T11:16:00Z");
  EXPECT_EQ(at("14:01"), "2026-02-28T13:01:00Z");
  EXPECT_EQ(at("1:30:05 PM"), "2026-03-01T12:30:05Z");
  EXPECT_EQ(at("00:30 +1200"), "2026-03-01T12:30:00Z");
  EXPECT_EQ(at("yesterday"), "2026-02-28T13:00:00Z");
  EXPECT_EQ(at("Yesterday 9:00 UTC"), "2026-02-28T09:00:00Z");
  EXPECT_EQ(at("today"), "2026-02-28T23:00:00Z");
  EXPECT_EQ(at("today 15:00"), "refused");
  ::unsetenv("TZ");
  ::tzset();
}

TEST(Timestamps, AreRefusedWithExamples) {
  for (const char* text : {"",
                           "yesterday 25:00",
                           "today 2026-12-17",
                           "5",
                           "5 ago",
                           "ago",
                           "5m later",
                           "m",
                           "5 parsecs ago",
                           "-5m",
                           "2026",
                           "130005",
                           "20261217",
                           "2026-12",
                           "2026-02-30",
                           "2026-12-17T",
                           "2026-12-17-02:00",
                           "2026-12-17-1400",
                           "1M 5 Minutes",
                           "2026-12-17T13",
                           "2026-12-17T24:00Z",
                           "2026-12-17T13:00ZZ",
                           "2026-12-17T13:00+1",
                           "1969-12-31T00:00Z",
                           "1M",
                           "@",
                           "@-1",
                           "@1x",
                           "@nan",
                           "@999999999999999",
                           "Dec 17 2026",
                           "Dec 17 13:00 PM 2026",
                           "17 18 Dec 2026 13:00",
                           "Do 17. Dez 13:00:00 CET 2026",
                           "2026-12-17 01:00 +0100 PM",
                           "2026-12-17T020000Z.snap more"}) {
    EXPECT_TRUE(parsed_time(text).starts_with("invalid time \"" + std::string(text) + "\": use for example"))
        << text;
  }
  EXPECT_EQ(parsed_time("2027-12-17T13:00Z"),
            "the time \"2027-12-17T13:00Z\" is in the future: it is 2026-12-17T14:00:05.120Z now");
}

TEST(Suggest, FindsTheNearestWord) {
  constexpr std::array<std::string_view, 4> kKnown = {"prefix", "limit", "get", "compaction"};
  EXPECT_EQ(nearest("prefx", kKnown), "prefix");
  EXPECT_EQ(nearest("gte", kKnown), "get");
  EXPECT_EQ(nearest("compact", kKnown), "compaction");
  EXPECT_EQ(nearest("zebra", kKnown), "");
  EXPECT_EQ(nearest("", kKnown), "");
  EXPECT_EQ(nearest(std::string(100000, 'g'), kKnown), "");
}

TEST(Json, WritesCommasAndEscapes) {
  JsonWriter json;
  json.begin_object()
      .key("a")
      .number(-1)
      .key("b")
      .begin_array()
      .string("x\"\n\x01")
      .boolean(true)
      .end_array();
  json.key("c").begin_object().end_object().key("d").real(1.25, 1).end_object();
  EXPECT_EQ(json.text(), R"({"a":-1,"b":["x\"\n\u0001",true],"c":{},"d":1.2})");
}

TEST(Json, EscapesForHtmlOnlyInGoMode) {
  EXPECT_EQ(JsonWriter().string("<&>\xe2\x80\xa8\xff").text(), "\"<&>\xe2\x80\xa8\\ufffd\"");
  EXPECT_EQ(JsonWriter(JsonEscapes::kGo).string("<&>\xe2\x80\xa8\xff").text(),
            R"("\u003c\u0026\u003e\u2028\ufffd")");
}

TEST(Table, LooksLikeTheTablesOfEtcdctl) {
  EXPECT_EQ(draw_table({"endpoint", "took"}, {{"127.0.0.1:1", "é"}, {"a", "5.5ms"}}),
            "+-------------+-------+\n"
            "|  ENDPOINT   | TOOK  |\n"
            "+-------------+-------+\n"
            "| 127.0.0.1:1 |     é |\n"
            "|           a | 5.5ms |\n"
            "+-------------+-------+\n");
}

TEST(LineReader, ReturnsLinesWithoutLineEndings) {
  std::istringstream in("one\r\n\nthree");
  LineReader reader(in, 10);
  std::string line;
  EXPECT_EQ(reader.next(line), LineReader::Next::kLine);
  EXPECT_EQ(line, "one");
  EXPECT_EQ(reader.next(line), LineReader::Next::kLine);
  EXPECT_EQ(line, "");
  EXPECT_EQ(reader.next(line), LineReader::Next::kLine);
  EXPECT_EQ(line, "three");
  EXPECT_EQ(reader.number(), 3U);
  EXPECT_EQ(reader.next(line), LineReader::Next::kEnd);
}

/// Returns each line followed by "|", and "failed" after an error.
std::string joined_lines(const std::string& text) {
  std::istringstream in(text);
  LineReader reader(in, 100);
  std::string all;
  std::string line;
  auto next = reader.next(line);
  for (; next == LineReader::Next::kLine; next = reader.next(line)) all += line + "|";
  return next == LineReader::Next::kEnd ? all : all + "failed";
}

TEST(LineReader, ReadsTextAsEditorsSaveIt) {
  using namespace std::string_literals;
  for (const std::string& text :
       {"a\n\n😀\n"s, "\uFEFFa\r\n\r\n😀"s, "a\r\r\n\r\n\uFEFF😀\r\n"s,
        "\xff\xfe\x61\0\r\0\n\0\n\0\x3d\xd8\0\xde"s, "\xfe\xff\0\x61\0\n\0\n\xd8\x3d\xde\0"s})
    EXPECT_EQ(joined_lines(text), "a||😀|") << ::testing::PrintToString(text);
  EXPECT_EQ(joined_lines("a\nb\rc\n"), "a|failed");
  EXPECT_EQ(joined_lines("\xff\xff\n"), "failed");
  EXPECT_EQ(joined_lines("a\n\xff\xfezz"), "a|failed") << "UTF-16 that was appended";
  EXPECT_EQ(joined_lines("\xff\xfe\x61"), "failed");
  EXPECT_EQ(joined_lines("\xff\xfe\x3d\xd8\x61\0"s), "failed");
}

TEST(LineReader, TheCutsOfALongLineLoseNothing) {
  using namespace std::string_literals;
  const std::string line = "a\uFEFF😀上😀\uFEFFb";
  for (const std::string& bytes :
       {line, "\xff\xfe\x61\0\xff\xfe\x3d\xd8\0\xde\x0a\x4e\x3d\xd8\0\xde\xff\xfe\x62\0"s}) {
    for (std::size_t limit = 0; limit < 20; ++limit) {
      std::istringstream in(bytes);
      LineReader reader(in, limit);
      std::string all;
      std::string piece;
      while (reader.next(piece) == LineReader::Next::kTooLong) all += piece;
      EXPECT_EQ(all + piece, line) << limit;
      EXPECT_EQ(reader.number(), 1U);
    }
  }
}

TEST(LineReader, StopsAtItsLimit) {
  std::istringstream in("12345\n123456\n");
  LineReader reader(in, 5);
  std::string line;
  EXPECT_EQ(reader.next(line), LineReader::Next::kLine);
  EXPECT_EQ(reader.next(line), LineReader::Next::kTooLong);
  EXPECT_EQ(reader.number(), 2U);
}

TEST(LineReader, ReadsAllUpToALimit) {
  std::string out;
  std::istringstream small(std::string("a\0b\n", 4));
  EXPECT_EQ(read_all(small, 4, out), ReadAll::kDone);
  EXPECT_EQ(out, std::string("a\0b\n", 4));
  std::istringstream large("12345");
  EXPECT_EQ(read_all(large, 4, out), ReadAll::kTooLong);
}

TEST(Progress, ShowsTheProgress) {
  const Progress progress(nullptr, "exporting", "keys");
  EXPECT_EQ(progress.line(500, 1000, 2s), "exporting [############............] 50%  500/1000 keys  250/s");
  EXPECT_EQ(progress.line(500, 0, 100ms), "exporting 500 keys");
  EXPECT_EQ(progress.line(2000, 1000, 0s), "exporting [########################] 100%  2000/1000 keys");
}

TEST(Progress, ClearsItsLine) {
  std::ostringstream out;
  {
    Progress progress(&out, "importing", "keys");
    progress.update(1, 2);
    progress.update(2, 2);  // not printed, because it follows too soon
  }
  EXPECT_EQ(out.str(), "\rimporting [############............] 50%  1/2 keys\033[K\r\033[K");
}

}  // namespace
}  // namespace tools
