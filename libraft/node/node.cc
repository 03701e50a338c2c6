#include "libraft/node/node.h"

#include <algorithm>
#include <future>
#include <mutex>
#include <thread>
#include <utility>

#include "libraft/base/format.h"
#include "libraft/base/thread.h"
#include "libraft/base/url_spelling.h"
#include "libraft/core/describe.h"
#include "libraft/directory/machine_files.h"
#include "libraft/node/callback_scope.h"
#include "libraft/node/node_run.h"

namespace raft {
namespace {

/// A longer timeout, such as milliseconds::max(), is shortened to this, so that deadlines do not overflow.
constexpr std::chrono::milliseconds kRequestTimeoutMax = std::chrono::years(10);

Result<void> check_may_wait() {
  if (!CallbackScope::is_active()) return {};
  return fail(ErrorCode::kInvalidArgument, "raft",
              "a callback must not wait for a node; use the method that takes a callback, or another thread");
}

/// Makes `callback` run in a CallbackScope.
template <class... Arguments>
void add_scope(std::function<void(Arguments...)>& callback) {
  if (!callback) return;
  callback = [inner = std::move(callback)](Arguments... arguments) {
    const CallbackScope scope;
    inner(arguments...);
  };
}

Error restart_error() {
  return {ErrorCode::kUnavailable, "raft", "the node restarts to repair its files"};
}

/// Fails if another member has one of the endpoints. For a repeated addition, returns the known address,
/// because the table recognizes a repetition only in the same spelling.
Result<PeerAddress> address_to_add(const PeerAddress& member, const std::vector<PeerAddress>& members) {
  const auto urls_of = [](const PeerAddress& one) { return member_at(one, false).peer_urls; };
  if (const auto known = std::ranges::find(members, member.id, &PeerAddress::id); known != members.end())
    return same_urls(urls_of(*known), urls_of(member)) ? *known : member;
  for (const PeerAddress& other : members) {
    if (!share_url(urls_of(other), urls_of(member))) continue;
    return fail(ErrorCode::kAlreadyExists, "member " + describe(member.id),
                formatted("has an endpoint of member {}; choose another one, or remove that member first",
                          describe(other.id)));
  }
  return member;
}

}  // namespace

/// Maintains one run after the other: a repair needs a new start. Thread-safe.
struct Node::Impl final {
  /// A run is not destroyed while a call has borrowed it. Between two runs, there is only an error.
  using Loan = Result<std::shared_ptr<NodeRun>>;

  static Result<std::unique_ptr<Node>> start_node(NodeOptions options, ProgramState state);
  Impl(NodeOptions options, ProgramState state) : options_(std::move(options)), state_(std::move(state)) {}

  void request_stop() { stop_source_.request_stop(); }
  void stop();
  Loan borrow() const {
    const std::lock_guard lock(mutex_);
    return loan_;
  }
  /// For a request with a callback. If there is no run for it, takes `done`, and returns null.
  std::shared_ptr<NodeRun> borrow_for(Done& done);
  [[nodiscard]] std::vector<MemberInfo> members() const;
  [[nodiscard]] Driver& driver() const { return *driver_; }

 private:
  Result<void> start();
  Result<void> begin_run();
  Result<void> restart();
  void maintain(const std::stop_token& stop);
  void offer(Loan loan);

  const NodeOptions options_;
  const ProgramState state_;
  const std::shared_ptr<Driver> driver_ = NodeParticipant::make_driver();
  std::unique_ptr<NodeRun> run_;
  std::future<void> is_returned_;  // ready when the last loan of run_ has ended
  mutable std::mutex mutex_;       // guards the following four members
  Loan loan_;
  bool is_restarting_ = false;
  std::vector<Done> parked_;              // see borrow_for()
  std::vector<MemberInfo> last_members_;  // of the previous run
  std::mutex stop_mutex_;                 // held while the threads are joined
  std::jthread maintainer_;
  std::stop_source stop_source_{std::nostopstate};  // of that thread, which a callback must not touch
};

Result<std::unique_ptr<Node>> Node::Impl::start_node(NodeOptions options, ProgramState state) {
  options.directory = anchored(options.directory);
  options.request_timeout = std::clamp(options.request_timeout, {}, kRequestTimeoutMax);
  add_scope(options.log);
  add_scope(options.failed);
  auto node = std::make_unique<Node>(std::make_unique<Impl>(std::move(options), std::move(state)));
  RETURN_IF_ERROR(node->impl_->start());
  return node;
}

/// During a restart, a request from a callback fails only when that is over. A callback that tries again
/// after each error would otherwise keep the thread that has to restart the node.
std::shared_ptr<NodeRun> Node::Impl::borrow_for(Done& done) {
  if (!done) done = [](const Result<std::string>&) {};
  std::unique_lock lock(mutex_);
  if (CallbackScope::is_active() && (loan_ ? (*loan_)->ends_for_repair() : is_restarting_)) {
    parked_.push_back(std::move(done));
    return nullptr;
  }
  if (loan_) return *loan_;
  const Error why = loan_.error();
  lock.unlock();
  CallbackScope::complete(std::move(done), fail(why));
  return nullptr;
}

void Node::Impl::offer(Loan loan) {
  std::unique_lock lock(mutex_);
  loan_ = std::move(loan);
  is_restarting_ = false;
  std::vector<Done> parked = std::exchange(parked_, {});
  lock.unlock();
  for (Done& done : parked) CallbackScope::complete(std::move(done), fail(restart_error()));
}

Result<void> Node::Impl::start() {
  RETURN_IF_ERROR(begin_run());
  ASSIGN_OR_RETURN(maintainer_,
                   start_thread("raft-member", [this](const std::stop_token& stop) { maintain(stop); }));
  stop_source_ = maintainer_.get_stop_source();
  return {};
}

Result<void> Node::Impl::begin_run() {
  ASSIGN_OR_RETURN(run_, NodeRun::start(options_, state_, driver_));
  const auto returned = std::make_shared<std::promise<void>>();
  is_returned_ = returned->get_future();
  offer(std::shared_ptr<NodeRun>(run_.get(), [returned](NodeRun*) { returned->set_value(); }));
  return {};
}

/// The run has failed all its requests, so no call keeps it for long. The next one is a new member, so a
/// snapshot replaces the state before it applies anything.
Result<void> Node::Impl::restart() {
  {
    const std::lock_guard lock(mutex_);
    last_members_ = run_->known_members();
    loan_ = fail(restart_error());
    is_restarting_ = true;
  }
  is_returned_.wait();
  run_.reset();
  return begin_run();
}

void Node::Impl::maintain(const std::stop_token& stop) {
  while (run_->maintain_until(stop) == NodeRun::End::kRepair) {
    const auto restarted = restart();
    if (restarted) continue;
    offer(fail(final_error(restarted.error())));
    log_event(options_.log, LogLevel::kError, "node-stopped", {{"reason", restarted.error().text()}});
    if (options_.failed) options_.failed(restarted.error());
    return;
  }
  if (stop.stop_requested()) run_->stop();
}

void Node::Impl::stop() {
  const std::lock_guard lock(stop_mutex_);
  maintainer_ = {};
  if (run_) run_->stop();
}

std::vector<MemberInfo> Node::Impl::members() const {
  if (const Loan run = borrow()) return (*run)->known_members();
  const std::lock_guard lock(mutex_);
  return last_members_;
}

Result<std::unique_ptr<Node>> Node::start(NodeOptions options, MemoryState& state) {
  return Impl::start_node(std::move(options), state);
}

Result<std::unique_ptr<Node>> Node::start(NodeOptions options, DiskState& state) {
  return Impl::start_node(std::move(options), state);
}

Node::Node(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

Node::~Node() {
  impl_->stop();
}

void Node::propose(std::string_view command, Done done) {
  if (command.size() > kPayloadBytesMax - sizeof(CommandId)) {
    const Error why{ErrorCode::kLimit, "raft",
                    formatted("the command has {} bytes; the limit is {}", command.size(),
                              kPayloadBytesMax - sizeof(CommandId))};
    if (done) CallbackScope::complete(std::move(done), fail(why));
    return;
  }
  const auto run = impl_->borrow_for(done);
  if (!run) return;
  run->wake_if_idle();
  run->propose_command(command, std::move(done));
}

Result<std::string> Node::propose(std::string_view command) {
  RETURN_IF_ERROR(check_may_wait());
  ASSIGN_OR_RETURN(const auto run, impl_->borrow());  // this thread may step its replica
  return wait_for_result([&](Done done) { propose(command, std::move(done)); });
}

Result<void> Node::read(const std::function<void()>& reader) {
  RETURN_IF_ERROR(check_may_wait());
  ASSIGN_OR_RETURN(const auto run, impl_->borrow());
  const auto deadline = NodeRun::Clock::now() + run->options().request_timeout;
  RETURN_IF_ERROR(wait_for_result([&](Done done) { run->request_read(std::move(done)); }));
  return run->machine().read(reader, deadline);
}

void Node::read(std::function<std::string()> reader, Done done) {
  if (const auto run = impl_->borrow_for(done)) run->read_state(std::move(reader), std::move(done));
}

Result<void> Node::add_member(const PeerAddress& member) {
  RETURN_IF_ERROR(check_may_wait());
  // Nodes that join later could not start with an address that is not valid.
  const std::vector<std::string> urls = member_at(member, false).peer_urls;
  for (const std::string& url : urls) {
    ASSIGN_OR_RETURN(const Url parsed, parse_url(url));
    if (parsed.port == 0)
      return fail(ErrorCode::kInvalidArgument, url,
                  "has port 0; give the port on which the new member listens");
  }
  ASSIGN_OR_RETURN(const auto run, impl_->borrow());
  // This member may not have applied a change that another one has just made.
  RETURN_IF_ERROR(wait_for_result([&](Done done) { run->request_read(std::move(done)); }));
  ASSIGN_OR_RETURN(const PeerAddress added, address_to_add(member, members()));
  RETURN_IF_ERROR(
      wait_for_result([&](Done done) { run->propose_change({.member = added}, std::move(done)); }));
  return {};
}

Result<void> Node::remove_member(NodeId id) {
  RETURN_IF_ERROR(check_may_wait());
  ASSIGN_OR_RETURN(const auto run, impl_->borrow());
  return run->remove(id);
}

std::vector<PeerAddress> Node::members() const {
  std::vector<PeerAddress> addresses;
  for (const MemberInfo& member : impl_->members()) {
    if (!member.replaces) addresses.push_back({program_id(member), address_of(member).endpoints});
  }
  return addresses;
}

std::optional<NodeId> Node::leader() const {
  const std::optional<NodeId> id = impl_->driver().status().leader;
  const std::vector<MemberInfo> known = impl_->members();
  const auto run = impl_->borrow();
  const MemberInfo* const member = id && run && !(*run)->has_left() ? find_member(known, *id) : nullptr;
  return member != nullptr ? std::optional(program_id(*member)) : std::nullopt;
}

std::optional<NodeId> Node::raft_id(NodeId id) const {
  const std::vector<MemberInfo> known = impl_->members();
  const MemberInfo* const newest =
      find_lost_member(known, [id](const MemberInfo& member) { return program_id(member) == id; });
  return newest != nullptr ? std::optional(newest->id) : std::nullopt;
}

Driver& Node::driver() {
  return impl_->driver();
}

void Node::stop() {
  CallbackScope::is_active() ? impl_->request_stop() : impl_->stop();
}

}  // namespace raft
