// The tables of options. Parsing the command line, the environment and the configuration file, --help, the
// shell completion and the test of the man pages are based on them.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <expected>
#include <functional>
#include <limits>
#include <map>
#include <optional>
#include <ranges>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tools/common/cli/outcome.h"

namespace tools {

/// How an option's value is written.
enum class ValueKind {
  kSwitch,    ///< --name, --name=true, --name=false
  kText,      ///< any bytes
  kNumber,    ///< an integer, signed, 64 bits
  kCount,     ///< an integer of 0 or more
  kDuration,  ///< see parse_duration
  kChoice,    ///< one of the words in `choices`
  kUnknown,   ///< the next word is the value, unless it is an option
};

/// What a number counts. It can then also be written as a size or as a duration.
enum class Measure { kNone, kBytes, kMilliseconds, kSeconds, kDays };

/// Converts a size or a duration to a number of `measure`. Returns nothing for a duration without a unit, or
/// one that is not a whole multiple.
std::optional<std::int64_t> parse_measured(std::string_view text, Measure measure);

/// Continues an error message such as "must be an integer" with the other forms of the value.
std::string_view other_forms(Measure measure);

/// What a program does with an option.
enum class Support {
  kSupported,
  kIgnored,   ///< accepted so that command lines for etcd work; has no effect, and a warning is logged if it
              ///< is set
  kRejected,  ///< the program does not have the requested protection or behaviour; setting it is an error
};

struct OptionSpec {
  std::string_view name;  ///< without dashes; a * at the end stands for any text
  char letter = 0;        ///< one-letter form; 0: none
  ValueKind kind = ValueKind::kSwitch;
  std::string_view placeholder;    ///< name of the value in --help
  std::string_view help;           ///< one line
  std::string_view default_value;  ///< default value; empty: none
  std::string_view choices;        ///< kChoice: words separated by '|'
  std::string_view alias_of;  ///< name of the option that this one is another spelling of; its kind applies
  std::string_view group;     ///< heading in --help of kvd
  bool empty_is_default = false;  ///< as in etcd and etcdctl, an empty value means the default
  Support support = Support::kSupported;
  bool only_on_command_line = false;  ///< cannot be set in the environment or the configuration file
  Measure measure = Measure::kNone;   ///< of a kCount or a kNumber
};

/// These describe an option with a value, and without a one-letter form.
constexpr OptionSpec text_option(std::string_view name, std::string_view placeholder, std::string_view help,
                                 std::string_view default_value = {}) {
  return {.name = name,
          .kind = ValueKind::kText,
          .placeholder = placeholder,
          .help = help,
          .default_value = default_value};
}
constexpr OptionSpec count_option(std::string_view name, std::string_view placeholder, std::string_view help,
                                  std::string_view default_value = {}) {
  OptionSpec option = text_option(name, placeholder, help, default_value);
  option.kind = ValueKind::kCount;
  return option;
}
/// ParsedOptions::number() returns the value in `measure`, which must not be kNone.
constexpr OptionSpec measured_option(std::string_view name, Measure measure, std::string_view help,
                                     std::string_view default_value = {}) {
  const std::string_view placeholder = measure == Measure::kBytes  ? "BYTES"
                                       : measure == Measure::kDays ? "DAYS"
                                                                   : "TIME";
  OptionSpec option = count_option(name, placeholder, help, default_value);
  option.measure = measure;
  return option;
}
constexpr OptionSpec duration_option(std::string_view name, std::string_view help,
                                     std::string_view default_value = {}) {
  OptionSpec option = text_option(name, "TIME", help, default_value);
  option.kind = ValueKind::kDuration;
  return option;
}
constexpr OptionSpec choice_option(std::string_view name, std::string_view placeholder,
                                   std::string_view choices, std::string_view help,
                                   std::string_view default_value = {}) {
  OptionSpec option = text_option(name, placeholder, help, default_value);
  option.kind = ValueKind::kChoice;
  option.choices = choices;
  return option;
}

constexpr OptionSpec with_letter(char letter, OptionSpec option) {
  option.letter = letter;
  return option;
}

/// Concatenates tables of options.
template <std::size_t... kSizes>
constexpr auto concat(const std::array<OptionSpec, kSizes>&... tables) {
  std::array<OptionSpec, (kSizes + ...)> all{};
  auto end = all.begin();
  ((end = std::ranges::copy(tables, end).out), ...);
  return all;
}

/// How many arguments a command accepts.
struct ArgumentCount {
  std::size_t min = 0;
  std::size_t max = 0;
};

/// Describes a command for the parser, --help and the shell completion.
struct CommandSpec {
  std::string_view name;       ///< e.g. "get", "member list"
  std::string_view arguments;  ///< e.g. "KEY [RANGE_END]"
  std::string_view summary;    ///< one line without a period at the end
  std::string_view details;    ///< paragraphs, for --help
  std::span<const OptionSpec> options;
  std::string_view examples;  ///< lines, for --help
  /// By default, one argument for each word of `arguments`, where those in brackets are optional.
  std::optional<ArgumentCount> argument_count;
  bool runs_command = false;     ///< the words after the first -- are a command that it runs
  bool command_follows = false;  ///< that command can also begin without --, after the last argument
  bool offline = false;          ///< in kvctl: does not need a server, and therefore no user and password
};

/// Fails with kExitUsage, and shows the usage, unless the command accepts `count` arguments.
Outcome<void> check_arguments(std::string_view program, const CommandSpec& command, std::size_t count);

/// Returns the value of an environment variable, or nothing if it is not set.
using Environment = std::function<std::optional<std::string>(const std::string& name)>;

/// The Environment of this process.
std::optional<std::string> process_environment(const std::string& name);

/// A value and its source, which is named in error messages: "--name", "KVD_NAME", "kvd.conf line 3: name".
struct Setting {
  std::string value;
  std::string origin;  ///< empty for a default
};

/// The values of options by the names of the options.
using Settings = std::map<std::string, Setting, std::less<>>;

/// Returns the value of an option in the environment, where it is called PREFIX + NAME with one of
/// `prefixes`. The first of them takes precedence. An empty variable counts as not set.
std::optional<Setting> find_variable(const Environment& environment,
                                     std::span<const std::string_view> prefixes, std::string_view option);

/// The options of a command and those that all commands have, as one table. An option of the command replaces
/// a common option with the same name.
class OptionTables {
 public:
  OptionTables(std::span<const OptionSpec> own, std::span<const OptionSpec> common) : tables_{own, common} {}

  [[nodiscard]] const OptionSpec* find(std::string_view name) const;
  [[nodiscard]] const OptionSpec* find(char letter) const;
  [[nodiscard]] bool has_letters() const;
  /// Returns the option that `spec` is an alias of, or `spec` itself if it is not an alias.
  [[nodiscard]] const OptionSpec& resolve(const OptionSpec& spec) const;
  /// Returns whether the option must have a value.
  [[nodiscard]] bool takes_value(const OptionSpec& spec) const {
    const ValueKind kind = resolve(spec).kind;
    return kind != ValueKind::kSwitch && kind != ValueKind::kUnknown;
  }
  [[nodiscard]] std::vector<std::string_view> names() const;

  [[nodiscard]] std::span<const OptionSpec> own() const { return tables_[0]; }
  [[nodiscard]] std::span<const OptionSpec> common() const { return tables_[1]; }
  [[nodiscard]] auto all() const { return std::views::join(tables_); }

 private:
  std::array<std::span<const OptionSpec>, 2> tables_;
};

/// An option of a command line with its value, or an argument.
struct CommandLineItem {
  const OptionSpec* option = nullptr;  ///< null: an argument
  std::string name;                    ///< of the option, without dashes; an alias is not resolved
  std::string value;                   ///< "true" for a switch without a value; not checked
};

struct CommandLineError {
  std::string option;        ///< as it was written, with its dashes
  bool lacks_value = false;  ///< if false, there is no such option
};

/// Reads options in all their forms: --name VALUE, --name=VALUE, -n VALUE, -nVALUE, -n=VALUE, and several
/// switches as -abc. If no option has a one-letter form, -name means --name, as in etcd. Words after -- are
/// arguments.
std::expected<std::vector<CommandLineItem>, CommandLineError> read_command_line(
    const std::vector<std::string>& words, const OptionTables& tables);

/// The reverse of read_command_line().
std::vector<std::string> write_command_line(std::span<const CommandLineItem> items);

/// The options and arguments of one command line. Values have been checked against the kind of their option.
/// Options that were not set and have no default are read as false, an empty string or 0. Asking for an
/// option that is not in the tables is a bug, and aborts the program.
class ParsedOptions {
 public:
  ParsedOptions() = default;
  /// Adds the defaults in `tables` to `settings`.
  ParsedOptions(Settings settings, const OptionTables& tables, std::vector<std::string> arguments = {});

  /// Returns whether the command has this option, for code that several commands share.
  [[nodiscard]] bool exists(std::string_view name) const { return settings_.contains(name); }
  /// Returns whether the option was set, and does not just have its default.
  [[nodiscard]] bool is_set(std::string_view name) const { return !find(name).origin.empty(); }
  /// See Setting.
  [[nodiscard]] const std::string& origin(std::string_view name) const { return find(name).origin; }
  [[nodiscard]] bool is_on(std::string_view name) const { return text(name) == "true"; }
  [[nodiscard]] std::string text(std::string_view name) const { return find(name).value; }
  [[nodiscard]] std::int64_t number(std::string_view name) const;
  [[nodiscard]] std::chrono::nanoseconds duration(std::string_view name) const;
  [[nodiscard]] std::chrono::milliseconds milliseconds(std::string_view name) const {
    return std::chrono::duration_cast<std::chrono::milliseconds>(duration(name));
  }
  [[nodiscard]] const std::vector<std::string>& arguments() const { return arguments_; }

  /// Replaces the value of an option. It is not checked.
  void set(std::string_view name, Setting setting);
  /// Removes all arguments after the first `count`.
  void keep_arguments(std::size_t count) { arguments_.resize(std::min(count, arguments_.size())); }

 private:
  [[nodiscard]] const Setting& find(std::string_view name) const;

  Settings settings_;
  std::vector<std::string> arguments_;
};

/// Parses `words`. Common options that are not on the command line are looked up in `environment` as PREFIX +
/// NAME, with each of `prefixes` in turn. Errors have the exit code kExitUsage and name the option; for an
/// unknown option, they suggest a similar one.
Outcome<ParsedOptions> parse_options(const OptionTables& tables, const std::vector<std::string>& words,
                                     const Environment& environment = {},
                                     std::span<const std::string_view> prefixes = {});

/// Returns the positions of the first `count_max` words that are neither options nor values of the options in
/// `tables`. These words name the command.
std::vector<std::size_t> find_arguments(const std::vector<std::string>& words, const OptionTables& tables,
                                        std::size_t count_max);

/// A word of a command line that is read as one option, or as several of one letter.
struct OptionWord {
  std::string text;
  bool is_known = false;
};

/// Returns these words, without the values that follow them.
std::vector<OptionWord> find_options(const std::vector<std::string>& words, const OptionTables& tables);

}  // namespace tools
