// log: prints the history of a key, or the latest changes below a prefix, newest first.
#include <algorithm>
#include <deque>

#include "libkv/client/pages.h"
#include "libraft/base/utf8.h"
#include "tools/common/keys/kubernetes.h"
#include "tools/common/output/hint.h"
#include "tools/common/output/text.h"
#include "tools/common/output/timestamp.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/hints.h"
#include "tools/kvctl/keys/history.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

/// The default and the maximum of --limit with --prefix, whose changes are held in memory.
constexpr std::int64_t kUsualChanges = 20;
constexpr std::int64_t kChangesMax = 100'000;

constexpr std::array kLogOwnOptions = {
    count_option("limit", "N", "print at most N versions (0: all)"),
    OptionSpec{.name = "all",
               .help = "also print times, deletions, and the versions before them",
               .default_value = "true"},
    OptionSpec{.name = "prefix", .help = "list the latest changes of all keys that start with KEY"},
};
constexpr auto kLogOptions = concat(kLogOwnOptions, kPastStateOptions, kKeyOptions);

/// Prints versions and deletions in the selected format.
class LogPrinter {
 public:
  explicit LogPrinter(const Context& context) : context_(context), out_(context.io.out) {}
  ~LogPrinter() {
    if (context_.settings.format == Format::kJson && count_ > 0) out_ << "]\n";
  }

  /// A deletion has the version 0. `time` is 0 if it is not to be printed.
  void print(const mvccpb::KeyValue& kv, std::uint64_t time) {
    const Settings& settings = context_.settings;
    const bool is_deletion = kv.version() == 0;
    const bool is_list = context_.options.is_on("prefix");
    ++count_;
    if (settings.format != Format::kSimple) {
      std::string json = kv_json(
          kv, {.value = !is_deletion && !is_list, .hex_ids = settings.hex, .decode = settings.decode});
      if (is_deletion) json.insert(json.size() - 1, R"(,"deleted":true)");
      if (time != 0) json.insert(json.size() - 1, R"(,"time":")" + format_timestamp(time) + '"');
      out_ << (settings.format == Format::kJsonl ? json + '\n' : (count_ == 1 ? '[' : ',') + json);
      return;
    }
    out_ << "revision " << kv.mod_revision()
         << (is_deletion ? ", deleted" : ", version " + std::to_string(kv.version()));
    if (kv.lease() != 0) out_ << ", lease " << lease_text(kv.lease());
    out_ << (time == 0 ? "" : ", " + format_timestamp(time));
    if (is_list) out_ << ": " << (settings.hex ? hex_escape(kv.key()) : utf8_name_for(out_, kv.key()));
    out_ << '\n';
    if (is_deletion || is_list) return;
    const auto decoded = settings.decode && !settings.hex ? kubernetes_yaml(kv.value()) : std::nullopt;
    const std::string& value = decoded ? *decoded : kv.value();
    out_ << (settings.hex || !raft::is_utf8(value) ? hex_escape(value) : value_for(out_, value)) << '\n';
  }
  [[nodiscard]] std::int64_t count() const { return count_; }

 private:
  const Context& context_;
  std::ostream& out_;
  std::int64_t count_ = 0;
};

/// Returns the revisions up to `last` at which a key was deleted, oldest first.
Outcome<std::vector<std::int64_t>> find_deletions(Client& client, const std::string& key, std::int64_t last) {
  TRY_ASSIGN(const std::int64_t oldest, oldest_revision(client, key, last));
  std::vector<std::int64_t> revisions;
  TRY(replay_history(
      client, {.range = {key}, .revision = oldest, .filters = {etcdserverpb::WatchCreateRequest::NOPUT}},
      last, [&](const mvccpb::Event& event) { revisions.push_back(event.kv().mod_revision()); }));
  return revisions;
}

/// Returns the latest `count` changes in a range up to the revision `last`, newest first and without values.
/// A watch only goes forward, so this reads ever longer parts of the history, beginning with the newest.
Outcome<std::vector<mvccpb::KeyValue>> latest_changes(Client& client, const KeyRange& range,
                                                      std::int64_t last, std::size_t count) {
  constexpr std::int64_t kFirstRevisions = 256;
  constexpr std::int64_t kGrowth = 16;
  constexpr std::int64_t kRevisionsMax = std::int64_t{1} << 56U;
  TRY_ASSIGN(const std::int64_t oldest, oldest_revision(client, range.key, last));
  std::vector<mvccpb::KeyValue> changes;
  for (std::int64_t length = kFirstRevisions; last >= oldest && changes.size() < count;
       length = std::min(length * kGrowth, kRevisionsMax)) {
    const std::int64_t first = std::max(oldest, last - length + 1);
    std::deque<mvccpb::KeyValue> part;
    TRY(replay_history(client, {.range = range, .revision = first}, last, [&](const mvccpb::Event& event) {
      std::string().swap(*part.emplace_front(event.kv()).mutable_value());  // clear_value() keeps the memory
      if (changes.size() + part.size() > count) part.pop_back();
    }));
    changes.insert(changes.end(), part.begin(), part.end());
    last = first - 1;
  }
  return changes;
}

Outcome<ExitCode> log_prefix(const Context& context, const KeyRange& range, std::int64_t revision) {
  const std::int64_t wanted =
      context.options.is_set("limit") ? context.options.number("limit") : kUsualChanges;
  const auto limit = static_cast<std::size_t>(wanted == 0 ? kChangesMax : std::min(wanted, kChangesMax));
  Pages latest(context.client, {.range = {range.key}, .revision = revision, .keys_only = true});
  TRY(latest.next());
  TRY_ASSIGN(const auto changes, latest_changes(context.client, range, latest.revision(), limit + 1));
  if (changes.empty()) {
    if (context.settings.format == Format::kJson) context.io.out << "[]\n";
    if (!hint_at_similar_keys(context, range, revision))
      context.notify("no key with this prefix has changed since the history was last compacted");
    return kExitNo;
  }
  {
    LogPrinter printer(context);
    std::uint64_t time = 0;
    for (std::size_t i = 0; i < std::min(limit, changes.size()); ++i) {
      if (i == 0 || changes[i].mod_revision() != changes[i - 1].mod_revision())
        time = time_of_revision(context.client, changes[i].mod_revision());
      printer.print(changes[i], time);
    }
  }
  context.io.out.flush();
  if (changes.size() <= limit) return kExitOk;
  const std::string next = std::to_string(changes.back().mod_revision());
  const std::string rest = changes.back().mod_revision() == changes.front().mod_revision()
                               ? "revision " + next + " has more changes; to see them, use --limit 0"
                               : "there are older changes; use --limit, or continue with --rev " + next;
  // Only a limit that the user has not chosen makes the result incomplete.
  if (context.options.is_set("limit") && std::cmp_equal(wanted, limit)) {
    print_hint(context.io.err, rest);
  } else {
    context.notify(rest);
  }
  return kExitOk;
}

Outcome<ExitCode> run_log(Context& context) {
  const auto& arguments = context.options.arguments();
  const bool is_prefix = context.options.is_on("prefix");
  if (arguments.empty() && !is_prefix)
    return refuse_usage("KEY is missing; for the latest changes of all keys, add --prefix");
  TRY_ASSIGN(const std::string key, read_key(context.options, arguments.empty() ? "" : arguments[0]));
  TRY_ASSIGN(const PastState state, past_state(context.client, context.options));
  if (is_prefix) return log_prefix(context, prefix_range(key), state.revision);
  const std::int64_t limit = context.options.number("limit");
  bool all = context.options.is_on("all");
  etcdserverpb::RangeRequest request;
  request.set_key(key);
  request.set_revision(state.revision);
  LogPrinter printer(context);
  std::optional<std::vector<std::int64_t>> deletions;
  ExitCode exit = kExitOk;
  std::string notice;
  bool has_reached_creation = false;
  while (!has_reached_creation && (limit == 0 || printer.count() < limit)) {
    const auto response = context.client.call(request);
    if (!response && (printer.count() == 0 || response.error().code != ErrorCode::kCompacted))
      return refuse(response.error());
    if (!response) {
      notice = "older versions have been compacted";
      break;
    }
    mvccpb::KeyValue kv;
    if (!response->kvs().empty()) {
      kv = response->kvs(0);
    } else {
      if (printer.count() == 0) exit = kExitNo;
      all = true;
      if (!deletions) {
        TRY_ASSIGN(deletions, find_deletions(context.client, key,
                                             request.revision() != 0 ? request.revision()
                                                                     : response->header().revision()));
      }
      if (deletions->empty()) {
        if (printer.count() == 0 && !explain_missing_key(context, {key}, state.revision))
          notice = "the key is not in the history, as far as that has not been compacted";
        break;
      }
      kv.set_key(key);
      kv.set_mod_revision(deletions->back());
      deletions->pop_back();
    }
    printer.print(kv, all ? time_of_revision(context.client, kv.mod_revision()) : 0);
    has_reached_creation = !all && kv.version() == 1;
    request.set_revision(kv.mod_revision() - 1);
  }
  if (context.settings.format == Format::kJson && printer.count() == 0) context.io.out << "[]\n";
  context.io.out.flush();
  if (!notice.empty()) context.notify(notice);
  return exit;
}

}  // namespace

extern const CommandList kLogCommand = {Command(
    run_log, kJsonFormats,
    {.name = "log",
     .arguments = "KEY",
     .summary = "Print the history of a key, or what has changed lately",
     .details = "Prints the versions and deletions of KEY, newest first, as far back as the history has\n"
                "not been compacted. Exits with code 1 if KEY does not exist. kvwal grep shows who has\n"
                "made a change.\n"
                "\n"
                "With --prefix, lists the latest 20 changes, or as many as --limit, without values.\n"
                "KEY can then be omitted.",
     .options = kLogOptions,
     .examples = "kvctl log cfg/x --limit 5\n"
                 "kvctl log cfg/ --prefix\n"
                 "kvctl log cfg/x -w jsonl | jq -r '.value // empty'",
     .argument_count = ArgumentCount{.min = 0, .max = 1}})};

}  // namespace tools::kvctl
