// restore-keys: brings keys back to an earlier state, from the history or from a backup.
#include <algorithm>
#include <cstdint>
#include <deque>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "libkv/client/client.h"
#include "tools/backups/backups.h"
#include "tools/common/keys/key_diff.h"
#include "tools/common/output/hint.h"
#include "tools/common/output/progress.h"
#include "tools/common/output/text.h"
#include "tools/common/output/timestamp.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/glob.h"
#include "tools/kvctl/keys/history.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/output/output.h"
#include "tools/kvctl/transfer/backup_keys.h"
#include "tools/kvctl/transfer/key_restorer.h"

namespace tools::kvctl {
namespace {

/// The keys that one argument selects.
struct SelectedRange {
  std::string text;
  KeyRange range;
  std::optional<Glob> glob;

  [[nodiscard]] bool has_no_end() const { return range.range_end == std::string(1, '\0'); }
  [[nodiscard]] bool spans(const std::string& key) const {
    return range.range_end.empty() ? key == range.key
                                   : key >= range.key && (has_no_end() || key < range.range_end);
  }
  [[nodiscard]] bool matches(const std::string& key) const {
    return spans(key) && (!glob || glob->matches(key));
  }
};

/// Not empty. If there are several, each is a key or a prefix, and comes directly before those that it spans.
using KeySelection = std::vector<SelectedRange>;

/// Returns what all selected keys start with.
std::string common_prefix(const KeySelection& selection) {
  std::string prefix = selection.front().range.key;
  for (const SelectedRange& one : selection) {
    if (one.has_no_end()) return "";
    prefix.erase(std::ranges::mismatch(prefix, one.range.key).in1, prefix.end());
    if (!one.range.range_end.empty() && one.range.range_end != prefix_range(one.range.key).range_end)
      prefix.erase(std::ranges::mismatch(prefix, one.range.range_end).in1, prefix.end());
  }
  return prefix;
}

/// The selected keys of `parts`, one part after the other. `selection` must outlive the result.
KeySequence selected_keys(std::deque<KeySequence> parts, const KeySelection& selection) {
  return [rest = std::move(parts), &selection]() mutable -> Outcome<MaybeKey> {
    while (!rest.empty()) {
      TRY_ASSIGN(MaybeKey found, rest.front()());
      const auto matches = [&found](const SelectedRange& one) { return one.matches(found->key); };
      if (found && std::ranges::any_of(selection, matches)) return found;
      if (!found) rest.pop_front();
    }
    return std::nullopt;
  };
}

constexpr std::array kRestoreOptions = {
    text_option("at", "TIME", "restore the state of TIME, e.g. \"5 minutes ago\""),
    count_option("rev", "N", "restore the state as of revision N"),
    text_option("snapshot", "FILE", "take the keys from this backup instead of the history"),
    text_option("archive", "DIR", "continue the backup with the log that is archived in DIR"),
    kIdentityOption,
    kHistoryOption,
    OptionSpec{.name = "exact", .help = "the arguments are single keys, even if they end with a slash"},
    OptionSpec{.name = "prefix", .help = "restore all keys that start with an argument"},
    kGlobOption,
    OptionSpec{.name = "range", .help = "the arguments are KEY and RANGE_END, as for del"},
    OptionSpec{.name = "from-key", .help = "restore all keys greater than or equal to the argument"},
    kKeyOptions[0],
    kKeyOptions[1],
    duration_option("ttl", "restore keys whose lease has ended with a new lease of this TTL"),
    OptionSpec{.name = "permanent", .help = "restore keys whose lease has ended without a lease"},
    OptionSpec{.name = "delete-new", .help = "also delete the keys that did not exist then"},
    OptionSpec{.name = "if-absent", .help = "only bring deleted keys back; do not change existing ones"},
    OptionSpec{.name = "all", .help = "allow an empty KEY, /, or a pattern that begins with a wildcard"},
    OptionSpec{.name = "dry-run", .help = "only print what would be changed"},
};

Outcome<KeySelection> read_selection(const ParsedOptions& options) {
  std::string chosen;
  for (const char* const name : {"exact", "prefix", "glob", "range", "from-key"}) {
    if (!options.is_on(name)) continue;
    if (!chosen.empty()) return refuse_usage("--" + chosen + " and --" + name + " cannot be used together");
    chosen = name;
  }
  std::vector<std::string> keys;
  for (const std::string& argument : options.arguments()) {
    TRY_ASSIGN(keys.emplace_back(), read_key(options, argument));
  }
  if (chosen == "range" && (keys.size() != 2 || (keys[1] <= keys[0] && keys[1] != std::string(1, '\0'))))
    return refuse_usage("--range needs two arguments, KEY and a greater RANGE_END");
  if (chosen == "from-key" && keys.size() != 1) return refuse_usage("--from-key needs one argument");
  if (chosen == "from-key") keys.emplace_back(1, '\0');
  KeySelection selection;
  for (const std::string& key : keys) {
    SelectedRange& one = selection.emplace_back(SelectedRange{.text = key, .range = {key, ""}});
    if (chosen == "glob") {
      TRY_ASSIGN(one.glob, Glob::parse(key));
      one.range = one.glob->range();
    } else if (chosen == "range" || chosen == "from-key") {
      one.range = {key.empty() ? std::string(1, '\0') : key, keys[1]};
    } else if (chosen == "prefix" || (chosen.empty() && (key.empty() || key.ends_with('/')))) {
      one.range = prefix_range(key);
    }
    if (key.empty() && chosen == "exact") return refuse_usage("KEY is empty");
    if ((key.empty() || covers_all_keys(one.range)) && !options.is_on("all") && !options.is_on("dry-run"))
      return refuse_usage(quote(key) + " would apply to all keys in the store; add --all to confirm");
    TRY(check_is_not_root(one.range, options));
    if (chosen == "range" || chosen == "from-key") break;
  }
  std::ranges::sort(selection, {}, [](const SelectedRange& one) {
    return std::tuple(one.range.key, !one.has_no_end(), one.range.range_end.empty());
  });
  return selection;
}

Outcome<LostLeases> read_lost_leases(const ParsedOptions& options) {
  const LostLeases lost{.permanent = options.is_on("permanent"),
                        .ttl = std::chrono::ceil<std::chrono::seconds>(options.duration("ttl"))};
  if (!options.is_set("ttl")) return lost;
  if (lost.permanent) return refuse_usage("--ttl and --permanent cannot be used together");
  if (lost.ttl.count() <= 0) return refuse_usage("--ttl must be greater than 0");
  return lost;
}

KeySequence keys_in_cluster(Client& client, const KeySelection& selection, std::int64_t revision) {
  std::deque<KeySequence> parts;
  const SelectedRange* last = nullptr;
  for (const SelectedRange& one : selection) {
    if (last != nullptr && last->spans(one.range.key)) continue;
    parts.push_back(cluster_sequence(client, {.range = one.range, .revision = revision}));
    last = &one;
  }
  return selected_keys(std::move(parts), selection);
}

Outcome<bool> matches_key_in_cluster(Client& client, const SelectedRange& argument, std::int64_t revision) {
  for (Pages pages(client, {.range = argument.range, .revision = revision, .keys_only = true});
       pages.more();) {
    TRY_ASSIGN(const auto page, pages.next());
    if (std::ranges::any_of(page.kvs(), [&](const auto& kv) { return argument.matches(kv.key()); }))
      return true;
  }
  return false;
}

struct RestoreSource {
  KeySequence keys;
  std::string name;        ///< completes "restored the keys ..."
  KeySelection unmatched;  ///< the arguments for which it has no key
};

Outcome<RestoreSource> history_source(Context& context, const KeySelection& selection) {
  for (const std::string name : {"archive", "identity", "history"}) {
    if (context.options.is_set(name))
      return refuse_usage("--" + name + " needs a backup: specify it with --snapshot");
  }
  TRY_ASSIGN(const PastState state, past_state(context.client, context.options));
  if (state.revision == 0)
    return refuse_usage(
        "specify the state to restore with --at, --rev or --snapshot, e.g. --at \"5 minutes ago\"");
  RestoreSource source{keys_in_cluster(context.client, selection, state.revision),
                       "as of revision " + std::to_string(state.revision)};
  if (state.time != 0) source.name += " (" + format_timestamp(state.time) + ')';
  for (const SelectedRange& one : selection) {
    TRY_ASSIGN(const bool has_match, matches_key_in_cluster(context.client, one, state.revision));
    if (!has_match) source.unmatched.push_back(one);
  }
  return source;
}

Outcome<RestoreSource> backup_source(const ParsedOptions& options, const KeySelection& selection) {
  TRY_ASSIGN(kv::backup::Target target, read_target(options));
  if (target.revision == 0) target.revision.reset();
  std::string name = "from " + printable(options.text("snapshot"));
  if (!target.archive.empty()) name += " and " + printable(target.archive);
  if (target.revision) name += " as of revision " + std::to_string(*target.revision);
  if (target.time) name += " as of " + format_timestamp(target.time->value());
  TRY_ASSIGN(SnapshotKeys keys, backup_keys(options, target, common_prefix(selection)));
  KeySelection unmatched = selection;
  std::erase_if(unmatched, [&keys](const SelectedRange& one) {
    return std::ranges::any_of(keys.index(), [&one](const auto& item) { return one.matches(item.first); });
  });
  std::deque<KeySequence> parts;
  parts.push_back(std::move(keys).sequence());
  return RestoreSource{selected_keys(std::move(parts), selection), std::move(name), std::move(unmatched)};
}

/// Prints what was done, or what would be done.
void report_restore(std::ostream& out, const ParsedOptions& options, const std::string& source,
                    const RestoreCounts& counts, std::uint64_t kept) {
  out << (options.is_on("dry-run") ? "dry run: would restore" : "restored") << " the keys " << source << ": "
      << counts.created << " created, " << counts.changed << " changed, " << counts.deleted << " deleted\n";
  if (kept > 0) out << "keys that did not exist then, and stay without --delete-new: " << kept << '\n';
  if (counts.lost_lease > 0) {
    out << "keys whose lease has ended, and that "
        << (options.is_on("permanent") ? "have none now"
            : options.is_set("ttl")    ? "have a new one"
                                       : "are left out without --ttl or --permanent")
        << ": " << counts.lost_lease << '\n';
  }
  if (counts.conflicts > 0) {
    out << "keys not restored, because other clients have changed them meanwhile: " << counts.conflicts
        << " (the first: " << quote(counts.first_conflict) << "); run the command again to restore them\n";
  }
}

/// For a restore that has had no effect: the revision that log shows for a mistake already contains it.
std::string hint_at_earlier_revision(const ParsedOptions& options) {
  const std::int64_t revision = options.number("rev");
  if (revision < 2) return "";
  return "; to undo the change of revision " + std::to_string(revision) + " itself, use --rev " +
         std::to_string(revision - 1);
}

/// An argument without keys is misspelt, or was meant as something else, such as a part of --at without
/// quotes. With --delete-new, it also has a purpose if it matches only keys of today.
Outcome<void> check_all_match(const Context& context, const RestoreSource& source) {
  for (const SelectedRange& one : source.unmatched) {
    if (context.options.is_on("delete-new")) {
      TRY_ASSIGN(const bool matches_today, matches_key_in_cluster(context.client, one, 0));
      if (matches_today) continue;
    }
    std::string advice;
    if (!one.glob && one.text.find_first_of("*?") != std::string::npos) {
      advice = "; * and ? are wildcards only with --glob";
    } else if (!one.glob && one.range.range_end.empty()) {
      advice = "; for a directory, write " + shell_word(one.text + '/') + ", and for a prefix, add --prefix";
    }
    return refuse(kExitNo, "nothing was restored: no key matched " + quote(one.text) + " in the state " +
                               source.name + advice + hint_at_earlier_revision(context.options));
  }
  return {};
}

Outcome<RestoreSource> open_source(Context& context, const KeySelection& selection) {
  if (context.options.is_set("snapshot")) return backup_source(context.options, selection);
  auto source = history_source(context, selection);
  if (!source && source.error().exit == kExitLimit)
    source.error().text +=
        "; to restore the keys from a backup or a directory of backups, add --snapshot FILE";
  return source;
}

Outcome<ExitCode> run_restore_keys(Context& context) {
  const ParsedOptions& options = context.options;
  const bool deletes_new = options.is_on("delete-new");
  const bool only_creates = options.is_on("if-absent");
  const bool dry_run = options.is_on("dry-run");
  if (deletes_new && only_creates)
    return refuse_usage("--delete-new and --if-absent cannot be used together");
  TRY_ASSIGN(const KeySelection selection, read_selection(options));
  TRY_ASSIGN(const LostLeases lost, read_lost_leases(options));
  TRY_ASSIGN(const RestoreSource source, open_source(context, selection));
  TRY(check_all_match(context, source));
  const auto current = keys_in_cluster(context.client, selection, 0);
  KeyRestorer restorer(context.client, dry_run, lost);
  std::uint64_t kept = 0;
  {
    Progress progress(dry_run ? nullptr : context.progress(), "restoring", "keys");
    const auto restore = [&](const MaybeKey& before, const MaybeKey& after) -> Outcome<void> {
      if (after && only_creates) return {};
      if (!before && !deletes_new) {
        ++kept;
        return {};
      }
      if (dry_run && context.settings.format == Format::kSimple) {
        TRY_ASSIGN(const bool is_left_out, restorer.leaves_out(before.value_or(KeyState())));
        if (!is_left_out) print_change(context.io.out, {}, after, before);  // from the present to the past
      }
      progress.update(restorer.counts().total(), 0);
      return restorer.add(before, after);
    };
    TRY(for_each_difference(source.keys, current, restore));
    TRY(restorer.flush());
  }
  if (std::ostream* const notices = context.notices()) {
    report_restore(*notices, options, source.name, restorer.counts(), kept);
    if (const std::string hint = hint_at_earlier_revision(options);
        restorer.counts().total() == 0 && !only_creates && !hint.empty())
      print_hint(*notices, "nothing has changed" + hint);
  }
  const RestoreCounts& counts = restorer.counts();
  if (counts.other_lease > 0) {
    context.io.err << "warning: keys whose TTL changes, because they had another lease or none then: "
                   << counts.other_lease << '\n';
  }
  print_counts(context, {{"created", counts.created},
                         {"changed", counts.changed},
                         {"deleted", counts.deleted},
                         {"kept", kept},
                         {"lost_lease", counts.lost_lease},
                         {"conflicts", counts.conflicts}});
  return counts.conflicts > 0 ? kExitConflict : kExitOk;
}

}  // namespace

extern const CommandList kRestoreKeysCommand = {Command(
    run_restore_keys, kJsonFormats,
    {.name = "restore-keys",
     .arguments = "KEY...",
     .summary = "Bring deleted and changed keys back",
     .details = "Gives each KEY the value that it had at an earlier time: deleted keys are created\n"
                "again, and changed ones get their old values and leases. A KEY that ends with a slash\n"
                "stands for all keys below it. Keys that did not exist then, keys whose lease has\n"
                "ended, and all other keys stay as they are.\n"
                "\n"
                "A restore that failed can safely be repeated. If an argument matches no key, nothing is\n"
                "restored, and the exit code is 1. It is 2 if other clients have changed some of the\n"
                "keys meanwhile.\n\n"
                "The restore is not atomic, and --dry-run does not check the write permission.\n"
                "--snapshot also takes a data directory, a directory of backups or a remote; with\n"
                "--archive or --at, it needs space for two copies of the data in TMPDIR.",
     .options = kRestoreOptions,
     .examples =
         "kvctl restore-keys app/ --at '5 minutes ago' --dry-run\n"
         "kvctl restore-keys app/a app/b --at 2026-12-17T14:00Z\n"
         "kvctl restore-keys --glob '/registry/*/shop/*' --at 1h --snapshot backup.snap --archive log\n"
         "kvctl restore-keys app/ --rev 1200 --delete-new",
     .argument_count = ArgumentCount{.min = 1, .max = std::numeric_limits<std::size_t>::max()}})};

}  // namespace tools::kvctl
