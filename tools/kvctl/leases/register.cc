// register: keeps a key in the store while a command runs.
#include <array>
#include <chrono>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>

#include "libkv/client/watcher.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/leases/holding.h"
#include "tools/kvctl/retries.h"

namespace tools::kvctl {
namespace {

/// How long a cluster that does not respond delays the start of the command.
constexpr std::chrono::seconds kFirstRegistrationWait{5};

/// Writes a key with a lease, and writes it again whenever it is gone, on a thread of its own.
class Registration {
 public:
  Registration(const Context& context, Notifier& notifier, std::string key, std::string value,
               std::chrono::seconds ttl)
      : context_(context),
        notifier_(notifier),
        key_(std::move(key)),
        value_(std::move(value)),
        ttl_(ttl),
        thread_([this](const std::stop_token& stop) { run(stop); }) {}

  /// Waits for the first attempt. Fails if the cluster has refused it.
  Result<void> await_first_attempt(const SignalCatcher& signals) {
    std::unique_lock lock(notifier_.mutex);
    notifier_.changed.wait_for(lock, kFirstRegistrationWait,
                               [&] { return first_.has_value() || signals.pending(); });
    return first_ ? *first_ : first_.emplace();
  }

 private:
  void run(const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      Lease lease(context_.client);
      lease.tolerate_outages();
      const bool goes_on = keep_with(lease, stop);
      if (const auto revoked = lease.revoke({SteadyTime::clock::now() + kCleanUpTimeout}); !revoked)
        context_.notify("register: could not delete the key, which will expire by itself: " +
                        revoked.error().text);
      if (!goes_on) return;
    }
  }

  /// Keeps the key until the lease is lost or the command has ended. Returns false if the first attempt is
  /// refused.
  bool keep_with(Lease& lease, const std::stop_token& stop) {
    const std::stop_callback on_stop(stop, [&lease] { lease.abandon("the command has ended"); });
    const Until until{.stop = lease.lost()};
    Retries retries(context_, "register");
    while (!until.is_over()) {
      const auto kept = write_and_watch(lease, until);
      if (kept || until.is_over()) continue;
      if (kept.error().code == ErrorCode::kNotFound) break;  // the lease
      if (kept.error().code == ErrorCode::kCompacted) continue;
      const bool is_refused = !is_outage(kept.error());
      if (report_attempt(is_refused ? kept : Result<void>()) && is_refused) return false;
      retries.pause(kept.error(), until);
    }
    return true;
  }

  /// Returns when the key has been deleted.
  Result<void> write_and_watch(Lease& lease, const Until& until) {
    RETURN_IF_ERROR(lease.grant(ttl_, until));
    ASSIGN_OR_RETURN(const auto written, context_.client.call(put_op(key_, value_, lease.id()).request_put(),
                                                              until, kv::Idempotency::kIdempotent));
    if (!report_attempt({})) context_.notify("register: " + quote(key_) + " is registered now");
    Watcher watcher(context_.client, {.range = {key_},
                                      .revision = written.header().revision() + 1,
                                      .filters = {etcdserverpb::WatchCreateRequest::NOPUT}});
    const auto deleted = watcher.next(until);
    if (deleted) return {};
    if (deleted.error().code != ErrorCode::kNoPermission) return std::unexpected(deleted.error());
    // A user who may only write the key still learns when the lease is lost.
    while (!until.is_over()) pause_for(std::chrono::hours(1), until);
    return {};
  }

  /// Returns whether this is the result of await_first_attempt().
  bool report_attempt(const Result<void>& result) {
    const std::lock_guard lock(notifier_.mutex);
    if (first_) return false;
    first_ = result;
    notifier_.changed.notify_all();
    return true;
  }

  const Context& context_;
  Notifier& notifier_;
  const std::string key_;
  const std::string value_;
  const std::chrono::seconds ttl_;
  std::optional<Result<void>> first_;  // guarded by the mutex of notifier_
  std::jthread thread_;                // last, because it uses the other members
};

constexpr std::array kRegisterOptions = {
    text_option("ttl", "TIME", "delete the key this long after kvctl dies (seconds, or 1m30s)", "10"),
    kValueOption,
};

Outcome<ExitCode> run_register(Context& context) {
  const std::string& key = context.options.arguments()[0];
  if (key.empty()) return refuse_usage("KEY is empty");
  TRY_ASSIGN(std::string value, announced_value(context.options));
  TRY_ASSIGN(const auto ttl, read_ttl(context.options.text("ttl")));
  Notifier notifier;
  SignalCatcher signals(notifier);
  Registration registration(context, notifier, key, std::move(value), ttl);
  TRY(registration.await_first_attempt(signals));
  return run_to_end(context, notifier, signals, /*must_complete=*/false);
}

}  // namespace

extern const CommandList kRegisterCommand = {Command(
    run_register, kAnyFormat,
    {.name = "register",
     .arguments = "KEY VALUE [-- COMMAND [ARG...]]",
     .summary = "Keep a key in the store while a command runs",
     .details = "Writes KEY with a lease, runs COMMAND, and deletes KEY at the end. Without COMMAND,\n"
                "keeps KEY until interrupted. The exit code is that of COMMAND.\n"
                "\n"
                "COMMAND starts and goes on even if the cluster is unavailable. If KEY expires or is\n"
                "deleted, it is written again.",
     .options = kRegisterOptions,
     .examples = "kvctl register \"services/web/$HOSTNAME\" \"$HOSTNAME:8080\" -- ./serve",
     .argument_count = ArgumentCount{.min = 1, .max = 2},
     .runs_command = true,
     .command_follows = true})};

}  // namespace tools::kvctl
