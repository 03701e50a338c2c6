// What libraft/cluster needs to know about kvd: its options and their names, its data directory, and its
// rows.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "libkv/directory/data_directory.h"
#include "libkv/export.h"
#include "libkv/member/config.h"
#include "libraft/cluster/config.h"
#include "libraft/cluster/member_list.h"

namespace kv::member {

using raft::MemberList;

/// Takes the place of --initial-cluster-token in the IDs of members that have moved from etcd.
inline constexpr const char* kMovedToken = "moved from etcd";

/// A DataDirectory, as libraft sees it.
class MemberFiles final : public raft::MemberDirectory {
 public:
  explicit MemberFiles(DataDirectory directory) : directory_(std::move(directory)) {}

  std::string path(const std::string& name) const override { return directory_.home() + "/" + name; }
  std::optional<std::string> read(const std::string& name) const override {
    return directory_.read(path(name));
  }
  raft::Result<void> write(const std::string& name, std::string_view text) const override {
    return directory_.write(path(name), text);
  }
  raft::Result<Identity> identity() const override { return directory_.identity(); }
  bool is_first_start() const override { return directory_.is_first_start(); }
  raft::Result<void> check_usable() const override { return directory_.check_usable(); }
  raft::Result<void> prepare() const override { return directory_.prepare(); }
  raft::Result<void> begin_first_start() const override { return directory_.begin_first_start(); }
  raft::Result<void> order_set_aside() const override { return directory_.order_set_aside(); }
  raft::Result<void> claim(const Identity& owner) const override { return directory_.claim(owner); }
  raft::Result<void> check_log(const Identity& owner) const override { return directory_.check_log(owner); }
  raft::Result<void> check_unchanged(const Identity& owner) const override {
    return directory_.check_unchanged(owner);
  }

 private:
  const DataDirectory directory_;
};

/// Messages contain members as the rows that they have in the database.
raft::MemberCodec member_codec();

raft::ClusterConfig make_cluster_config(const Config& config);

/// What a new member has to know before it stores anything. The defaults stand for a release up to 0.2.
struct Formats {
  std::uint32_t command_version = 0;
  bool is_flat = true;  ///< see DataDirectory
};
inline constexpr std::string_view kFormatsRequest = "\x04";
/// The response is this, followed by the list of members.
std::string encode_formats(const Formats& formats);
/// Returns nothing unless `response` is that of a member of `cluster` that has a state.
std::optional<Formats> decode_formats(std::string_view response, std::uint64_t cluster);
/// Returns those of the first member of `cluster` in the settings that responds.
std::optional<Formats> ask_for_formats(const raft::ClusterConfig& config, std::uint64_t cluster);

}  // namespace kv::member
