// The layout of the data directory of a Node (FORMAT.md in this folder).
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "libraft/cluster/config.h"

namespace raft {

/// Used by one thread at a time.
class NodeDirectory final : public MemberDirectory {
 public:
  /// `configured`: NodeOptions::cluster_id and NodeOptions::self.
  NodeDirectory(std::string root, const Identity& configured)
      : root_(std::move(root)), configured_(configured) {}

  [[nodiscard]] std::string log() const { return path("log"); }
  /// The first step of a start. Sets old data aside if that was ordered. A directory of a release up to 0.2
  /// has no identity, and gets the configured one, which its cluster uses.
  Result<void> update() const;
  /// Returns kMismatch if the directory was created with other options.
  Result<void> check_options() const;
  /// Must be called when the log exists, before the member votes.
  Result<void> record_log(const Identity& owner) const;

  // MemberDirectory
  [[nodiscard]] std::string path(const std::string& name) const override { return root_ + "/" + name; }
  [[nodiscard]] std::optional<std::string> read(const std::string& name) const override;
  Result<void> write(const std::string& name, std::string_view text) const override;
  Result<Identity> identity() const override;
  Result<void> check_usable() const override;
  Result<void> prepare() const override;
  Result<void> begin_first_start() const override;
  [[nodiscard]] bool is_first_start() const override;
  Result<void> claim(const Identity& owner) const override;
  Result<void> check_log(const Identity& owner) const override;
  Result<void> check_unchanged(const Identity& owner) const override;
  Result<void> order_set_aside() const override;

 private:
  [[nodiscard]] bool has(const std::string& name) const;
  [[nodiscard]] bool has_log() const;
  Result<void> remove(const std::string& name) const;
  Result<Identity> read_identity(const std::string& name) const;
  Result<void> compare(const std::string& name, const Identity& expected) const;
  Result<void> write_identity(const Identity& owner) const;

  const std::string root_;
  const Identity configured_;
  /// After a file could not be read, nothing is written and no identity is returned.
  mutable Result<void> reads_;
};

}  // namespace raft
