#include "libraft/membership/identity.h"

#include <gtest/gtest.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "libkv/directory/member_files.h"
#include "tests/support/data_directory.h"

namespace kv {
namespace {

using raft::ErrorCode;

std::vector<std::string> synced_paths;

class IdentityTest : public ::testing::Test {
 protected:
  IdentityTest() {
    std::string pattern = ::testing::TempDir() + "identity-XXXXXX";
    directory_ = ::mkdtemp(pattern.data());
  }
  ~IdentityTest() override { std::filesystem::remove_all(directory_); }
  void claim_flat() {
    std::ofstream(directory_ + "/identity") << raft::encode_identity({1, 2});
    ASSERT_TRUE(DataDirectory(directory_).is_flat());
  }
  std::string directory_;
};

TEST_F(IdentityTest, ADirectoryBelongsToItsFirstMember) {
  const std::string fresh = directory_ + "/new/data";
  ASSERT_TRUE(claim(DataDirectory(fresh), {1, 2}));
  EXPECT_TRUE(claim(DataDirectory(fresh), {1, 2}));
  const auto other = claim(DataDirectory(fresh), {1, 3});
  ASSERT_FALSE(other);
  EXPECT_EQ(other.error().code, ErrorCode::kMismatch);
  EXPECT_NE(other.error().text().find("belongs to member 2 of cluster 1"), std::string::npos);
  EXPECT_EQ(std::filesystem::status(fresh).permissions(), std::filesystem::perms::owner_all);
}

TEST_F(IdentityTest, ANewDirectoryIsDurable) {
  synced_paths.clear();
  ASSERT_TRUE(claim(DataDirectory(directory_ + "/new/data"), {1, 2}));
  for (const std::string& changed : {directory_, directory_ + "/new", directory_ + "/new/data"})
    EXPECT_EQ(std::ranges::count(synced_paths, std::filesystem::canonical(changed).string()), 1) << changed;
}

TEST_F(IdentityTest, AnUnknownFormatIsRejectedAndNotChanged) {
  const std::string path = directory_ + "/identity";
  std::ofstream(path) << "kvd data directory, format 2\n";
  const auto refused = claim(DataDirectory(directory_), {1, 2});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::kMismatch);
  EXPECT_TRUE(refused.error().what.contains("this version does not support")) << refused.error().what;
  std::ifstream in(path);
  std::string line;
  std::getline(in, line);
  EXPECT_EQ(line, "kvd data directory, format 2");
}

TEST_F(IdentityTest, ATruncatedFileIsDamagedAndNotOfALaterRelease) {
  const std::string path = directory_ + "/member/snap/db/identity";
  ASSERT_TRUE(claim(DataDirectory(directory_), {1, 2}));
  for (auto size = std::filesystem::file_size(path); size-- > 0;) {
    std::filesystem::resize_file(path, size);
    const auto refused = claim(DataDirectory(directory_), {1, 2});
    ASSERT_FALSE(refused) << size;
    EXPECT_TRUE(refused.error().what.contains("is damaged")) << size << ": " << refused.error().what;
    EXPECT_EQ(std::filesystem::file_size(path), size);
  }
}

TEST_F(IdentityTest, AFlippedBitIsReportedWithThePath) {
  const std::string path = directory_ + "/member/snap/db/identity";
  ASSERT_TRUE(claim(DataDirectory(directory_), {0x1f, 0x2e}));
  std::string whole(std::filesystem::file_size(path), ' ');
  std::ifstream(path).read(whole.data(), static_cast<std::streamsize>(whole.size()));
  for (std::size_t bit = 0; bit < whole.size() * 8; ++bit) {
    std::string flipped = whole;
    flipped[bit / 8] = static_cast<char>(flipped[bit / 8] ^ (1 << (bit % 8)));
    std::ofstream(path, std::ios::binary) << flipped;
    const auto refused = claim(DataDirectory(directory_), {0x1f, 0x2e});
    ASSERT_FALSE(refused) << "bit " << bit;
    EXPECT_NE(refused.error().text().find(path), std::string::npos) << "bit " << bit;
  }
}

TEST_F(IdentityTest, DataWithoutAnIdentityFileIsRejected) {
  std::filesystem::create_directory(directory_ + "/wal");
  std::ofstream(directory_ + "/wal/CURRENT") << "x";
  EXPECT_FALSE(claim(DataDirectory(directory_), {1, 2}));
}

TEST_F(IdentityTest, ThePlaceholdersForEtcdAreNotTakenForItsData) {
  const DataDirectory directory(directory_);
  claim_flat();
  for (int start = 0; start < 2; ++start) EXPECT_EQ(directory.lock_out_etcd(), "");
  EXPECT_GT(std::filesystem::file_size(directory_ + "/member/snap/db"), 0) << "etcd would fill an empty file";
  EXPECT_FALSE(std::filesystem::is_empty(directory_ + "/member/wal"));
  EXPECT_FALSE(directory.has_etcd_database());
  std::filesystem::remove(directory.identity_file());
  EXPECT_EQ(directory.state(), DataDirectory::State::kEmpty);
  EXPECT_FALSE(MemberFiles(directory).prepare()) << "they show that data is lost";
}

TEST_F(IdentityTest, DataOfEtcdIsKept) {
  const DataDirectory directory(directory_);
  const auto run_etcd = [this](const std::string& data) {
    std::filesystem::create_directories(directory_ + "/member/snap");
    std::ofstream(directory_ + "/member/snap/db") << data;
  };
  run_etcd("1");
  EXPECT_FALSE(claim(directory, {1, 2}));
  std::filesystem::remove_all(directory_ + "/member");
  claim_flat();
  for (const std::string number : {"1", "2"}) {
    run_etcd(number);
    EXPECT_EQ(directory.lock_out_etcd(), directory_ + "/member.of-etcd-" + number);
    EXPECT_EQ(directory.files().read(directory_ + "/member.of-etcd-" + number + "/snap/db").value(), number);
  }

  const DataDirectory with_log_inside(directory_, directory_ + "/member/wal");
  std::ofstream(with_log_inside.log() + "/CURRENT") << "of kvd";
  run_etcd("3");
  EXPECT_EQ(with_log_inside.lock_out_etcd(), directory_ + "/member.of-etcd-3");
  EXPECT_EQ(directory.files().read(with_log_inside.log() + "/CURRENT").value(), "of kvd");
}

TEST_F(IdentityTest, AReplacedMemberIsNotInitialised) {
  const DataDirectory directory(directory_);
  claim_flat();
  ASSERT_TRUE(directory.lock_out_etcd());
  ASSERT_TRUE(MemberFiles(directory).order_set_aside() && MemberFiles(directory).set_aside_if_ordered());
  EXPECT_TRUE(std::filesystem::is_empty(directory_ + "/member"));
  EXPECT_FALSE(std::filesystem::exists(directory_ + "/recovery"));
}

TEST_F(IdentityTest, AnOrderOfAnOlderReleaseIsRemovedWhereItWasFound) {
  const DataDirectory directory(directory_);
  claim_flat();
  ASSERT_TRUE(directory.write(directory_ + "/set-aside", ".old") &&
              MemberFiles(directory).set_aside_if_ordered());
  EXPECT_TRUE(std::filesystem::exists(directory_ + "/identity.old"));
  EXPECT_FALSE(std::filesystem::exists(directory_ + "/set-aside"));
}

TEST_F(IdentityTest, OnlyAResolvedDirectoryWithAMemberInItsFinalPlaceKeepsItsPaths) {
  const DataDirectory directory(directory_);
  const DataDirectory of_nobody = directory.resolved();
  ASSERT_TRUE(claim(directory, {1, 2}));
  const DataDirectory resolved = directory.resolved();
  std::filesystem::remove_all(directory_ + "/member");
  claim_flat();
  EXPECT_EQ(directory.home(), directory_);
  EXPECT_EQ(of_nobody.home(), directory_);
  EXPECT_EQ(resolved.home(), directory_ + "/member/snap/db");
}

TEST_F(IdentityTest, AFolderOfTheUserThatIsNamedRecoveryIsNoOrder) {
  std::filesystem::create_directories(directory_ + "/recovery/notes");
  const DataDirectory directory(directory_);
  EXPECT_FALSE(directory.is_flat());
  EXPECT_TRUE(claim(directory, {.cluster = 1, .member = 2}));
}

}  // namespace
}  // namespace kv

/// Takes the place of libc's function, and records the paths.
extern "C" int fsync(int fd) {
  kv::synced_paths.push_back(std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(fd)));
  return static_cast<int>(::syscall(SYS_fsync, fd));
}
