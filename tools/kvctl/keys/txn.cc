#include <poll.h>
#include <unistd.h>

#include <algorithm>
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
#include "tools/kvctl/keys/undo.h"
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
  if (!io.follows_etcd) return parse_options({options, {}}, words);
  auto parsed = parse_options({etcdctl::loosened_in_transaction(verb, options), {}}, words);
  if (parsed) etcdctl::translate(verb, options, *parsed, io);
  return parsed;
}

ChangedKeys changed_by(const TxnRequest& request, const TxnResponse& response) {
  const auto& operations = response.succeeded() ? request.success() : request.failure();
  ChangedKeys changed;
  for (int i = 0; i < std::min(operations.size(), response.responses_size()); ++i) {
    if (operations[i].has_request_put()) changed.add(operations[i].request_put());
    if (!operations[i].has_request_delete_range()) continue;
    const auto& deletion = operations[i].request_delete_range();
    changed.add({deletion.key(), deletion.range_end()}, response.responses(i).response_delete_range());
  }
  return changed;
}

/// The server does not say which key of a transaction it has denied, so this lists the first few.
Failure with_denied_keys(Failure failure, const TxnRequest& request) {
  constexpr std::size_t kKeysMax = 10;
  if (!failure.text.ends_with("permission denied")) return failure;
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
  bool implies_range = false;
  const ParseWords parse_words = [&](std::string_view verb, std::span<const OptionSpec> options,
                                     const std::vector<std::string>& words) {
    auto parsed = parse_request_words(context.io, verb, options, words);
    if (parsed && verb != "get") warn_of_odd_request(context.io, options, *parsed, words);
    if (parsed && verb == "del" && warn_of_implied_range(context.io, *parsed)) implies_range = true;
    return parsed;
  };
  bool has_ended_early = false;
  TRY_ASSIGN(const TxnRequest request,
             parse_transaction(interactive ? context.io.in : context.input(), prompt, has_input, parse_words,
                               context.io.follows_etcd, &has_ended_early));
  for (const auto& compare : request.compare()) warn_of_outer_white_space(context.io, compare.key());
  // The program that writes the transaction may have failed halfway.
  if (has_ended_early)
    warn_of_slip(context.io,
                 "the input ends too early; each of the three sections should end with an empty line");
  if (implies_range) pause_before_deletion(context);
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
  offer_undo(context, changed_by(request, response), response.header());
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
                        "  2. Requests to run if all comparisons are true: get, put and del, with their\n"
                        "     options.\n"
                        "  3. Requests to run otherwise.\n"
                        "\n"
                        "Text in double quotes may contain escapes such as \\n; text in single quotes may\n"
                        "not. Both may span several lines.",
             .options = kTxnOptions,
             .examples = "printf '%s\\n' 'version(\"a\") = \"0\"' '' 'put a 1' '' 'get a' '' | kvctl txn"})};

}  // namespace tools::kvctl
