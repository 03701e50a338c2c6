#include "tools/common/files/scratch_directory.h"

#include <sys/fsuid.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <string_view>
#include <system_error>

#include "libraft/base/durable_file.h"

namespace tools {
namespace {

constexpr std::string_view kScratchInfix = "-kvd-scratch-";
constexpr std::string_view kRandomLetters = "XXXXXX";
constexpr const char* kScratchLock = "/in-use";
/// Until it is locked, another process can take a new directory for an abandoned one.
constexpr int kScratchAttemptsMax = 5;

std::string temporary_place(const char* otherwise) {
  const char* const chosen = std::getenv("TMPDIR");
  return chosen != nullptr && *chosen != '\0' ? chosen : otherwise;
}

Outcome<std::string> create_unique_directory(const std::string& beginning) {
  std::string pattern = beginning + std::string(kRandomLetters);
  if (::mkdtemp(pattern.data()) == nullptr) return refuse_errno(kExitCantCreate, pattern);
  return pattern;
}

}  // namespace

ScratchDirectory::~ScratchDirectory() {
  lock_.release();
  std::error_code ignored;
  if (!keep_ && !path_.empty()) std::filesystem::remove_all(path_, ignored);
}

Outcome<void> ScratchDirectory::create(const std::string& prefix, const char* parent) {
  return create_in(temporary_place(parent), prefix);
}

Outcome<void> ScratchDirectory::create_in(const std::string& parent, const std::string& prefix) {
  remove_abandoned_scratch(parent);
  const std::string beginning = parent + "/" + prefix + std::string(kScratchInfix);
  const PostponedSignals postponed;
  for (int attempt = 1; attempt <= kScratchAttemptsMax; ++attempt) {
    if (attempt > 1) ::rmdir(path_.c_str());
    TRY_ASSIGN(path_, create_unique_directory(beginning));
    if (!lock_.take(path_ + kScratchLock)) continue;
    removal_.emplace(Leftover::kDirectory, path_ + kScratchLock);
    return {};
  }
  return refuse_errno(kExitCantCreate, path_);
}

Outcome<void> ScratchDirectory::create_for_draft(const std::string& prefix) {
  TRY_ASSIGN(path_, create_unique_directory(temporary_place("/tmp") + "/" + prefix + "-"));
  return {};
}

void remove_abandoned_scratch(const std::string& parent) {
  // Root may be creating its files as another user. With an invalid ID, the call only returns that user.
  const auto creator = static_cast<uid_t>(::setfsuid(static_cast<uid_t>(-1)));
  for (const std::filesystem::path& path : raft::list_directory(parent).value_or(raft::Paths())) {
    const std::string name = path.filename();
    struct stat found{};
    if (name.substr(0, name.size() - kRandomLetters.size()).ends_with(kScratchInfix) &&
        ::lstat(path.c_str(), &found) == 0 && S_ISDIR(found.st_mode) &&
        (found.st_uid == creator || found.st_uid == ::geteuid()))
      remove_abandoned(Leftover::kDirectory, path.string() + kScratchLock);
  }
}

}  // namespace tools
