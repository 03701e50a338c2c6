// A member of a cluster in one object, with the log, the network, threads, snapshots and membership. Programs
// that use libraft start here, and implement a MemoryState or a DiskState.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/log_sink.h"
#include "libraft/base/result.h"
#include "libraft/export.h"
#include "libraft/net/options.h"
#include "libraft/replica/driver.h"
#include "libraft/replica/options.h"

namespace raft {

/// A replicated state that fits into memory. The node stores it. All members apply the same commands in the
/// same order, so `apply` must depend on nothing but the state and the command: no clock, no random numbers.
/// Thread: the node calls one method at a time. The methods must not throw or call the node.
class MemoryState {
 public:
  virtual ~MemoryState() = default;

  /// Applies a committed command. Node::propose returns the result on the member that proposed the command.
  virtual std::string apply(std::string_view command) = 0;
  /// Returns the whole state, to be written to the disk and sent to members that have fallen behind.
  /// Commands and reads wait during this call, but not while the result is written.
  [[nodiscard]] virtual std::string save() const = 0;
  /// Replaces the state with one that `save` has returned.
  [[nodiscard]] virtual Result<void> load(std::string_view saved) = 0;
};

/// A replicated state that the program stores itself, for example in a database. As in a MemoryState, the
/// effect of a command must depend on nothing but the state, the command and its index.
///
/// The state must store the index of a command atomically with its effects. It need not sync them: a crash
/// may take it back to any earlier command since the last sync(), and the node then applies the later ones
/// again. An error stops the member, so return the refusal of a command as its
/// result. From save() and its Records, only kIo and kNoSpace do; after others, the node tries again later.
/// Thread: the node calls one method at a time, except as described for Records and writes_behind().
/// The methods must not throw or call the node.
class DiskState {
 public:
  /// Returns the next record of a snapshot, or nothing after the last one. A record is any string that fits
  /// into memory, such as a row. The receiver gets the same records in the same order.
  using Records = std::move_only_function<Result<std::optional<std::string>>()>;

  /// What is still to be done to store a batch of commands.
  struct Batch {
    std::function<Result<void>()> write;  ///< stores their effects and the last index atomically; may be null
    std::uint64_t bytes = 0;              ///< the memory that `write` holds; only for writes_behind()
  };

  virtual ~DiskState() = default;

  /// Returns the last index that was stored with a command or by load(); 0 for an empty state. If a new
  /// cluster is to begin with data, give each initial member the same data, with the index 1.
  [[nodiscard]] virtual Result<Index> last_stored() = 0;
  /// Applies a committed command. Node::propose returns the result on the member that proposed the command.
  /// The indexes increase, but have gaps.
  [[nodiscard]] virtual Result<std::string> apply(Index index, std::string_view command) = 0;
  /// Called after each batch of commands, which may be empty, before their results are returned. A state that
  /// does not store each command in apply() can store all of them together here.
  [[nodiscard]] virtual Batch end_batch() { return {}; }
  /// Makes everything durable that was stored. The node then removes these commands from its log.
  [[nodiscard]] virtual Result<void> sync() = 0;
  /// Returns the state that is stored now, for a member that has fallen behind. The records are read later,
  /// on another thread and beside all other methods, and must not show later changes. Use a snapshot or a
  /// read transaction of the database. Several may be open at once.
  [[nodiscard]] virtual Result<Records> save() = 0;
  /// Replaces the whole state with the records of another member's save(), and stores `index` as its last
  /// one. This need not be atomic: after a crash, the node calls it again before any other method.
  [[nodiscard]] virtual Result<void> load(Index index, Records records) = 0;

  /// Return true so that a slow disk of this member does not delay its clients
  /// (libraft/README.md#applying-ahead-of-a-slow-disk). apply() must then change only memory, where later
  /// commands and readers find its effects, and leave all writes to Batch::write. The node makes these later
  /// and in order. They, last_stored(), sync() and save() run one at a time, but beside apply(), end_batch()
  /// and readers. load() drops the writes that wait. So may a stop, after which the next start needs a
  /// state that has only what was stored.
  [[nodiscard]] virtual bool writes_behind() const { return false; }
};

struct NodeOptions {
  NodeId self;  ///< this member, which must be one of `members`
  /// The initial members of the cluster; the same IDs on each of them. It need not be updated when members
  /// are added or removed, but a node with an empty directory must find a running member here. With `joins`:
  /// this member and all current ones. This node listens at its own address, and reaches the others in this
  /// list only at theirs.
  std::vector<PeerAddress> members;
  std::string directory;         ///< the data directory of this member; created if it does not exist
  std::uint64_t cluster_id = 1;  ///< members with different cluster IDs refuse to connect to each other
  /// Time after which a command or read that is not completed fails with kTimeout. Must be positive.
  std::chrono::milliseconds request_timeout{5000};
  /// TLS between the members; if empty, they use plain TCP, which is safe only in a trusted network.
  std::optional<TlsOptions> tls;
  ReplicaOptions replica;  ///< timing and limits; the node sets `self` and `seed` itself
  LogSink log;             ///< receives log lines; null: none are written
  /// Called once, on any thread, after a fatal error, usually of the disk: this member no longer takes part
  /// in the cluster. It must not block.
  std::function<void(const Error&)> failed;
  /// This is not an initial member. It gets the state from the others, once Node::add_member was called
  /// there.
  bool joins = false;
  /// Only for the first start: how many initial members are enough to create the cluster, after waiting two
  /// seconds for the rest. It must be a majority. 0: all are needed, and a node that lists only itself
  /// creates a cluster only at a loopback address. With another value, nodes that have lost their disks and
  /// reach none of the others create a second cluster.
  std::size_t bootstrap_expect = 0;
};

/// Thread: all methods may be called from any thread. Callbacks and readers run on threads of the node, or on
/// one that is calling it. They may begin further requests with callbacks. A method that waits for a result
/// fails there with kInvalidArgument, and the node must not be destroyed there.
class RAFT_EXPORT Node {
 public:
  /// Called once, with the result of the state's `apply` or of a reader, or with an error. Must not block,
  /// and may be null.
  using Done = std::function<void(Result<std::string> result)>;

  /// Loads the state and joins the cluster, without waiting for a leader. `state` must outlive the node. Pass
  /// it as the program constructed it, in the same initial state on every member.
  ///
  /// A node with an empty directory does not vote until the others have told it that the cluster is new, or
  /// have accepted it as a new member (libraft/README.md). That happens in the background, and requests wait
  /// for it. Errors: kInvalidArgument, kUnavailable (the port is in use), kMismatch (the data is that of
  /// another node or cluster), kCorruption (a part of it is missing or damaged), and those of the disk.
  ///
  /// A node repairs damaged files by itself, now or while it runs. Requests may fail or wait meanwhile.
  static Result<std::unique_ptr<Node>> start(NodeOptions options, MemoryState& state);
  /// The same for a state on disk. The node continues after DiskState::last_stored(). libraft/README.md says
  /// what it does if only the state or only its directory was lost. All members need the same kind of state.
  static Result<std::unique_ptr<Node>> start(NodeOptions options, DiskState& state);
  struct Impl;
  explicit Node(std::unique_ptr<Impl> impl);  ///< used by start()
  ~Node();                                    ///< calls stop()

  /// Replicates `command`, through the leader if this member is not the leader, and applies it. On success,
  /// the command is durable on a majority of the members, and was applied exactly once. After kUnavailable
  /// and kLimit, it was not and will not be applied. After any other error, such as kTimeout, it may have
  /// been applied or may still be applied, at most once, so only idempotent commands can safely be sent
  /// again.
  ///
  /// If the command is lost with its leader, the node proposes it again until the request times out, and
  /// never behind a later command of this node. libraft/README.md lists the cases in which it cannot.
  void propose(std::string_view command, Done done);
  /// Like the method above, but waits for the result.
  [[nodiscard]] Result<std::string> propose(std::string_view command);

  /// Performs a linearizable read: waits until this member's state includes all writes that were completed on
  /// any member before this call, and then calls `reader`. The state does not change during the call.
  [[nodiscard]] Result<void> read(const std::function<void()>& reader);
  /// Like the method above, but does not wait, so one thread can have many reads under way. `reader` runs on
  /// the thread that applies commands, and `done` gets its result. After an error, only `done` is called.
  void read(std::function<std::string()> reader, Done done);

  /// Adds a member, which must then be started with NodeOptions::joins. It votes once it has caught up, so
  /// the cluster remains available meanwhile. kAlreadyExists if its ID was removed or is in use with other
  /// endpoints, or if another member has one of its endpoints. kInvalidArgument for port 0. Other errors as
  /// for propose(); the call can safely be repeated. No member may run a version of libraft without this
  /// method.
  [[nodiscard]] Result<void> add_member(const PeerAddress& member);
  /// Removes a member, which may be down or the leader, and waits until the others no longer need it. From
  /// then on, its requests fail with kMismatch. kUnavailable if the others have no connected majority;
  /// kNotFound if there is no such member; kInvalidArgument if it is the last one. Otherwise like
  /// add_member().
  [[nodiscard]] Result<void> remove_member(NodeId id);
  /// The members according to the changes that this member has applied. Driver::membership
  /// tells which vote.
  [[nodiscard]] std::vector<PeerAddress> members() const;

  /// The current leader, if this member knows it.
  [[nodiscard]] std::optional<NodeId> leader() const;
  /// The driver, for example to get the status or to transfer the leadership. Its status is empty until this
  /// node belongs to a cluster. Only the node gives it work: its propose(), read() and read_for() return
  /// false, and its receive() and stop() do nothing.
  [[nodiscard]] Driver& driver();
  /// The ID that the driver and the log lines use for a member; nothing if there is no such member. It
  /// differs from `id` once the member has lost its disk, because Raft must not take it for the one that has
  /// voted.
  [[nodiscard]] std::optional<NodeId> raft_id(NodeId id) const;

  /// Leaves the network and stops all threads. Pending commands and reads fail with kCancelled. It may be
  /// called again. In a callback, it only begins the stop, and returns at once.
  void stop();

 private:
  const std::unique_ptr<Impl> impl_;
};

}  // namespace raft
