#include "libraft/node/node_directory.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "libraft/lifecycle/participant.h"
#include "tests/support/temporary_directory.h"

namespace raft::node_directory_test {
namespace {

class DirectoryOfNode : public ::testing::Test {
 protected:
  DirectoryOfNode() { EXPECT_TRUE(claim_directory(directory_, kOwner)); }

  static constexpr Identity kOwner{.cluster = 1, .member = 2};
  const testing::TemporaryDirectory root_;
  const NodeDirectory directory_{root_.path(), kOwner, nullptr};
};

TEST_F(DirectoryOfNode, TheProgramMayHaveFilesWithTheNamesOfKvdsOrders) {
  ASSERT_TRUE(directory_.write("recovery", "of the program"));
  std::filesystem::create_directory(directory_.path("resync"));
  ASSERT_TRUE(directory_.update());
  ASSERT_TRUE(directory_.order_set_aside() && directory_.update());
  EXPECT_TRUE(directory_.has("identity.replaced-1"));
  EXPECT_EQ(directory_.read("recovery").value(), "of the program");
  EXPECT_TRUE(directory_.has("resync"));
}

TEST_F(DirectoryOfNode, AnOrderIsWrittenAsTheLastReleaseReadsIt) {
  ASSERT_TRUE(directory_.order_set_aside(".old"));
  EXPECT_EQ(directory_.read("set-aside").value(), ".old");
  ASSERT_TRUE(directory_.update());
  EXPECT_FALSE(directory_.has("set-aside"));
}

}  // namespace
}  // namespace raft::node_directory_test
