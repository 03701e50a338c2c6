#include "libraft/disk/open_files.h"

#include <gtest/gtest.h>

#include <limits>

#include "libkv/member/node_options.h"

namespace kv::member {
namespace {

TEST(DescriptorLimits, LeaveRoomForTheDiskForMembersAndForMonitoring) {
  for (const std::size_t open_files_max :
       {kOpenFilesMin, std::size_t{1024}, std::size_t{65536}, std::size_t{1048576}}) {
    const DescriptorLimits limits = descriptor_limits(open_files_max);
    EXPECT_EQ(static_cast<std::size_t>(limits.peers) + raft::disk_files_max(open_files_max), open_files_max);
    EXPECT_GE(limits.peers, limits.monitoring + 32);
    EXPECT_GE(limits.monitoring, limits.clients + 16);
    EXPECT_GE(static_cast<std::size_t>(limits.clients), open_files_max / 3);
  }
}

TEST(DescriptorLimits, GiveClientsMostOfAHighLimit) {
  EXPECT_GT(descriptor_limits(65536).clients, 60000);
  EXPECT_GT(descriptor_limits(1024).clients, 600);
}

TEST(DescriptorLimits, LetALargeStateKeepItsTablesOpenIfTheLimitIsHigh) {
  const auto tables = [](std::size_t open_files_max) { return raft::disk_files_max(open_files_max) / 3; };
  EXPECT_GE(tables(16384), 1000U);
  EXPECT_GE(tables(65536), 1600U);
  EXPECT_GE(tables(524288), 13000U);
  EXPECT_LT(tables(1U << 30U), 17000U) << "their indexes take memory";
}

TEST(DescriptorLimits, LeaveRoomForEverybodyBelowTheMinimumOfKvd) {
  for (const int files : {64, 200, 256, 511}) {
    const DescriptorLimits limits = descriptor_limits(files);
    EXPECT_GE(limits.clients, files / 3);
    EXPECT_GT(limits.monitoring, limits.clients);
    EXPECT_GT(limits.peers, limits.monitoring);
    EXPECT_LE(limits.peers, files * 2 / 3);
  }
}

TEST(DescriptorLimits, CanBeUnlimited) {
  EXPECT_GT(descriptor_limits(std::numeric_limits<std::size_t>::max()).clients, 1'000'000);
}

}  // namespace
}  // namespace kv::member
