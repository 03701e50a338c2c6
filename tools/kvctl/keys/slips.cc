#include "tools/kvctl/keys/slips.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <string_view>
#include <thread>

#include "libraft/base/url.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/keys/requests.h"

namespace tools::kvctl {
namespace {

constexpr std::chrono::seconds kDeletionPause{2};

/// What word processors and web pages make of the dashes of an option.
constexpr auto kTypographicDashes =
    std::to_array<std::string_view>({"\u2010", "\u2011", "\u2013", "\u2014", "\u2212"});
constexpr auto kWhiteSpace = std::to_array<std::string_view>({" ", "\t", "\r", "\n", "\u00a0"});

/// Returns the switch that `word` would be with two dashes, or null.
const OptionSpec* switch_named_by(std::string_view word, std::span<const OptionSpec> options) {
  for (const std::string_view dash : kTypographicDashes) {
    while (word.starts_with(dash)) word.remove_prefix(dash.size());
  }
  const OptionTables tables{options, {}};
  const OptionSpec* const option = tables.find(word);
  return option == nullptr || tables.takes_value(*option) ? nullptr : &tables.resolve(*option);
}

/// Whether a word of a command's usage, such as [RANGE_END], stands for a key or for another name.
bool is_name(std::string_view placeholder) {
  constexpr auto kNames = std::to_array<std::string_view>({"KEY", "RANGE_END", "PREFIX", "NAME", "ROLE"});
  if (placeholder.starts_with('[')) placeholder.remove_prefix(1);
  return std::ranges::any_of(kNames, [placeholder](auto name) { return placeholder.starts_with(name); });
}

/// Looks at the first `count` arguments.
void warn_of_switch_names(Io& io, std::span<const OptionSpec> options, const ParsedOptions& parsed,
                          std::size_t count) {
  if (parsed.exists("literal") && parsed.is_on("literal")) return;
  for (const std::string& argument : std::span(parsed.arguments()).first(count)) {
    const OptionSpec* const option = switch_named_by(argument, options);
    if (option == nullptr || parsed.is_set(option->name)) continue;
    warn_of_slip(io, quote(argument) + " is taken as an argument; for the option, write --" +
                         std::string(option->name));
  }
}

}  // namespace

void warn_of_slip(Io& io, const std::string& text) {
  io.err << "warning: " + text + '\n' << std::flush;
  io.has_warned_of_slip = true;
}

void warn_of_outer_white_space(Io& io, std::string_view name) {
  const auto is_outside = [name](std::string_view space) {
    return name.starts_with(space) || name.ends_with(space);
  };
  if (std::ranges::any_of(kWhiteSpace, is_outside))
    warn_of_slip(io, quote(name) + " begins or ends with white space");
}

void warn_of_odd_arguments(const Context& context, const CommandSpec& command) {
  const auto& arguments = context.options.arguments();
  const std::size_t count = std::min(arguments.size(), context.arguments_before_separator);
  if (count == 0) return;
  const auto placeholders = raft::split_list(command.arguments, ' ');
  for (std::size_t i = 0; i < std::min(count, placeholders.size()); ++i) {
    const std::size_t password = placeholders[i].contains(':') ? arguments[i].find(':') : std::string::npos;
    if (is_name(placeholders[i])) warn_of_outer_white_space(context.io, arguments[i].substr(0, password));
  }
  // A word can only have been meant as an option if the command line is complete without it.
  if (check_arguments("kvctl", command, arguments.size() - 1))
    warn_of_switch_names(context.io, command.options, context.options, count);
}

void warn_of_odd_request(Io& io, std::span<const OptionSpec> options, const ParsedOptions& parsed,
                         const std::vector<std::string>& words) {
  const auto& arguments = parsed.arguments();
  const std::size_t count =
      std::min(arguments.size(), find_arguments(words, {options, {}}, words.size()).size());
  if (count == 0) return;
  warn_of_outer_white_space(io, arguments[0]);
  if (arguments.size() > 1) warn_of_switch_names(io, options, parsed, count);
}

bool warn_of_implied_range(Io& io, const ParsedOptions& options) {
  if (options.arguments().size() != 2 || options.is_on("range")) return false;
  const auto range = key_range(options, options.arguments());
  if (!range) return false;
  const auto& [key, end] = *range;
  const bool has_no_end = end == std::string(1, '\0');
  if (end.empty()) {
    warn_of_slip(io, "RANGE_END is empty, so only the key " + quote(key) + " is deleted");
  } else if (!has_no_end && end <= key) {
    warn_of_slip(io, "nothing is deleted: the second argument is the end of a range, and " + quote(end) +
                         " does not come after " + quote(key) + "; delete each key with its own del");
  } else {
    warn_of_slip(io, "this deletes all keys from " + quote(key) +
                         (has_no_end ? " on" : " up to, but not including, " + quote(end)) +
                         "; if you mean that, add --range");
    return true;
  }
  return false;
}

void pause_before_deletion(const Context& context) {
  if (!context.io.err_is_terminal) return;
  context.notify("to cancel, press Ctrl-C within " + format_duration(kDeletionPause));
  std::this_thread::sleep_for(kDeletionPause);
}

}  // namespace tools::kvctl
