// apply: makes the keys below a prefix equal to a directory, an environment file or another prefix.
#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>

#include "libraft/base/text.h"
#include "tools/common/files/line_reader.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/files/directory_reader.h"
#include "tools/kvctl/files/env_file.h"
#include "tools/kvctl/files/export_files.h"
#include "tools/kvctl/files/layout.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/output/output.h"
#include "tools/kvctl/transfer/key_restorer.h"

namespace tools::kvctl {
namespace {

constexpr std::array kApplyOptions = {
    choice_option("format", "FORMAT", "dir|env",
                  "the source is a directory (dir) or a file of variables (env)", "dir"),
    text_option("from-prefix", "PREFIX", "the source is the keys below this prefix"),
    OptionSpec{.name = "prune", .help = "also delete the keys that the source lacks"},
    OptionSpec{.name = "dry-run",
               .help = "only print the changed keys and lines; exit with code 1 if there are any"},
    OptionSpec{.name = "all", .help = "allow a PREFIX that is / or ends with //"},
    OptionSpec{.name = "hidden", .help = "also read files and directories whose names begin with a dot"},
    OptionSpec{.name = "follow-links", .help = "also follow symbolic links that lead out of DIR"},
};

Outcome<void> check_apply_arguments(const ParsedOptions& options) {
  const bool has_prefix = options.is_set("from-prefix");
  if (options.arguments().size() != (has_prefix ? 1U : 2U))
    return refuse_usage("specify one source, which is DIR, FILE or --from-prefix, and then PREFIX");
  const std::string& prefix = options.arguments().back();
  TRY(check_directory_prefix(prefix));
  TRY(check_is_not_root(prefix_range(prefix), options));
  if (prefix.ends_with("//") && !options.is_on("all"))
    return refuse_usage("the prefix ends with two slashes, as after an empty variable; add --all to confirm");
  if ((has_prefix || options.text("format") != "dir") &&
      (options.is_on("hidden") || options.is_on("follow-links")))
    return refuse_usage("--hidden and --follow-links apply only to a directory");
  if (!has_prefix) {
    if (options.arguments()[0].empty()) return refuse(kExitNoInput, "the path is an empty string");
    return {};
  }
  if (options.is_set("format")) return refuse_usage("--from-prefix and --format cannot be used together");
  const std::string source = options.text("from-prefix");
  TRY(check_directory_prefix(source));
  if (source.starts_with(prefix) || prefix.starts_with(source))
    return refuse_usage("the source " + quote(source) + " overlaps the target " + quote(prefix));
  return {};
}

Outcome<SourceKeys> variables_source(const Context& context, const std::string& path) {
  std::ifstream file;
  if (path != "-") file.open(path, std::ios::binary);
  if (path != "-" && !file) return refuse_errno(kExitNoInput, path);
  std::string bytes;
  const ReadAll read = read_all(path == "-" ? context.input() : file, kApplyBytesMax, bytes);
  if (read == ReadAll::kFailed) return refuse(kExitNoInput, path + ": cannot be read as a file");
  if (read == ReadAll::kTooLong)
    return refuse(kExitLimit, path + ": is larger than " + format_bytes(kApplyBytesMax));
  auto variables = parse_env_file(bytes);
  if (!variables) return refuse(kExitData, path + ": " + variables.error().text);
  SourceKeys source{.is_empty = variables->empty()};
  source.keys = [rest = std::move(*variables)]() mutable -> Outcome<MaybeKey> {
    if (rest.empty()) return std::nullopt;
    auto one = rest.extract(rest.begin());
    return KeyState{.key = std::move(one.key()), .value = std::move(one.mapped())};
  };
  return source;
}

Outcome<SourceKeys> local_source(const Context& context) {
  const ParsedOptions& options = context.options;
  const std::string& path = options.arguments()[0];
  if (options.text("format") == "env") return variables_source(context, path);
  if (std::error_code ignored; path == "-" || std::filesystem::is_regular_file(path, ignored))
    return refuse_usage(path + ": is no directory; for a file of NAME=value lines, add --format env");
  return read_key_directory(
      path, {.hidden = options.is_on("hidden"), .follow_links = options.is_on("follow-links")});
}

/// Keys with a lease are skipped, because their copies would stay for ever.
Outcome<SourceKeys> prefix_source(Client& client, const std::string& prefix, std::int64_t revision) {
  SourceKeys source;
  const PagesOptions range{.range = prefix_range(prefix), .revision = revision};
  TRY(for_each_key(client, range, [&](const mvccpb::KeyValue& kv) {
    if (kv.lease() != 0) source.skipped.insert(kv.key().substr(prefix.size()));
    if (kv.lease() == 0) source.is_empty = false;
  }));
  source.keys = cluster_sequence(client, range, prefix.size());
  return source;
}

/// Decides which differences are applied, and collects them.
class ApplyPlan {
 public:
  ApplyPlan(const Context& context, const SourceKeys& source, KeyRestorer& writer)
      : prefix_(context.options.arguments().back()),
        prunes_(context.options.is_on("prune")),
        has_directories_(!context.options.is_set("from-prefix")),
        source_(source),
        writer_(writer) {}

  /// Returns whether the key is to be changed.
  Outcome<bool> add(MaybeKey current, MaybeKey wanted) {
    const std::string name = current ? current->key : wanted->key;
    const bool has_lease = current && current->lease != 0;
    if (is_skipped(name) || (!wanted && has_lease)) return false;
    if (has_lease) {
      return refuse(kExitConflict, "conflict: " + quote(prefix_ + name) +
                                       " has a lease, so it belongs to another client; nothing was changed. "
                                       "Delete the key, or remove it from the source");
    }
    if (!wanted && !prunes_) {
      ++kept_;
      return false;
    }
    (wanted ? wanted : current)->key.insert(0, prefix_);
    TRY(writer_.stage(wanted, current, kApplyBytesMax));
    return true;
  }

  /// The number of keys that only --prune would delete.
  [[nodiscard]] std::uint64_t kept() const { return kept_; }

 private:
  [[nodiscard]] bool is_skipped(const std::string& name) const {
    for (std::size_t end = name.find('/'); has_directories_ && end != std::string::npos;
         end = name.find('/', end + 1)) {
      if (source_.skipped.contains(name.substr(0, end))) return true;
    }
    return source_.skipped.contains(name);
  }

  const std::string prefix_;
  const bool prunes_;
  const bool has_directories_;
  const SourceKeys& source_;
  KeyRestorer& writer_;
  std::uint64_t kept_ = 0;
};

void report_skipped(const Context& context, const SourceKeys& source) {
  constexpr std::size_t kNamedMax = 5;
  std::vector<std::string> names;
  for (const std::string& name : source.skipped) {
    if (!is_reserved_name(name.substr(name.rfind('/') + 1))) names.push_back(quote(name));
  }
  if (names.empty()) return;
  const std::string more =
      names.size() > kNamedMax ? " and " + std::to_string(names.size() - kNamedMax) + " more" : "";
  names.resize(std::min(names.size(), kNamedMax));
  context.notify((context.options.is_set("from-prefix") ? "skipped, as they have a lease: "
                                                        : "skipped, as hidden (see --hidden) or no file: ") +
                 raft::joined(names, ", ") + more);
}

/// Reads both sides, and passes the changes to `writer`. Returns the state of the target that they are for.
Outcome<RangeState> plan_changes(const Context& context, KeyRestorer& writer, std::uint64_t& kept) {
  const ParsedOptions& options = context.options;
  const std::string& prefix = options.arguments().back();
  TRY_ASSIGN(RangeState target, read_range_state(context.client, prefix_range(prefix)));
  TRY_ASSIGN(const SourceKeys source,
             options.is_set("from-prefix")
                 ? prefix_source(context.client, options.text("from-prefix"), target.revision)
                 : local_source(context));
  report_skipped(context, source);
  if (source.is_empty) return refuse(kExitNoInput, "the source is empty; nothing was changed");
  const KeySequence current =
      cluster_sequence(context.client, {.range = target.range, .revision = target.revision}, prefix.size());
  ApplyPlan plan(context, source, writer);
  if (options.is_on("dry-run")) {
    const KeyDiffOptions shown{.format = context.settings.format,
                               .values = true,
                               .decode = context.settings.decode,
                               .removed_values = false};
    TRY(print_key_diff(context.io.out, shown, current, source.keys, std::bind_front(&ApplyPlan::add, &plan)));
  } else {
    const auto add = [&plan](MaybeKey before, MaybeKey after) -> Outcome<void> {
      TRY(plan.add(std::move(before), std::move(after)));
      return {};
    };
    TRY(for_each_difference(current, source.keys, add));
  }
  kept = plan.kept();
  return target;
}

Outcome<ExitCode> run_apply(Context& context) {
  TRY(check_apply_arguments(context.options));
  const bool dry_run = context.options.is_on("dry-run");
  KeyRestorer writer(context.client, dry_run);
  std::uint64_t kept = 0;
  const auto target = plan_changes(context, writer, kept);
  if (!target) return refuse(mark_not_applied(target.error()));
  TRY_ASSIGN(const RangeState found, writer.flush_atomically(*target));
  const RestoreCounts& counts = writer.counts();
  context.notify((dry_run ? "dry run: " : "revision " + std::to_string(found.revision) + ": ") +
                 std::to_string(counts.created) + " created, " + std::to_string(counts.changed) +
                 " changed, " + std::to_string(counts.deleted) + " deleted");
  if (kept > 0)
    context.notify("keys that the source lacks, and that stay without --prune: " + std::to_string(kept));
  if (dry_run) return counts.total() > 0 ? kExitNo : kExitOk;
  const auto vanished = static_cast<std::uint64_t>(target->keys - found.keys);
  print_counts(context, {{"created", counts.created},
                         {"changed", counts.changed},
                         {"deleted", counts.deleted},
                         {"kept", kept},
                         {"deleted_by_others", vanished},
                         {"revision", static_cast<std::uint64_t>(found.revision)}});
  if (vanished == 0) return kExitOk;
  return refuse(kExitConflict, "the changes were applied, but another client had meanwhile deleted " +
                                   count_with_noun(vanished, "key") +
                                   " below the prefix; run the command again to create what is missing");
}

}  // namespace

extern const CommandList kApplyCommand = {Command(
    run_apply, kJsonFormats,
    {.name = "apply",
     .arguments = "[DIR|FILE] PREFIX",
     .summary = "Make the keys below a prefix equal to files or other keys",
     .details = "Each file below DIR becomes a key, or with --format env, each NAME=value in FILE\n"
                "(- is standard input). PREFIX must end with a slash. Only what differs is written,\n"
                "all in one revision, so the changes must fit into one request.\n"
                "\n"
                "If another client changes or adds a key below PREFIX meanwhile, nothing is written,\n"
                "and the exit code is 2. If it deletes one, the changes are written, and the exit\n"
                "code is 2 as well. The command can always be repeated. Keys with a lease are never\n"
                "copied, deleted or overwritten; one that differs from the source is a conflict.\n"
                "\n"
                "Hidden files, pipes, sockets and devices are skipped, and --prune spares their keys.\n"
                "Even --hidden skips .git, lost+found and names that begin with two dots, as in a\n"
                "mounted ConfigMap. Symbolic links are followed within DIR. One that dangles, or\n"
                "leads out of DIR or into .git, is an error, and so is an empty source.",
     .options = kApplyOptions,
     .examples = "kvctl apply config app/ --prune --dry-run\n"
                 "kvctl apply app.env app/ --format env\n"
                 "kvctl apply --from-prefix staging/ production/",
     .argument_count = ArgumentCount{.min = 1, .max = 2}})};

}  // namespace tools::kvctl
