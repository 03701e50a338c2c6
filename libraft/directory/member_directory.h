// The rules by which a data directory belongs to one member, and keeps it from voting without its log.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/core/membership.h"
#include "libraft/directory/small_files.h"
#include "libraft/export.h"

namespace raft {

/// Node and kvd derive from it, and supply the layout and the wording. They override the other virtual
/// functions only to add what their own files need. All changes are durable on return.
class RAFT_EXPORT MemberDirectory {
 public:
  virtual ~MemberDirectory() = default;

  /// The path of the small file with this name.
  [[nodiscard]] virtual std::string path(const std::string& name) const = 0;
  [[nodiscard]] virtual std::string log() const = 0;
  [[nodiscard]] virtual std::string state() const = 0;
  /// Returns kNotFound if the directory belongs to no member.
  virtual Result<Identity> identity() const = 0;
  /// Calls check_usable(), and creates the directory.
  virtual Result<void> prepare() const = 0;

  /// Returns a small file, or nothing if it does not exist. One that cannot be read seems empty.
  [[nodiscard]] virtual std::optional<std::string> read(const std::string& name) const;
  /// Replaces it atomically.
  virtual Result<void> write(const std::string& name, std::string_view text) const;

  /// Returns kMismatch if there is data, but no identity.
  Result<void> check_has_owner() const;
  /// The same, with the checks of the layout.
  virtual Result<void> check_usable() const { return check_has_owner(); }
  /// Records that the member has never voted, so that it may create a log.
  virtual Result<void> begin_first_start() const;
  [[nodiscard]] virtual bool is_first_start() const;
  /// Must be called when the log exists, before the member votes.
  Result<void> end_first_start() const;
  /// Stores the identity. Returns kMismatch if there is another one.
  Result<void> claim(const Identity& owner) const;
  /// Records in the log whose it is.
  Result<void> record_log(const Identity& owner) const;
  /// Returns kMismatch if that is another member. A log of an older version does not say.
  Result<void> check_log_owner(const Identity& owner) const;
  /// Also returns kCorruption if is_log_lost().
  virtual Result<void> check_log(const Identity& owner) const;
  /// For a running member: returns an error if a part has vanished, or now belongs to another member.
  /// `opened_log` is log_inode() at the start; a copy in its place would lack all later writes.
  Result<void> check_unchanged(const Identity& owner, const SmallFiles::Inode& opened_log = {}) const;
  [[nodiscard]] SmallFiles::Inode log_inode() const { return files_.inode(log()); }
  /// Orders that the next start moves the data out of the way, because the member was replaced.
  Result<void> order_set_aside() const;
  /// Returns the suffix for the names of the old data if there is such an order.
  [[nodiscard]] std::optional<std::string> set_aside_suffix() const;
  /// Renames `parts` and then the identity, and removes the order. It can be repeated after a crash.
  Result<void> set_aside(const std::vector<std::string>& parts, const std::string& suffix) const;

 protected:
  enum class Fault : std::uint8_t { kNoIdentity, kLogLost, kOtherLog };

  /// See SmallFiles.
  explicit MemberDirectory(leveldb::Env* disk) : files_(disk) {}

  [[nodiscard]] const SmallFiles& files() const { return files_; }
  [[nodiscard]] bool has_log() const;
  [[nodiscard]] static std::string owner_file(const std::string& log) { return log + "/owner"; }

 private:
  /// These two say what is wrong, and what to do.
  [[nodiscard]] virtual Error explain(Fault fault) const = 0;
  [[nodiscard]] virtual std::string explain_owner(const Identity& found, const Identity& owner) const = 0;
  /// What exists whenever the member runs, besides the identity and the directory of the log.
  [[nodiscard]] virtual std::string permanent_part() const = 0;
  /// Whether the member may have taken its log along from that cluster to its present one.
  [[nodiscard]] virtual bool was_recovered_from(std::uint64_t /*cluster*/) const { return false; }

  Result<void> compare(const Identity& found, const Identity& owner) const;
  [[nodiscard]] std::string text_at(const std::string& file) const;

  const SmallFiles files_;
};

}  // namespace raft
