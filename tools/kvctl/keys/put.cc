#include "tools/kvctl/keys/put.h"

#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/conditions.h"
#include "tools/kvctl/keys/request_options.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/keys/value.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::PutRequest;
using etcdserverpb::PutResponse;
using etcdserverpb::TxnResponse;

constexpr std::array kOwnPutOptions = {
    OptionSpec{.name = "literal", .help = "store VALUE as given, even if it is - or starts with @"},
    OptionSpec{.name = "print-rev", .help = "print the revision of the write instead of OK"},
};
constexpr auto kPutCommandOptions = concat(kPutRequestOptions, kConditionOptions, kOwnPutOptions);

Outcome<std::string> value_of(const Context& context) {
  const auto& arguments = context.options.arguments();
  if (context.options.is_on("ignore-value")) {
    if (arguments.size() > 1) return refuse_usage("--ignore-value and VALUE cannot be used together");
    return std::string();
  }
  if (arguments.size() < 2) return read_input(context.input());
  if (context.options.is_on("literal")) return arguments[1];
  return read_value(arguments[1], context.io.in);
}

Outcome<ExitCode> run_put(Context& context) {
  TRY_ASSIGN(PutRequest request, put_request(context.options, {}));
  TRY_ASSIGN(std::string value, value_of(context));
  request.set_value(std::move(value));
  const std::string key = request.key();
  auto compares = conditions(context.options, key);
  if (compares.empty()) {
    TRY_ASSIGN(const PutResponse response, context.client.call(request));
    return print_put(context, response);
  }
  etcdserverpb::RequestOp write;
  *write.mutable_request_put() = std::move(request);
  TRY_ASSIGN(TxnResponse response, write_if(context.client, key, std::move(compares), std::move(write)));
  return print_put(context, put_response_of(std::move(response)));
}

}  // namespace

PutResponse put_response_of(TxnResponse transaction) {
  PutResponse response = std::move(*transaction.mutable_responses(0)->mutable_response_put());
  *response.mutable_header() = std::move(*transaction.mutable_header());
  return response;
}

Outcome<ExitCode> print_put(Context& context, const PutResponse& response) {
  if (context.options.is_on("print-rev")) {
    context.io.out << response.header().revision() << '\n';
  } else {
    TRY(print(context.io.out, style_of(context.settings), response));
  }
  return kExitOk;
}

Command put_command() {
  return {
      .spec = {.name = "put",
               .arguments = "KEY [VALUE|-|@FILE]",
               .summary = "Write a value to a key",
               .details = "VALUE is stored as given. @FILE stands for the content of FILE, and - for\n"
                          "standard input, which is also read if VALUE is omitted. Write @@text for a value\n"
                          "that starts with @, or use --literal.\n"
                          "\n"
                          "With one of the --if options, the command is an atomic compare-and-swap: if a\n"
                          "condition does not hold, nothing is written, the key's current version and\n"
                          "revisions are printed to standard error, and the exit code is 2.",
               .options = kPutCommandOptions,
               .examples = "kvctl put cfg/x v1 --if-absent\n"
                           "rev=$(kvctl put cfg/x v2 --if-version 1 --print-rev)\n"
                           "kvctl put bin/blob @picture.png"},
      .run = run_put};
}

}  // namespace tools::kvctl
