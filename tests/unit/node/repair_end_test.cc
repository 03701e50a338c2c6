// The end of a repair, which a member has to record on a disk that may be full.
#include <gtest/gtest.h>

#include <atomic>
#include <filesystem>
#include <string>
#include <string_view>

#include "libraft/node/node.h"
#include "libraft/node/node_directory.h"
#include "libraft/repair/record.h"
#include "tests/support/temporary_directory.h"
#include "tests/unit/node/node_support.h"

namespace raft::repair_end_test {
namespace {

class NoState final : public MemoryState {
  std::string apply(std::string_view /*command*/) override { return ""; }
  [[nodiscard]] std::string save() const override { return ""; }
  Result<void> load(std::string_view /*saved*/) override { return {}; }
};

TEST(RepairEnd, IsRecordedAsSoonAsTheDiskAllowsIt) {
  const testing::TemporaryDirectory root;
  std::atomic<bool> has_completed = false;
  NodeOptions options{.self = NodeId(1), .members = {testing::node_address(1)}, .directory = root.path()};
  options.log = [&](LogLevel /*level*/, std::string_view line) {
    if (line.contains("repair-completed")) has_completed = true;
  };
  NoState state;
  ASSERT_TRUE(raft::Node::start(options, state).value()->propose("a"));

  const NodeDirectory directory(root.path(), {}, nullptr);
  const RepairRecord begun{.number = 1, .is_under_way = true, .part = DamagedPart::kLog};
  ASSERT_TRUE(directory.write(kRepairsFile, encode_repair_record(begun)));
  const std::string damaged = directory.path("before-repair-1");
  const std::string obstacle = directory.path("repairs.new");  // the record is written under this name first
  for (const std::string& path : {damaged, obstacle}) std::filesystem::create_directories(path + "/folder");
  const auto is_under_way = [&] {
    return decode_repair_record(directory.read(kRepairsFile).value().value()).value().is_under_way;
  };

  const auto node = raft::Node::start(options, state).value();
  ASSERT_TRUE(testing::eventually([&] { return has_completed.load(); }));
  EXPECT_TRUE(is_under_way());
  EXPECT_TRUE(std::filesystem::exists(damaged));
  std::filesystem::remove_all(obstacle);
  EXPECT_TRUE(testing::eventually([&] { return !std::filesystem::exists(damaged); }));
  EXPECT_FALSE(is_under_way());
}

}  // namespace
}  // namespace raft::repair_end_test
