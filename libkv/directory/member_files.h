// Implements libraft's MemberDirectory for the layout of kvd, and reads the facts that survey.h needs.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "libkv/directory/data_directory.h"
#include "libkv/directory/names.h"
#include "libkv/directory/survey.h"
#include "libkv/export.h"
#include "libraft/directory/member_directory.h"

namespace kv {

class KV_EXPORT MemberFiles final : public raft::MemberDirectory {
 public:
  explicit MemberFiles(const DataDirectory& directory)
      : MemberDirectory(directory.shared_files()), directory_(directory.resolved()) {}

  [[nodiscard]] const DataDirectory& directory() const { return directory_; }
  [[nodiscard]] std::string path(const std::string& name) const override {
    return directory_.home() + "/" + name;
  }
  [[nodiscard]] std::string log() const override { return directory_.log(); }
  [[nodiscard]] std::string state() const override { return directory_.states(); }
  raft::Result<Identity> identity() const override { return directory_.identity(); }
  raft::Result<void> prepare() const override;
  raft::Result<void> check_usable() const override;
  raft::Result<void> check_log(const Identity& owner,
                               const std::optional<raft::OpenedParts>& opened) const override;
  raft::Result<raft::MemberParts> parts() const override;
  raft::Result<void> begin_first_start() const override;
  [[nodiscard]] bool is_first_start() const override;
  raft::Result<void> end_first_start() const override;
  /// The file is hidden, because scripts take the last name in that directory for the database.
  [[nodiscard]] std::string state_lineage_file() const override {
    return state() + "/." + raft::kLineageFile;
  }

  /// Reads the directory without changing it, so the member may be running. If `owner` is given, it is used
  /// instead of the stored identity. Fails if a file that the decision needs cannot be read.
  raft::Result<Survey> survey(const std::optional<Identity>& owner = std::nullopt) const;
  /// Records in the log whose it is, and in the directory where the log is.
  raft::Result<void> record_log_and_place(const Identity& owner) const;
  /// Carries out or continues order_set_aside(), if that is pending. The directory is then empty.
  raft::Result<void> set_aside_if_ordered() const;

  /// A restore calls these before and after it writes the log and the database. `id` is a random number, and
  /// `last` the end of the log.
  raft::Result<void> begin_restore(const Identity& owner) const;
  raft::Result<void> end_restore(const Identity& owner, std::uint64_t id, raft::Index last) const;

 private:
  [[nodiscard]] std::string explain_owner(const Identity& found, const Identity& owner) const override;
  [[nodiscard]] std::string permanent_part() const override { return state(); }
  [[nodiscard]] std::span<const char* const> order_files() const override { return raft::Procedure::kNames; }
  raft::Result<bool> was_recovered_from(std::uint64_t cluster) const override;
  [[nodiscard]] bool is_restored() const override;
  raft::Result<std::optional<Identity>> owner_of(const std::string& log) const;
  /// Returns the logs that are set aside with this member: the configured one, unless it belongs to another
  /// member, and those with which the member has run before.
  raft::Result<std::vector<std::string>> own_logs() const;
  raft::Result<void> survey_log_places(Survey& survey) const;

  const DataDirectory directory_;
};

}  // namespace kv
