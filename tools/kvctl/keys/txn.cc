#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <functional>
#include <iostream>
#include <ranges>
#include <set>
#include <string>
#include <vector>

#include "libraft/base/text.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/etcdctl.h"
#include "tools/kvctl/keys/dropped_ttl.h"
#include "tools/kvctl/keys/slips.h"
#include "tools/kvctl/keys/txn_parser.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;

constexpr std::array kTxnOptions = {
    OptionSpec{.name = "interactive", .letter = 'i', .help = "print a prompt before each section"},
    OptionSpec{.name = "require", .help = "exit with code 2 if a comparison is false"},
};

constexpr int kLateInputMs = 200;

bool is_read_only(const TxnRequest& request) {
  const auto reads = [](const RequestOp& op) { return op.has_request_range(); };
  return std::ranges::all_of(request.success(), reads) && std::ranges::all_of(request.failure(), reads);
}

Outcome<ParsedOptions> parse_request_words(Io& io, std::string_view verb, std::span<const OptionSpec> options,
                                           const std::vector<std::string>& words) {
  TRY_ASSIGN(ParsedOptions parsed,
             io.follows_etcd ? parse_options({etcdctl::loosened_in_transaction(verb, options), {}}, words)
                             : parse_options({options, {}}, words));
  if (io.follows_etcd) etcdctl::translate(verb, options, parsed, io);
  const CommandSpec request{
      .name = verb, .arguments = verb == "put" ? "KEY [VALUE]" : "KEY [RANGE_END]", .options = options};
  TRY(check_for_slips(request, words, parsed, io.follows_etcd));
  return parsed;
}

/// A stray space in the key of a comparison lets the wrong requests run. The key counts as meant if a request
/// has it too.
Outcome<void> check_compared_keys(const TxnRequest& request) {
  for (const auto& compare : request.compare()) {
    const std::string& key = compare.key();
    const auto has_key = [&key](const RequestOp& op) {
      return op.request_range().key() == key || op.request_put().key() == key ||
             op.request_delete_range().key() == key;
    };
    if (!has_outer_white_space(key) || std::ranges::any_of(request.success(), has_key) ||
        std::ranges::any_of(request.failure(), has_key))
      continue;
    return refuse(
        kExitData,
        "the key of a comparison begins or ends with white space. If you mean that, add the request: get " +
            quote(key));
  }
  return {};
}

/// The server does not say which key of a transaction it has denied, so this lists the first few.
Failure with_denied_keys(Failure failure, const TxnRequest& request) {
  constexpr std::size_t kKeysMax = 10;
  if (failure.reason != Reason::kPermissionDenied) return failure;
  std::set<std::string> keys;
  for (const auto& compare : request.compare()) keys.insert(quote(compare.key()));
  for (const auto* branch : {&request.success(), &request.failure()}) {
    // Only one of these is set.
    for (const RequestOp& op : *branch)
      keys.insert(quote(op.request_range().key() + op.request_put().key() + op.request_delete_range().key()));
  }
  failure.text += "; the transaction has the keys " + raft::joined(keys | std::views::take(kKeysMax), ", ") +
                  (keys.size() > kKeysMax ? ", and others" : "");
  return failure;
}

Outcome<ExitCode> run_txn(Context& context) {
  const bool interactive = context.options.is_on("interactive");
  const auto prompt = [&](std::string_view text) {
    if (interactive) context.io.out << text << '\n' << std::flush;
  };
  // A program may keep the input open while it waits for the result, so the end of the input is not awaited.
  const auto has_input = [&] {
    pollfd input{STDIN_FILENO, POLLIN, 0};
    return context.io.in.rdbuf()->in_avail() > 0 ||
           (&context.io.in == &std::cin && !context.io.in_is_terminal && poll(&input, 1, kLateInputMs) > 0);
  };
  const ParseWords parse_words = std::bind_front(parse_request_words, std::ref(context.io));
  TRY_ASSIGN(const TxnRequest request, parse_transaction(interactive ? context.io.in : context.input(),
                                                         prompt, has_input, parse_words));
  if (!context.io.follows_etcd) TRY(check_compared_keys(request));
  const auto idempotency =
      is_read_only(request) ? kv::Idempotency::kIdempotent : kv::Idempotency::kDeduplicated;
  const auto answer = outcome_of(context.client.call(request, {}, idempotency));
  if (!answer)
    return refuse(context.io.follows_etcd ? answer.error() : with_denied_keys(answer.error(), request));
  const TxnResponse& response = *answer;
  print(context.io.out, style_of(context.settings), response);
  std::vector<std::string> permanent;
  for (const RequestOp& op : response.succeeded() ? request.success() : request.failure()) {
    if (op.has_request_put() && leaves_no_lease(op.request_put()))
      permanent.push_back(op.request_put().key());
  }
  report_dropped_ttls(context, permanent, response.header().revision());
  return context.options.is_on("require") && !response.succeeded() ? kExitConflict : kExitOk;
}

}  // namespace

extern const CommandList kTxnCommand = {
    Command(run_txn, kKeyFormats,
            {.name = "txn",
             .summary = "Run a transaction",
             .details = "Reads a transaction from standard input and runs it atomically. It has three\n"
                        "sections, each of which ends with an empty line:\n"
                        "\n"
                        "  1. Comparisons, such as version(\"KEY\") = \"3\". The target is version, create,\n"
                        "     mod, value or lease, and the operator =, !=, < or >.\n"
                        "  2. Requests to run if all comparisons are true: get, put and del. Options that\n"
                        "     kvctl itself carries out, such as --glob, --ttl and --if-absent, are refused.\n"
                        "  3. Requests to run otherwise.\n"
                        "\n"
                        "Text in double quotes may contain escapes such as \\n; text in single quotes may\n"
                        "not. Both may span several lines.",
             .options = kTxnOptions,
             .examples = "printf '%s\\n' 'version(\"a\") = \"0\"' '' 'put a 1' '' 'get a' '' | kvctl txn"})};

}  // namespace tools::kvctl
