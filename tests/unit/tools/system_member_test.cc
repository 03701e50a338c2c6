// The archiver opens the log of a member in real files.
#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "libkv/directory/data_directory.h"
#include "libraft/log/log_store.h"
#include "tests/support/data_directory.h"
#include "tests/support/temporary_directory.h"
#include "tools/backups/service/system/system_host.h"

namespace tools {
namespace {

TEST(SystemMemberTest, ALongLogIsRefusedUntilItHasACommitIndex) {
  constexpr std::uint64_t kEntries = 100;
  const raft::testing::TemporaryDirectory directory;
  const kv::DataDirectory data(directory.path() + "/data");
  ASSERT_TRUE(kv::claim(data, {.cluster = 0xc1, .member = 1}));
  const auto log = raft::open_log_store({.path = data.log()});
  ASSERT_TRUE(log) << log.error().text();
  const auto append = [&log](std::uint64_t first, std::uint64_t last) {
    std::vector<raft::Entry> entries;
    for (std::uint64_t index = first; index <= last; ++index) {
      entries.push_back({.index = raft::Index(index),
                         .term = raft::Term(1),
                         .type = raft::EntryType::kCommand,
                         .payload = std::make_shared<const std::string>("x")});
    }
    return (*log)->append({.hard_state = raft::HardState{raft::Term(1), {}}, .entries = entries});
  };
  const auto exit_code = [&data] {
    const auto opened = system_member(data.root())->open_log("");
    return opened ? kExitOk : opened.error().exit;
  };

  ASSERT_TRUE(append(1, kEntries - 1));
  EXPECT_EQ(exit_code(), kExitOk) << "a new cluster may not have stored it yet";
  ASSERT_TRUE(append(kEntries, kEntries));
  EXPECT_EQ(exit_code(), kExitTemporary);
  ASSERT_TRUE((*log)->append({.hard_state = raft::HardState{raft::Term(2), {}}, .commit = raft::Index(1)}));
  EXPECT_EQ(exit_code(), kExitOk);
}

}  // namespace
}  // namespace tools
