#include "tools/kvctl/leases/run_while_held.h"

#include <unistd.h>

#include "libkv/client/watcher.h"

namespace tools::kvctl {
namespace {

using Clock = std::chrono::steady_clock;

bool is_lost(const HeldResource& resource) {
  return resource.session.lost() || (resource.key_watch != nullptr && resource.key_watch->lost());
}

/// Call this with the mutex of the Notifier held.
std::string loss_message(const HeldResource& resource) {
  return resource.what +
         " lost: " + (resource.session.lost() ? resource.session.loss_reason() : "its key was deleted");
}

/// Whether the terminal has also sent the signal to the command, which is the case if both are in the same
/// process group.
bool was_sent_by_terminal(int number, bool own_group) {
  return !own_group && number == SIGINT;
}

void terminate_child(Notifier& notifier, Child& child, std::chrono::milliseconds grace) {
  child.kill_group_at_exit();
  child.signal(SIGTERM);
  std::unique_lock lock(notifier.mutex);
  if (wait_for(notifier, lock, Clock::now() + grace, [&child] { return child.ended(); })) return;
  lock.unlock();
  child.signal(SIGKILL);
  lock.lock();
  notifier.changed.wait(lock, [&child] { return child.ended(); });
}

Outcome<ExitCode> wait_for_signal(Notifier& notifier, SignalCatcher& signals, const HeldResource& resource) {
  std::unique_lock lock(notifier.mutex);
  notifier.changed.wait(lock, [&] { return signals.pending() || is_lost(resource); });
  if (is_lost(resource)) return refuse(kExitLost, loss_message(resource));
  return exit_code_of_signal(*signals.take());
}

}  // namespace

KeyDeletionWatch::KeyDeletionWatch(Client& client, Notifier& notifier, QueueEntry entry)
    : client_(client), notifier_(notifier), entry_(std::move(entry)), thread_([this] { watch(); }) {}

KeyDeletionWatch::~KeyDeletionWatch() {
  {
    const std::lock_guard lock(notifier_.mutex);
    closing_ = true;
    notifier_.changed.notify_all();
  }
  thread_.join();
}

void KeyDeletionWatch::watch() {
  std::int64_t revision = entry_.revision + 1;
  for (;;) {
    WatchOptions options{.range = {.key = entry_.key, .range_end = {}}, .revision = revision};
    options.filters = {etcdserverpb::WatchCreateRequest::NOPUT};
    Watcher watcher(client_, notifier_, nullptr, std::move(options));
    const auto response = watcher.next(SteadyTime::max(), [this] { return closing_; });
    if (response && !*response) return;
    if (!response && response.error().exit != kExitLimit)
      return;  // the session still detects the loss of the lease
    if (!response && read_again(revision)) continue;
    const std::lock_guard lock(notifier_.mutex);
    lost_ = true;
    notifier_.changed.notify_all();
    return;
  }
}

bool KeyDeletionWatch::read_again(std::int64_t& revision) {
  const auto found = read_entry(client_, entry_);
  if (!found || found->kvs_size() == 0) return false;
  revision = found->header().revision() + 1;
  return true;
}

Outcome<ExitCode> run_while_held(Context& context, Notifier& notifier, SignalCatcher& signals,
                                 const HeldResource& resource, std::vector<std::string> words,
                                 EnvironmentVariables variables) {
  if (words.empty()) return wait_for_signal(notifier, signals, resource);
  const bool own_group = isatty(STDIN_FILENO) == 0;
  context.io.out.flush();
  TRY_ASSIGN(const auto child, Child::start(notifier, {.words = std::move(words),
                                                       .variables = std::move(variables),
                                                       .own_group = own_group}));
  for (;;) {
    std::unique_lock lock(notifier.mutex);
    notifier.changed.wait(lock, [&] { return child->ended() || signals.pending() || is_lost(resource); });
    if (child->ended()) return static_cast<ExitCode>(child->exit_code());
    if (is_lost(resource)) {
      const std::string text = loss_message(resource);
      lock.unlock();
      terminate_child(notifier, *child, resource.session.margin());
      return refuse(kExitLost, text + "; the command was terminated");
    }
    const int number = *signals.take();
    lock.unlock();
    if (!was_sent_by_terminal(number, own_group)) child->signal(number);
  }
}

Outcome<ExitCode> run_in_session(
    Context& context,
    const std::function<Outcome<ExitCode>(Context&, Notifier&, SignalCatcher&, Session&)>& action) {
  TRY_ASSIGN(const auto ttl, read_ttl(context.options.text("ttl")));
  Notifier notifier;
  SignalCatcher signals(notifier);
  TRY_ASSIGN(const auto session, Session::open(context.client, notifier, ttl));
  auto outcome = action(context, notifier, signals, *session);
  const auto revoked = session->revoke();
  if (!revoked && context.notices() != nullptr) {
    *context.notices() << "could not revoke the lease, which will expire by itself: " << revoked.error().text
                       << std::endl;
  }
  return outcome;
}

ExitCode exit_code_of_signal(int number) {
  return static_cast<ExitCode>(128 + number);
}

}  // namespace tools::kvctl
