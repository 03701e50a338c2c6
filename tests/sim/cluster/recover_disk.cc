#include "tests/sim/cluster/recover_disk.h"

#include <leveldb/env.h>

#include <filesystem>
#include <map>
#include <memory>
#include <string>

#include "libraft/base/check.h"
#include "libraft/disk/disk_env.h"
#include "libraft/disk/fail_stop_env.h"
#include "tests/support/temporary_directory.h"

namespace sim {
namespace {

using DiskImage = std::map<std::string, std::string>;

/// In milliseconds since 1970. The new revision follows from a time in 2027, but not from one in 2023.
constexpr std::uint64_t kRightTime = 1'800'000'000'000;
constexpr std::uint64_t kTimeBehind = 1'700'000'000'000;

/// kvd's Env without its threads: LevelDB's background work is queued as for a simulated disk.
class RealFiles final : public leveldb::EnvWrapper {
 public:
  RealFiles(leveldb::Env& files, Server::Disk& disk) : EnvWrapper(&files), disk_(disk) {}

  void Schedule(void (*function)(void*), void* argument) override { disk_.Schedule(function, argument); }
  /// kvd's Env would release the space on a thread.
  leveldb::Status RemoveFile(const std::string& path) override { return Default()->RemoveFile(path); }

 private:
  Server::Disk& disk_;
};

void write_image(const DiskImage& image, const std::string& root) {
  for (const auto& [path, bytes] : image) {
    std::filesystem::create_directories(std::filesystem::path(root + path).parent_path());
    RAFT_CHECK(leveldb::WriteStringToFile(leveldb::Env::Default(), bytes, root + path).ok());
  }
}

DiskImage read_image(const std::string& root) {
  DiskImage image;
  for (const auto& file : std::filesystem::recursive_directory_iterator(root)) {
    if (!file.is_regular_file()) continue;
    const std::string path = file.path();
    RAFT_CHECK(
        leveldb::ReadFileToString(leveldb::Env::Default(), path, &image[path.substr(root.size())]).ok());
  }
  return image;
}

}  // namespace

raft::Result<std::optional<kv::member::Recovery>> recover_disk(Server& server, Random& random) {
  const raft::testing::TemporaryDirectory root;
  write_image(server.disk().image(), root.path());
  const kv::DataDirectory directory = server.settings().directory();
  const auto files = raft::make_posix_env({});
  auto recovery = kv::member::recover_member(
      {.data_dir = root.path() + directory.root(),
       .wal_dir = root.path() + directory.log(),
       .is_running = [](std::uint64_t, const kv::MemberInfo&) { return false; },
       .progress = [](const std::string&) {},
       .now = random.percent(50) ? kRightTime : kTimeBehind,
       .cluster = random.next() | 1U,
       .env = std::make_shared<raft::FailStopEnv>(std::make_unique<RealFiles>(*files, server.disk())),
       .sessions = server.context().options.sessions});
  server.disk().restore(read_image(root.path()));
  return recovery;
}

}  // namespace sim
