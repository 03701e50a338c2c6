// The data directory of a real member, as the backup service uses it.
#include <iostream>
#include <utility>

#include "libkv/directory/data_directory.h"
#include "libkv/directory/member_files.h"
#include "libraft/disk/disk_env.h"
#include "libraft/log/follower.h"
#include "libraft/log/inspect.h"
#include "tools/backups/confirmation.h"
#include "tools/backups/service/saving.h"
#include "tools/backups/service/system/system_host.h"

namespace tools {

using namespace kv::backup;

namespace {

/// The logs of the oldest releases do not say which entries are committed, so none of them would be archived.
Outcome<void> check_commit_index(const std::string& wal, const raft::InspectedLog& log) {
  constexpr std::uint64_t kFirstEntries = 100;  // a new cluster stores it after a few entries
  const raft::StateRecord& record = log.log.record;
  if (record.sequence == 0 || record.commit || log.log.entries < kFirstEntries) return {};
  return refuse(kExitTemporary, wal +
                                    ": cannot be archived, because an older kvd has stored no commit index "
                                    "in it; start the member with this release, and try again");
}

class SystemLog final : public SourceLog {
 public:
  SystemLog(std::string path, raft::EntryId base) : path_(std::move(path)), base_(base) {}

  [[nodiscard]] Mark first_base() const override { return {.index = base_.index, .term = base_.term}; }
  Outcome<raft::Index> read_base() override {
    TRY_ASSIGN(const raft::InspectedLog inspected, raft::inspect_log(*env_, path_, {}));
    return inspected.log.state.base.index;
  }
  Outcome<void> poll(const std::function<void(const raft::Entry&)>& visit) override {
    return outcome_of(follower_.poll(visit));
  }

 private:
  const std::string path_;
  const raft::EntryId base_;
  const std::unique_ptr<leveldb::Env> env_ = raft::make_posix_env({});
  raft::LogFollower follower_{*env_, path_, base_.index};
};

class SystemMember final : public SourceMember {
 public:
  explicit SystemMember(std::string data_dir) : data_dir_(std::move(data_dir)) {}

  Outcome<raft::Identity> identity() override { return outcome_of(kv::DataDirectory(data_dir_).identity()); }
  std::string home() override { return kv::DataDirectory(data_dir_).home(); }
  Outcome<std::unique_ptr<SourceLog>> open_log(const std::string& path) override {
    const kv::DataDirectory found = kv::DataDirectory::find(data_dir_);
    const std::string wal = path.empty() ? found.log() : path;
    TRY(check_readable(wal));
    TRY_ASSIGN(const kv::Survey survey, kv::MemberFiles({found.root(), wal}).survey());
    if (const auto fault = raft::find_foreign_log(survey.parts))
      return refuse(kExitData, kv::explain(*fault, survey).fault.text());
    TRY_ASSIGN(const raft::InspectedLog log, raft::inspect_log(*raft::make_posix_env({}), wal, {}));
    TRY(check_commit_index(wal, log));
    return std::make_unique<SystemLog>(wal, log.log.state.base);
  }
  std::vector<ClockFault> clock_faults() override {
    return list_archive(home()).value_or(ArchiveFiles()).clock_faults;
  }
  Outcome<void> save_to(const std::string& directory) override {
    return save_backup({.data_dir = data_dir_, .to = directory}, std::cerr);
  }

  Outcome<void> ask_for_confirmation() override { return tools::ask_for_confirmation(data_dir_); }
  std::optional<kv::Confirmation> last_confirmation() override {
    return kv::read_confirmation(home() + kv::kConfirmationFile);
  }
  Outcome<kv::Confirmation> confirm(std::chrono::milliseconds start_limit,
                                    std::chrono::milliseconds limit) override {
    return tools::confirm(data_dir_, start_limit, limit);
  }

  Outcome<void> write_report(std::uint64_t archive, const kv::ArchiverReport& report) override {
    return outcome_of(kv::write_archiver_report(kv::archiver_report_path(home(), archive), report));
  }
  kv::ArchiverReports reports(std::uint64_t cluster) override {
    return kv::read_archiver_reports(home(), cluster);
  }
  std::optional<ServiceRecord> service_record() override { return read_service_record(home()); }

 private:
  const std::string data_dir_;
};

}  // namespace

std::unique_ptr<SourceMember> system_member(const std::string& data_dir) {
  return std::make_unique<SystemMember>(data_dir);
}

}  // namespace tools
