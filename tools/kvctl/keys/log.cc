// log: prints the history of a key, newest version first.
#include "libraft/base/utf8.h"
#include "tools/common/escape.h"
#include "tools/common/json_writer.h"
#include "tools/common/kubernetes.h"
#include "tools/common/terminal.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/past_state.h"
#include "tools/kvctl/keys/request_options.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

constexpr std::array kLogOwnOptions = {
    count_option("limit", "N", "print at most N versions (0: all)"),
};
constexpr auto kLogOptions = concat(kLogOwnOptions, kPastStateOptions, kKeyOptions);

void print_version(const Context& context, const mvccpb::KeyValue& kv) {
  const Format format = context.settings.format;
  std::ostream& out = context.io.out;
  if (format == Format::kJsonl) {
    out << kv_json(kv, {.hex_ids = context.settings.hex, .decode = context.settings.decode}) << '\n';
    return;
  }
  const auto decoded =
      context.settings.decode && !context.settings.hex ? kubernetes_yaml(kv.value()) : std::nullopt;
  const std::string& value = decoded ? *decoded : kv.value();
  const bool escaped = context.settings.hex || !raft::is_utf8(value);
  out << "revision " << kv.mod_revision() << ", version " << kv.version();
  if (kv.lease() != 0) out << ", lease " << std::hex << kv.lease() << std::dec;
  out << '\n' << (escaped ? hex_escape(value) : value_for(out, value)) << '\n';
}

/// Why there are no more versions: the key was created here, older revisions are compacted, or --limit was
/// reached.
enum class LogEnd { kCreated, kCompacted, kLimit };

Outcome<ExitCode> print_versions(Context& context, const std::string& key) {
  const auto limit = static_cast<std::uint64_t>(context.options.number("limit"));
  TRY_ASSIGN(const PastState state, past_state(context.client, context.options));
  etcdserverpb::RangeRequest request;
  request.set_key(key);
  request.set_revision(state.revision);
  std::uint64_t printed = 0;
  LogEnd end = LogEnd::kLimit;
  while (limit == 0 || printed < limit) {
    const auto response = context.client.call(request);
    if (!response && printed > 0 && response.error().code == ErrorCode::kCompacted) {
      end = LogEnd::kCompacted;
      break;
    }
    if (!response) return refuse(response.error());
    if (response->kvs().empty()) return kExitNo;
    const auto& kv = response->kvs(0);
    print_version(context, kv);
    ++printed;
    end = LogEnd::kCreated;
    if (kv.version() <= 1) break;
    end = LogEnd::kLimit;
    request.set_revision(kv.mod_revision() - 1);
  }
  if (auto* notices = context.notices()) {
    if (end == LogEnd::kCompacted) *notices << "older versions have been compacted\n";
    if (end == LogEnd::kCreated)
      *notices << "the key was created at this revision; versions before an earlier deletion are not shown\n";
  }
  return kExitOk;
}

Outcome<ExitCode> run_log(Context& context) {
  TRY(require_format("kvctl log", context.settings.format, {Format::kSimple, Format::kJsonl}));
  TRY_ASSIGN(const std::string key, read_key(context.options, context.options.arguments()[0]));
  return print_versions(context, key);
}

}  // namespace

Command log_command() {
  return {.spec = {.name = "log",
                   .arguments = "KEY",
                   .summary = "Print the history of a key",
                   .details =
                       "Prints all versions of KEY since it was created, newest first, as far back as the\n"
                       "history has not been compacted. Exits with code 1 if KEY does not exist. To see a\n"
                       "deleted key, use --at or --rev with a time or a revision at which it existed.",
                   .options = kLogOptions,
                   .examples = "kvctl log cfg/x --limit 5\n"
                               "kvctl log cfg/x -w jsonl | jq -r .value"},
          .run = run_log};
}

}  // namespace tools::kvctl
