#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/conditions.h"
#include "tools/kvctl/keys/put.h"
#include "tools/kvctl/keys/request_options.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/keys/value.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::TxnResponse;

constexpr std::array kOwnCasOptions = {
    text_option("lease", "ID", "attach the key to this lease (hexadecimal)"),
    OptionSpec{.name = "ignore-lease", .help = "keep the current lease"},
    OptionSpec{.name = "prev-kv", .help = "also print the previous key and value"},
    OptionSpec{.name = "literal", .help = "use OLD and NEW as given, even if they are - or start with @"},
    OptionSpec{.name = "print-rev", .help = "print the revision of the write instead of OK"},
};
constexpr auto kCasOptions = concat(kOwnCasOptions, kKeyOptions);

Outcome<ExitCode> run_cas(Context& context) {
  const auto& arguments = context.options.arguments();
  const bool literal = context.options.is_on("literal");
  if (!literal && arguments[1] == "-" && arguments[2] == "-") {
    return refuse_usage("only one of OLD and NEW can come from standard input");
  }
  std::string old_value = arguments[1];
  std::string new_value = arguments[2];
  if (!literal) {
    TRY_ASSIGN(old_value, read_value(arguments[1], context.io.in));
    TRY_ASSIGN(new_value, read_value(arguments[2], context.io.in));
  }
  etcdserverpb::RequestOp write;
  TRY_ASSIGN(*write.mutable_request_put(), put_request(context.options, std::move(new_value)));
  const std::string key = write.request_put().key();
  TRY_ASSIGN(TxnResponse response,
             write_if(context.client, key, {value_of(key) == old_value}, std::move(write)));
  return print_put(context, put_response_of(std::move(response)));
}

}  // namespace

Command cas_command() {
  return {
      .spec = {.name = "cas",
               .arguments = "KEY OLD NEW",
               .summary = "Compare and swap: replace a value if it is the expected one",
               .details = "Writes NEW to KEY if the current value is OLD, in one atomic step. Exits with\n"
                          "code 2 if KEY has another value or does not exist. As for kvctl put, OLD and NEW\n"
                          "may also be @FILE or -.",
               .options = kCasOptions,
               .examples = "kvctl cas leader node1 node2\n"
                           "kvctl cas cfg/x @old.json @new.json || [ $? -eq 2 ]"},
      .run = run_cas};
}

}  // namespace tools::kvctl
