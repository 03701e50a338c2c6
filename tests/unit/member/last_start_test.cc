// How a later start handles a change of --initial-advertise-peer-urls.
#include "libkv/member/last_start.h"

#include <gtest/gtest.h>
#include <stdlib.h>

#include <filesystem>
#include <fstream>
#include <iterator>

#include "libkv/directory/member_files.h"
#include "libkv/member/cluster_config.h"
#include "libraft/base/checksum.h"
#include "libraft/base/units.h"
#include "libraft/lifecycle/participant.h"

namespace kv::member {
namespace {

using UrlLists = std::vector<std::vector<std::string>>;

Config options(const std::string& name, const std::string& urls) {
  Config config;
  config.name = name;
  config.initial_advertise_peer_urls = *raft::parse_urls(urls);
  config.sets_peer_urls = true;
  return config;
}

const LastStart kLast{.name = "a", .peer_urls = {.urls = {"http://old:1"}, .replaces = {}}};

TEST(LastStart, TheFirstStartAnnouncesNothing) {
  EXPECT_EQ(make_last_start(std::nullopt, options("a", "http://old:1"), {"http://other:1"}), kLast);
}

TEST(LastStart, UnchangedOptionsDoNotOverrideAManualChange) {
  EXPECT_EQ(make_last_start(kLast, options("a", "http://old:1"), {"http://by-hand:1"}), kLast);
}

TEST(LastStart, NewUrlsReplaceTheOldOnesAndThoseInTheCluster) {
  const LastStart now = make_last_start(kLast, options("a", "http://new:1"), {"http://by-hand:1"});
  EXPECT_EQ(now.peer_urls.urls, std::vector<std::string>{"http://new:1"});
  EXPECT_EQ(now.peer_urls.replaces, (UrlLists{{"http://by-hand:1"}, {"http://old:1"}}));
  EXPECT_EQ(make_last_start(now, options("a", "http://new:1"), {"http://later:1"}), now)
      << "the change goes on";
}

TEST(LastStart, RepeatedChangesReplaceAllEarlierUrls) {
  LastStart start = make_last_start(kLast, options("a", "http://new:1"), {"http://old:1"});
  start = make_last_start(start, options("a", "http://newer:1"), {"http://old:1"});
  EXPECT_EQ(start.peer_urls.replaces, (UrlLists{{"http://old:1"}, {"http://new:1"}}));
  start = make_last_start(start, options("a", "http://old:1"), {"http://old:1"});
  EXPECT_EQ(start.peer_urls.replaces, (UrlLists{{"http://new:1"}, {"http://newer:1"}})) << "and back again";
  for (int port = 1; port < 100; ++port) {
    start = make_last_start(start, options("a", "http://x:" + std::to_string(port)), {"http://old:1"});
    EXPECT_EQ(std::ranges::count(start.peer_urls.replaces, std::vector<std::string>{"http://old:1"}), 1)
        << "the cluster still has these";
  }
  EXPECT_EQ(start.peer_urls.replaces.size(), 8U);
}

TEST(LastStart, WithoutTheOptionNothingChanges) {
  Config config = options("a", "http://localhost:2380");
  config.sets_peer_urls = false;
  EXPECT_EQ(make_last_start(kLast, config, {"http://old:1"}), kLast);
}

TEST(LastStart, TheNameOrTheUrlsMayChangeButNotBoth) {
  const auto is_owner = [](const Config& config) {
    return check_owner("a", {"http://old:2", "http://old:1"}, config).has_value();
  };
  EXPECT_TRUE(is_owner(options("a", "http://new:1")));
  EXPECT_TRUE(is_owner(options("b", "http://old:1,http://old:2")));
  EXPECT_FALSE(is_owner(options("b", "http://new:1")));
}

class LastStartFile : public ::testing::Test {
 protected:
  LastStartFile() {
    std::string pattern = ::testing::TempDir() + "last-start-XXXXXX";
    directory_ = ::mkdtemp(pattern.data());
    EXPECT_TRUE(MemberFiles(DataDirectory(directory_)).prepare());
  }
  ~LastStartFile() override { std::filesystem::remove_all(directory_); }
  std::string directory_;
};

TEST_F(LastStartFile, AStartWithoutLeaseReadsWaitsForThePromiseOfTheLastOne) {
  Config config;
  config.data_dir = directory_;
  std::chrono::milliseconds waited{0};
  config.environment.sleep = [&](std::chrono::milliseconds time) { waited += time; };
  config.lease_reads = true;
  ASSERT_TRUE(keep_earlier_promise(make_cluster_config(config)));
  config.lease_reads = false;
  for (int start = 0; start < 2; ++start) {
    ASSERT_TRUE(keep_earlier_promise(make_cluster_config(config)));
    EXPECT_EQ(waited, config.election_timeout);
  }
}

TEST_F(LastStartFile, IsReadAsItWasWritten) {
  const auto none = read_last_start(directory_);
  ASSERT_TRUE(none);
  EXPECT_EQ(*none, std::nullopt);
  const LastStart written =
      make_last_start(kLast, options("two\nlines", "http://b:1,http://a:1"), {"http://c:1"});
  ASSERT_TRUE(write_last_start(directory_, written));
  const auto read = read_last_start(directory_);
  ASSERT_TRUE(read) << read.error().text();
  EXPECT_EQ(*read, written);
}

TEST_F(LastStartFile, WithAFlippedBitCountsAsMissing) {
  ASSERT_TRUE(
      write_last_start(directory_, make_last_start(kLast, options("a", "http://new:1"), {"http://old:1"})));
  const std::string path = DataDirectory(directory_).last_start_file();
  std::ifstream in(path, std::ios::binary);
  const std::string whole{std::istreambuf_iterator<char>(in), std::istreambuf_iterator<char>()};
  for (std::size_t bit = 0; bit < whole.size() * 8; ++bit) {
    std::string flipped = whole;
    flipped[bit / 8] = static_cast<char>(flipped[bit / 8] ^ (1 << (bit % 8)));
    std::ofstream(path, std::ios::binary) << flipped;
    EXPECT_EQ(read_last_start(directory_).value(), std::nullopt) << "bit " << bit;
  }
  const std::string later = "kvd last start, format 2\n";
  std::ofstream(path, std::ios::binary)
      << later << "checksum " << raft::format_hex(raft::checksum(later), 16) << "\n";
  const auto refused = read_last_start(directory_);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().where, path);
}

}  // namespace
}  // namespace kv::member
