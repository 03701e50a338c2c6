// restore-keys: brings keys back to an earlier state, from the history or from a backup.
#include <fnmatch.h>

#include <algorithm>
#include <cstdint>
#include <deque>
#include <limits>
#include <memory>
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
#include "tools/kvctl/keys/history.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/keys/slips.h"
#include "tools/kvctl/keys/undo.h"
#include "tools/kvctl/output/output.h"
#include "tools/kvctl/transfer/backup_keys.h"
#include "tools/kvctl/transfer/key_restorer.h"

namespace tools::kvctl {
namespace {

bool matches_pattern(const std::string& pattern, std::string key) {
  // fnmatch() would stop at a NUL byte. A pattern cannot contain one, so only wildcards should match it.
  char unused = 1;
  while (pattern.contains(unused) && unused < ' ') ++unused;
  std::ranges::replace(key, '\0', unused);
  return ::fnmatch(pattern.c_str(), key.c_str(), 0) == 0;
}

/// Returns what all keys of a range start with.
std::string common_start(const KeyRange& range) {
  if (range.range_end == std::string(1, '\0')) return "";
  return {range.key.begin(), std::ranges::mismatch(range.key, range.range_end).in1};
}

/// The keys that the arguments select.
class KeySelection {
 public:
  enum class Kind : std::uint8_t {
    kPrefixes,
    kKeys,
    kPatterns,  ///< as in glob(7), but wildcards also match slashes
    kRange,
  };

  /// `arguments` must not be empty.
  KeySelection(Kind kind, std::vector<std::string> arguments) : kind_(kind) {
    for (std::string& text : arguments) {
      std::string literal = kind == Kind::kPatterns ? text.substr(0, text.find_first_of("*?[\\")) : text;
      const bool is_exact = (kind == Kind::kKeys || kind == Kind::kPatterns) && literal == text;
      arguments_.push_back({.text = std::move(text), .literal = std::move(literal), .is_exact = is_exact});
    }
    // In this order, a prefix comes directly before everything that it covers.
    std::ranges::sort(arguments_, {},
                      [](const Argument& one) { return std::tie(one.literal, one.is_exact); });
    const Argument* last = nullptr;
    for (const Argument& argument : arguments_) {
      if (last != nullptr &&
          (last->is_exact ? argument.literal == last->literal : argument.literal.starts_with(last->literal)))
        continue;
      ranges_.push_back(argument.is_exact ? KeyRange{.key = argument.literal, .range_end = ""}
                                          : prefix_range(argument.literal));
      last = &argument;
    }
  }

  explicit KeySelection(const KeyRange& range) : KeySelection(Kind::kRange, {common_start(range)}) {
    ranges_ = {range};
  }

  /// Ranges that contain all selected keys, in ascending order and without overlap.
  [[nodiscard]] const std::vector<KeyRange>& ranges() const { return ranges_; }
  /// What all selected keys start with.
  [[nodiscard]] std::string common_prefix() const {
    const std::string& first = arguments_.front().literal;
    return {first.begin(), std::ranges::mismatch(first, arguments_.back().literal).in1};
  }

  /// Returns whether a key is selected, and remembers the arguments that match it.
  bool match(const std::string& key) {
    if (const auto& [first, end] = ranges_.front();
        kind_ == Kind::kRange && (key < first || (key >= end && end != std::string(1, '\0'))))
      return false;
    bool any = false;
    for (Argument& argument : arguments_) {
      if (argument.is_exact ? key != argument.literal : !key.starts_with(argument.literal)) continue;
      if (kind_ == Kind::kPatterns && !matches_pattern(argument.text, key)) continue;
      any = argument.has_matched = true;
      if (argument.has_in_directory(key)) argument.is_directory = true;
    }
    return any;
  }

  /// The arguments that have not matched any key in match().
  [[nodiscard]] std::vector<std::string> unmatched() const {
    std::vector<std::string> texts;
    for (const Argument& argument : arguments_) {
      if (!argument.has_matched) texts.push_back(argument.text);
    }
    return texts;
  }

  /// Remembers a key that the restore changes, if it is in none of the directories that the prefixes name.
  void note_change(const std::string& key) {
    const auto is_meant = [&key](const Argument& one) {
      return key == one.literal || one.has_in_directory(key);
    };
    if (kind_ != Kind::kPrefixes || std::ranges::any_of(arguments_, is_meant)) return;
    for (Argument& argument : arguments_) {
      if (key.starts_with(argument.literal) && argument.neighbours++ == 0) argument.first_neighbour = key;
    }
  }

  /// Warns of prefixes such as app that have changed keys beside the directory app/, which is all that `ls
  /// app` shows. `now` is the copy that has matched the current keys.
  void warn_of_neighbours(Io& io, const KeySelection& now) const {
    for (std::size_t i = 0; i < arguments_.size(); ++i) {
      const Argument& one = arguments_[i];
      if (one.neighbours == 0 || !(one.is_directory || now.arguments_[i].is_directory)) continue;
      warn_of_slip(io, "the prefix " + quote(one.text) + " also restores keys outside of " +
                           quote(one.text + '/') + ": " + std::to_string(one.neighbours) +
                           " (the first: " + quote(one.first_neighbour) + ")");
    }
  }

  [[nodiscard]] std::size_t size() const { return arguments_.size(); }

 private:
  struct Argument {
    std::string text;
    std::string literal;    // the beginning of all keys that it matches
    bool is_exact = false;  // it matches only `literal`
    bool has_matched = false;
    bool is_directory = false;
    std::uint64_t neighbours = 0;  // see note_change()
    std::string first_neighbour;

    [[nodiscard]] bool has_in_directory(std::string_view key) const {
      return key.starts_with(literal) &&
             (literal.empty() || literal.ends_with('/') || key.substr(literal.size()).starts_with('/'));
    }
  };

  Kind kind_;
  std::vector<Argument> arguments_;  // sorted by `literal`
  std::vector<KeyRange> ranges_;
};

/// The selected keys of `parts`, one part after the other. `selection` must outlive the result.
KeySequence selected_keys(std::deque<KeySequence> parts, KeySelection& selection) {
  return [rest = std::move(parts), &selection]() mutable -> Outcome<MaybeKey> {
    while (!rest.empty()) {
      TRY_ASSIGN(MaybeKey found, rest.front()());
      if (found && selection.match(found->key)) return found;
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
    OptionSpec{.name = "exact", .help = "the arguments are keys, not prefixes"},
    OptionSpec{.name = "glob", .help = "the arguments are patterns with *, ? and [...]"},
    OptionSpec{.name = "range", .help = "the arguments are KEY and RANGE_END, as for del"},
    OptionSpec{.name = "from-key", .help = "restore all keys greater than or equal to the argument"},
    kKeyOptions[0],
    kKeyOptions[1],
    duration_option("ttl", "restore keys whose lease has ended with a new lease of this TTL"),
    OptionSpec{.name = "permanent", .help = "restore keys whose lease has ended without a lease"},
    OptionSpec{.name = "delete-new", .help = "also delete the keys that did not exist then"},
    OptionSpec{.name = "all", .help = "allow an empty PREFIX, which stands for all keys"},
    OptionSpec{.name = "dry-run", .help = "only print what would be changed"},
};

Outcome<KeySelection> read_selection(const ParsedOptions& options) {
  using enum KeySelection::Kind;
  std::string chosen;
  for (const char* const name : {"exact", "glob", "range", "from-key"}) {
    if (!options.is_on(name)) continue;
    if (!chosen.empty()) return refuse_usage("--" + chosen + " and --" + name + " cannot be used together");
    chosen = name;
  }
  std::vector<std::string> keys;
  for (const std::string& argument : options.arguments()) {
    TRY_ASSIGN(keys.emplace_back(), read_key(options, argument));
  }
  if (!chosen.empty() && std::ranges::count(keys, "") > 0)
    return refuse_usage("a key or a pattern must not be empty");
  if (std::ranges::count(keys, "") > 0 && !options.is_on("all") && !options.is_on("dry-run"))
    return refuse_usage("an empty prefix would restore all keys in the store; add --all to confirm");
  if (chosen == "range") {
    if (keys.size() != 2) return refuse_usage("--range needs two arguments, KEY and RANGE_END");
    return KeySelection(KeyRange{keys[0], keys[1]});
  }
  if (chosen == "from-key") {
    if (keys.size() != 1) return refuse_usage("--from-key needs one argument");
    return KeySelection(KeyRange{keys[0], std::string(1, '\0')});
  }
  return KeySelection(chosen == "exact" ? kKeys : chosen == "glob" ? kPatterns : kPrefixes, std::move(keys));
}

Outcome<LostLeases> read_lost_leases(const ParsedOptions& options) {
  const LostLeases lost{.permanent = options.is_on("permanent"),
                        .ttl = std::chrono::ceil<std::chrono::seconds>(options.duration("ttl"))};
  if (!options.is_set("ttl")) return lost;
  if (lost.permanent) return refuse_usage("--ttl and --permanent cannot be used together");
  if (lost.ttl.count() <= 0) return refuse_usage("--ttl must be greater than 0");
  return lost;
}

KeySequence keys_in_cluster(Client& client, KeySelection& selection, std::int64_t revision) {
  std::deque<KeySequence> parts;
  for (const KeyRange& range : selection.ranges())
    parts.push_back(cluster_sequence(client, {.range = range, .revision = revision}));
  return selected_keys(std::move(parts), selection);
}

struct RestoreSource {
  KeySequence keys;
  std::string name;  ///< completes "restored the keys ..."
};

Outcome<RestoreSource> history_source(Context& context, KeySelection& selection) {
  if (context.options.is_set("archive"))
    return refuse_usage("--archive needs the backup that it continues: specify it with --snapshot");
  TRY_ASSIGN(const PastState state, past_state(context.client, context.options));
  if (state.revision == 0)
    return refuse_usage(
        "specify the state to restore with --at, --rev or --snapshot, e.g. --at \"5 minutes ago\"");
  std::string name = "as of revision " + std::to_string(state.revision);
  if (state.time != 0) name += " (" + format_timestamp(state.time) + ')';
  return RestoreSource{keys_in_cluster(context.client, selection, state.revision), std::move(name)};
}

Outcome<RestoreSource> backup_source(const ParsedOptions& options, KeySelection& selection) {
  TRY_ASSIGN(kv::backup::Target target, read_target(options));
  if (target.revision == 0) target.revision.reset();
  std::string name = "from " + printable(options.text("snapshot"));
  if (!target.archive.empty()) name += " and " + printable(target.archive);
  if (target.revision) name += " as of revision " + std::to_string(*target.revision);
  if (target.time) name += " as of " + format_timestamp(*target.time);
  TRY_ASSIGN(SnapshotKeys keys, backup_keys(options, target, selection.common_prefix()));
  std::deque<KeySequence> parts;
  parts.push_back(std::move(keys).sequence());
  return RestoreSource{selected_keys(std::move(parts), selection), std::move(name)};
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

/// A restore is undone by another one of the same keys, to the revision before its first write.
void offer_undo_of_restore(const Context& context, const KeyRestorer& restorer) {
  const RestoreCounts& counts = restorer.counts();
  if (counts.total() == 0 || !offers_undo(context, static_cast<std::int64_t>(counts.deleted))) return;
  CommandWords name{"restore-keys", "--rev=" + std::to_string(restorer.first_write().revision() - 1)};
  if (counts.created > 0) name.emplace_back("--delete-new");
  for (const char* const option : {"exact", "glob", "range", "from-key", "key-hex", "key-b64", "all"}) {
    if (context.options.is_on(option)) name.push_back(std::string("--") + option);
  }
  // After --, an argument that has caused a warning is taken as meant.
  name.emplace_back("--");
  AdvisedCommand command = guarded_command(name);
  const auto& arguments = context.options.arguments();
  command.words.insert(command.words.end(), arguments.begin(), arguments.end());
  print_undo(context, restorer.first_write().cluster_id(), {std::move(command)});
}

Outcome<ExitCode> run_restore_keys(Context& context) {
  const ParsedOptions& options = context.options;
  const bool deletes_new = options.is_on("delete-new");
  const bool dry_run = options.is_on("dry-run");
  TRY_ASSIGN(KeySelection then, read_selection(options));
  KeySelection now = then;  // a copy, because `then` remembers which arguments have matched
  TRY_ASSIGN(const LostLeases lost, read_lost_leases(options));
  TRY_ASSIGN(const RestoreSource source,
             options.is_set("snapshot") ? backup_source(options, then) : history_source(context, then));
  const auto current = keys_in_cluster(context.client, now, 0);
  KeyRestorer restorer(context.client, dry_run, lost);
  std::uint64_t kept = 0;
  {
    Progress progress(dry_run ? nullptr : context.progress(), "restoring", "keys");
    const auto restore = [&](const MaybeKey& before, const MaybeKey& after) -> Outcome<void> {
      if (!before && !deletes_new) {
        ++kept;
        return {};
      }
      TRY_ASSIGN(const bool is_left_out, restorer.leaves_out(before.value_or(KeyState())));
      if (!is_left_out) then.note_change(before ? before->key : after->key);
      if (dry_run && !is_left_out && context.settings.format == Format::kSimple)
        print_change(context.io.out, {}, after, before);  // from the present to the past
      progress.update(restorer.counts().total(), 0);
      return restorer.add(before, after);
    };
    TRY(for_each_difference(source.keys, current, restore));
    TRY(restorer.flush());
  }
  const std::vector<std::string> unmatched = then.unmatched();
  if (unmatched.size() == then.size() && !deletes_new)
    return refuse(kExitNo, "nothing to restore: none of these keys existed in the state " + source.name +
                               hint_at_earlier_revision(options));
  if (std::ostream* const notices = context.notices()) {
    report_restore(*notices, options, source.name, restorer.counts(), kept);
    if (const std::string hint = hint_at_earlier_revision(options);
        restorer.counts().total() == 0 && !hint.empty())
      print_hint(*notices, "nothing has changed" + hint);
  }
  then.warn_of_neighbours(context.io, now);
  // With --delete-new, an argument also has a purpose if it only matches keys of today.
  const std::vector<std::string> unmatched_now = now.unmatched();
  for (const std::string& argument : unmatched) {
    if (!deletes_new || std::ranges::count(unmatched_now, argument) > 0)
      warn_of_slip(context.io, "no key matched " + quote(argument) + " then");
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
  if (!dry_run) offer_undo_of_restore(context, restorer);
  return counts.conflicts > 0 ? kExitConflict : kExitOk;
}

}  // namespace

extern const CommandList kRestoreKeysCommand = {Command(
    run_restore_keys, kJsonFormats,
    {.name = "restore-keys",
     .arguments = "PREFIX...",
     .summary = "Bring deleted and changed keys back",
     .details = "Gives the keys that start with PREFIX the values that they had at an earlier time:\n"
                "deleted keys are created again, and changed ones get their old values. Keys that\n"
                "did not exist then, keys whose lease has ended, and all other keys stay as they are.\n"
                "\n"
                "Without --snapshot, the history must not have been compacted since that time. A\n"
                "restore that failed can safely be repeated. Exits with code 1 if there were no keys,\n"
                "and with code 2 if other clients have changed some of the keys meanwhile.\n\n"
                "The restore is not atomic, and --dry-run does not check the write permission. The\n"
                "wildcards of --glob also match slashes. --snapshot also takes a data directory, a\n"
                "directory of backups or a remote; with --archive or --at, it needs space for two\n"
                "copies of the data in TMPDIR.",
     .options = kRestoreOptions,
     .examples =
         "kvctl restore-keys app/ --at '5 minutes ago' --dry-run\n"
         "kvctl restore-keys --exact app/a app/b --at 2026-12-17T14:00Z\n"
         "kvctl restore-keys --glob '/registry/*/shop/*' --at 1h --snapshot backup.snap --archive log\n"
         "kvctl restore-keys app/ --rev 1200 --delete-new",
     .argument_count = ArgumentCount{.min = 1, .max = std::numeric_limits<std::size_t>::max()}})};

}  // namespace tools::kvctl
