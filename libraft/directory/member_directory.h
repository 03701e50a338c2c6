// Reads and writes the files that tie a data directory to one member. parts.h checks their contents.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/core/membership.h"
#include "libraft/directory/file_system.h"
#include "libraft/directory/parts.h"
#include "libraft/directory/procedure.h"
#include "libraft/export.h"

namespace raft {

/// Node and kvd derive from it, and supply the layout and the wording. They override the other virtual
/// functions only to add what their own files need. All changes are durable on return.
class RAFT_EXPORT MemberDirectory {
 public:
  /// The inodes of the log and of permanent_part().
  using Inodes = std::array<FileSystem::Inode, 2>;

  virtual ~MemberDirectory() = default;

  /// The path of the small file with this name.
  [[nodiscard]] virtual std::string path(const std::string& name) const = 0;
  [[nodiscard]] virtual std::string log() const = 0;
  [[nodiscard]] virtual std::string state() const = 0;
  /// Returns kNotFound if the directory belongs to no member.
  virtual Result<Identity> identity() const = 0;
  /// Calls check_usable(), and creates the directory.
  virtual Result<void> prepare() const = 0;
  /// Returns kMismatch if the directory cannot be given to a member, such as one with data but no identity.
  virtual Result<void> check_usable() const = 0;
  /// Returns the result of find_fault() for the member `owner`, with a remedy.
  virtual Result<void> check_log(const Identity& owner, const std::optional<OpenedParts>& opened) const = 0;

  /// Reads the facts that the functions of parts.h need.
  virtual Result<MemberParts> parts() const { return read_parts(std::nullopt); }

  /// These three call FileSystem for the small file with this name.
  [[nodiscard]] bool has(const std::string& name) const { return files_->has_file(path(name)); }
  Result<std::optional<std::string>> read(const std::string& name) const { return files_->read(path(name)); }
  Result<void> write(const std::string& name, std::string_view text) const;

  /// Records that the member has never voted, so that it may create a log.
  virtual Result<void> begin_first_start() const;
  [[nodiscard]] virtual bool is_first_start() const;
  /// Must be called when the log exists, before the member votes.
  virtual Result<void> end_first_start() const;
  /// Stores the identity. Returns kMismatch if there is another one.
  Result<void> claim(const Identity& owner) const;
  /// Records in the log whose it is.
  Result<void> record_log(const Identity& owner) const;
  /// Ties the log and the state together by the random number `id` (lineage.h). Call it after check_log() has
  /// passed, and before either of them is changed. `last` is the end of the log.
  Result<void> record_start(std::uint64_t id, Index last) const;
  /// Whether the log was copied since the last start (copies.h). Call it before the log is opened, which
  /// replaces some of its files.
  Result<bool> was_log_copied() const;
  /// Records which files the log consists of. It follows record_start().
  Result<void> record_log_origin() const;
  /// This file exists from the start of a copied log until the member has caught up.
  [[nodiscard]] std::string copied_file() const { return log() + "/" + kCopiedFile; }
  /// The part of check_log() that needs only the file `owner`. It passes if that file cannot be read.
  Result<void> check_log_owner(const Identity& owner) const;
  /// For a running member: returns an error if a part has vanished, or now belongs to another member.
  /// `opened` is inodes() at the start; a copy in the place of a part would lack all later writes.
  Result<void> check_unchanged(const Identity& owner, const Inodes& opened = {}) const;
  [[nodiscard]] Inodes inodes() const { return {files_->inode(log()), files_->inode(permanent_part())}; }
  /// For a running member: keeps its small files in their present directory while the result exists.
  [[nodiscard]] std::shared_ptr<void> hold() const { return files_->hold(path("")); }

  /// Returns the procedure that was begun and is not complete. A record for another member is ignored.
  Result<std::optional<Procedure>> pending_procedure() const;
  /// Records `procedure` for the stored identity. It replaces any pending procedure.
  Result<void> begin_procedure(Procedure procedure) const;
  Result<void> end_procedure() const;
  /// Makes the next start move the data out of the way, because the member was replaced, or will be. The data
  /// is renamed with `suffix`; by default, with an unused one that begins with ".replaced-".
  Result<void> order_set_aside(std::string suffix = "") const;
  /// Renames `parts` and then the identity, and removes the order. It can be repeated after a crash.
  Result<void> set_aside(const std::vector<std::string>& parts, const std::string& suffix) const;

  [[nodiscard]] static std::string owner_file(const std::string& log) { return log + "/" + kOwnerFile; }
  [[nodiscard]] std::string log_lineage_file() const { return log() + "/" + kLineageFile; }
  [[nodiscard]] virtual std::string state_lineage_file() const = 0;
  [[nodiscard]] FileSystem& files() const { return *files_; }

 protected:
  explicit MemberDirectory(std::shared_ptr<FileSystem> files) : files_(std::move(files)) {}

  /// Reads the facts that all layouts share. If `owner` is given, it is used instead of the stored identity.
  Result<MemberParts> read_parts(const std::optional<Identity>& owner) const;
  Result<StoredRecord<Identity>> read_identity_at(const std::string& file) const;

 private:
  /// Returns the error text for a directory that belongs to `found` instead of `owner`, with a remedy.
  [[nodiscard]] virtual std::string explain_owner(const Identity& found, const Identity& owner) const = 0;
  /// What exists whenever the member runs, besides the identity and the directory of the log.
  [[nodiscard]] virtual std::string permanent_part() const = 0;
  /// Returns the files of Procedure::kNames in which this layout records a pending procedure. Only the last
  /// one is written; the others come from older releases.
  [[nodiscard]] virtual std::span<const char* const> order_files() const = 0;
  /// Whether the member may have taken its log along from that cluster to its present one.
  virtual Result<bool> was_recovered_from(std::uint64_t /*cluster*/) const { return false; }
  /// Whether a restore has written the directory, and no member has run on it yet.
  [[nodiscard]] virtual bool is_restored() const { return false; }

  Result<void> compare(const Identity& found, const Identity& owner) const;
  [[nodiscard]] Paths order_paths() const;
  /// Removes these files in reverse order.
  Result<void> remove_orders(const Paths& orders) const;
  Result<std::optional<LogOrigin>> log_origin() const;
  Result<void> read_owner(MemberParts& parts) const;
  Result<StoredRecord<Lineage>> read_lineage_at(const std::string& file) const;

  const std::shared_ptr<FileSystem> files_;
};

}  // namespace raft
