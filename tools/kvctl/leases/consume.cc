// consume: runs a command for each key below a prefix, and deletes the key afterwards.
//
// A worker claims a job by creating a second key with its own lease: the key of the job, followed by
// kClaimSuffix. That needs no permission outside of the prefix, and also excludes workers whose prefixes only
// overlap. The job itself stays unchanged until it is done, so it is free again when a dead worker's lease
// expires.
//
// A worker passes over a claimed job only if it has seen the holder write the claim. A claim that was already
// there may be that of a dead predecessor, and to pass over it would change the order for workers that run
// one after the other. So the new worker asks, by emptying the value of the claim. A live holder writes it
// again at once. Otherwise the claim expires, and its job is still the first.
#include <array>
#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <thread>

#include "libkv/client/pages.h"
#include "libkv/client/txn.h"
#include "libkv/client/watcher.h"
#include "libraft/base/thread.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/leases/holding.h"
#include "tools/kvctl/retries.h"
#include "tools/kvctl/wait_limit.h"

namespace tools::kvctl {
namespace {

constexpr std::string_view kClaimSuffix = ".kvctl-claim";
/// A job that is done within this time needs no watch of its claim.
constexpr std::chrono::milliseconds kClaimWatchDelay{100};

std::string claim_key(const std::string& job) {
  return job + std::string(kClaimSuffix);
}

etcdserverpb::RequestOp nested(const Txn& txn) {
  etcdserverpb::RequestOp operation;
  *operation.mutable_request_txn() = txn.request;
  return operation;
}

/// A worker's copy of the keys in the queue, without their values. It is read once and then follows a watch,
/// because servers take longer to find the first key of a range the more keys it has, or has had.
struct JobList {
  enum class Holder { kUnknown, kAsked, kAlive };
  struct Claim {
    std::int64_t lease = 0;
    Holder holder = Holder::kUnknown;
  };

  std::int64_t revision = 0;  ///< of the last change that is included
  std::set<std::string> jobs;
  std::map<std::string, Claim> claims;  ///< by the keys of their jobs

  void update(const mvccpb::KeyValue& kv, bool exists, Holder holder) {
    if (!kv.key().ends_with(kClaimSuffix)) {
      if (exists) jobs.insert(kv.key());
      if (!exists) jobs.erase(kv.key());
      return;
    }
    const std::string job = kv.key().substr(0, kv.key().size() - kClaimSuffix.size());
    claims.erase(job);
    // A copy of a claim, as from an import, may have no lease. It would block its job for ever.
    if (exists && kv.lease() != 0) claims[job] = {kv.lease(), holder};
  }

  void apply(const mvccpb::Event& event) {
    update(event.kv(), event.type() == mvccpb::Event::PUT,
           event.kv().value().empty() ? Holder::kAsked : Holder::kAlive);
    revision = event.kv().mod_revision();
  }

  /// Returns the first job that no live worker is known to hold.
  [[nodiscard]] std::optional<std::string> first_open() const {
    for (const std::string& job : jobs) {
      const auto claim = claims.find(job);
      if (claim == claims.end() || claim->second.holder != Holder::kAlive) return job;
    }
    return std::nullopt;
  }
};

/// Runs jobs for as long as one lease lasts. All its writes are conditional, so they can be repeated.
class QueueWorker {
 public:
  QueueWorker(const Context& context, HeldResource& held, std::chrono::seconds ttl)
      : context_(context),
        prefix_(context.options.arguments()[0]),
        held_(held),
        ttl_(ttl),
        interrupted_{.stop = held.signals.interrupted()},
        retries_(context, "consume") {}

  /// Unless `is_patient`, the first request must succeed, so that a wrong address is an error. Sets
  /// HeldResource::queues_again if the lease is lost between two jobs.
  Outcome<ExitCode> run(bool is_patient) {
    TRY(read_list({is_patient ? wait_deadline(context_.options) : SteadyTime::min(), interrupted_.stop}));
    for (;;) {
      TRY_ASSIGN(const auto key, await_free_job());
      if (!key) return kExitOk;
      const auto job = claim(*key);
      held_.queues_again = held_.is_lost() || (!job && job.error().code == ErrorCode::kNotFound);
      if (held_.queues_again) return kExitOk;
      if (!job) return refuse(job.error());
      if (!*job) {  // another worker was faster, which the watch will report
        TRY(follow_changes(interrupted_));
        continue;
      }
      TRY_ASSIGN(const Failure result, run_job(**job));
      if (held_.last_signal != 0) return exit_code_of_signal(held_.last_signal);
      TRY(finish(**job, result));
      // The job may have added others, which count for the order and for the exit code.
      while (is_list_behind(*key)) TRY(follow_changes(interrupted_));
    }
  }

 private:
  template <class Request>
  Result<ResponseTo<Request>> send(const Request& request, const Until& until) {
    return retries_.persist(
        [&] { return context_.client.call(request, until, kv::Idempotency::kIdempotent); }, until);
  }

  /// Tries again after an outage, unless `until` is over.
  Result<void> read_list(const Until& until) {
    watcher_.reset();
    claimed_at_ = 0;
    const auto add = [this](const mvccpb::KeyValue& kv) {
      list_.update(kv, true, JobList::Holder::kUnknown);
    };
    const auto read = [&] {
      list_ = {};
      return for_each_key(context_.client, {.range = prefix_range(prefix_), .keys_only = true}, add,
                          interrupted_);
    };
    auto revision = retries_.persist(read, until);
    while (!revision && revision.error().code == ErrorCode::kCompacted)
      revision = retries_.persist(read, until);
    ASSIGN_OR_RETURN(list_.revision, revision);
    watcher_.emplace(context_.client,
                     WatchOptions{.range = prefix_range(prefix_), .revision = list_.revision + 1});
    return {};
  }

  /// Waits for a change, and applies all that have arrived.
  Result<void> follow_changes(const Until& until) {
    auto response = watcher_->next(until);
    for (; response && *response; response = watcher_->next({SteadyTime::clock::now()})) {
      for (const auto& event : (*response)->events()) list_.apply(event);
    }
    if (until.stop.stop_requested()) return fail(ErrorCode::kCancelled, "cancelled");
    if (response) return {};
    const Error& error = response.error();
    if (is_outage(error) || error.code == ErrorCode::kCompacted || error.reason == Reason::kOtherCluster)
      return read_list(until);
    return std::unexpected(error);
  }

  /// Whether the list lacks the end of this worker's last claim.
  [[nodiscard]] bool is_list_behind(const std::string& job) const {
    const auto found = list_.claims.find(job);
    return list_.revision < claimed_at_ ||
           (found != list_.claims.end() && found->second.lease == held_.lease.id());
  }

  /// Returns nothing if the work is over.
  Outcome<std::optional<std::string>> await_free_job() {
    const Until until{wait_deadline(context_.options), interrupted_.stop};
    for (;;) {
      if (list_.jobs.empty() && !context_.options.is_on("follow")) return std::nullopt;
      auto job = list_.first_open();
      if (job && !list_.claims.contains(*job)) return job;
      if (until.is_over()) {
        return refuse(kExitTimeout, list_.jobs.empty()
                                        ? "no job has arrived in time"
                                        : "no job became free in time: another worker has claimed " +
                                              quote(job.value_or(*list_.jobs.begin())));
      }
      if (job && list_.claims[*job].holder == JobList::Holder::kUnknown) TRY(ask_holder(*job, until));
      TRY(follow_changes(until));
    }
  }

  Result<void> ask_holder(const std::string& job, const Until& until) {
    JobList::Claim& known = list_.claims[job];
    known.holder = JobList::Holder::kAsked;
    auto question = put_op(claim_key(job), "");
    question.mutable_request_put()->set_ignore_lease(true);
    Txn txn;
    txn.when(lease_of(claim_key(job)) == known.lease).then(question);
    RETURN_IF_ERROR(send(txn.request, until));
    return {};
  }

  /// Writes the claim again whenever another worker has asked. Runs on its own thread, beside the command.
  void answer_others(const std::string& key, const Until& until) const {
    pause_for(kClaimWatchDelay, until);
    Txn txn;
    txn.when(lease_of(key) == held_.lease.id()).then(put_op(key, own_identity(), held_.lease.id()));
    for (std::int64_t written = claimed_at_; !until.is_over();) {
      // After an error, a question may have been missed.
      const auto asked = Watcher(context_.client, {.range = {key}, .revision = written + 1}).next(until);
      if (until.is_over()) return;
      const auto answered = context_.client.call(txn.request, until, kv::Idempotency::kIdempotent);
      if (answered ? !answered->succeeded() : !is_outage(answered.error())) return;
      if (answered) written = answered->header().revision();
      if (!asked || !answered) pause_for(held_.lease.margin(), until);
    }
  }

  /// Returns the job, or nothing if it is gone or another worker has claimed it. After kNotFound, the worker
  /// needs a new lease.
  Result<std::optional<mvccpb::KeyValue>> claim(const std::string& job) {
    Lease& lease = held_.lease;
    RETURN_IF_ERROR(retries_.persist([&] { return lease.grant(ttl_, interrupted_); }, interrupted_));
    const std::string key = claim_key(job);
    Txn txn;
    txn.when(version_of(job) > 0).when(lease_of(key) == 0).then(put_op(key, own_identity(), lease.id()));
    txn.then(get_op({job}));
    // An attempt whose response was lost may have made the claim.
    txn.otherwise(nested(Txn().when(lease_of(key) == lease.id()).then(get_op({job}))));
    ASSIGN_OR_RETURN(const auto response, send(txn.request, interrupted_));
    if (response.responses().empty()) return fail(ErrorCode::kProtocol, kInvalidResponse);
    const auto& taken = response.succeeded() ? response : response.responses(0).response_txn();
    if (!taken.succeeded()) return std::nullopt;
    if (taken.responses().empty()) return fail(ErrorCode::kProtocol, kInvalidResponse);
    const auto& found = taken.responses().rbegin()->response_range().kvs();
    if (found.empty()) return fail(ErrorCode::kNotFound, "the job is gone");  // the claim ends with the lease
    claimed_at_ = response.header().revision();
    return found[0];
  }

  /// Returns why the job has failed, or kExitOk. Fails if the command cannot be started or the claim is lost,
  /// which is not the job's fault.
  Outcome<Failure> run_job(const mvccpb::KeyValue& job) {
    const bool as_input = context_.options.is_on("stdin");
    if (!as_input && !fits_environment(job.value()))
      return Failure{kExitData,
                     "the value has a NUL byte or is too large for an argument, and needs --stdin"};
    const MemoryFile input(as_input ? job.value() : "");
    if (input.fd() < 0)
      return refuse(kExitOs, "cannot pass the input to the command: no file can be created in memory");
    ChildOptions command{
        .words = context_.command, .variables = {{"KV_KEY", job.key()}}, .streams = {input.fd(), -1, -1}};
    if (!as_input) command.words.push_back(job.value());
    const auto answers = raft::start_thread("kv-claim", [&](const std::stop_token& stop) {
      answer_others(claim_key(job.key()), {.stop = stop});
    });
    if (!answers) return refuse(kExitOs, answers.error().text());
    TRY_ASSIGN(const ExitCode exit, run_command_while_held(held_, std::move(command)));
    return Failure{exit, "the command failed with exit code " + std::to_string(exit)};
  }

  /// Deletes the job with its claim, or moves it to --failed. A key that has changed is a new job, and stays.
  Outcome<void> finish(const mvccpb::KeyValue& job, const Failure& result) {
    const bool is_done = result.exit == kExitOk;
    const std::string problem = quote(job.key()) + ": " + result.text;
    if (!is_done && !context_.options.is_set("failed")) return refuse(result.exit, problem);
    const std::string key = claim_key(job.key());
    const auto release = nested(Txn().when(lease_of(key) == held_.lease.id()).then(remove_op({key})));
    Txn txn;
    txn.when(mod_revision_of(job.key()) == job.mod_revision()).then(remove_op({job.key()}));
    txn.then(release).otherwise(release);
    std::string destination = context_.options.text("failed") + job.key().substr(prefix_.size());
    if (!is_done) {
      TRY_ASSIGN(const auto earlier, send(get_op({destination}).request_range(), interrupted_));
      if (!earlier.kvs().empty()) destination.append(".").append(std::to_string(job.mod_revision()));
      txn.then(put_op(destination, job.value(), job.lease()));
    }
    auto response = send(txn.request, interrupted_);
    if (!response && interrupted_.is_over())
      response = send(txn.request, {SteadyTime::clock::now() + kCleanUpTimeout});
    if (!response) return refuse(response.error());
    if (!is_done)
      context_.notify("consume: " + problem +
                      (response->succeeded() ? "; moved to " + quote(destination) : ""));
    return {};
  }

  const Context& context_;
  const std::string prefix_;
  HeldResource& held_;
  const std::chrono::seconds ttl_;
  const Until interrupted_;
  Retries retries_;
  JobList list_;
  std::optional<Watcher> watcher_;
  std::int64_t claimed_at_ = 0;  // the revision of the last claim; 0: the list was read after it
};

constexpr std::array kConsumeOptions = {
    text_option("failed", "PREFIX", "if COMMAND fails, move the key below this prefix and go on"),
    OptionSpec{.name = "prefix", .help = "allow prefixes that are no name followed by a slash"},
    OptionSpec{.name = "stdin", .help = "pass the value on standard input instead of as an argument"},
    OptionSpec{.name = "follow", .help = "wait for new jobs when none is left"},
    duration_option("wait", "exit with code 124 if no job can be taken for this long"),
    text_option("ttl", "TIME", "free the job this long after kvctl dies (seconds, or 1m30s)", "10"),
};

Outcome<ExitCode> run_consume(Context& context) {
  const std::string& prefix = context.options.arguments()[0];
  const std::string failed = context.options.text("failed");
  if (prefix.empty()) return refuse_usage("PREFIX is empty; this would delete all keys in the store");
  if (context.command.empty())
    return refuse_usage("COMMAND is missing; usage: kvctl consume PREFIX -- COMMAND [ARG...]");
  if (context.options.is_set("failed") && (failed.starts_with(prefix) || prefix.starts_with(failed)))
    return refuse_usage("--failed must not be empty or overlap with PREFIX");
  for (const std::string& one : {prefix, failed}) {
    if (one.empty() || (one.ends_with('/') && one != "/") || context.options.is_on("prefix")) continue;
    return refuse_usage(quote(one) +
                        " could cover the keys of others; write a name and a slash, such as jobs/, or add "
                        "--prefix to take it as it is");
  }
  for (const char* const variable : {"KV_LOCK_KEY", "KV_ELECTION_KEY"}) {
    if (process_environment(variable).value_or("").starts_with(prefix))
      return refuse_usage(
          "the key of the lock or election starts with PREFIX too; choose another name for it");
  }
  TRY_ASSIGN(const auto ttl, read_ttl(context.options.text("ttl")));
  for (bool is_patient = wait_limit(context.options).has_value();; is_patient = true) {
    Lease lease(context.client);
    bool starts_over = false;
    auto outcome = run_with_lease(context, "claim", lease, [&](HeldResource& held) {
      auto result = QueueWorker(context, held, ttl).run(is_patient);
      const bool is_cut_off =
          !result && result.error().exit == kExitLost && held.is_lost() && held.last_signal == 0;
      starts_over = held.queues_again || (is_cut_off && context.options.is_on("follow"));
      return result;
    });
    if (!starts_over) return outcome;
    if (!outcome) context.notify("consume: " + outcome.error().text);
  }
}

}  // namespace

extern const CommandList kConsumeCommand = {Command(
    run_consume, kAnyFormat,
    {.name = "consume",
     .arguments = "PREFIX -- COMMAND [ARG...]",
     .summary = "Run a command for each key, and delete the key",
     .details = "Takes the keys that start with PREFIX as jobs, in order. COMMAND gets the value as its\n"
                "last argument, and the key in KV_KEY. If it succeeds, the key is deleted. Otherwise\n"
                "the key stays, and kvctl exits with the same code. Exit code 0 means that no job is\n"
                "left, not even one that another worker is running.\n"
                "\n"
                "Several workers can share a queue. Each claims its job with the key KEY.kvctl-claim.\n"
                "If a worker dies, its job is run again. If it cannot renew its claim, COMMAND is\n"
                "terminated, and kvctl exits with code 122, or with --follow goes on.\n\n"
                "A key that has changed while COMMAND ran is a new job. Values with NUL bytes or\n"
                "more than 120 KiB need --stdin.\n\n"
                "If the new name of a failed key is taken, a dot and its revision are appended.",
     .options = kConsumeOptions,
     .examples = "kvctl consume jobs/ --follow --failed failed-jobs/ -- ./process",
     .argument_count = ArgumentCount{.min = 1, .max = 1},
     .runs_command = true})};

}  // namespace tools::kvctl
