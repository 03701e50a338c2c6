// The state machine of a Node: the state of the program, and beside it the node's own position in the log,
// which consists of the last entry, the configuration and the member table.
//
// The program stores a DiskState by itself and at its own pace, so the two cannot be written atomically, and
// need not be. Before the log is compacted, the node syncs the state, and then writes its position to the
// file `state`, together with the index that the program has stored. After a start, Raft applies the log
// again from that checkpoint. The node takes the configurations and the changes of members from these
// entries, and passes only those commands to the program that come after its stored index. That index may
// therefore be anywhere from the one in the checkpoint to the end of the log. A lower one shows that the
// state was lost or replaced by an old copy; a higher one shows the same of the log.
//
// For example, the checkpoint is at entry 100, the program has stored 130, and the log ends at 140. The node
// starts at 100, finds a new member in entry 120, and calls DiskState::apply() from 131 on. Until it has
// reached 130, it opens no snapshot, because its position does not describe the state.
//
// A received snapshot stays in its file until the program has loaded and synced it, and the checkpoint has
// been written. So a crash during DiskState::load() only makes the next start load it again.
//
// A MemoryState stores nothing, so the file `state` contains its record instead, and each start loads that.
// FORMAT.md in this folder describes the files.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libraft/disk/write_behind.h"
#include "libraft/node/member_commands.h"
#include "libraft/node/program_state.h"
#include "libraft/node/state_file.h"
#include "libraft/replica/state_machine.h"

namespace raft {

/// Identifies a command, so that the member that proposed it can return the result: a number for this start
/// of the member, and a number for the command.
struct CommandId {
  std::uint64_t run = 0;
  std::uint64_t number = 0;
};
[[nodiscard]] std::string encode_command(CommandId id, std::string_view command);
[[nodiscard]] std::string encode_command(CommandId id, const MemberCommand& change);

using CommandResult = std::pair<CommandId, Result<std::string>>;

struct NodeStateMachineOptions {
  leveldb::Env* env = nullptr;  ///< not owned
  std::string directory;
  EntryId log_base;            ///< the base of the log that was opened
  SnapshotInfo initial_state;  ///< the initial position and membership of a new cluster
  NodeTable initial_table;     ///< empty if all initial members are voters
  bool has_tls = false;        ///< decides the scheme of the URLs in the member table
  /// Called on the apply thread when the member table or the configuration has changed, before Applied.
  std::function<void()> members_changed = [] {};
  bool may_be_empty = false;  ///< the state may lack entries before the base: it is being fetched again
  /// Called on the apply thread after each batch, before Applied, with the term of its last entry.
  std::function<void(std::span<const CommandResult>, Term)> batch_applied = [](auto, Term) {};
  /// Called on the apply thread when a snapshot that ends in this term has replaced the state.
  std::function<void(Term)> installed = [](Term) {};
};

/// Thread: as described in StateMachine. All other methods may be called from any thread.
class NodeStateMachine final : public StateMachine {
 public:
  /// Called on the apply thread with the result of each command.
  using Applied = std::function<void(CommandId id, Result<std::string> result)>;

  /// Fails with kCorruption if the state of the program lacks commands that the log may no longer have.
  static Result<std::unique_ptr<NodeStateMachine>> open(NodeStateMachineOptions options, ProgramState state,
                                                        Applied applied);

  NodeStateMachine(NodeStateMachineOptions options, ProgramState state,
                   Applied applied);  ///< called by open()

  [[nodiscard]] EntryId applied() const override { return position().last; }
  [[nodiscard]] Result<void> apply(std::span<const Entry> entries) override;
  [[nodiscard]] Configuration configuration() const override { return position().members->configuration; }
  [[nodiscard]] std::optional<MembershipTarget> membership_target() const override;
  [[nodiscard]] Result<void> sync() override;
  [[nodiscard]] bool syncs_while_applying() const override { return true; }
  [[nodiscard]] WriteBehind* write_behind() override { return writes_ ? &*writes_ : nullptr; }
  [[nodiscard]] bool may_apply_early(const Entry& entry) const override;
  [[nodiscard]] Result<std::unique_ptr<SnapshotSource>> open_snapshot() override;
  [[nodiscard]] Result<std::unique_ptr<SnapshotSink>> receive_snapshot(
      const IncomingSnapshot& snapshot) override;
  [[nodiscard]] Result<void> install(std::unique_ptr<SnapshotSink> received) override;
  [[nodiscard]] Result<BackgroundWork> background_work() override { return BackgroundWork::kNone; }

  /// The index that the program had stored when this was opened. The log must reach it. Only before the
  /// replica starts.
  [[nodiscard]] Index stored_at_start() const { return stored_at_start_; }
  /// Writes the records of a DiskState to the file `state.replaced-at-INDEX-SUFFIX`, unless that exists
  /// already, and returns its path. Returns nothing for an empty state.
  Result<std::optional<std::string>> copy_state(std::string_view suffix);
  /// The last entry whose effect the program has stored. Unlike applied(), it is never ahead of the log.
  [[nodiscard]] Index stored() const;
  /// Checks the file that the next start would load, if there should be one.
  Result<void> verify_file(leveldb::Env& env) const;
  /// Calls `reader`. The state does not change during the call. Fails with kTimeout if the state is busy
  /// until `deadline`.
  Result<void> read(const std::function<void()>& reader,
                    std::chrono::steady_clock::time_point deadline) const;
  /// Does not wait for the program's state, which may be busy for long.
  [[nodiscard]] NodeTable members() const { return position().members->table; }

 private:
  struct Members {
    Configuration configuration;
    NodeTable table;
  };
  struct Position {
    EntryId last;
    std::shared_ptr<const Members> members;  // shared, because each waiting write has a position
  };

  Result<void> recover();
  Result<std::optional<StateFile>> open_accepted_snapshot(Index kept);
  Result<void> load(StateFile& file);
  Result<void> load_received(StateFile& file);
  Result<void> apply_entry(const Entry& entry, Position& next, std::vector<CommandResult>& results);
  Result<void> store_batch(const Position& next);
  Result<StateHead> sync_state();
  Result<std::pair<StateHead, DiskState::Records>> save_state();
  [[nodiscard]] StateHead stored_head(StateHead::Kind kind) const;
  [[nodiscard]] Position position() const;
  void set_position(const Position& next);
  /// Keeps the stored state as it is.
  [[nodiscard]] std::timed_mutex& storage_mutex() { return writes_ ? writes_mutex_ : state_mutex_; }

  const NodeStateMachineOptions options_;
  const std::string path_ = options_.directory + "/state";
  const std::string received_path_ = path_ + ".received";
  const Applied applied_;
  const ProgramState state_;
  std::atomic<bool> has_file_ = false;
  Index stored_at_start_;  // 0 once a snapshot has replaced the state; changed only with all mutexes held

  // The mutexes are taken in this order.
  std::mutex file_mutex_;                 // lets any thread call sync()
  std::timed_mutex writes_mutex_;         // held for the writes of a state that writes behind
  Position stored_;                       // of the last write; guarded by storage_mutex()
  mutable std::timed_mutex state_mutex_;  // held for the state, and guards the following member
  std::optional<Error> failure_;          // has left the state incomplete
  mutable std::mutex position_mutex_;     // guards the following member
  Position position_;                     // of the last batch
  std::optional<WriteBehind> writes_;     // last, because what waits in it uses the other members
};

}  // namespace raft
