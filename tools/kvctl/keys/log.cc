// log: prints the history of a key, or the latest changes below a prefix, newest first.
#include <algorithm>
#include <deque>
#include <vector>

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

/// Prints versions and deletions in the selected format. It collects some, to ask for their times together.
class LogPrinter {
 public:
  explicit LogPrinter(const Context& context) : context_(context), out_(context.io.out) {}

  /// Takes the newest change first. A deletion has the version 0.
  void add(mvccpb::KeyValue kv, bool with_time) {
    ++count_;
    bytes_ += kv.key().size() + kv.value().size();
    if (with_time && (revisions_.empty() || revisions_.back() != kv.mod_revision()))
      revisions_.push_back(kv.mod_revision());
    waiting_.push_back(std::move(kv));
    if (revisions_.size() == kRevisionsMax || bytes_ >= kBytesMax) print_waiting();
  }

  /// Prints the rest, and closes the array of the format json unless there is no change.
  void finish() {
    print_waiting();
    if (context_.settings.format == Format::kJson && count_ > 0) out_ << "]\n";
    out_.flush();
  }

  [[nodiscard]] std::int64_t count() const { return count_; }

 private:
  static constexpr std::size_t kRevisionsMax = 1000;
  static constexpr std::size_t kBytesMax = 256U << 10U;

  void print_waiting() {
    std::ranges::reverse(revisions_);
    const std::vector<std::uint64_t> times = times_of_revisions(context_.client, revisions_);
    std::size_t next = revisions_.size();
    std::string time;
    for (const mvccpb::KeyValue& kv : waiting_) {
      if (next > 0 && revisions_[next - 1] == kv.mod_revision()) {
        --next;
        time = times[next] == 0 ? "" : format_timestamp(times[next]);
      }
      context_.settings.format == Format::kSimple ? print_text(kv, time) : print_json(kv, time);
    }
    waiting_.clear();
    revisions_.clear();
    bytes_ = 0;
  }

  void print_json(const mvccpb::KeyValue& kv, const std::string& time) {
    const Settings& settings = context_.settings;
    const bool is_deletion = kv.version() == 0;
    JsonWriter json(JsonEscapes::kPlain, settings.hex);
    write_kv(json.begin_object(), kv,
             {.value = !is_deletion && !is_list_, .hex_ids = settings.hex, .decode = settings.decode});
    if (is_deletion) json.key("deleted").boolean(true);
    if (!time.empty()) json.key("time").string(time);
    if (settings.format == Format::kJson) out_ << (std::exchange(is_first_, false) ? '[' : ',');
    out_ << json.end_object().text();
    if (settings.format == Format::kJsonl) out_ << '\n';
  }

  void print_text(const mvccpb::KeyValue& kv, const std::string& time) {
    const Settings& settings = context_.settings;
    const bool is_deletion = kv.version() == 0;
    std::string line = "revision " + std::to_string(kv.mod_revision());
    line += is_deletion ? ", deleted" : ", version " + std::to_string(kv.version());
    if (kv.lease() != 0) line.append(", lease ").append(lease_text(kv.lease()));
    if (!time.empty()) line.append(", ").append(time);
    if (is_list_)
      line.append(": ").append(settings.hex ? hex_escape(kv.key()) : utf8_name_for(out_, kv.key()));
    out_ << line << '\n';
    if (is_deletion || is_list_) return;
    const auto decoded = settings.decode && !settings.hex ? kubernetes_yaml(kv.value()) : std::nullopt;
    const std::string& value = decoded ? *decoded : kv.value();
    out_ << (settings.hex || !raft::is_utf8(value) ? hex_escape(value) : value_for(out_, value)) << '\n';
  }

  const Context& context_;
  std::ostream& out_;
  const bool is_list_ = context_.options.is_on("prefix");
  bool is_first_ = true;
  std::int64_t count_ = 0;
  std::vector<mvccpb::KeyValue> waiting_;
  std::vector<std::int64_t> revisions_;  // of those that get a time: all from the first of them on
  std::size_t bytes_ = 0;                // of the keys and values in waiting_
};

/// Returns the revisions up to `last` at which a key was deleted, oldest first. If it `is_created_next`, in
/// the revision after `last`, that event ends the search. Otherwise the server reads on to the present.
Outcome<std::vector<std::int64_t>> find_deletions(Client& client, const std::string& key, std::int64_t last,
                                                  bool is_created_next) {
  WatchOptions watch{.range = {key}};
  TRY_ASSIGN(watch.revision, oldest_revision(client, key, last));
  if (!is_created_next) watch.filters.push_back(etcdserverpb::WatchCreateRequest::NOPUT);
  std::vector<std::int64_t> revisions;
  TRY(replay_history(client, watch, last, [&](const mvccpb::Event& event) {
    if (event.type() == mvccpb::Event::DELETE) revisions.push_back(event.kv().mod_revision());
  }));
  return revisions;
}

mvccpb::KeyValue without_value(const mvccpb::KeyValue& kv) {
  mvccpb::KeyValue copy;
  copy.set_key(kv.key());
  copy.set_create_revision(kv.create_revision());
  copy.set_mod_revision(kv.mod_revision());
  copy.set_version(kv.version());
  copy.set_lease(kv.lease());
  return copy;
}

/// Returns the latest `count` changes in a range up to the revision `last`, newest first and without values.
///
/// A watch only goes forward, so this reads the history in parts, beginning with the newest. Each part is as
/// long as the remaining changes need if they are as dense as in the previous one, with a margin. It is never
/// shorter than that one, so the parts are few.
Outcome<std::deque<mvccpb::KeyValue>> latest_changes(Client& client, const KeyRange& range, std::int64_t last,
                                                     std::size_t count) {
  constexpr std::int64_t kFirstRevisions = 256;
  constexpr double kGrowthMax = 16;
  constexpr double kMargin = 1.25;
  TRY_ASSIGN(const std::int64_t oldest, oldest_revision(client, range.key, last));
  std::deque<mvccpb::KeyValue> changes;
  for (std::int64_t length = kFirstRevisions; last >= oldest && changes.size() < count;) {
    const std::int64_t first = std::max(oldest, last - length + 1);
    std::deque<mvccpb::KeyValue> part;
    TRY(replay_history(client, {.range = range, .revision = first}, last, [&](const mvccpb::Event& event) {
      part.push_front(without_value(event.kv()));
      if (changes.size() + part.size() > count) part.pop_back();
    }));
    const auto found = static_cast<double>(part.size());
    for (; !part.empty(); part.pop_front()) changes.push_back(std::move(part.front()));
    const auto missing = static_cast<double>(count - changes.size());
    const double growth = found == 0 ? kGrowthMax : std::clamp(kMargin * missing / found, 1.0, kGrowthMax);
    length =
        static_cast<std::int64_t>(std::min(static_cast<double>(length) * growth, static_cast<double>(first)));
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
  LogPrinter printer(context);
  for (std::size_t i = 0; i < std::min(limit, changes.size()); ++i) printer.add(changes[i], true);
  printer.finish();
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

/// Passes the versions and deletions of a key up to `revision` to `printer`, and may leave a `notice`.
Outcome<ExitCode> log_key(const Context& context, const std::string& key, std::int64_t revision,
                          LogPrinter& printer, std::string& notice) {
  const std::int64_t limit = context.options.number("limit");
  bool all = context.options.is_on("all");
  etcdserverpb::RangeRequest request;
  request.set_key(key);
  request.set_revision(revision);
  std::optional<std::vector<std::int64_t>> deletions;
  ExitCode exit = kExitOk;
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
                                                                     : response->header().revision(),
                                             printer.count() > 0));
      }
      if (deletions->empty()) {
        if (printer.count() == 0 && !explain_missing_key(context, {key}, revision))
          notice = "the key is not in the history, as far as that has not been compacted";
        break;
      }
      kv.set_key(key);
      kv.set_mod_revision(deletions->back());
      deletions->pop_back();
    }
    has_reached_creation = !all && kv.version() == 1;
    request.set_revision(kv.mod_revision() - 1);
    printer.add(std::move(kv), all);
  }
  return exit;
}

Outcome<ExitCode> run_log(Context& context) {
  const auto& arguments = context.options.arguments();
  const bool is_prefix = context.options.is_on("prefix");
  if (arguments.empty() && !is_prefix)
    return refuse_usage("KEY is missing; for the latest changes of all keys, add --prefix");
  TRY_ASSIGN(const std::string key, read_key(context.options, arguments.empty() ? "" : arguments[0]));
  TRY_ASSIGN(const PastState state, past_state(context.client, context.options));
  if (is_prefix) return log_prefix(context, prefix_range(key), state.revision);
  LogPrinter printer(context);
  std::string notice;
  auto exit = log_key(context, key, state.revision, printer, notice);
  if (exit && context.settings.format == Format::kJson && printer.count() == 0) context.io.out << "[]\n";
  printer.finish();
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
