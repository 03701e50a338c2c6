#include "libraft/node/node.h"

#include <leveldb/env.h>

#include <algorithm>
#include <condition_variable>
#include <filesystem>
#include <future>
#include <map>
#include <mutex>
#include <utility>

#include "libraft/base/descriptors.h"
#include "libraft/disk/disk_env.h"
#include "libraft/log/log_store.h"
#include "libraft/net/asio_transport.h"
#include "libraft/node/memory_state_machine.h"

namespace raft {
namespace {

/// A new cluster counts its creation as the first entry, which is in no log (LogOptions::first_base).
constexpr EntryId kInitialBase{Index(1), Term(1)};

Result<AsioTransportOptions> transport_options(const NodeOptions& options, std::uint64_t seed) {
  AsioTransportOptions network;
  network.self = options.self;
  network.cluster_id = options.cluster_id;
  for (const PeerAddress& member : options.members) {
    if (member.id == options.self) {
      network.listen = member.endpoints;
    } else {
      network.peers.push_back(member);
    }
  }
  if (network.listen.empty()) {
    return fail(ErrorCode::kInvalidArgument, "raft options", "`members` has no address of `self`");
  }
  network.tls = options.tls;
  network.random_seed = seed;
  network.log = options.log;
  return network;
}

Configuration initial_configuration(const NodeOptions& options) {
  Configuration initial{.index = kInitialBase.index, .members = {}};
  for (const PeerAddress& member : options.members) initial.members.voters.push_back(member.id);
  std::ranges::sort(initial.members.voters);
  return initial;
}

/// Waits for the result of a request that `begin` starts. The promise is shared, because the thread that
/// completes it may still use it after the waiting thread has continued.
template <class Begin>
Result<std::string> wait_for_result(Begin begin) {
  const auto result = std::make_shared<std::promise<Result<std::string>>>();
  begin([result](Result<std::string> given) { result->set_value(std::move(given)); });
  return result->get_future().get();
}

}  // namespace

/// Commands and reads that are not completed yet, by their numbers, which increase.
/// Thread: any. Callbacks run without the lock.
class PendingRequests {
 public:
  using Clock = std::chrono::steady_clock;

  explicit PendingRequests(Clock::duration timeout) : timeout_(timeout) {}

  /// Returns the number of the request. After close(), it calls `done` with the error and returns nothing.
  std::optional<std::uint64_t> add(Node::Done done) {
    std::unique_lock lock(mutex_);
    if (!closed_) {
      requests_.emplace(++last_, Request{Clock::now() + timeout_, std::move(done)});
      return last_;
    }
    const Error why = *closed_;
    lock.unlock();
    done(fail(why));
    return std::nullopt;
  }

  void complete(std::uint64_t number, Result<std::string> result) {
    std::unique_lock lock(mutex_);
    const auto found = requests_.extract(number);
    lock.unlock();
    if (found) found.mapped().done(std::move(result));
  }

  void expire(Clock::time_point now) {
    fail_until(now, {ErrorCode::kTimeout, "raft", "not completed in time; a command may still be applied"});
  }

  /// Fails all pending and all later requests with `why`. Only the first call determines the error.
  void close(const Error& why) {
    {
      std::lock_guard lock(mutex_);
      if (!closed_) closed_ = why;
    }
    fail_until(Clock::time_point::max(), why);
  }

 private:
  struct Request {
    Clock::time_point deadline;
    Node::Done done;
  };

  /// Fails the requests whose deadlines are not after `time`, starting with the oldest.
  void fail_until(Clock::time_point time, const Error& why) {
    std::vector<Request> ended;
    {
      std::lock_guard lock(mutex_);
      while (!requests_.empty() && requests_.begin()->second.deadline <= time) {
        ended.push_back(std::move(requests_.begin()->second));
        requests_.erase(requests_.begin());
      }
    }
    for (const Request& request : ended) request.done(fail(why));
  }

  const Clock::duration timeout_;
  std::mutex mutex_;  // guards the members below
  std::uint64_t last_ = 0;
  std::map<std::uint64_t, Request> requests_;
  std::optional<Error> closed_;
};

struct Node::Impl {
  Result<void> start(MemoryState& state);
  [[nodiscard]] DriverEvents events();
  template <class Command>
  void propose(const Command& command, Done done);
  Result<void> change_members(MemberChange::Kind kind, const PeerAddress& member);
  void update_peers();

  const NodeOptions options;
  /// Different for each start of each member.
  const std::uint64_t run =
      static_cast<std::uint64_t>(std::chrono::system_clock::now().time_since_epoch().count()) ^
      (options.self.value() << 48U);
  PendingRequests pending_requests{options.request_timeout};
  std::unique_ptr<leveldb::Env> env;
  std::unique_ptr<LogStore> log;
  std::unique_ptr<MemoryStateMachine> machine;
  std::unique_ptr<AsioTransport> transport;
  std::vector<PeerAddress> peers = options.members;  // as the transport has them; thread: raft

  std::mutex mutex;  // guards the following two members
  Membership membership;
  bool stopped = false;
  std::condition_variable changed;

  std::unique_ptr<Driver> driver;
};

template <class Command>
void Node::Impl::propose(const Command& command, Done done) {
  const auto number = pending_requests.add(std::move(done));
  if (!number) return;
  auto payload = std::make_shared<const std::string>(encode_command({run, *number}, command));
  if (!driver->propose(std::move(payload))) {
    pending_requests.complete(*number, fail(ErrorCode::kUnavailable, "raft", "too many commands wait"));
  }
}

Result<void> Node::Impl::change_members(MemberChange::Kind kind, const PeerAddress& member) {
  const MemberChange change{.kind = kind, .member = member, .initial = options.members};
  RETURN_IF_ERROR(wait_for_result([&](Done done) { propose(change, std::move(done)); }));
  return {};
}

/// Thread: raft.
void Node::Impl::update_peers() {
  std::unique_lock lock(mutex);
  std::vector<PeerAddress> wanted = machine->members().addresses(options.members, membership);
  lock.unlock();
  if (wanted == peers) return;
  for (const PeerAddress& peer : peers) {
    const bool remains = std::ranges::find(wanted, peer.id, &PeerAddress::id) != wanted.end();
    if (peer.id != options.self && !remains) transport->remove_peer(peer.id);
  }
  for (const PeerAddress& peer : wanted) {
    const bool is_known = std::ranges::find(peers, peer) != peers.end();
    // The table accepts only addresses that the transport does.
    if (peer.id != options.self && !is_known) static_cast<void>(transport->set_peer(peer));
  }
  peers = std::move(wanted);
}

DriverEvents Node::Impl::events() {
  return {.reads_ready =
              [this](std::span<const std::uint64_t> tickets) {
                for (const std::uint64_t ticket : tickets) pending_requests.complete(ticket, std::string());
              },
          .status_changed = {},
          .membership_changed =
              [this](const Membership& now) {
                const std::lock_guard lock(mutex);
                membership = now;
                changed.notify_all();
              },
          .ticked =
              [this](PendingRequests::Clock::time_point now) {
                pending_requests.expire(now);
                update_peers();
              },
          .failed =
              [this](const Error& error) {
                pending_requests.close(error);
                if (options.failed) options.failed(error);
              }};
}

Result<void> Node::Impl::start(MemoryState& state) {
  ASSIGN_OR_RETURN(AsioTransportOptions network, transport_options(options, run));
  ASSIGN_OR_RETURN(transport, AsioTransport::create(std::move(network)));
  env = make_disk_env({});
  std::error_code ignored;  // open_log_store() reports a missing directory
  std::filesystem::create_directories(std::filesystem::path(options.directory).parent_path(), ignored);
  env->CreateDir(options.directory);
  const SnapshotInfo initial =
      options.joins ? SnapshotInfo() : SnapshotInfo{kInitialBase, initial_configuration(options)};
  ASSIGN_OR_RETURN(
      log,
      open_log_store({.env = env.get(), .path = options.directory + "/log", .first_base = initial.last}));
  ASSIGN_OR_RETURN(machine, MemoryStateMachine::open({.env = env.get(),
                                                      .directory = options.directory,
                                                      .log_base = log->initial_state().base,
                                                      .initial_state = initial},
                                                     state, [this](CommandId id, Result<std::string> result) {
                                                       if (id.run == run)
                                                         pending_requests.complete(id.number,
                                                                                   std::move(result));
                                                     }));
  ReplicaOptions replica = options.replica;
  replica.self = options.self;
  replica.seed = run;
  ASSIGN_OR_RETURN(
      driver, Driver::start(replica, {log.get(), machine.get(), transport.get(), transport.get()}, events(),
                            options.log));
  return transport->start_without_thread(
      [this](NodeId from, std::vector<Message> messages) { driver->receive(from, std::move(messages)); },
      [this](NodeId peer) { driver->disconnected(peer); });
}

Result<std::unique_ptr<Node>> Node::start(NodeOptions options, MemoryState& state) {
  auto node = std::make_unique<Node>(std::make_unique<Impl>(std::move(options)));
  const NoDescriptorWait no_wait;
  RETURN_IF_ERROR(no_wait.checked(node->impl_->start(state)));
  return node;
}

Node::Node(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

Node::~Node() {
  stop();
}

void Node::propose(std::string_view command, Done done) {
  if (command.size() > kPayloadBytesMax - sizeof(CommandId)) {
    return done(fail(ErrorCode::kLimit, "raft", "the command is larger than kPayloadBytesMax"));
  }
  impl_->propose(command, std::move(done));
}

Result<std::string> Node::propose(std::string_view command) {
  return wait_for_result([&](Done done) { propose(command, std::move(done)); });
}

Result<void> Node::read(const std::function<void()>& reader) {
  const auto ready = wait_for_result([&](Done done) {
    const auto ticket = impl_->pending_requests.add(std::move(done));
    if (ticket && !impl_->driver->read(*ticket)) {
      impl_->pending_requests.complete(*ticket, fail(ErrorCode::kUnavailable, "raft", "too many reads wait"));
    }
  });
  if (!ready) return fail(ready.error());
  impl_->machine->read(reader);
  return {};
}

Result<void> Node::add_member(const PeerAddress& member) {
  return impl_->change_members(MemberChange::Kind::kAdd, member);
}

Result<void> Node::remove_member(NodeId id) {
  RETURN_IF_ERROR(impl_->change_members(MemberChange::Kind::kRemove, {.id = id, .endpoints = {}}));
  if (id == impl_->options.self) return {};
  std::unique_lock lock(impl_->mutex);
  const auto is_gone = [&] { return !impl_->membership.has(id); };
  impl_->changed.wait_for(lock, impl_->options.request_timeout, [&] { return is_gone() || impl_->stopped; });
  if (!is_gone()) {
    return fail(impl_->stopped ? ErrorCode::kCancelled : ErrorCode::kTimeout, "raft",
                "the member is being removed, but the others still need it");
  }
  lock.unlock();
  // The new configuration may only be in this log. A second removal changes nothing, and is committed after
  // it.
  return impl_->change_members(MemberChange::Kind::kRemove, {.id = id, .endpoints = {}});
}

std::vector<PeerAddress> Node::members() const {
  MemberTable table = impl_->machine->members();
  if (table.members.empty()) return impl_->options.members;
  return std::move(table.members);
}

std::optional<NodeId> Node::leader() const {
  return impl_->driver->status().leader;
}

Driver& Node::driver() {
  return *impl_->driver;
}

void Node::stop() {
  if (impl_->driver) impl_->driver->stop();
  if (impl_->transport) impl_->transport->stop();
  impl_->pending_requests.close({ErrorCode::kCancelled, "raft", "the node was stopped"});
  const std::lock_guard lock(impl_->mutex);
  impl_->stopped = true;
  impl_->changed.notify_all();
}

}  // namespace raft
