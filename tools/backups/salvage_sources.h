// Finds what is left of a damaged member: its database, its log, and the backups of this machine.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "libkv/backup/archive.h"
#include "libkv/directory/backup_notes.h"
#include "libkv/directory/data_directory.h"
#include "libkv/machine/states/complete_state.h"
#include "libkv/salvage/member_salvager.h"
#include "libkv/salvage/plan.h"
#include "libraft/disk/disk_env.h"
#include "libraft/disk/overlay_env.h"
#include "libraft/log/inspect.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/files/scratch_directory.h"

namespace tools {

/// Changes no file of the member or of the backups. The member may be running. Thread: one.
class MemberSources {
 public:
  enum class Log : std::uint8_t { kOwn, kMissing, kForeign };

  /// `log` is as for open_input(). States are built in a temporary directory in `work`, or in /var/tmp if
  /// that is empty.
  MemberSources(const std::string& root, const std::string& log, std::string work);

  /// Fails if a source cannot be read for another reason than damage.
  Outcome<void> open();

  /// Returns the state of `facts().states[number]`. Reading a backup changes the facts; null if it is
  /// damaged.
  Outcome<kv::KvStateMachine*> open_state(std::size_t number);
  [[nodiscard]] bool is_open(std::size_t number) const { return states_[number].machine != nullptr; }
  /// Builds a new state from database().
  Outcome<kv::RebuiltState> rebuild(std::optional<kv::EndMark> until,
                                    std::vector<const kv::KvStateMachine*> donors);
  /// Applies the entries of `spans` that follow machine.applied(), also those not known to be committed.
  Outcome<void> apply(kv::KvStateMachine& machine, const std::vector<kv::Replay::Span>& spans);
  /// Passes the intact entries of the log to `visit`, also those after a gap.
  Outcome<void> read_log(const raft::EntryVisitor& visit);
  /// The same for the entries of the archive that follow `after`.
  void read_archive(raft::Index after, const raft::EntryVisitor& visit) const;

  [[nodiscard]] const kv::SalvageSources& facts() const { return facts_; }
  /// Returns the file or the description of a state, for the report.
  [[nodiscard]] const std::string& name_of(std::size_t number) const { return states_[number].name; }
  [[nodiscard]] const kv::DataDirectory& directory() const { return directory_; }
  /// The IDs that this member has according to its files. They differ if one of those is damaged.
  [[nodiscard]] const std::vector<kv::Identity>& identities() const { return identities_; }
  [[nodiscard]] Log log() const { return log_; }
  /// Whether the log ends with an incomplete write.
  [[nodiscard]] bool is_log_torn() const { return is_log_torn_; }
  [[nodiscard]] bool is_running() const { return is_running_; }
  /// Set if the database is damaged, and a part of it can be read.
  [[nodiscard]] const std::optional<kv::DamagedDatabase>& database() const { return database_; }
  /// Empty unless the settings of the backups name this member.
  [[nodiscard]] const std::string& backup_dir() const { return backup_dir_; }
  /// Why those backups could not be read; empty if they could.
  [[nodiscard]] const std::string& unread_backups() const { return unread_backups_; }
  /// Those of the member and, unless it is foreign, those of the archive.
  [[nodiscard]] std::vector<kv::Confirmation> confirmations(bool is_archive_foreign) const;
  /// What was found to be damaged so far, as sentences.
  [[nodiscard]] const std::vector<std::string>& damage() const { return damage_; }

 private:
  struct State {
    std::string name;
    std::unique_ptr<leveldb::Env> env;  // only for the member's database
    std::unique_ptr<kv::KvStateMachine> machine;
  };

  [[nodiscard]] std::uint64_t cluster() const {
    return identities_.empty() ? 0 : identities_.front().cluster;
  }
  void add_state(const kv::SourceState& facts, State state);
  /// Returns an error that is not caused by damage, and notes the others.
  Outcome<void> note(const raft::Error& error);
  void find_identities();
  void find_backups();
  Outcome<void> find_database();
  Outcome<void> find_log();
  [[nodiscard]] bool is_foreign(const raft::InspectedLog& log);
  [[nodiscard]] kv::backup::StateEnd comparable(kv::backup::StateEnd end) const;
  Outcome<std::string> new_work_directory();
  Outcome<std::unique_ptr<kv::KvStateMachine>> read_backup(const std::string& file);

  const kv::DataDirectory directory_;
  const kv::MemberPaths paths_{.states = directory_.states(), .log = directory_.log()};
  const std::string work_parent_;
  const std::unique_ptr<leveldb::Env> disk_ = raft::make_posix_env({});
  raft::OverlayEnv files_{disk_.get(), raft::OverlayWork::kRun};  // as they were at one moment
  ScratchDirectory work_;
  std::size_t work_directories_ = 0;
  const std::unique_ptr<leveldb::Env> work_disk_ = raft::make_disk_env({});

  std::vector<kv::Identity> identities_;
  std::vector<kv::MemberInfo> initial_members_;
  kv::SalvageSources facts_;
  std::vector<State> states_;  // in the order of facts_.states
  std::optional<kv::DamagedDatabase> database_;
  bool is_running_ = false;
  bool is_log_torn_ = false;
  Log log_ = Log::kMissing;
  std::vector<kv::backup::Mark> log_marks_;  // in ascending order
  std::optional<kv::Confirmation> confirmed_;
  std::string backup_dir_;
  std::string unread_backups_;
  std::optional<kv::backup::Archive> archive_;
  std::vector<std::string> damage_;
};

}  // namespace tools
