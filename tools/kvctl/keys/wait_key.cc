// wait key: waits until a key exists, does not exist, or has a given value.
#include "tools/kvctl/cluster/wait_loop.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

constexpr std::array kConditionsOfKey = {
    text_option("value", "VALUE", "wait until the key has this value"),
    OptionSpec{.name = "absent", .help = "wait until the key does not exist"},
    kWaitTimeout,
};
constexpr auto kWaitKeyOptions = concat(kConditionsOfKey, kKeyOptions);

Outcome<ExitCode> run_wait_key(Context& context) {
  TRY_ASSIGN(const std::string key, read_key(context.options, context.options.arguments()[0]));
  const bool absent = context.options.is_on("absent");
  const bool by_value = context.options.is_set("value");
  if (absent && by_value) return refuse_usage("--value and --absent cannot be used together");
  etcdserverpb::RangeResponse found;
  const auto check_key = [&](Client& client) -> Outcome<std::optional<std::string>> {
    etcdserverpb::RangeRequest request;
    request.set_key(key);
    TRY_ASSIGN(found, client.call(request));
    if (absent) return found.kvs().empty() ? std::nullopt : std::optional<std::string>("the key exists");
    if (found.kvs().empty()) return "the key does not exist";
    if (by_value && found.kvs(0).value() != context.options.text("value")) {
      return "the key has a different value";
    }
    return std::nullopt;
  };
  TRY(wait_until(context, check_key));
  if (!absent) print(context.io.out, style_of(context.settings), found);
  return kExitOk;
}

}  // namespace

Command wait_key_command() {
  return {.spec = {.name = "wait key",
                   .arguments = "KEY",
                   .summary = "Wait until a key exists, or has a given value",
                   .details = "Prints the key and its value.",
                   .options = kWaitKeyOptions,
                   .examples = "kvctl wait key ready --timeout 60s\n"
                               "kvctl wait key job/7/state --value done\n"
                               "kvctl wait key lock/a --absent"},
          .run = run_wait_key};
}

}  // namespace tools::kvctl
