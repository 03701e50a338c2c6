#include <filesystem>
#include <fstream>

#include "tools/common/escape.h"
#include "tools/common/line_reader.h"
#include "tools/common/progress.h"
#include "tools/common/units.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/transfer/importer.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::TxnRequest;

constexpr std::array kImportOptions = {
    OptionSpec{.name = "mode",
               .kind = ValueKind::kChoice,
               .placeholder = "MODE",
               .help = "overwrite existing keys, or create: write only new keys",
               .default_value = "overwrite",
               .choices = "overwrite|create"},
    OptionSpec{.name = "dry-run", .help = "check the input without writing anything"},
};

struct Tally {
  std::uint64_t keys = 0;
  std::uint64_t with_lease = 0;
};

std::unexpected<Failure> at_line(const LineReader& reader, const Failure& failure) {
  return refuse(failure.exit, "line " + std::to_string(reader.number()) + ": " + failure.text);
}

/// Parses all lines and passes them to `handle_line`.
Outcome<Tally> read_lines(std::istream& in, Progress& progress,
                          const std::function<Outcome<void>(ImportLine, std::size_t)>& handle_line) {
  Tally tally;
  LineReader reader(in, kInputLineBytesMax);
  std::string text;
  for (auto next = reader.next(text); next != LineReader::Next::kEnd; next = reader.next(text)) {
    if (next == LineReader::Next::kTooLong) {
      return at_line(
          reader, {kExitData, "longer than the limit of " + std::to_string(kInputLineBytesMax) + " bytes"});
    }
    if (next == LineReader::Next::kFailed) return at_line(reader, {kExitIo, "cannot read the input"});
    text = with_plain_spaces(text);
    if (text.find_first_not_of(" \t\r") == std::string::npos) continue;
    auto line = parse_import_line(text);
    if (!line) return at_line(reader, line.error());
    if (line->had_lease) ++tally.with_lease;
    TRY(handle_line(std::move(*line), reader.number()));
    progress.update(++tally.keys, 0);
  }
  return tally;
}

void summarise(std::ostream& err, const Tally& tally, const ImportCounts& counts, const std::string& took) {
  err << "imported " << tally.keys << " lines in " << took << ": " << counts.written << " written";
  if (counts.unchanged > 0) err << ", " << counts.unchanged << " unchanged";
  if (counts.skipped > 0) {
    err << ", " << counts.skipped
        << " skipped because the key has a different value (the first: " << quote(counts.first_skipped)
        << ")";
  }
  err << '\n';
  if (tally.with_lease > 0) {
    err << "note: " << tally.with_lease << " keys were attached to a lease; leases are not imported\n";
  }
}

Outcome<ExitCode> check_only(Context& context, std::istream& in) {
  Progress progress(context.progress(), "checking", "keys");
  TRY_ASSIGN(const Tally tally,
             read_lines(in, progress, [](const ImportLine&, std::size_t) { return Outcome<void>(); }));
  if (auto* err = context.notices()) *err << "dry run: " << tally.keys << " keys read, nothing was written\n";
  return kExitOk;
}

Failure with_advice(Failure failure, const ImportCounts& counts) {
  failure.text += "; " + std::to_string(counts.written) +
                  " keys were written before this error. It is safe to repeat the import.";
  return failure;
}

Outcome<ExitCode> import_from(Context& context, std::istream& in) {
  const auto began = std::chrono::steady_clock::now();
  const bool create = context.options.text("mode") == "create";
  Importer importer(
      create ? ImportMode::kCreate : ImportMode::kOverwrite,
      [&context](const TxnRequest& request) { return outcome_of(context.client.call(request)); });
  Outcome<Tally> tally;
  {
    Progress progress(context.progress(), "importing", "keys");
    tally = read_lines(in, progress, [&importer](ImportLine line, std::size_t number) {
      return importer.add(std::move(line), number);
    });
  }
  // The lines before an invalid one are still written. The error message says how many keys that were.
  const auto counts = importer.finish();
  if (!counts) return refuse(with_advice(counts.error(), importer.counts()));
  if (!tally) return refuse(with_advice(tally.error(), *counts));
  const auto took =
      std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::steady_clock::now() - began);
  if (auto* err = context.notices()) summarise(*err, *tally, *counts, format_duration(took));
  return counts->skipped > 0 ? kExitConflict : kExitOk;
}

Outcome<ExitCode> run_import(Context& context) {
  const auto import_stream = context.options.is_on("dry-run") ? check_only : import_from;
  const auto& arguments = context.options.arguments();
  if (arguments.empty()) return import_stream(context, context.input());
  if (arguments[0] == "-") return import_stream(context, context.io.in);
  if (std::error_code ignored; std::filesystem::is_directory(arguments[0], ignored))
    return refuse(kExitNoInput,
                  arguments[0] + ": is a directory; specify a file that kvctl export has written");
  std::ifstream file(arguments[0], std::ios::binary);
  if (!file) return refuse(kExitNoInput, arguments[0] + ": cannot be opened");
  return import_stream(context, file);
}

}  // namespace

Command import_command() {
  return {
      .spec = {.name = "import",
               .arguments = "[FILE|-]",
               .summary = "Write keys and values from a file in JSON Lines format",
               .details =
                   "Reads the output of kvctl export: one JSON object per line, with \"key\" and\n"
                   "\"value\", or with \"key_b64\" and \"value_b64\" (base64) for data that is not UTF-8.\n"
                   "An import that failed can safely be repeated.\n"
                   "\n"
                   "Exits with code 2 if --mode create found keys that have a different value, and\n"
                   "with code 65 if a line is malformed.",
               .options = kImportOptions,
               .examples = "kvctl import backup.jsonl\n"
                           "kvctl export --endpoints old:2379 | kvctl import --mode create"},
      .run = run_import};
}

}  // namespace tools::kvctl
