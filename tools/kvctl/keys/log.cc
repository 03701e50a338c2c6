// log: prints the history of a key, newest version first.
#include "libraft/base/utf8.h"
#include "tools/common/keys/kubernetes.h"
#include "tools/common/output/text.h"
#include "tools/common/output/timestamp.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/history.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

constexpr std::array kLogOwnOptions = {
    count_option("limit", "N", "print at most N versions (0: all)"),
    OptionSpec{.name = "all", .help = "also print times, deletions, and the versions before them"},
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
    ++count_;
    if (settings.format != Format::kSimple) {
      std::string json =
          kv_json(kv, {.value = !is_deletion, .hex_ids = settings.hex, .decode = settings.decode});
      if (is_deletion) json.insert(json.size() - 1, R"(,"deleted":true)");
      if (time != 0) json.insert(json.size() - 1, R"(,"time":")" + format_timestamp(time) + '"');
      out_ << (settings.format == Format::kJsonl ? json + '\n' : (count_ == 1 ? '[' : ',') + json);
      return;
    }
    out_ << "revision " << kv.mod_revision()
         << (is_deletion ? ", deleted" : ", version " + std::to_string(kv.version()));
    if (kv.lease() != 0) out_ << ", lease " << lease_text(kv.lease());
    out_ << (time == 0 ? "" : ", " + format_timestamp(time)) << '\n';
    if (is_deletion) return;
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

Outcome<ExitCode> run_log(Context& context) {
  TRY_ASSIGN(const std::string key, read_key(context.options, context.options.arguments()[0]));
  TRY_ASSIGN(const PastState state, past_state(context.client, context.options));
  const std::int64_t limit = context.options.number("limit");
  bool all = context.options.is_on("all") || (context.io.out_is_terminal && !context.options.is_set("all"));
  etcdserverpb::RangeRequest request;
  request.set_key(key);
  request.set_revision(state.revision);
  LogPrinter printer(context);
  std::optional<std::vector<std::int64_t>> deletions;
  ExitCode exit = kExitOk;
  std::string notice;
  while (notice.empty() && (limit == 0 || printer.count() < limit)) {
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
        if (printer.count() == 0)
          notice = "the key is not in the history, as far as that has not been compacted";
        break;
      }
      kv.set_key(key);
      kv.set_mod_revision(deletions->back());
      deletions->pop_back();
    }
    printer.print(kv, all ? time_of_revision(context.client, kv.mod_revision()) : 0);
    if (!all && kv.version() == 1)
      notice =
          "the key was created at this revision; versions before an earlier deletion are not shown without "
          "--all";
    request.set_revision(kv.mod_revision() - 1);
  }
  context.io.out.flush();
  if (!notice.empty()) context.notify(notice);
  return exit;
}

}  // namespace

extern const CommandList kLogCommand = {Command(
    run_log, kJsonFormats,
    {.name = "log",
     .arguments = "KEY",
     .summary = "Print the history of a key",
     .details = "Prints all versions of KEY since it was created, newest first, as far back as the\n"
                "history has not been compacted. --all is the default on a terminal, and if KEY does\n"
                "not exist. The exit code is 1 in that case. kvwal grep shows who has made a change.",
     .options = kLogOptions,
     .examples = "kvctl log cfg/x --limit 5\n"
                 "kvctl log cfg/x -w jsonl | jq -r .value"})};

}  // namespace tools::kvctl
