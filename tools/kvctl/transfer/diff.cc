// diff: compares two prefixes, two revisions, two clusters, or a snapshot with a cluster.
#include <algorithm>
#include <array>

#include "tools/common/keys/key_diff.h"
#include "tools/common/output/hint.h"
#include "tools/common/output/timestamp.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/hints.h"
#include "tools/kvctl/keys/history.h"
#include "tools/kvctl/transfer/backup_keys.h"

namespace tools::kvctl {
namespace {

Outcome<KeySequence> snapshot_side(const ParsedOptions& options, const std::string& prefix) {
  if (options.text("snapshot").empty()) return refuse(kExitNoInput, "the path is an empty string");
  TRY(check_not_empty(options, {"archive", "history"}));
  kv::backup::Target target;
  target.archive = options.text("archive");
  if (options.number("from-rev") != 0) target.revision = options.number("from-rev");
  if (options.is_set("from-at")) {
    TRY_ASSIGN(const std::uint64_t time, parse_timestamp(options.text("from-at")));
    target.time = kv::backup::Time(time);
  }
  TRY_ASSIGN(SnapshotKeys keys, backup_keys(options, target, prefix));
  return std::move(keys).sequence(prefix.size());
}

constexpr std::array kDiffOptions = {
    OptionSpec{.name = "prefix", .help = "optional: PREFIX always matches all keys that start with it"},
    count_option("from-rev", "N", "read the first side as of revision N (0: latest)"),
    OptionSpec{.name = "rev", .placeholder = "N", .alias_of = "from-rev"},
    text_option("from-at", "TIME", "read the first side as of TIME, e.g. \"5 minutes ago\""),
    OptionSpec{.name = "at", .placeholder = "TIME", .alias_of = "from-at"},
    count_option("to-rev", "N", "read the second side as of revision N (0: latest)"),
    text_option("to-at", "TIME", "read the second side as of TIME"),
    text_option("to-endpoints", "LIST", "read the second side from the cluster at these endpoints"),
    text_option("to-context", "NAME", "read the second side from the cluster of this context"),
    text_option("snapshot", "FILE", "read the first side from this backup, as restore-keys does"),
    text_option("archive", "DIR", "continue the backup with the log that is archived in DIR"),
    kIdentityOption,
    kHistoryOption,
    OptionSpec{.name = "values", .help = "simple format: also print the values; of text, the changed lines"},
};

Outcome<void> check_sides(const ParsedOptions& options) {
  const auto is_set = [&options](std::string_view name) { return options.is_set(name); };
  constexpr std::array<std::string_view, 7> kOtherSide = {"from-rev",     "from-at",    "to-rev",  "to-at",
                                                          "to-endpoints", "to-context", "snapshot"};
  if (options.arguments().size() < 2 && std::ranges::none_of(kOtherSide, is_set)) {
    return refuse_usage(
        "specify what to compare with: PREFIX2, --at, --rev, --to-at, --to-rev, --to-endpoints, "
        "--to-context or --snapshot");
  }
  if (is_set("from-rev") && is_set("from-at"))
    return refuse_usage("--from-rev and --from-at cannot be used together");
  if (!is_set("snapshot") && (is_set("archive") || is_set("identity") || is_set("history")))
    return refuse_usage("--archive, --identity and --history need --snapshot");
  return {};
}

/// Returns the keys below `prefix` in the cluster of `client`, in the state that the options select.
Outcome<KeySequence> side_of(const Context& context, Client& client, const std::string& prefix,
                             std::string_view revision, std::string_view time) {
  TRY_ASSIGN(const PastState state, past_state(client, context.options, revision, time));
  const bool serializable = context.settings.serializable;
  return cluster_sequence(
      client, {.range = prefix_range(prefix), .revision = state.revision, .serializable = serializable},
      prefix.size());
}

Outcome<Settings> second_settings(const Context& context) {
  Settings settings = context.settings;
  if (context.options.is_set("to-context")) {
    TRY_ASSIGN(settings, in_context(settings, context.options.text("to-context"), context.io.ask_secret));
    settings.login_endpoints.reset();
  }
  if (!context.options.is_set("to-endpoints")) return settings;
  const std::string endpoints = context.options.text("to-endpoints");
  TRY_ASSIGN(settings.endpoints, parse_endpoints(endpoints, "--to-endpoints"));
  if (settings.login_endpoints && !lists_endpoints(*settings.login_endpoints, endpoints) &&
      !are_members(settings, context.settings, client_urls_of)) {
    print_hint(context.io.err,
               "--to-endpoints does not get the password of the first cluster; to log in there, use "
               "--to-context");
    settings.user = settings.password = settings.token = "";
  }
  return settings;
}

Outcome<ExitCode> run_diff(Context& context) {
  TRY(check_sides(context.options));
  std::vector<std::string> prefixes = context.options.arguments();
  if (prefixes.empty()) prefixes.emplace_back();
  KeySequence first;
  if (context.options.is_set("snapshot")) {
    TRY_ASSIGN(first, snapshot_side(context.options, prefixes.front()));
  } else {
    TRY_ASSIGN(first, side_of(context, context.client, prefixes.front(), "from-rev", "from-at"));
  }
  TRY_ASSIGN(const Settings settings, second_settings(context));
  Client other(settings);
  TRY_ASSIGN(const auto second, side_of(context, other, prefixes.back(), "to-rev", "to-at"));
  const KeyDiffOptions options{.format = context.settings.format,
                               .values = context.options.is_on("values"),
                               .decode = context.settings.decode};
  TRY_ASSIGN(const bool differs, print_key_diff(context.io.out, options, first, second));
  if (differs) hint_at_neighbours(context, prefixes.front());
  return differs ? kExitNo : kExitOk;
}

}  // namespace

extern const CommandList kDiffCommand = {
    Command(run_diff, kJsonFormats,
            {.name = "diff",
             .arguments = "[PREFIX [PREFIX2]]",
             .summary = "Compare prefixes, revisions or clusters",
             .details = "Compares the keys below PREFIX with those below PREFIX2, or with the same keys at\n"
                        "another revision, in another cluster or in a snapshot. Keys are printed without\n"
                        "the prefix:\n"
                        "\n"
                        "  - KEY   exists only on the first side\n"
                        "  + KEY   exists only on the second side\n"
                        "  ~ KEY   has different values\n"
                        "\n"
                        "Exits with code 1 if there are differences.\n\n"
                        "If the second cluster needs other credentials, use --to-context. --expect-cluster\n"
                        "applies only to the first.",
             .options = kDiffOptions,
             .examples = "kvctl diff app/ --at '5 minutes ago'\n"
                         "kvctl diff app/ --from-rev 1200 --to-rev 1300\n"
                         "kvctl diff staging/ production/ --values\n"
                         "kvctl diff --to-endpoints 10.0.0.9:2379 -w jsonl\n"
                         "kvctl diff --snapshot backup.kvsnap --at yesterday"})};

}  // namespace tools::kvctl
