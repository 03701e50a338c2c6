#include "tools/common/output/timestamp.h"

#include <algorithm>
#include <array>
#include <boost/algorithm/string/replace.hpp>
#include <boost/algorithm/string/trim_all.hpp>
#include <chrono>
#include <cmath>
#include <ctime>
#include <iterator>
#include <optional>
#include <set>
#include <sstream>

#include "libraft/base/format.h"
#include "libraft/base/text.h"
#include "tools/common/output/text.h"

namespace tools {
namespace {

namespace chrono = std::chrono;
using ShownTime = chrono::local_time<chrono::milliseconds>;  // what a clock shows, in whatever time zone
using UtcTime = chrono::sys_time<chrono::milliseconds>;

/// The formats of a date and a time, for chrono::parse: first those of RFC 3339 and of the names of backups,
/// then those of date(1) in the English locales. "{}" stands for each of kClockFormats. The day of the week
/// may come before each format, and a time zone after it.
constexpr auto kDateFormats =
    std::to_array<std::string_view>({"%FT{}", "%F {}", "%F", "%FT%H%M%S", "%Y%m%dT%H%M%S", "%b %d {} %Z %Y",
                                     "%b %d {} %Y", "%b %d %Y {}", "%d %b {} %Z %Y", "%d %b %Y {}"});
constexpr auto kClockFormats = std::to_array<std::string_view>({"%I:%M:%S %p", "%I:%M %p", "%T", "%R"});

/// A date and a time as they were written.
struct WrittenTime {
  ShownTime shown;
  std::string zone;       // an abbreviation or an offset; empty for the local zone
  std::string same_zone;  // Go prints two names of the zone, as in "+0100 CET"
};

/// Parses an offset to UTC: "+01:00", "+0100" or "+01", or one of UTC's own names.
std::optional<chrono::seconds> parse_offset(std::string zone) {
  if (zone == "Z" || zone == "UTC" || zone == "GMT") return chrono::seconds(0);
  if (!zone.starts_with('+') && !zone.starts_with('-')) return std::nullopt;
  std::erase(zone, ':');
  std::istringstream in("1970-01-01 " + zone);  // an offset can only be read as a part of a time
  ShownTime ignored;
  chrono::minutes offset{};
  const bool is_read = in >> chrono::parse("%F %z", ignored, offset) && in.peek() == EOF;
  return is_read ? std::optional(offset) : std::nullopt;
}

bool is_zone(const std::string& text) {
  const bool is_abbreviation = text.size() >= 3 && text.size() <= 5 && text != "AGO" &&
                               std::ranges::all_of(text, [](char c) { return c >= 'A' && c <= 'Z'; });
  return text.empty() || is_abbreviation || parse_offset(text);
}

/// Parses all of `text` with one format like those of kDateFormats.
std::optional<WrittenTime> parse_as(const std::string& text, std::string_view date_format) {
  for (const std::string_view clock_format : kClockFormats) {
    std::string format(date_format);
    if (const auto clock = format.find("{}"); clock != std::string::npos)
      format.replace(clock, 2, clock_format);
    std::istringstream in(text);
    WrittenTime time;
    if (!(in >> chrono::parse(format, time.shown, time.zone))) continue;
    if (time.zone.empty()) in >> time.zone;
    std::getline(in >> std::ws, time.same_zone);
    const bool is_known = is_zone(time.zone) && is_zone(time.same_zone);
    // After a date alone, "-02:00" may as well be a time of day.
    const bool is_ambiguous = date_format.ends_with("%F") && time.zone.starts_with('-');
    if (is_known && !is_ambiguous) return time;
  }
  return std::nullopt;
}

/// The local time zone comes from the C library, because chrono::current_zone() ignores the variable TZ.
std::tm local_parts(UtcTime time) {
  const std::time_t seconds = chrono::floor<chrono::seconds>(time).time_since_epoch().count();
  ::tzset();
  std::tm parts{};
  ::localtime_r(&seconds, &parts);
  return parts;
}

ShownTime shown_at(UtcTime time, chrono::seconds offset) {
  return ShownTime(time.time_since_epoch() + offset);
}

/// Returns the offsets to UTC that a time can have. A local time has none or two when the clocks are changed.
/// An abbreviation is that of the local zone if it can be, and otherwise that of any zone in the world.
std::set<chrono::seconds> offsets_of(const WrittenTime& time) {
  std::set<chrono::seconds> offsets;
  if (!time.same_zone.empty()) {
    std::ranges::set_intersection(offsets_of({time.shown, time.zone}),
                                  offsets_of({time.shown, time.same_zone}),
                                  std::inserter(offsets, offsets.end()));
    return offsets;
  }
  if (const auto offset = parse_offset(time.zone)) return {*offset};
  const UtcTime as_utc(time.shown.time_since_epoch());
  for (const UtcTime near : {as_utc - chrono::days(1), as_utc + chrono::days(1)}) {
    const chrono::seconds offset(local_parts(near).tm_gmtoff);
    const std::tm then = local_parts(as_utc - offset);
    if (then.tm_gmtoff == offset.count() &&
        (time.zone.empty() || time.zone == raft::upper_case(then.tm_zone)))
      offsets.insert(offset);
  }
  if (!offsets.empty() || time.zone.empty()) return offsets;
  // Each zone computes its changes of the clocks up to the time, which would take seconds for the year 9999.
  constexpr ShownTime kLatest = chrono::local_days(chrono::year(2100) / 1 / 1);
  for (const chrono::time_zone& zone : chrono::get_tzdb().zones) {
    const chrono::local_info found = zone.get_info(std::min(time.shown, kLatest));
    for (const chrono::sys_info& period : {found.first, found.second}) {
      if (period.abbrev == time.zone) offsets.insert(period.offset);
    }
  }
  return offsets;
}

/// Parses "today" or "yesterday" with a time of day, or a time of day alone, which means its last occurrence.
std::optional<WrittenTime> parse_recent(std::string_view text, UtcTime now) {
  if (text == "TODAY") text = "TODAY 0:00";
  const bool is_today = text.starts_with("TODAY ");
  const bool is_yesterday = text.starts_with("YESTERDAY ");
  if (is_today || is_yesterday) text.remove_prefix(text.find(' '));
  auto time = parse_as(raft::formatted("1970-01-01 {}", text), "%F {}");
  if (!time) return std::nullopt;
  // Today is the day in the zone of the time.
  ShownTime shown_now = shown_at(now, chrono::seconds(local_parts(now).tm_gmtoff));
  if (const auto offsets = offsets_of({shown_now, time->zone}); offsets.size() == 1)
    shown_now = shown_at(now, *offsets.begin());
  time->shown = chrono::floor<chrono::days>(shown_now) + time->shown.time_since_epoch();
  if (is_yesterday || (!is_today && time->shown > shown_now)) time->shown -= chrono::days(1);
  return time;
}

/// Parses a date without a year, as journalctl prints it. Only a later month means the last year, so that a
/// time that is a little ahead is refused, and does not go back by a year.
std::optional<WrittenTime> parse_without_year(const std::string& text, UtcTime now) {
  const auto in_year = [&](int year) {
    return parse_as(raft::formatted("{} {}", year, text), "%Y %b %d {}");
  };
  const auto any = in_year(2000);  // a leap year, which has every date
  if (!any) return std::nullopt;
  const std::tm today = local_parts(now);
  const chrono::year_month_day date(chrono::floor<chrono::days>(any->shown));
  return in_year(1900 + today.tm_year - (date.month() > chrono::month(today.tm_mon + 1) ? 1 : 0));
}

std::optional<WrittenTime> parse_written(const std::string& text, UtcTime now) {
  for (const std::string_view format : kDateFormats) {
    if (auto time = parse_as(text, format)) return time;
    if (auto time = parse_as(text, raft::formatted("%a {}", format))) return time;
  }
  return parse_recent(text, now).or_else([&] { return parse_without_year(text, now); });
}

/// Parses "@1797516005.12".
std::optional<UtcTime> parse_epoch(std::string_view text) {
  constexpr double kSecondsMax = 1e14;
  if (!text.starts_with('@')) return std::nullopt;
  const auto seconds = raft::parse_number<double>(text.substr(1), std::chars_format::fixed);
  if (!seconds || !(std::abs(*seconds) < kSecondsMax)) return std::nullopt;
  return UtcTime(chrono::milliseconds(std::llround(*seconds * 1000)));
}

/// Returns the text with single spaces between its words. Of a backup, returns the name without directory and
/// suffix.
std::string without_surroundings(std::string_view text) {
  // date prints a narrow no-break space before AM and PM.
  std::string words = boost::algorithm::trim_fill_copy_if(
      std::string(text), " ", boost::is_any_of(std::string_view(" \t\r\n\u00A0\u202F")));
  if (const auto suffix = words.rfind(".snap");
      suffix != std::string::npos && !words.substr(suffix).contains(' ')) {
    words.erase(suffix);
    words.erase(0, words.rfind('/') + 1);
  }
  // systemctl status adds the age, as in "14:00:05 CET; 5min ago".
  return words.ends_with(" ago") ? words.substr(0, words.find("; ")) : words;
}

/// Returns the text as the formats expect it: in upper case, without commas between words, and with a decimal
/// point that has at most three digits after it.
std::string normal_form(const std::string& words) {
  std::string text = boost::algorithm::replace_all_copy(raft::upper_case(words), ", ", " ");
  if (const auto point = text.find_first_of(".,"); point != std::string::npos) {
    text[point] = '.';
    const auto end = std::min(text.find_first_not_of("0123456789", point + 1), text.size());
    if (end > point + 4) text.erase(point + 4, end - (point + 4));
  }
  return text;
}

/// Parses a duration, with or without "ago".
std::optional<chrono::milliseconds> parse_age(std::string text) {
  // "1M" could mean a month, but "1 Minute" cannot.
  boost::algorithm::ireplace_all(text, "min", "min");
  if (text.contains('M')) return std::nullopt;
  text = raft::lower_case(text);
  if (text == "now") return chrono::milliseconds(0);
  if (text == "yesterday") return chrono::days(1);  // as for date(1)
  if (text.ends_with(" ago")) text.resize(text.size() - 4);
  const auto age = parse_duration_with_unit(text);
  return age ? std::optional(chrono::floor<chrono::milliseconds>(*age)) : std::nullopt;
}

}  // namespace

Outcome<std::uint64_t> parse_timestamp(std::string_view text, std::uint64_t now) {
  const std::string words = without_surroundings(text);
  if (const auto age = parse_age(words)) return now - std::min<std::uint64_t>(now, age->count());

  const std::string normal = normal_form(words);
  std::optional<UtcTime> time = parse_epoch(normal);
  if (const auto written = parse_written(normal, UtcTime(chrono::milliseconds(now)))) {
    const std::set<chrono::seconds> offsets = offsets_of(*written);
    if (offsets.size() != 1) {
      const char* const problem = !written->zone.empty() ? "has a time zone that is unknown or ambiguous"
                                  : offsets.empty() ? "did not occur, because the clocks were set forward"
                                                    : "occurred twice, because the clocks were set back";
      return refuse_usage(raft::formatted(
          "the time \"{}\" {}: write it with its offset to UTC, such as +0100", text, problem));
    }
    time = UtcTime(written->shown.time_since_epoch() - *offsets.begin());
  }
  if (!time || *time < UtcTime()) {
    return refuse_usage(
        raft::formatted("invalid time \"{}\": use for example \"5 minutes ago\", 2h30m, 2026-12-17T14:00Z, "
                        "\"2026-12-17 14:00\" for local time, @SECONDS, or the output of LC_ALL=C date",
                        text));
  }
  const auto since_1970 = static_cast<std::uint64_t>(time->time_since_epoch().count());
  if (since_1970 > now) {
    return refuse_usage(
        raft::formatted("the time \"{}\" is in the future: it is {} now", text, format_timestamp(now)));
  }
  return since_1970;
}

}  // namespace tools
