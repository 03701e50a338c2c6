// restore-keys: brings the keys below a prefix back to an earlier state.
#include "tools/common/escape.h"
#include "tools/common/progress.h"
#include "tools/common/timestamp.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/past_state.h"
#include "tools/kvctl/transfer/key_restorer.h"

namespace tools::kvctl {
namespace {

constexpr std::array kRestoreOptions = {
    OptionSpec{.name = "at",
               .kind = ValueKind::kText,
               .placeholder = "TIME",
               .help = "restore the state of TIME, e.g. \"5 minutes ago\""},
    OptionSpec{.name = "rev",
               .kind = ValueKind::kCount,
               .placeholder = "N",
               .help = "restore the state as of revision N"},
    OptionSpec{.name = "delete-new", .help = "also delete the keys that did not exist then"},
    OptionSpec{.name = "dry-run", .help = "only print what would be changed"},
};

Outcome<PastState> state_to_restore(const Context& context) {
  TRY_ASSIGN(const PastState state, past_state(context.client, context.options));
  if (state.revision > 0) return state;
  return refuse_usage("specify the state to restore with --at or --rev, e.g. --at \"5 minutes ago\"");
}

/// Returns the number of keys that existed at `revision`.
Outcome<std::int64_t> count_keys(Context& context, const KeyRange& range, std::int64_t revision) {
  etcdserverpb::RangeRequest request;
  request.set_key(range.key);
  request.set_range_end(range.range_end);
  request.set_revision(revision);
  request.set_count_only(true);
  TRY_ASSIGN(const auto response, context.client.call(request));
  return response.count();
}

/// Prints what was done, or what would be done.
void report_restore(const Context& context, const PastState& state, const RestoreCounts& counts,
                    std::uint64_t kept) {
  std::ostream* const notices = context.notices();
  if (notices == nullptr) return;
  const bool dry_run = context.options.is_on("dry-run");
  *notices << (dry_run ? "dry run: would restore" : "restored") << " the keys as of revision "
           << state.revision;
  if (state.time != 0) *notices << " (" << format_timestamp(state.time) << ')';
  *notices << ": " << counts.created << " created, " << counts.changed << " changed, " << counts.deleted
           << " deleted\n";
  if (kept > 0) *notices << "keys that did not exist then, and stay without --delete-new: " << kept << '\n';
  if (counts.without_lease > 0)
    *notices << "keys without their former lease, which no longer exists: " << counts.without_lease << '\n';
  if (counts.conflicts > 0) {
    *notices << "keys not restored, because other clients have changed them meanwhile: " << counts.conflicts
             << " (the first: " << quote(counts.first_conflict)
             << "); run the command again to restore them\n";
  }
}

/// Prints a line as `kvctl diff` does.
void print_change(std::ostream& out, const MaybeKey& past, const MaybeKey& current) {
  const std::string& key = past ? past->key : current->key;
  out << (!past ? '-' : !current ? '+' : '~') << ' ' << printable(key) << '\n';
}

Outcome<ExitCode> run_restore_keys(Context& context) {
  const KeyRange range = prefix_range(context.options.arguments()[0]);
  const bool deletes_new = context.options.is_on("delete-new");
  const bool dry_run = context.options.is_on("dry-run");
  TRY_ASSIGN(const PastState state, state_to_restore(context));
  TRY_ASSIGN(const std::int64_t existed, count_keys(context, range, state.revision));
  if (existed == 0 && !deletes_new) {
    return refuse(kExitNo, "no key with this prefix existed at revision " + std::to_string(state.revision));
  }
  const auto past = cluster_side(context.client, "", {.range = range, .revision = state.revision});
  const auto current = cluster_side(context.client, "", {.range = range});
  KeyRestorer restorer(context.client, dry_run);
  std::uint64_t kept = 0;
  {
    Progress progress(context.progress(), "restoring", "keys");
    TRY(for_each_difference(*past, *current, [&](const MaybeKey& before, const MaybeKey& now) {
      if (!before && !deletes_new) {
        ++kept;
        return Outcome<void>();
      }
      if (dry_run) print_change(context.io.out, before, now);
      progress.update(restorer.counts().total(), 0);
      return restorer.add(before, now);
    }));
    TRY(restorer.flush());
  }
  report_restore(context, state, restorer.counts(), kept);
  return restorer.counts().conflicts > 0 ? kExitConflict : kExitOk;
}

}  // namespace

Command restore_keys_command() {
  return {.spec = {.name = "restore-keys",
                   .arguments = "PREFIX",
                   .summary = "Bring deleted and changed keys back",
                   .details =
                       "Gives the keys that start with PREFIX the values that they had at an earlier time:\n"
                       "deleted keys are created again, and changed ones get their old values. Keys that\n"
                       "did not exist then, and all keys with other prefixes, stay as they are.\n"
                       "\n"
                       "The history must not have been compacted since that time. A restore that failed\n"
                       "can safely be repeated. Exits with code 1 if there were no keys, and with code 2\n"
                       "if other clients have changed some of the keys meanwhile.",
                   .options = kRestoreOptions,
                   .examples = "kvctl restore-keys app/ --at '5 minutes ago' --dry-run\n"
                               "kvctl restore-keys app/ --at 2026-12-17T14:00Z\n"
                               "kvctl restore-keys app/ --rev 1200 --delete-new",
                   .arguments_min = 1,
                   .arguments_max = 1},
          .run = run_restore_keys};
}

}  // namespace tools::kvctl
