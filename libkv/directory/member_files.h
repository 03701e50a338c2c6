// The layout and the wording of kvd for libraft's rules about data directories.
#pragma once

#include <string>
#include <utility>

#include "libkv/directory/data_directory.h"
#include "libkv/export.h"
#include "libraft/directory/member_directory.h"

namespace kv {

class KV_EXPORT MemberFiles final : public raft::MemberDirectory {
 public:
  explicit MemberFiles(DataDirectory directory)
      : MemberDirectory(directory.disk_), directory_(std::move(directory)) {}

  [[nodiscard]] std::string path(const std::string& name) const override {
    return directory_.home() + "/" + name;
  }
  [[nodiscard]] std::string log() const override { return directory_.log(); }
  [[nodiscard]] std::string state() const override { return directory_.states(); }
  raft::Result<Identity> identity() const override { return directory_.identity(); }
  raft::Result<void> prepare() const override { return directory_.prepare(); }
  raft::Result<void> check_usable() const override { return directory_.check_usable(); }
  raft::Result<void> begin_first_start() const override;
  [[nodiscard]] bool is_first_start() const override;
  raft::Result<void> check_log(const Identity& owner) const override;
  /// The log of the last start, if that is known to be another one than now. Nothing for a copy of the data
  /// directory, which must not use the log of the original.
  [[nodiscard]] std::optional<std::string> own_log_elsewhere() const;
  /// Returns kMismatch if the log does not say whose it is, and the member last had its log in another place.
  raft::Result<void> check_log_place() const;
  /// The copy of the identity in the log with which the member last ran, if it is known and intact. The log
  /// that is given now may be that of another member.
  [[nodiscard]] std::optional<std::string> copy_of_identity() const;

 private:
  [[nodiscard]] raft::Error explain(Fault fault) const override;
  [[nodiscard]] std::string explain_owner(const Identity& found, const Identity& owner) const override;
  [[nodiscard]] std::string permanent_part() const override { return state(); }
  [[nodiscard]] bool was_recovered_from(std::uint64_t cluster) const override;
  [[nodiscard]] raft::Result<Identity> owner_of(const std::string& log) const;
  /// Where the log is without --wal-dir.
  [[nodiscard]] std::string usual_log() const;
  [[nodiscard]] bool has_usual_log() const;
  /// The --wal-dir of the last start, even if the data directory was in another place then.
  [[nodiscard]] std::optional<std::string> last_separate_log() const;
  /// Where the log was then, if that is known to be another place than now.
  [[nodiscard]] std::optional<std::string> earlier_place_of_log() const;
  [[nodiscard]] std::optional<raft::Error> damage_of_log() const;

  const DataDirectory directory_;
};

}  // namespace kv
