// register: keeps a key in the store while a command runs.
#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>

#include "libkv/client/watcher.h"
#include "tools/kvctl/advice.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/leases/holding.h"
#include "tools/kvctl/retries.h"

namespace tools::kvctl {
namespace {

/// How long a cluster that does not respond delays the start of the command.
constexpr std::chrono::seconds kFirstRegistrationWait{5};

/// How often a login is tried with a password that the cluster refuses. Servers limit the failed logins of a
/// user, so further attempts could lock out programs that have the new password.
constexpr int kRefusedLoginsMax = 5;
/// The pauses between these logins add up to about four times the TTL, or this time if it is shorter.
constexpr std::chrono::seconds kLoginPauseUnitMax{30};
constexpr std::size_t kCheckOutputBytesShown = 200;

/// Writes a key with a lease, and writes it again whenever it is gone, on a thread of its own. One thread
/// calls start() and withdraw().
class Registration {
 public:
  Registration(const Context& context, Notifier& notifier, std::string key, std::string value,
               std::chrono::seconds ttl)
      : context_(context), notifier_(notifier), key_(std::move(key)), value_(std::move(value)), ttl_(ttl) {}

  void start() {
    if (!thread_.joinable()) thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
  }
  /// Deletes the key, unless somebody else has written it since.
  void withdraw() { thread_ = {}; }

  /// Starts, and waits for the first attempt. Fails if the cluster has refused it.
  Result<void> await_first_attempt(const SignalCatcher& signals) {
    start();
    std::unique_lock lock(notifier_.mutex);
    notifier_.changed.wait_for(lock, kFirstRegistrationWait,
                               [&] { return first_.has_value() || signals.pending(); });
    return first_ ? *first_ : first_.emplace();
  }

  /// The same without writing the key. Servers also check the permissions for the branch of a transaction
  /// that does not run.
  Result<void> check_permission(const SignalCatcher& signals) {
    report_attempt({});
    const Until until{SteadyTime::clock::now() + kFirstRegistrationWait, signals.interrupted()};
    const auto tried = [&]() -> Result<void> {
      RETURN_IF_ERROR(context_.client.call(Txn().otherwise(put_op(key_, value_)).request, until,
                                           kv::Idempotency::kIdempotent));
      return check_no_value_is_lost(until);
    }();
    if (tried || is_outage(tried.error()) || tried.error().code == ErrorCode::kCancelled) return {};
    return std::unexpected(tried.error());
  }

  /// The Notifier reports when this becomes true.
  [[nodiscard]] bool has_given_up() const { return refused_logins_ == kRefusedLoginsMax; }

 private:
  void run(const std::stop_token& stop) {
    while (!stop.stop_requested() && !has_given_up()) {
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
  /// refused, and after too many refused logins.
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
      if (kept.error().reason == Reason::kLoginFailed) return pause_after_refused_login(kept.error(), stop);
      retries.pause(kept.error(), until);
    }
    return true;
  }

  /// Returns whether to try again. The pause doubles, in case the user is being set up again.
  bool pause_after_refused_login(const Error& error, const std::stop_token& stop) {
    std::unique_lock lock(notifier_.mutex);
    ++refused_logins_;
    notifier_.changed.notify_all();
    if (has_given_up()) {
      context_.io.err << "Error: " + quote(key_) + " is no longer registered: " + printable_text(error.text) +
                             "; restart kvctl with the current password\n"
                      << std::flush;
      return false;
    }
    lock.unlock();
    if (refused_logins_ == 1) context_.notify("register: trying again: " + printable_text(error.text));
    const std::chrono::milliseconds unit = std::min(ttl_, kLoginPauseUnitMax);
    pause_for(unit * (1U << static_cast<unsigned>(refused_logins_)) / 8, {.stop = stop});
    return true;
  }

  /// Fails if the key is permanent and has another value. One with the same value is a copy of a
  /// registration, as from a mirror. A user who may only write the key cannot check it.
  Result<void> check_no_value_is_lost(const Until& until) const {
    const auto found = context_.client.call(get_op({key_}).request_range(), until);
    if (!found && found.error().reason == Reason::kPermissionDenied) return {};
    if (!found) return std::unexpected(found.error());
    if (found->kvs().empty() || found->kvs(0).lease() != 0 || found->kvs(0).value() == value_) return {};
    const Advice advice{.text = quote(key_) +
                                " is a permanent key with another value, which would be lost; "
                                "choose another key, or delete this one first",
                        .commands = {guarded_command({"del"}, {key_})},
                        .machine = {}};
    return std::unexpected(
        Error{.code = ErrorCode::kConflict,
              .text = advice_in_one_line(advice, {context_.cluster_options, found->header().cluster_id()})});
  }

  /// Returns when the key has been deleted.
  Result<void> write_and_watch(Lease& lease, const Until& until) {
    RETURN_IF_ERROR(lease.grant(ttl_, until));
    if (!has_written_) RETURN_IF_ERROR(check_no_value_is_lost(until));
    ASSIGN_OR_RETURN(const auto written, context_.client.call(put_op(key_, value_, lease.id()).request_put(),
                                                              until, kv::Idempotency::kIdempotent));
    has_written_ = true;
    refused_logins_ = 0;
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
  std::optional<Result<void>> first_;    // guarded by the mutex of notifier_
  std::atomic<int> refused_logins_ = 0;  // in a row
  bool has_written_ = false;             // used by thread_
  std::jthread thread_;                  // last, because it uses the other members
};

/// Runs --check once, and calls `report` with why it has failed, or with an empty text. It does so before
/// it waits for the processes to end, because one that hangs in the kernel cannot be killed.
void run_check(const ParsedOptions& options, const std::stop_token& stop, const auto& report) {
  const auto limit = options.milliseconds("check-timeout");
  const MemoryFile no_input;
  const MemoryFile output;
  Notifier notifier;
  const auto child = Child::start(notifier, {.words = {"/bin/sh", "-c", options.text("check")},
                                             .streams = {no_input.fd(), output.fd(), output.fd()},
                                             .grace = {},
                                             .restores_terminal = false});
  if (!child) return report(child.error().text);
  const std::stop_callback on_stop(stop, [&notifier] {
    const std::lock_guard lock(notifier.mutex);
    notifier.changed.notify_all();
  });
  std::unique_lock lock(notifier.mutex);
  notifier.changed.wait_for(lock, limit, [&] { return (*child)->ended() || stop.stop_requested(); });
  std::string failure;
  if (!(*child)->ended()) {
    failure = "no result after " + format_duration(limit);
  } else if ((*child)->exit_code() != 0) {
    failure = "exit code " + std::to_string((*child)->exit_code());
  }
  lock.unlock();
  (*child)->terminate();
  std::string said = output.text();
  while (said.ends_with('\n')) said.pop_back();
  if (!failure.empty() && !said.empty())
    failure += ": " + printable(said.substr(said.rfind('\n') + 1, kCheckOutputBytesShown));
  report(failure);
}

/// Keeps the key while --check succeeds.
void follow_check(const Context& context, Registration& registration, const std::stop_token& stop) {
  bool was_failing = false;
  const auto report = [&](const std::string& failure) {
    const bool is_failing = !failure.empty();
    if (is_failing || stop.stop_requested()) {
      registration.withdraw();
    } else {
      registration.start();
    }
    if (!std::exchange(was_failing, is_failing) && is_failing && !stop.stop_requested())
      context.notify("register: not registered, because the check fails: " + failure);
  };
  while (!stop.stop_requested()) {
    run_check(context.options, stop, report);
    pause_for(context.options.duration("check-interval"), {.stop = stop});
  }
}

constexpr std::array kRegisterOptions = {
    text_option("ttl", "TIME", "delete the key this long after kvctl dies (seconds, or 1m30s)", "10"),
    kValueOption,
    text_option("check", "COMMAND", "keep the key only while this shell command succeeds"),
    duration_option("check-interval", "the pause between two checks", "2s"),
    duration_option("check-timeout", "kill a check after this time, and count it as failed", "5s"),
};

Outcome<ExitCode> run_register(Context& context) {
  const ParsedOptions& options = context.options;
  const std::string& key = options.arguments()[0];
  if (key.empty()) return refuse_usage("KEY is empty");
  if (key.ends_with('/')) return refuse_usage("KEY ends with a slash; add a name that only this service has");
  TRY_ASSIGN(std::string value, announced_value(context));
  TRY_ASSIGN(const auto ttl, read_ttl(options.text("ttl")));
  const bool has_check = options.is_set("check");
  if (has_check && options.text("check").find_first_not_of(" \t\n") == std::string::npos)
    return refuse_usage("--check is empty");
  for (const std::string name : {"check-interval", "check-timeout"}) {
    if (options.is_set(name) && !has_check) return refuse_usage("--" + name + " needs --check");
    if (options.milliseconds(name).count() <= 0) return refuse_usage("--" + name + " must be at least 1ms");
  }
  Notifier notifier;
  SignalCatcher signals(notifier);
  Registration registration(context, notifier, key, std::move(value), ttl);
  TRY(has_check ? registration.check_permission(signals) : registration.await_first_attempt(signals));
  std::jthread checker;
  if (has_check)
    checker = std::jthread([&](const std::stop_token& stop) { follow_check(context, registration, stop); });
  if (!context.command.empty()) return run_to_end(context, notifier, signals, /*must_complete=*/false);
  std::unique_lock lock(notifier.mutex);
  notifier.changed.wait(lock, [&] { return signals.pending() || registration.has_given_up(); });
  return signals.pending() ? exit_code_of_signal(*signals.take()) : kExitNoPermission;
}

}  // namespace

extern const CommandList kRegisterCommand = {Command(
    run_register, kAnyFormat,
    {.name = "register",
     .arguments = "KEY VALUE [-- COMMAND [ARG...]]",
     .summary = "Keep a key in the store while a command runs",
     .details = "Writes KEY with a lease, runs COMMAND, and deletes KEY at the end. Without COMMAND,\n"
                "keeps KEY until interrupted. The exit code is that of COMMAND.\n"
                "If KEY has no lease and another value at the start, kvctl exits with code 2 instead.\n"
                "\n"
                "COMMAND starts and goes on even if the cluster is unavailable. If KEY expires or is\n"
                "deleted, it is written again. If the password is no longer accepted, kvctl gives up after\n"
                "five attempts: COMMAND goes on without KEY, and without COMMAND the exit code is 77.\n"
                "\n"
                "With --check, KEY is written when the check first succeeds, and deleted whenever it fails.",
     .options = kRegisterOptions,
     .examples = "kvctl register \"services/web/$HOSTNAME\" \"$HOSTNAME:8080\" -- ./serve\n"
                 "kvctl register services/db/1 db1:5432 --check 'pg_isready -h db1'",
     .argument_count = ArgumentCount{.min = 1, .max = 2},
     .runs_command = true,
     .command_follows = true})};

}  // namespace tools::kvctl
