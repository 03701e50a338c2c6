// The layout of the data directory of a Node (FORMAT.md in this folder).
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "libraft/directory/member_directory.h"

namespace raft {

/// Used by one thread at a time.
class NodeDirectory final : public MemberDirectory {
 public:
  /// `configured`: NodeOptions::cluster_id and NodeOptions::self.
  NodeDirectory(std::string root, const Identity& configured, leveldb::Env* disk)
      : MemberDirectory(disk), root_(std::move(root)), configured_(configured) {}

  /// The first step of a start. Sets old data aside if that was ordered. A directory of a release up to 0.2
  /// has no identity, and gets the configured one, which its cluster uses.
  Result<void> update() const;
  /// Returns kMismatch if the directory was created with other options.
  Result<void> check_options() const;

  // MemberDirectory
  [[nodiscard]] std::string path(const std::string& name) const override { return root_ + "/" + name; }
  [[nodiscard]] std::string log() const override { return path("log"); }
  [[nodiscard]] std::string state() const override { return path("state"); }
  [[nodiscard]] std::optional<std::string> read(const std::string& name) const override;
  Result<void> write(const std::string& name, std::string_view text) const override;
  Result<Identity> identity() const override;
  Result<void> prepare() const override;
  Result<void> begin_first_start() const override;

 private:
  [[nodiscard]] Error explain(Fault fault) const override;
  [[nodiscard]] std::string explain_owner(const Identity& found, const Identity& owner) const override;
  [[nodiscard]] std::string permanent_part() const override { return owner_file(log()); }
  Result<Identity> read_identity(const std::string& name) const;

  const std::string root_;
  const Identity configured_;
  /// After a file could not be read, nothing is written and no identity is returned.
  mutable Result<void> reads_;
};

}  // namespace raft
