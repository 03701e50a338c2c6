#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

constexpr auto kDelOptions = concat(kDeleteRequestOptions, kConditionOptions);

Outcome<ExitCode> run_del(Context& context) {
  TRY_ASSIGN(auto request, delete_request(context.options));
  auto compares = conditions(context.options, request.key());
  if (!compares.empty() && !request.range_end().empty())
    return refuse_usage("the --if options can only be used with a single key");
  TRY_ASSIGN(const auto response, write_if(context.client, std::move(compares), std::move(request)));
  print(context.io.out, style_of(context.settings), response);
  return kExitOk;
}

}  // namespace

extern const Command kDelCommand = {
    .spec = {.name = "del",
             .arguments = "KEY [RANGE_END]",
             .summary = "Delete a key, or the keys in a range",
             .details = "Prints the number of deleted keys. It is not an error if that number is 0.\n"
                        "With RANGE_END, all keys from KEY up to, but not including, RANGE_END are deleted.\n"
                        "\n"
                        "With one of the --if options, the command is an atomic compare-and-swap: if a\n"
                        "condition does not hold, nothing is deleted, the key's current version and\n"
                        "revisions are printed to standard error, and the exit code is 2.",
             .options = kDelOptions,
             .examples = "kvctl del cfg/x\n"
                         "kvctl del app/ --prefix\n"
                         "kvctl del lock/a --if-value \"$me\""},
    .run = run_del};

}  // namespace tools::kvctl
