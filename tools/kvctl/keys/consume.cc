// consume: runs a command for each key below a prefix, and deletes the key afterwards.
#include <array>
#include <string>
#include <vector>

#include "libkv/client/txn.h"
#include "tools/common/output/text.h"
#include "tools/common/process/child.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/retries.h"

namespace tools::kvctl {
namespace {

constexpr std::array kConsumeOptions = {
    text_option("failed", "PREFIX", "if COMMAND fails, move the key below this prefix and go on"),
    OptionSpec{.name = "stdin", .help = "pass the value on standard input instead of as an argument"},
};

/// Returns why the job has failed, or kExitOk. Fails if the command cannot be started, which is not the job's
/// fault.
Outcome<Failure> run_job(const Context& context, const mvccpb::KeyValue& job) {
  const bool as_input = context.options.is_on("stdin");
  if (!as_input && !fits_environment(job.value()))
    return Failure{kExitData, "the value has a NUL byte or is too large for an argument, and needs --stdin"};
  std::vector<std::string> words = context.command;
  if (!as_input) words.push_back(job.value());
  TRY_ASSIGN(const int exit, run_handler(words, {{"KV_KEY", job.key()}}, as_input ? job.value() : ""));
  return Failure{static_cast<ExitCode>(exit), "the command failed with exit code " + std::to_string(exit)};
}

Outcome<ExitCode> run_consume(Context& context) {
  const std::string& prefix = context.options.arguments()[0];
  const std::string failed = context.options.text("failed");
  const bool moves = context.options.is_set("failed");
  if (prefix.empty()) return refuse_usage("PREFIX is empty; this would delete all keys in the store");
  if (context.command.empty())
    return refuse_usage("COMMAND is missing; usage: kvctl consume PREFIX -- COMMAND [ARG...]");
  if (moves && (failed.starts_with(prefix) || prefix.starts_with(failed)))
    return refuse_usage("--failed must not be empty or overlap with PREFIX");
  if (process_environment("KV_LOCK_KEY").value_or("").starts_with(prefix))
    return refuse_usage("the key of the lock starts with PREFIX too; choose another name for the lock");
  Retries retries(context, "consume");
  const auto send = [&](const auto& request) {
    return retries.persist([&] { return context.client.call(request, {}, kv::Idempotency::kIdempotent); });
  };
  auto first = get_op(prefix_range(prefix)).request_range();
  first.set_limit(1);
  TRY_ASSIGN(auto found, context.client.call(first));
  while (!found.kvs().empty()) {
    const mvccpb::KeyValue& job = found.kvs(0);
    TRY_ASSIGN(const Failure result, run_job(context, job));
    const bool is_done = result.exit == kExitOk;
    const std::string problem = quote(job.key()) + ": " + result.text;
    if (!is_done && !moves) return refuse(result.exit, problem);
    // A key that was changed in the meantime is a new job.
    Txn txn;
    txn.when(mod_revision_of(job.key()) == job.mod_revision()).then(remove_op({job.key()}));
    std::string destination = failed + job.key().substr(prefix.size());
    if (!is_done) {
      TRY_ASSIGN(const auto earlier, send(get_op({destination}).request_range()));
      if (!earlier.kvs().empty()) destination.append(".").append(std::to_string(job.mod_revision()));
      txn.then(put_op(destination, job.value(), job.lease()));
    }
    TRY_ASSIGN(const auto response, send(txn.request));
    if (!is_done)
      context.notify("consume: " + problem +
                     (response.succeeded() ? "; moved to " + quote(destination) : ""));
    TRY_ASSIGN(found, send(first));
  }
  return kExitOk;
}

}  // namespace

extern const CommandList kConsumeCommand = {Command(
    run_consume, kAnyFormat,
    {.name = "consume",
     .arguments = "PREFIX -- COMMAND [ARG...]",
     .summary = "Run a command for each key, and delete the key",
     .details = "Takes the keys that start with PREFIX in order, until none is left. COMMAND gets the\n"
                "value as its last argument, and the key in KV_KEY. If it succeeds, the key is deleted.\n"
                "Otherwise the key stays, and kvctl exits with the same code.\n"
                "\n"
                "If there are several workers, run each under the same lock.\n\n"
                "A key that has changed while COMMAND ran is not deleted. Values with NUL bytes or\n"
                "more than 120 KiB need --stdin.\n\n"
                "If the new name of a failed key is taken, a dot and its revision are appended.",
     .options = kConsumeOptions,
     .examples = "kvctl lock worker -- kvctl consume jobs/ --failed failed-jobs/ -- ./process",
     .argument_count = ArgumentCount{.min = 1, .max = 1},
     .runs_command = true})};

}  // namespace tools::kvctl
