#include <gtest/gtest.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "tools/common/cli/outcome.h"
#include "tools/kvd/config.h"

namespace tools::kvd {
namespace {

class PreflightTest : public ::testing::Test {
 protected:
  PreflightTest() {
    std::string pattern = ::testing::TempDir() + "preflight-XXXXXX";
    directory_ = ::mkdtemp(pattern.data());
    config_.data_dir = directory_ + "/data";
    config_.wal_dir = directory_ + "/data/wal";
  }
  ~PreflightTest() override { std::filesystem::remove_all(directory_); }

  void expect_start_error(int exit_code, const std::string& words) {
    const auto start_error = find_start_error(config_);
    ASSERT_TRUE(start_error) << words;
    EXPECT_EQ(start_error->exit, exit_code) << start_error->text;
    EXPECT_NE(start_error->text.find(words), std::string::npos) << start_error->text;
  }

  std::string directory_;
  Config config_;
};

TEST_F(PreflightTest, AMissingDirectoryIsAcceptedAndNotCreated) {
  EXPECT_FALSE(find_start_error(config_));
  EXPECT_FALSE(std::filesystem::exists(config_.data_dir));
}

TEST_F(PreflightTest, ARelativeDirectoryIsAccepted) {
  config_.data_dir = "no-such-directory-yet.etcd";
  config_.wal_dir = "no-such-directory-yet.etcd/wal";
  EXPECT_FALSE(find_start_error(config_));
}

TEST_F(PreflightTest, AFileInsteadOfTheDirectoryIsReported) {
  std::ofstream(config_.data_dir) << "x";
  expect_start_error(kExitCantCreate, config_.data_dir + ": is not a directory; check --data-dir");
}

TEST_F(PreflightTest, TheDataOfAnEtcdServerIsDetected) {
  std::filesystem::create_directories(config_.data_dir + "/member/snap");
  EXPECT_FALSE(find_start_error(config_)) << "an empty folder may be a mount point";
  std::ofstream(config_.data_dir + "/member/snap/db") << "x";
  expect_start_error(kExitConfig, config_.data_dir + ": contains data of etcd");
  EXPECT_FALSE(config_.directory().is_in_use());
  std::ofstream(config_.data_dir + "/identity") << "x";
  EXPECT_FALSE(find_start_error(config_)) << "kvd has used it before";
}

TEST_F(PreflightTest, AMissingCertificateIsReportedWithItsOption) {
  config_.peer_tls.key_file = directory_ + "/key.pem";
  expect_start_error(kExitNoInput, directory_ + "/key.pem: No such file or directory; check --peer-key-file");
  std::ofstream(config_.peer_tls.key_file) << "x";
  EXPECT_FALSE(find_start_error(config_));
}

/// Returns the exit code for a user without permissions.
int exit_code_as_nobody(const Config& config) {
  constexpr uid_t kNobody = 65534;
  const pid_t child = ::fork();
  if (child == 0) {
    if (::geteuid() == 0 && ::setuid(kNobody) != 0) ::_exit(1);
    const auto start_error = find_start_error(config);
    ::_exit(start_error ? start_error->exit : 0);
  }
  int status = 0;
  EXPECT_EQ(::waitpid(child, &status, 0), child);
  return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

TEST_F(PreflightTest, MissingPermissionsHaveTheirOwnExitCode) {
  namespace fs = std::filesystem;
  fs::create_directory(config_.data_dir);
  fs::permissions(directory_, fs::perms::owner_all | fs::perms::others_exec);
  fs::permissions(config_.data_dir, fs::perms::owner_read);
  EXPECT_EQ(exit_code_as_nobody(config_), kExitNoPermission);
  config_.client_tls.cert_file = directory_ + "/cert.pem";
  std::ofstream(config_.client_tls.cert_file) << "x";
  fs::permissions(config_.client_tls.cert_file, fs::perms::none);
  EXPECT_EQ(exit_code_as_nobody(config_), kExitNoPermission);
  fs::permissions(config_.data_dir, fs::perms::owner_all);
}

}  // namespace
}  // namespace tools::kvd
