#include "libraft/node/node.h"

#include <algorithm>
#include <atomic>
#include <future>
#include <mutex>
#include <thread>
#include <utility>

#include "libraft/base/descriptors.h"
#include "libraft/base/thread.h"
#include "libraft/base/url_spelling.h"
#include "libraft/base/waiter.h"
#include "libraft/core/describe.h"
#include "libraft/directory/small_files.h"
#include "libraft/node/node_participant.h"

namespace raft {
namespace {

/// Between the calls of Participant::maintain() while it has work under way, and between checks whether a
/// removal is safe.
constexpr std::chrono::milliseconds kMaintenanceInterval{100};

/// Waits for the result of a request that `begin` starts. The promise is shared, because the thread that
/// completes it may still use it after the waiting thread has continued.
template <class Begin>
Result<std::string> wait_for_result(Begin begin) {
  const auto result = std::make_shared<std::promise<Result<std::string>>>();
  begin([result](Result<std::string> given) { result->set_value(std::move(given)); });
  return result->get_future().get();
}

}  // namespace

/// The threads of a node, besides those of its driver.
struct Node::Impl final : NodeParticipant {
  using NodeParticipant::NodeParticipant;

  using NodeParticipant::order_repair_for;

  Result<void> start();
  void stop();
  Result<void> remove(NodeId id);
  void wake_if_idle() {
    if (is_idle_.exchange(false)) maintenance_.wake();
  }
  /// Whether this node has stopped because it was removed.
  [[nodiscard]] bool has_left() const { return has_left_; }

 private:
  void join_cluster(const std::stop_token& token);
  void keep_maintaining(const std::stop_token& token);
  void end(const Error& error);
  Result<void> await_safe_removal(NodeId id);

  std::atomic<bool> has_left_ = false;
  std::atomic<bool> is_idle_ = false;
  SleepingWaiter maintenance_;
  std::mutex stop_mutex_;  // held while the threads are joined
  std::jthread joiner_;    // only while a node with an empty directory waits for others
  std::jthread maintainer_;
};

Result<void> Node::Impl::start() {
  set_wake([this] { maintenance_.wake(); });
  ASSIGN_OR_RETURN(const bool needs_others, prepare());
  if (!needs_others) RETURN_IF_ERROR(open({}));
  ASSIGN_OR_RETURN(maintainer_, start_thread("raft-member", [this](const std::stop_token& token) {
                     keep_maintaining(token);
                   }));
  if (!needs_others) return {};
  ASSIGN_OR_RETURN(joiner_,
                   start_thread("raft-join", [this](const std::stop_token& token) { join_cluster(token); }));
  return {};
}

void Node::Impl::join_cluster(const std::stop_token& token) {
  const auto opened = open(token);
  if (!opened && !token.stop_requested()) end(opened.error());
}

void Node::Impl::keep_maintaining(const std::stop_token& token) {
  const std::stop_callback on_stop(token, [this] { wake(); });
  Index applied;
  bool is_idle = false;
  // A failure is recorded and reported even if the program stops the node at once.
  while (!token.stop_requested() || (is_open() && failure() != nullptr)) {
    check_held_requests();
    if (const auto maintained = is_open() ? maintain() : Result<void>(); !maintained)
      return end(maintained.error());
    if (is_replaced()) {
      return end({ErrorCode::kMismatch, options().directory,
                  "has the data of a member that was replaced; start the node again, and it joins without "
                  "this data"});
    }
    // While it writes, a node must soon notice that its directory is gone.
    const Index before = std::exchange(applied, driver().applied());
    const bool was_woken = is_idle && !is_idle_;
    is_idle = !was_woken && before == applied && is_open() && !holds_requests() && is_settled();
    is_idle_ = is_idle;
    maintenance_.wait(is_idle ? Peers::kLookupInterval : kMaintenanceInterval);
  }
  if (const auto intact = is_open() ? check_directory() : Result<void>(); !intact) end(intact.error());
}

/// A removal is no failure: the program has asked for it.
void Node::Impl::end(const Error& error) {
  const bool has_failed = failure() != nullptr || is_replaced() || !is_removed();
  log_event(log(), has_failed ? LogLevel::kError : LogLevel::kInfo, "node-stopped",
            {{"reason", error.text()}});
  has_left_ = !has_failed;
  close(error);
  if (has_failed && options().failed) options().failed(error);
}

void Node::Impl::stop() {
  const std::lock_guard lock(stop_mutex_);
  const NoDescriptorWait stopping({options().directory});
  joiner_ = {};
  maintainer_ = {};
  close({ErrorCode::kCancelled, "raft", "the node was stopped"});
}

/// Connections may still be under way, so a refusal only counts after the request timeout.
Result<void> Node::Impl::await_safe_removal(NodeId id) {
  const auto is_needed = [&](const MemberInfo& member) {
    return program_id(member) == id &&
           membership().check_change({MemberChange::Kind::kRemove, member}).has_value();
  };
  for (const auto deadline = Clock::now() + options().request_timeout;;
       std::this_thread::sleep_for(kMaintenanceInterval)) {
    RETURN_IF_ERROR(wait_for_result([this](Done done) { request_read(std::move(done)); }));
    // The table refuses to remove the last member.
    if (const auto known = known_members(); known.size() == 1 || std::ranges::none_of(known, is_needed))
      return {};
    if (Clock::now() < deadline) continue;
    return fail(
        ErrorCode::kUnavailable, "member " + describe(id),
        "is needed, because no majority of the others is connected; start or remove those that are down");
  }
}

Result<void> Node::Impl::remove(NodeId id) {
  RETURN_IF_ERROR(await_safe_removal(id));
  // Older releases do not tell a member that its removal is complete.
  const bool can_know = id != options().self || !has_older_peer();
  RETURN_IF_ERROR(wait_for_result([&](Done done) {
    propose_change({.kind = MemberCommand::Kind::kRemove, .member = {.id = id}}, std::move(done));
  }));
  if (!can_know) return {};
  RETURN_IF_ERROR(wait_for_result([this](const Done& done) {
    membership().await_configuration(std::nullopt, [this, done](const Result<void>& configured) {
      if (configured) return done(std::string());
      done(fail(failure() != nullptr ? *failure() : configured.error()));
    });
  }));
  return {};
}

Result<std::unique_ptr<Node>> Node::start(NodeOptions options, MemoryState& state) {
  const NoDescriptorWait no_wait;
  options.directory = SmallFiles(nullptr).anchored(options.directory);
  for (int repairs = 0;; ++repairs) {
    auto node = std::make_unique<Node>(std::make_unique<Impl>(options, state));
    const auto started = no_wait.checked(node->impl_->start());
    if (started) return node;
    if (repairs == kRepairsOfStartMax) return fail(started.error());
    RETURN_IF_ERROR(node->impl_->order_repair_for(started.error()));
  }
}

Node::Node(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

Node::~Node() {
  stop();
}

void Node::propose(std::string_view command, Done done) {
  if (command.size() > kPayloadBytesMax - sizeof(CommandId)) {
    return done(fail(ErrorCode::kLimit, "raft", "the command is larger than kPayloadBytesMax"));
  }
  impl_->wake_if_idle();
  impl_->propose_command(command, std::move(done));
}

Result<std::string> Node::propose(std::string_view command) {
  return wait_for_result([&](Done done) { propose(command, std::move(done)); });
}

Result<void> Node::read(const std::function<void()>& reader) {
  RETURN_IF_ERROR(wait_for_result([this](Done done) { impl_->request_read(std::move(done)); }));
  impl_->machine().read(reader);
  return {};
}

Result<void> Node::add_member(const PeerAddress& member) {
  // Nodes that join later could not start with an address that is not valid.
  const std::vector<std::string> urls = member_at(member, false).peer_urls;
  for (const std::string& url : urls) RETURN_IF_ERROR(parse_url(url));
  // The table recognizes a repetition only in the same spelling.
  PeerAddress added = member;
  for (const PeerAddress& known : members()) {
    if (known.id == member.id && same_urls(member_at(known, false).peer_urls, urls)) added = known;
  }
  RETURN_IF_ERROR(
      wait_for_result([&](Done done) { impl_->propose_change({.member = added}, std::move(done)); }));
  return {};
}

Result<void> Node::remove_member(NodeId id) {
  const Result<void> removed = impl_->remove(id);
  return id == impl_->options().self && impl_->has_left() ? Result<void>() : removed;
}

std::vector<PeerAddress> Node::members() const {
  std::vector<PeerAddress> addresses;
  for (const MemberInfo& member : impl_->known_members()) {
    if (!member.replaces) addresses.push_back({program_id(member), address_of(member).endpoints});
  }
  return addresses;
}

std::optional<NodeId> Node::leader() const {
  const std::optional<NodeId> id = impl_->driver().status().leader;
  const std::vector<MemberInfo> known = impl_->known_members();
  const MemberInfo* const member = id && !impl_->has_left() ? find_member(known, *id) : nullptr;
  return member != nullptr ? std::optional(program_id(*member)) : std::nullopt;
}

std::optional<NodeId> Node::raft_id(NodeId id) const {
  const std::vector<MemberInfo> known = impl_->known_members();
  const MemberInfo* const newest =
      find_lost_member(known, [id](const MemberInfo& member) { return program_id(member) == id; });
  return newest != nullptr ? std::optional(newest->id) : std::nullopt;
}

Driver& Node::driver() {
  return impl_->driver();
}

void Node::stop() {
  impl_->stop();
}

}  // namespace raft
