#include <sys/stat.h>
#include <unistd.h>

#include <chrono>
#include <map>
#include <optional>
#include <set>

#include "libkv/client/pages.h"
#include "tools/common/keys/key_usage.h"
#include "tools/common/output/progress.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/files/export_files.h"
#include "tools/kvctl/keys/hints.h"
#include "tools/kvctl/keys/history.h"
#include "tools/kvctl/leases/lease_calls.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

constexpr std::array kExportOwnOptions = {
    OptionSpec{.name = "metadata", .help = "include revisions and version; import ignores them"},
    choice_option("format", "FORMAT", "jsonl|dir|env", "jsonl, dir (a file for each key) or env (variables)",
                  "jsonl"),
    text_option("to", "DIR|FILE", "with --format dir or env: replace this directory or file"),
    text_option("allow", "NAMES", "with --format env: also write these variables, e.g. PATH,ENV"),
};
constexpr auto kExportOptions = concat(kPrefixOption, kExportOwnOptions, kPastStateOptions);

/// The times to live with which leases were granted. They are remembered, so that the keys of a lease agree
/// even if it ends during the export.
class GrantedTtls {
 public:
  explicit GrantedTtls(const Context& context) : context_(context), calls_(context.client) {}

  Outcome<void> look_up(const etcdserverpb::RangeResponse& page) {
    if (ttls_.size() >= kLeasesMax) ttls_.clear();
    if (gave_up_) return {};
    std::set<std::int64_t> leases;
    for (const auto& kv : page.kvs()) {
      if (kv.lease() != 0 && !ttls_.contains(kv.lease())) leases.insert(kv.lease());
    }
    auto found = calls_.look_up(leases);
    // A member that is cut off still serves --consistency s, but cannot answer this.
    gave_up_ = !found && found.error().is_temporary() && context_.settings.serializable;
    if (gave_up_) {
      context_.io.err << "warning: leases are exported without their times to live: " << found.error().text
                      << '\n';
      return {};
    }
    if (!found) return refuse(found.error());
    for (const std::int64_t lease : leases) ttls_[lease] = (*found)[lease].granted;
    return {};
  }

  /// Writes what is known of the lease of a key in the last page.
  void write(JsonWriter& json, std::int64_t lease) const {
    const auto known = ttls_.find(lease);
    if (known == ttls_.end()) return;
    known->second > 0 ? json.key("ttl").number(known->second) : json.key("lease_ended").boolean(true);
  }

 private:
  static constexpr std::size_t kLeasesMax = 100'000;
  const Context& context_;
  LeaseCalls calls_;
  std::map<std::int64_t, std::int64_t> ttls_;  // 0 for leases that have ended
  bool gave_up_ = false;
};

/// Whether the keys cannot reach the terminal, where they would run into the progress bar. Through a pipe,
/// they can.
bool exports_to_file() {
  struct stat output{};
  return ::fstat(STDOUT_FILENO, &output) == 0 && S_ISREG(output.st_mode);
}

Outcome<ExitCode> run_export(Context& context) {
  TRY_ASSIGN(const std::string prefix, prefix_argument(context.options, 0));
  const std::string format = context.options.text("format");
  if (format != "env" && context.options.is_set("allow")) return refuse_usage("--allow needs --format env");
  if (format != "jsonl" && context.settings.hex && context.options.origin("hex") == "--hex")
    return refuse_usage("--hex needs --format jsonl");
  if (format != "jsonl") return export_files(context, prefix);
  if (context.options.is_set("to"))
    return refuse_usage("--to needs --format dir or --format env; for JSON Lines, redirect the output");
  const auto began = std::chrono::steady_clock::now();
  TRY_ASSIGN(const PastState state, past_state(context.client, context.options));
  std::optional<Progress> progress(std::in_place, exports_to_file() ? context.progress() : nullptr,
                                   "exporting", "keys");
  Pages pages(context.client, {.range = prefix_range(prefix),
                               .revision = state.revision,
                               .serializable = context.settings.serializable});
  const KvJsonOptions json_options{
      .metadata = context.options.is_on("metadata"), .hex_ids = context.settings.hex, .is_export = true};
  std::uint64_t keys = 0;
  GrantedTtls ttls(context);
  while (pages.more()) {
    TRY_ASSIGN(const auto page, pages.next());
    TRY(ttls.look_up(page));
    for (const auto& kv : page.kvs()) {
      JsonWriter json(JsonEscapes::kPlain, json_options.hex_ids);
      write_kv(json.begin_object(), kv, json_options);
      ttls.write(json, kv.lease());
      context.io.out << json.end_object().text() << '\n';
    }
    if (!context.io.out) return refuse(kExitIo, "");
    keys += static_cast<std::uint64_t>(page.kvs_size());
    progress->update(keys, pages.total());
  }
  progress.reset();
  const auto took = std::chrono::floor<std::chrono::milliseconds>(std::chrono::steady_clock::now() - began);
  context.notify("exported " + count_with_noun(keys, "key") + " at revision " +
                 std::to_string(pages.revision()) + " in " + format_duration(took));
  if (keys > 0) hint_at_neighbours(context, prefix);
  if (keys > 0 || prefix.empty()) return kExitOk;
  hint_at_similar_keys(context, prefix_range(prefix), state.revision);
  std::string text = "no key begins with " + quote(prefix);
  if (prefix.find_first_of("*?") != std::string::npos) {
    text += "; a prefix has no wildcards";
  } else if (!context.options.is_set("prefix") && !prefix.ends_with('/')) {
    text += "; to export into a file, run: kvctl export > " + shell_word(prefix);
  }
  return refuse(kExitNo, std::move(text));
}

}  // namespace

extern const CommandList kExportCommand = {Command(
    run_export, kJsonFormats,
    {.name = "export",
     .arguments = "[PREFIX]",
     .summary = "Write keys as JSON Lines, as files or as variables",
     .details = "Prints one JSON object per line, sorted by key, all as of the same revision.\n"
                "kvctl import reads this format. Exits with code 1 if PREFIX is given and selects no key.\n"
                "Data that is not UTF-8 is written in base64; --hex changes only the IDs of leases.\n\n"
                "A key with a lease also has the fields \"lease\" and \"ttl\", the granted TTL. If the\n"
                "lease has ended, it has \"lease_ended\" instead.\n\n"
                "With --format dir or env, PREFIX must end with a slash, and is left out of the names.\n"
                "The result appears in one step, also after a crash. What it replaces keeps its owner\n"
                "and mode. New files are private, in DIR to its owner. Nothing changes if there is no key\n"
                "(exit code 1), or if one cannot be a file or a variable (65). kvctl apply reads both\n"
                "formats.\n\n"
                "DIR must be new, empty or an earlier export. As in a ConfigMap of Kubernetes, its\n"
                "names are links that lead through the hidden link ..data. To read several files of\n"
                "one revision, resolve that link once.",
     .options = kExportOptions,
     .examples = "kvctl export > backup.jsonl\n"
                 "kvctl export app/ | jq -r .key\n"
                 "kvctl export app/ --format dir --to app.d\n"
                 "kvctl export app/ --format env --to app.env"})};

}  // namespace tools::kvctl
