#include "tools/common/output/timestamp.h"

#include <algorithm>
#include <array>
#include <boost/algorithm/string/trim_all.hpp>
#include <cctype>
#include <charconv>
#include <chrono>
#include <ctime>
#include <optional>
#include <utility>
#include <vector>

#include "libraft/base/text.h"
#include "tools/common/output/text.h"

namespace tools {
namespace {

constexpr std::uint64_t kDay = 86'400'000;  // in milliseconds

/// Reads a text from left to right.
class Scanner {
 public:
  explicit Scanner(std::string_view text) : rest_(text) {}

  [[nodiscard]] bool at_end() const { return rest_.empty(); }
  /// Skips the next character if it is one of `characters`, and returns it; otherwise 0.
  char accept(std::string_view characters) {
    if (rest_.empty() || !characters.contains(rest_.front())) return 0;
    const char found = rest_.front();
    rest_.remove_prefix(1);
    return found;
  }
  /// Reads a number with `digits_min` to `digits_max` digits.
  std::optional<int> number(std::size_t digits_min, std::size_t digits_max) {
    const std::string_view digits = take_while("0123456789", digits_max);
    int value = 0;
    std::from_chars(digits.data(), digits.data() + digits.size(), value);
    return digits.size() < digits_min ? std::nullopt : std::optional(value);
  }
  std::string_view word() { return take_while("abcdefghijklmnopqrstuvwxyz", rest_.size()); }
  /// Reads the digits after a decimal point or comma, if there is one. Returns them in thousandths.
  int thousandths() {
    int fraction = 0;
    if (rest_.size() < 2 || !std::isdigit(static_cast<unsigned char>(rest_[1])) || accept(".,") == 0)
      return 0;
    for (int weight = 100; const auto digit = number(1, 1); weight /= 10) fraction += *digit * weight;
    return fraction;
  }

 private:
  std::string_view take_while(std::string_view characters, std::size_t count_max) {
    const std::size_t count = std::min({rest_.find_first_not_of(characters), rest_.size(), count_max});
    const std::string_view taken = rest_.substr(0, count);
    rest_.remove_prefix(count);
    return taken;
  }

  std::string_view rest_;
};

/// Parses a duration, with or without "ago". Returns it in milliseconds.
std::optional<std::uint64_t> parse_age(std::string_view text) {
  if (text.ends_with(" ago")) text.remove_suffix(4);
  const auto age = parse_duration_with_unit(text);
  if (!age) return std::nullopt;
  return static_cast<std::uint64_t>(std::chrono::floor<std::chrono::milliseconds>(*age).count());
}

/// Parses "@1797516005.12". Returns milliseconds since 1970.
std::optional<std::int64_t> parse_epoch(std::string_view text) {
  Scanner scanner(text);
  if (scanner.accept("@") == 0) return std::nullopt;
  std::optional<std::int64_t> seconds;
  for (int digits = 0; digits < 14; ++digits) {
    if (const auto digit = scanner.number(1, 1)) seconds = seconds.value_or(0) * 10 + *digit;
  }
  const int fraction = scanner.thousandths();
  return seconds && scanner.at_end() ? std::optional(*seconds * 1000 + fraction) : std::nullopt;
}

/// A date and a time as they were written. Parts that are missing or invalid are -1.
struct WrittenTime {
  int year = -1;
  int month = -1;
  int day = -1;
  int hour = -1;
  int minute = 0;
  int second = 0;
  int millisecond = 0;
  std::optional<int> offset;  // to UTC, in minutes
  std::string zone;           // its abbreviation

  [[nodiscard]] std::chrono::year_month_day date() const { return std::chrono::year(year) / month / day; }
  [[nodiscard]] bool is_valid() const {
    return std::min({year, month, day, hour, minute, second}) >= 0 && date().ok() && hour <= 23 &&
           minute <= 59 && second <= 60;
  }
};

/// Reads what follows the hour: ":00", ":00:05.12", or "0005".
void read_rest_of_time(Scanner& scanner, WrittenTime& time) {
  const bool has_colon = scanner.accept(":") != 0;
  time.minute = scanner.number(2, 2).value_or(-1);
  if (!has_colon || scanner.accept(":") != 0) time.second = scanner.number(2, 2).value_or(-1);
  time.millisecond = scanner.thousandths();
}

/// Reads "2026-12-17" or "20261217", and the time after it. Reads nothing if that is not there.
void read_numeric_date(Scanner& scanner, WrittenTime& time) {
  Scanner ahead = scanner;
  const auto year = ahead.number(4, 4);
  const char first_dash = ahead.accept("-");
  const auto month = ahead.number(2, 2);
  const char second_dash = ahead.accept("-");
  const auto day = ahead.number(2, 2);
  if (!year || !month || !day || first_dash != second_dash) return;
  scanner = ahead;
  time = {.year = *year, .month = *month, .day = *day, .hour = 0, .offset = std::nullopt, .zone = ""};
  const char separator = ahead.accept("t ");
  const auto hour = ahead.number(1, 2);
  if (separator == 0 || !hour) return;
  scanner = ahead;
  time.hour = *hour;
  read_rest_of_time(scanner, time);
}

/// Reads a day, a year, or a time with colons. Returns false if that part was read before.
bool read_number(Scanner& scanner, WrittenTime& time) {
  const bool is_year = Scanner(scanner).number(4, 4).has_value();
  const int number = scanner.number(1, is_year ? 4 : 2).value_or(-1);
  const bool is_hour = !is_year && Scanner(scanner).accept(":") != 0;
  if (is_hour) read_rest_of_time(scanner, time);
  return std::exchange(is_year ? time.year : is_hour ? time.hour : time.day, number) < 0 && number >= 0;
}

/// Reads "01:00", "0100" or "01" after a sign.
bool read_offset(Scanner& scanner, char sign, WrittenTime& time) {
  const auto hours = scanner.number(2, 2);
  const bool has_minutes = scanner.accept(":") != 0 || Scanner(scanner).number(1, 1);
  const auto minutes = has_minutes ? scanner.number(2, 2) : 0;
  if (!hours || !minutes || *hours > 23 || *minutes > 59) return false;
  const int offset = (*hours * 60 + *minutes) * (sign == '-' ? -1 : 1);
  return std::exchange(time.offset, offset).value_or(offset) == offset;  // Go prints "+03" twice
}

/// Returns the position of the name that `word` is or abbreviates, starting from 1; 0 if there is none.
int find_name(std::string_view word, std::initializer_list<std::string_view> names) {
  const auto* found = std::ranges::find_if(names, [word](auto name) { return name.starts_with(word); });
  return word.size() < 3 || found == names.end() ? 0 : static_cast<int>(found - names.begin()) + 1;
}

bool is_weekday(std::string_view word) {
  return find_name(word, {"monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"}) != 0;
}

/// Takes a month, a day of the week, "am", "pm" or a time zone.
bool read_word(std::string_view word, WrittenTime& time) {
  if (is_weekday(word)) return true;
  if (const int month = find_name(word, {"january", "february", "march", "april", "may", "june", "july",
                                         "august", "september", "october", "november", "december"}))
    return std::exchange(time.month, month) < 0;
  if (word == "am" || word == "pm") {
    if (time.hour < 1 || time.hour > 12) return false;
    time.hour = time.hour % 12 + (word == "pm" ? 12 : 0);
    return true;
  }
  const bool is_zone = word == "z" || (word.size() >= 3 && word.size() <= 5 && word != "ago");
  return is_zone && time.hour >= 0 && std::exchange(time.zone, word).empty();
}

/// Parses a date and a time in numbers, or with the name of a month and its parts in any order. Without a
/// year, it takes `usual_year`.
std::optional<WrittenTime> parse_date(std::string_view text, int usual_year = -1) {
  Scanner scanner(text);
  WrittenTime time;
  // systemctl writes the day of the week before a date in numbers.
  if (Scanner ahead = scanner; is_weekday(ahead.word()) && ahead.accept(" ") != 0) scanner = ahead;
  read_numeric_date(scanner, time);
  while (!scanner.at_end()) {
    if (scanner.accept(" ,") != 0) continue;
    const char sign = scanner.accept("+-");
    const std::string_view word = sign == 0 ? scanner.word() : "";
    const bool is_read = sign != 0      ? read_offset(scanner, sign, time)
                         : word.empty() ? read_number(scanner, time)
                                        : read_word(word, time);
    if (!is_read) return std::nullopt;
  }
  if (time.year < 0) time.year = usual_year;
  return time.is_valid() ? std::optional(time) : std::nullopt;
}

struct TimeZone {
  std::string_view name;
  int hours;  // ahead of UTC
};
/// Abbreviations that have only one meaning in the time zone database.
constexpr auto kTimeZones = std::to_array<TimeZone>({{"z", 0},
                                                     {"utc", 0},
                                                     {"gmt", 0},
                                                     {"wet", 0},
                                                     {"west", 1},
                                                     {"cet", 1},
                                                     {"cest", 2},
                                                     {"eet", 2},
                                                     {"eest", 3},
                                                     {"jst", 9},
                                                     {"kst", 9},
                                                     {"est", -5},
                                                     {"edt", -4},
                                                     {"mst", -7},
                                                     {"mdt", -6},
                                                     {"pdt", -7}});

std::tm local_time(std::time_t time) {
  ::tzset();
  std::tm parts{};
  ::localtime_r(&time, &parts);
  return parts;
}

/// Returns the offset to UTC, in seconds, if the time has one or a zone that is known.
std::optional<std::int64_t> written_offset(const WrittenTime& time) {
  if (time.offset) return *time.offset * 60;
  const auto* const zone = std::ranges::find(kTimeZones, time.zone, &TimeZone::name);
  return zone == kTimeZones.end() ? std::nullopt : std::optional(zone->hours * 3600);
}

/// Returns the offsets to UTC, in seconds, with which the local clocks have shown the time, and its zone if
/// it has one. `shown` is the time as if it were UTC. When the clocks are changed, there are none or two.
std::vector<std::int64_t> local_offsets(std::time_t shown, const std::string& zone) {
  std::vector<std::int64_t> offsets;
  for (const std::time_t day : {-86400, 86400}) {
    const std::int64_t offset = local_time(shown + day).tm_gmtoff;
    const std::tm then = local_time(shown - offset);
    if (then.tm_gmtoff == offset && (zone.empty() || zone == raft::lower_case(then.tm_zone)) &&
        std::ranges::count(offsets, offset) == 0)
      offsets.push_back(offset);
  }
  return offsets;
}

/// Returns milliseconds since 1970. The text of a failure continues a sentence about the time.
Outcome<std::int64_t> resolve(const WrittenTime& time) {
  const std::chrono::sys_seconds day = std::chrono::sys_days(time.date());
  const std::int64_t shown =
      day.time_since_epoch().count() + (time.hour * 3600 + time.minute * 60 + time.second);
  const auto with_offset = [&](std::int64_t seconds) { return (shown - seconds) * 1000 + time.millisecond; };
  if (const auto offset = written_offset(time)) return with_offset(*offset);
  const std::vector<std::int64_t> offsets = local_offsets(shown, time.zone);
  if (offsets.size() == 1) return with_offset(offsets[0]);
  const std::string problem = !offsets.empty()    ? "occurred twice, because the clocks were set back"
                              : time.zone.empty() ? "did not occur, because the clocks were set forward"
                                                  : "has a time zone that is unknown or ambiguous";
  return refuse_usage(problem + ": write it with its offset to UTC, such as +0100");
}

/// Writes the date in place of "today" or "yesterday". A time of day without a date is its last occurrence.
std::optional<WrittenTime> parse_recent(std::string_view text, std::uint64_t now) {
  const bool is_yesterday = text.starts_with("yesterday");
  const bool has_day = is_yesterday || text.starts_with("today");
  if (has_day) text.remove_prefix(is_yesterday ? 9 : 5);
  if (!text.contains(':') && !(has_day && text.empty())) return std::nullopt;
  if (text.starts_with(' ')) text.remove_prefix(1);
  auto time = parse_date(text.empty() ? "2000-01-01" : "2000-01-01 " + std::string(text));
  if (!time) return std::nullopt;
  const auto seconds = static_cast<std::time_t>(now / 1000);
  // Today is the day in the zone of the time.
  const std::int64_t shown = seconds + written_offset(*time).value_or(local_time(seconds).tm_gmtoff);
  const bool is_ahead = time->hour * 3600 + time->minute * 60 + time->second > shown % 86400;
  const std::chrono::year_month_day date(std::chrono::sys_days(
      std::chrono::days(shown / 86400 - (is_yesterday || (!has_day && is_ahead) ? 1 : 0))));
  time->year = static_cast<int>(date.year());
  time->month = static_cast<int>(static_cast<unsigned>(date.month()));
  time->day = static_cast<int>(static_cast<unsigned>(date.day()));
  return time;
}

/// Parses a date without a year, as journalctl prints it. Only a later month means the last year, so that a
/// time that is a little ahead is refused, and does not go back by a year.
std::optional<WrittenTime> parse_without_year(std::string_view text, std::uint64_t now) {
  const std::tm today = local_time(static_cast<std::time_t>(now / 1000));
  const int year = today.tm_year + 1900;
  const auto time = parse_date(text, year);
  return time && time->month > today.tm_mon + 1 ? parse_date(text, year - 1) : time;
}

/// Returns the text in lower case, with single spaces between its words. Of a backup, returns the name
/// without directory and suffix.
std::string normal_form(std::string_view text) {
  if (const auto suffix = text.rfind(".snap"); suffix != std::string_view::npos) {
    text = text.substr(0, suffix);
    text.remove_prefix(text.rfind('/') + 1);
  }
  // systemctl status adds the age, as in "14:00:05 CET; 5min ago".
  if (text.ends_with(" ago")) text = text.substr(0, text.find("; "));
  // date prints a narrow no-break space before AM and PM.
  return boost::algorithm::trim_fill_copy_if(raft::lower_case(std::string(text)), " ",
                                             boost::is_any_of(std::string_view(" \t\r\n\u00A0\u202F")));
}

}  // namespace

Outcome<std::uint64_t> parse_timestamp(std::string_view text, std::uint64_t now) {
  const std::string normal = normal_form(text);
  if (normal == "now") return now;
  if (normal == "yesterday") return now - std::min(now, kDay);  // as for date(1)
  // "1M" could mean a month, so a capital M is not a unit.
  if (const auto age = parse_age(normal); age && !text.contains('M')) return now - std::min(now, *age);
  const std::string quoted = '"' + std::string(text) + '"';
  std::optional<std::int64_t> date = parse_epoch(normal);
  auto written = parse_date(normal);
  if (!written) written = parse_recent(normal, now);
  if (!written) written = parse_without_year(normal, now);
  if (written) {
    const auto resolved = resolve(*written);
    if (!resolved) return refuse_usage("the time " + quoted + " " + resolved.error().text);
    date = *resolved;
  }
  if (!date || *date < 0) {
    return refuse_usage("invalid time " + quoted +
                        ": use for example \"5 minutes ago\", 2h30m, 2026-12-17T14:00Z, \"2026-12-17 14:00\" "
                        "for local time, @SECONDS, or the output of LC_ALL=C date");
  }
  const auto time = static_cast<std::uint64_t>(*date);
  if (time > now)
    return refuse_usage("the time " + quoted + " is in the future: it is " + format_timestamp(now) + " now");
  return time;
}

}  // namespace tools
