#include <filesystem>
#include <fstream>

#include "libraft/base/text.h"
#include "tools/common/output/progress.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/output/output.h"
#include "tools/kvctl/transfer/import_leases.h"
#include "tools/kvctl/transfer/importer.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::TxnRequest;

constexpr std::array kImportOptions = {
    choice_option("format", "FORMAT", "kvctl|etcdctl|consul",
                  "kvctl, etcdctl or consul, for objects without a mark"),
    choice_option("mode", "MODE", "overwrite|create",
                  "overwrite existing keys, or create: write only new keys", "overwrite"),
    OptionSpec{.name = "dry-run", .help = "check the input without writing anything"},
    text_option("ttl", "TIME", "TTL of leases for which the input has none"),
    OptionSpec{.name = "permanent", .help = "write all keys without a lease, also those that have one"},
};

/// So much of the input is checked before the first key is written.
constexpr std::size_t kHeldBytesMax = 8U << 20U;
/// The leases of so many lines are looked up together. Lines without one do not wait for that.
constexpr std::size_t kUnsettledLinesMax = 500;

struct Tally {
  std::uint64_t keys = 0;
  std::uint64_t with_lease = 0;
  std::uint64_t with_flags = 0;
  IgnoredMembers ignored;
};

Outcome<ImportLeases::Options> read_lease_options(const ParsedOptions& options) {
  ImportLeases::Options leases{
      .permanent = options.is_on("permanent"), .is_dry_run = options.is_on("dry-run"), .ttl = std::nullopt};
  if (!options.is_set("ttl")) return leases;
  if (leases.permanent) return refuse_usage("--ttl and --permanent cannot be used together");
  TRY_ASSIGN(const auto ttl, read_ttl(options.text("ttl")));
  leases.ttl = ttl.count();
  return leases;
}

std::optional<ImportFormat> chosen_format(const ParsedOptions& options) {
  if (!options.is_set("format")) return std::nullopt;
  if (options.text("format") == "kvctl") return ImportFormat::kKvctl;
  return options.text("format") == "etcdctl" ? ImportFormat::kEtcdctl : ImportFormat::kConsul;
}

/// Reads all keys, settles their leases, and passes them to `handle_line`.
Outcome<Tally> read_lines(const Context& context, ImportLeases& leases, std::istream& in, Progress& progress,
                          const ImportVisitor& handle_line) {
  Tally tally;
  std::vector<ImportLine> held;
  std::vector<std::size_t> numbers;  // of the lines in `held`
  std::size_t held_bytes = 0;
  bool has_begun = false;  // from then on, the lines before an invalid one are passed on
  const auto release = [&]() -> Outcome<void> {
    std::vector<ImportLine> lines = std::exchange(held, {});
    const std::vector<std::size_t> places = std::exchange(numbers, {});
    held_bytes = 0;
    Outcome<void> settled = leases.look_up(lines);
    std::size_t valid = 0;
    while (settled && valid < lines.size()) {
      settled = leases.settle(lines[valid]);
      if (settled) ++valid;
    }
    has_begun = has_begun || settled.has_value();
    for (std::size_t i = 0; has_begun && i < valid; ++i) TRY(handle_line(std::move(lines[i]), places[i]));
    if (!settled) return refuse(mark_not_applied(settled.error()));
    return {};
  };
  const auto visit = [&](ImportLine line, std::size_t number) -> Outcome<void> {
    tally.with_lease += line.had_lease ? 1 : 0;
    tally.with_flags += line.had_flags ? 1 : 0;
    progress.update(++tally.keys, 0);
    held_bytes += sizeof(line) + line.key.size() + line.value.size();
    held.push_back(std::move(line));
    numbers.push_back(number);
    const bool is_due = has_begun && (!held.front().had_lease || held.size() == kUnsettledLinesMax);
    return is_due || held_bytes >= kHeldBytesMax ? release() : Outcome<void>();
  };
  auto ignored = read_import(in, visit, chosen_format(context.options));
  if (ignored || has_begun) TRY(release());
  TRY_ASSIGN(tally.ignored, std::move(ignored));
  return tally;
}

void warn_of_ignored_members(std::ostream& err, const IgnoredMembers& ignored) {
  if (ignored.empty()) return;
  const auto quoted_name = [](const std::string& name) { return quote(name); };
  err << "warning: these fields are ignored: " << raft::joined(ignored, ", ", quoted_name) << '\n';
}

void print_import_json(const Context& context, const Tally& tally, const ImportCounts& counts) {
  print_counts(context, {{"read", tally.keys},
                         {"written", counts.written},
                         {"unchanged", counts.unchanged},
                         {"skipped", counts.skipped},
                         {"with_lease", tally.with_lease}});
}

void summarise(std::ostream& err, const Tally& tally, const ImportCounts& counts, const std::string& took) {
  err << "imported " << count_with_noun(tally.keys, "line") << " in " << took << ": " << counts.written
      << " written";
  if (counts.unchanged > 0) err << ", " << counts.unchanged << " unchanged";
  if (counts.skipped > 0) {
    err << ", " << counts.skipped
        << " skipped because the key has a different value (the first: " << quote(counts.first_skipped)
        << ")";
  }
  err << '\n';
  if (tally.with_flags > 0)
    err << "note: " << count_with_noun(tally.with_flags, "key")
        << " had flags of Consul, which are not stored\n";
}

Outcome<ExitCode> check_only(Context& context, std::istream& in) {
  TRY_ASSIGN(const auto lease_options, read_lease_options(context.options));
  ImportLeases leases(context.client, lease_options);
  Progress progress(context.progress(), "checking", "keys");
  TRY_ASSIGN(const Tally tally, read_lines(context, leases, in, progress,
                                           [](const ImportLine&, std::size_t) { return Outcome<void>(); }));
  progress.erase();
  warn_of_ignored_members(context.io.err, tally.ignored);
  if (auto* err = context.notices())
    *err << "dry run: " << count_with_noun(tally.keys, "key") << " read, nothing was written\n";
  leases.report(context.io.err, context.settings.quiet);
  print_import_json(context, tally, {});
  return kExitOk;
}

Failure with_advice(Failure failure, const ImportCounts& counts) {
  failure.text += "; " + count_with_noun(counts.written, "key") + (counts.written == 1 ? " was" : " were") +
                  " written before this error. It is safe to repeat the import.";
  return failure;
}

Outcome<ExitCode> import_from(Context& context, std::istream& in) {
  const auto began = std::chrono::steady_clock::now();
  const bool create = context.options.text("mode") == "create";
  TRY_ASSIGN(const auto lease_options, read_lease_options(context.options));
  ImportLeases leases(context.client, lease_options);
  const ImportMode overwrite =
      lease_options.permanent ? ImportMode::kOverwrite : ImportMode::kOverwriteSafely;
  LeaseCalls grants(context.client);
  Importer importer(
      create ? ImportMode::kCreate : overwrite,
      [&context](const TxnRequest& request) { return outcome_of(context.client.call(request)); },
      [&grants](const auto& ttls) -> Outcome<void> {
        TRY(grants.grant(ttls));
        return {};
      });
  Outcome<Tally> tally;
  {
    Progress progress(context.progress(), "importing", "keys");
    tally = read_lines(context, leases, in, progress, [&importer](ImportLine line, std::size_t number) {
      return importer.add(std::move(line), number);
    });
  }
  // Beyond kHeldBytesMax, the lines before an invalid one are written. The error message says how many.
  const auto counts = importer.finish();
  if (importer.counts().written > 0) leases.report(context.io.err, context.settings.quiet);
  if (!counts) return refuse(with_advice(counts.error(), importer.counts()));
  if (!tally && tally.error().exit == kExitData && counts->written == 0)
    return refuse(kExitData, tally.error().text + "; no key was written");
  if (!tally) return refuse(with_advice(tally.error(), *counts));
  warn_of_ignored_members(context.io.err, tally->ignored);
  const auto took =
      std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::steady_clock::now() - began);
  if (auto* err = context.notices()) summarise(*err, *tally, *counts, format_duration(took));
  print_import_json(context, *tally, *counts);
  return counts->skipped > 0 ? kExitConflict : kExitOk;
}

Outcome<ExitCode> run_import(Context& context) {
  const auto import_stream = context.options.is_on("dry-run") ? check_only : import_from;
  const auto& arguments = context.options.arguments();
  if (arguments.empty() || arguments[0] == "-") return import_stream(context, context.input());
  if (arguments[0].empty()) return refuse(kExitNoInput, "the path is an empty string");
  if (std::error_code ignored; std::filesystem::is_directory(arguments[0], ignored))
    return refuse(kExitNoInput,
                  arguments[0] + ": is a directory; specify a file that kvctl export has written");
  std::ifstream file(arguments[0], std::ios::binary);
  if (!file) return refuse(kExitNoInput, arguments[0] + ": cannot be opened");
  return import_stream(context, file);
}

}  // namespace

extern const CommandList kImportCommand = {Command(
    run_import, kJsonFormats,
    {.name = "import",
     .arguments = "[FILE|-]",
     .summary = "Write keys and values from a file in JSON",
     .details = "Reads the output of kvctl export: one JSON object per line, with \"key\" and\n"
                "\"value\", or with \"key_b64\" and \"value_b64\" (base64) for data that is not UTF-8.\n"
                "Also reads arrays of such objects, and the output of kvsnap dump, etcdctl get -w json\n"
                "and consul kv export, which have the marks \"format\", \"header\" and \"flags\". Objects\n"
                "with revisions and without a mark need --format. Consul's flags are not stored.\n"
                "A repeated key gets its last value.\n"
                "\n"
                "Keys that had a lease get it again, and expire with it. If neither the input nor the\n"
                "cluster has its TTL, they need --ttl or --permanent. Only --permanent takes the\n"
                "lease from an existing key.\n"
                "\n"
                "An import is not atomic, and one that failed can safely be repeated. Exits with code 2\n"
                "if --mode create found keys that have a different value, or if a key would lose its\n"
                "lease, and with code 65 if the input is empty, malformed or cut by get --limit.",
     .options = kImportOptions,
     .examples = "kvctl import backup.jsonl\n"
                 "kvctl export --endpoints old:2379 | kvctl import --mode create"})};

}  // namespace tools::kvctl
