#include "tools/kvctl/settings.h"

#include <array>

namespace tools::kvctl {
namespace {

using enum ValueKind;

constexpr std::array kFormatOptions = {
    OptionSpec{.name = "write-out",
               .letter = 'w',
               .kind = kChoice,
               .placeholder = "FORMAT",
               .help = "output format: simple, json, jsonl, raw, fields or table",
               .default_value = "simple",
               .choices = "simple|json|jsonl|raw|fields|table"},
    OptionSpec{.name = "hex",
               .help = "print keys and values as \\xHH, and IDs in JSON as hexadecimal strings"},
    OptionSpec{.name = "consistency",
               .kind = kChoice,
               .placeholder = "l|s",
               .help = "consistency of reads: l (linearizable) or s (serializable)",
               .default_value = "l",
               .choices = "l|s"},
};
constexpr std::array kMessageOptions = {
    OptionSpec{.name = "debug", .help = "log every request to standard error"},
    OptionSpec{.name = "quiet", .letter = 'q', .help = "do not print progress and notices"},
    OptionSpec{.name = "help", .letter = 'h', .help = "print help and exit"},
};

constexpr auto kSettingsOptions = concat(kServerOptions, kFormatOptions, kSecurityOptions, kMessageOptions);

}  // namespace

std::span<const OptionSpec> common_options() {
  return kSettingsOptions;
}

Outcome<Settings> read_settings(const ParsedOptions& parsed) {
  Settings settings;
  TRY(read_connection(parsed, settings));
  settings.format = parse_format(parsed.text("write-out"));
  settings.hex = parsed.is_on("hex");
  settings.serializable = parsed.text("consistency") == "s";
  settings.debug = parsed.is_on("debug");
  settings.quiet = parsed.is_on("quiet");
  return settings;
}

}  // namespace tools::kvctl
