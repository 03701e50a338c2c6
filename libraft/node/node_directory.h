// The layout of the data directory of a Node (FORMAT.md in this folder).
#pragma once

#include <optional>
#include <span>
#include <string>
#include <utility>

#include "libraft/directory/member_directory.h"

namespace raft {

class NodeDirectory final : public MemberDirectory {
 public:
  /// `configured`: NodeOptions::cluster_id and NodeOptions::self.
  NodeDirectory(std::string root, const Identity& configured, leveldb::Env* disk)
      : MemberDirectory(FileSystem::of(disk)), root_(std::move(root)), configured_(configured) {}

  /// The first step of a start. Sets old data aside if that was ordered.
  Result<void> update() const;
  [[nodiscard]] const Identity& configured() const { return configured_; }
  /// Returns kMismatch if the directory was created with other options.
  Result<void> check_options() const;
  /// Whether that check has found the record of the options to be different, damaged or missing.
  [[nodiscard]] bool is_about_options(const Error& error) const;

  // MemberDirectory
  [[nodiscard]] std::string path(const std::string& name) const override { return root_ + "/" + name; }
  [[nodiscard]] std::string log() const override { return path("log"); }
  [[nodiscard]] std::string state() const override { return path("state"); }
  Result<Identity> identity() const override;
  Result<void> prepare() const override;
  Result<void> check_usable() const override;
  Result<void> check_log(const Identity& owner, const std::optional<OpenedParts>& opened) const override;
  Result<void> begin_first_start() const override;
  [[nodiscard]] std::string state_lineage_file() const override { return path(kLineageFile); }

 private:
  [[nodiscard]] Error explain(PartFault fault, const MemberParts& parts) const;
  [[nodiscard]] std::string explain_owner(const Identity& found, const Identity& owner) const override;
  [[nodiscard]] std::string permanent_part() const override { return owner_file(log()); }
  /// A node has only one procedure, and the other names may be those of the program's own files.
  [[nodiscard]] std::span<const char* const> order_files() const override {
    return std::span(Procedure::kNames).first(1);
  }
  Result<Identity> read_identity(const std::string& name) const;

  const std::string root_;
  const Identity configured_;
};

}  // namespace raft
