// incr: atomically adds a number to the integer that a key contains.
#include <optional>

#include "libkv/client/txn.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/requests.h"

namespace tools::kvctl {
namespace {

/// Maximum number of attempts if other clients change the key at the same time.
constexpr int kIncrAttempts = 100;

std::optional<std::int64_t> parse_integer(std::string_view text) {
  if (text.ends_with('\n')) text.remove_suffix(1);
  return parse_number<std::int64_t>(text);
}

/// Makes one attempt. Returns nothing if another client has changed the key in the meantime. The key keeps
/// its lease.
Outcome<std::optional<std::int64_t>> add_once(Client& client, const std::string& key,
                                              std::int64_t increment) {
  const auto found = client.get(key);
  if (!found) return refuse(mark_not_applied(failure_of(found.error())));
  const std::int64_t mod_revision = *found ? (*found)->mod_revision() : 0;
  const auto before = *found ? parse_integer((*found)->value()) : 0;
  if (!before) return refuse(kExitData, "the value of \"" + key + "\" is not a 64-bit integer");
  std::int64_t after = 0;
  if (__builtin_add_overflow(*before, increment, &after)) {
    return refuse(kExitData, "the new value of \"" + key + "\" would not fit in 64 bits");
  }
  auto write = put_op(key, std::to_string(after));
  write.mutable_request_put()->set_ignore_lease(mod_revision != 0);
  TRY_ASSIGN(const auto result, Txn().when(mod_revision_of(key) == mod_revision).then(write).commit(client));
  return result.succeeded ? std::optional(after) : std::nullopt;
}

Outcome<ExitCode> run_incr(Context& context) {
  const auto& arguments = context.options.arguments();
  TRY_ASSIGN(const std::string key, read_key(context.options, arguments[0]));
  const auto increment = arguments.size() > 1 ? parse_integer(arguments[1]) : std::optional<std::int64_t>(1);
  if (!increment) return refuse_usage("invalid N \"" + arguments[1] + "\": must be an integer");
  for (int attempt = 0; attempt < kIncrAttempts; ++attempt) {
    TRY_ASSIGN(const auto after, add_once(context.client, key, *increment));
    if (!after) continue;
    context.io.out << *after << '\n';
    return kExitOk;
  }
  return refuse(kExitConflict, "gave up after " + std::to_string(kIncrAttempts) +
                                   " attempts: other clients keep changing \"" + key + "\"");
}

}  // namespace

extern const Command kIncrCommand = {
    .spec = {.name = "incr",
             .arguments = "KEY [N]",
             .summary = "Increment an integer and print the result",
             .details = "Adds N (default: 1) to the integer stored in KEY, in one atomic step. A key that\n"
                        "does not exist counts as 0. Write -- before a negative N.\n"
                        "Exits with code 65 if the value is not an integer.",
             .options = kKeyOptions,
             .examples = "id=$(kvctl incr next-id)\n"
                         "kvctl incr stock -- -3"},
    .run = run_incr};

}  // namespace tools::kvctl
