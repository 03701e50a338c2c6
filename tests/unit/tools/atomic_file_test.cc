#include "tools/common/files/atomic_file.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <pty.h>
#include <sys/stat.h>
#include <termios.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <future>
#include <iterator>

namespace tools::kvctl {
namespace {

namespace fs = std::filesystem;

constexpr fs::perms kOwnerOnly = fs::perms::owner_read | fs::perms::owner_write;

std::string content(const fs::path& path) {
  std::ifstream file(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
}

Outcome<void> save(const fs::path& path, const std::string& text) {
  AtomicFile file(path);
  TRY(file.open());
  TRY(file.write(text));
  return file.finish();
}

class AtomicFileTest : public ::testing::Test {
 protected:
  AtomicFileTest() { fs::create_directory(directory_); }
  ~AtomicFileTest() override { fs::remove_all(directory_); }

  const fs::path directory_ = fs::temp_directory_path() / ("saved_file_test_" + std::to_string(::getpid()));
  const fs::path path_ = directory_ / "file";
};

TEST_F(AtomicFileTest, AppearsWhenItIsComplete) {
  ASSERT_TRUE(save(path_, "old"));
  {
    AtomicFile file(path_);
    ASSERT_TRUE(file.open());
    ASSERT_TRUE(file.write("ne"));
    EXPECT_EQ(content(path_), "old");
  }
  EXPECT_EQ(content(path_), "old");
  EXPECT_FALSE(fs::exists(path_.string() + ".part"));
  ASSERT_TRUE(save(path_, "new"));
  EXPECT_EQ(content(path_), "new");
}

TEST_F(AtomicFileTest, OnlyTheOwnerCanReadTheFile) {
  const mode_t mask = ::umask(0);
  // A file that is replaced, and one that an interrupted process has left.
  for (const std::string& existing : {path_.string(), path_.string() + ".part"}) {
    std::ofstream(existing) << "old";
    ASSERT_EQ(::chmod(existing.c_str(), 0644), 0);
  }
  AtomicFile file(path_);
  ASSERT_TRUE(file.open());
  EXPECT_EQ(fs::status(path_.string() + ".part").permissions(), kOwnerOnly);
  ASSERT_TRUE(file.write("new"));
  ASSERT_TRUE(file.finish());
  ::umask(mask);
  EXPECT_EQ(fs::status(path_).permissions(), kOwnerOnly);
  EXPECT_EQ(content(path_), "new");
}

TEST_F(AtomicFileTest, RefusesASecondWriter) {
  AtomicFile first(path_);
  ASSERT_TRUE(first.open());
  const auto second = save(path_, "second");
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error().text, path_.string() + ".part: another process is writing it");
  ASSERT_TRUE(first.write("first"));
  ASSERT_TRUE(first.finish());
  EXPECT_EQ(content(path_), "first");
}

TEST_F(AtomicFileTest, KeepsASymbolicLinkAndReplacesItsTarget) {
  fs::create_directory(directory_ / "elsewhere");
  fs::create_symlink("elsewhere/target", path_);
  for (const std::string text : {"made", "replaced"}) {
    ASSERT_TRUE(save(path_, text));
    EXPECT_TRUE(fs::is_symlink(path_));
    EXPECT_EQ(content(directory_ / "elsewhere" / "target"), text);
  }
}

TEST_F(AtomicFileTest, WritesIntoAPipe) {
  ASSERT_EQ(::mkfifo(path_.c_str(), 0600), 0);
  auto read = std::async(std::launch::async, [this] { return content(path_); });
  ASSERT_TRUE(save(path_, "through"));
  EXPECT_EQ(read.get(), "through");
  EXPECT_TRUE(fs::is_fifo(path_));
}

TEST_F(AtomicFileTest, WritesIntoADevice) {
  int ours = -1;
  int terminal = -1;
  ASSERT_EQ(::openpty(&ours, &terminal, nullptr, nullptr, nullptr), 0);
  fs::create_symlink(::ttyname(terminal), path_);
  EXPECT_EQ(save(path_, "line\n").error().exit, kExitCantCreate) << "it would translate the line end";
  termios modes{};
  ASSERT_EQ(::tcgetattr(terminal, &modes), 0);
  ::cfmakeraw(&modes);
  ASSERT_EQ(::tcsetattr(terminal, TCSANOW, &modes), 0);
  ASSERT_TRUE(save(path_, "shown"));
  std::string seen(5, ' ');
  EXPECT_EQ(::read(ours, seen.data(), seen.size()), 5);
  EXPECT_EQ(seen, "shown");
  ::close(terminal);
  ::close(ours);
}

TEST_F(AtomicFileTest, ContinuesAtTheOffsetOfAnOpenFile) {
  const int fd = ::open(path_.c_str(), O_WRONLY | O_CREAT, 0600);
  ASSERT_EQ(::write(fd, "head ", 5), 5);
  ASSERT_TRUE(save("/dev/fd/" + std::to_string(fd), "saved"));
  ASSERT_EQ(::write(fd, " tail", 5), 5);
  ::close(fd);
  EXPECT_EQ(content(path_), "head saved tail");
}

TEST_F(AtomicFileTest, ReportsFilesThatCannotBeCreated) {
  EXPECT_EQ(save(directory_, "x").error(),
            (Failure{kExitCantCreate, directory_.string() + ": Is a directory"}));
  EXPECT_EQ(save(directory_ / "no" / "file", "x").error().exit, kExitCantCreate);
}

}  // namespace
}  // namespace tools::kvctl
