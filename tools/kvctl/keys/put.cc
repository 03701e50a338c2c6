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
    text_option("ttl", "TIME", "delete the key after this time (seconds, or 1m30s)"),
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

Outcome<ExitCode> send_put(Context& context, PutRequest request) {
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

Outcome<ExitCode> run_put(Context& context) {
  TRY_ASSIGN(PutRequest request, put_request(context.options, {}));
  TRY_ASSIGN(*request.mutable_value(), value_of(context));
  if (!context.options.is_set("ttl")) return send_put(context, std::move(request));
  if (context.options.is_set("lease") || request.ignore_lease())
    return refuse_usage("--ttl cannot be used with --lease or --ignore-lease");
  TRY_ASSIGN(const auto ttl, read_ttl(context.options.text("ttl")));
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_ttl(ttl.count());
  const auto lease = context.client.call(grant, {}, kv::Idempotency::kIdempotent);
  if (!lease) return refuse(mark_not_applied(failure_of(lease.error())));
  request.set_lease(lease->id());
  auto outcome = send_put(context, std::move(request));
  if (!outcome && outcome.error().exit == kExitConflict) {
    etcdserverpb::LeaseRevokeRequest revoke;
    revoke.set_id(lease->id());
    [[maybe_unused]] const auto revoked = context.client.call(revoke);  // otherwise it expires
  }
  return outcome;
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
    print(context.io.out, style_of(context.settings), response);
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
                           "kvctl put done/report 1 --if-absent --ttl 1h\n"
                           "kvctl put bin/blob @picture.png"},
      .run = run_put};
}

}  // namespace tools::kvctl
