#include "tools/backups/confirmation.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <thread>

#include "libkv/directory/data_directory.h"
#include "libraft/base/descriptor.h"
#include "libraft/base/wall_clock.h"
#include "tools/common/cli/outcome.h"

namespace tools {
namespace {

constexpr std::chrono::milliseconds kAnswerPollInterval{20};
constexpr std::chrono::milliseconds kAskAgainInterval{500};

}  // namespace

Outcome<void> ask_for_confirmation(const std::string& data_dir) {
  const std::string path = kv::DataDirectory(data_dir).home() + kv::kConfirmRequestFile;
  const raft::Descriptor file(
      ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR));
  if (file || errno == EEXIST) return {};
  return refuse_errno(errno == EACCES || errno == EROFS ? kExitNoPermission : kExitIo, path);
}

Outcome<kv::Confirmation> confirm(const std::string& data_dir, std::chrono::milliseconds start_limit,
                                  std::chrono::milliseconds limit) {
  TRY(check_readable(data_dir));
  TRY_ASSIGN(const auto identity, kv::DataDirectory(data_dir).identity());
  const std::string request = kv::DataDirectory(data_dir).home() + kv::kConfirmRequestFile;
  const std::uint64_t asked = raft::wall_clock_now();
  const auto start = std::chrono::steady_clock::now();
  auto next_request = start;
  bool runs = false;
  for (auto now = start; now < start + (runs ? limit : start_limit); now = std::chrono::steady_clock::now()) {
    if (now >= next_request) {
      TRY(ask_for_confirmation(data_dir));
      next_request = now + kAskAgainInterval;
    }
    std::this_thread::sleep_for(kAnswerPollInterval);
    runs = runs || ::access(request.c_str(), F_OK) != 0;
    const auto answer = kv::read_confirmation(kv::DataDirectory(data_dir).home() + kv::kConfirmationFile);
    if (answer && answer->cluster == identity.cluster && answer->time >= asked &&
        answer->time <= raft::wall_clock_now())
      return *answer;
  }
  ::unlink(request.c_str());
  return refuse(
      kExitUnavailable,
      data_dir + ": is not known to be current, because its member " +
          (runs ? "gets no answer from a majority of its cluster, or its disk is full" : "is not running") +
          "; run: kvctl doctor");
}

}  // namespace tools
