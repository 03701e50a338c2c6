// The state machine of a Node: a MemoryState, its position in the log, and the file that contains both
// (FORMAT.md in this folder).
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "libraft/node/member_commands.h"
#include "libraft/node/node.h"
#include "libraft/replica/state_machine.h"

namespace leveldb {
class Env;
}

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

struct MemoryStateMachineOptions {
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

/// Thread: as described in StateMachine. `read`, `members` and `configuration` may be called from any thread.
class MemoryStateMachine final : public StateMachine {
 public:
  /// Called on the apply thread with the result of each command.
  using Applied = std::function<void(CommandId id, Result<std::string> result)>;

  static Result<std::unique_ptr<MemoryStateMachine>> open(MemoryStateMachineOptions options,
                                                          MemoryState& state, Applied applied);

  MemoryStateMachine(MemoryStateMachineOptions options, MemoryState& state,
                     Applied applied);  ///< called by open()

  [[nodiscard]] EntryId applied() const override;
  [[nodiscard]] Result<void> apply(std::span<const Entry> entries) override;
  [[nodiscard]] Configuration configuration() const override;
  [[nodiscard]] std::optional<MembershipTarget> membership_target() const override {
    const NodeTable table = members();
    return table.list().empty() ? std::nullopt : std::optional(table.target());
  }
  [[nodiscard]] Result<void> sync() override;
  [[nodiscard]] bool syncs_while_applying() const override { return true; }
  [[nodiscard]] Result<std::unique_ptr<SnapshotSource>> open_snapshot() override;
  [[nodiscard]] Result<std::unique_ptr<SnapshotSink>> receive_snapshot(
      const IncomingSnapshot& snapshot) override;
  [[nodiscard]] Result<void> install(std::unique_ptr<SnapshotSink> received) override;
  [[nodiscard]] Result<BackgroundWork> background_work() override { return BackgroundWork::kNone; }

  /// Checks the file that the next start would load, if there should be one. Thread: any.
  Result<void> verify_file(leveldb::Env& env) const;
  /// Calls `reader`. The state does not change during the call.
  void read(const std::function<void()>& reader) const;
  /// Does not wait for the program's state, which may be busy for long.
  [[nodiscard]] NodeTable members() const;

 private:
  Result<void> load();
  Result<std::pair<CommandId, Result<std::string>>> apply_command(std::string_view payload);
  Result<void> take(std::string_view file, const std::string& path);

  const MemoryStateMachineOptions options_;
  const std::string path_ = options_.directory + "/state";
  const std::string received_path_ = path_ + ".received";
  const Applied applied_;
  std::atomic<bool> has_file_ = false;
  std::mutex file_mutex_;     // lets any thread call sync(); taken before mutex_
  mutable std::mutex mutex_;  // guards the members below
  MemoryState& state_;
  SnapshotInfo position_;
  mutable std::mutex members_mutex_;  // also guards position_.configuration and members_; taken after mutex_
  NodeTable members_ = options_.initial_table;
};

}  // namespace raft
