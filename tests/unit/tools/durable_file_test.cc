#include "libraft/base/durable_file.h"

#include <gtest/gtest.h>
#include <sys/stat.h>

#include <filesystem>
#include <fstream>

#include "tests/support/temporary_directory.h"

namespace tools {
namespace {

TEST(DurableFile, OnlyTheOwnerCanReadIt) {
  const raft::testing::TemporaryDirectory directory;
  const std::string path = directory.path() + "/file";
  const mode_t mask = ::umask(0);
  for (const std::string& existing : {path, path + ".new"}) {
    std::ofstream(existing) << "a longer text than the new one";
    ASSERT_EQ(::chmod(existing.c_str(), 0644), 0);
  }
  ASSERT_TRUE(raft::write_durably(path, "new"));
  ::umask(mask);
  struct stat found{};
  ASSERT_EQ(::stat(path.c_str(), &found), 0);
  EXPECT_EQ(found.st_mode & 0777U, 0600U);
  EXPECT_EQ(found.st_size, 3);
  EXPECT_FALSE(std::filesystem::exists(path + ".new"));
}

TEST(DurableFile, NoUmaskLetsOthersWriteToANewDirectory) {
  const raft::testing::TemporaryDirectory directory;
  const mode_t mask = ::umask(0);
  const auto created = raft::create_directories_durably(directory.path() + "/backups/log");
  ::umask(mask);
  ASSERT_TRUE(created);
  for (const char* const name : {"/backups", "/backups/log"})
    EXPECT_EQ(std::filesystem::status(directory.path() + name).permissions(), std::filesystem::perms(0775));
}

}  // namespace
}  // namespace tools
