#include "tools/backups/service/system/sent_checksums.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fstream>
#include <mutex>
#include <string_view>

#include "libkv/backup/archive.h"
#include "libraft/base/checksum.h"
#include "libraft/base/descriptor.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/units.h"

namespace tools {
namespace {

constexpr const char* kChecksumsFile = "/checksums";
constexpr const char* kOlderChecksumsFile = "/checksums.old";
/// About a week of uploads every five seconds.
constexpr std::uint64_t kChecksumsBytesMax = 4U << 20U;
constexpr std::size_t kChecksumBlockBytes = 64U << 10U;
constexpr std::size_t kChecksumDigits = 16;

std::uint64_t checksum_of_file(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::string block(kChecksumBlockBytes, '\0');
  std::uint64_t sum = 0;
  while (file.read(block.data(), std::ssize(block)).gcount() > 0)
    sum = raft::checksum({block.data(), static_cast<std::size_t>(file.gcount())}, sum);
  return sum;
}

}  // namespace

Outcome<void> SentChecksums::add(const std::string& work, const std::string& name, const std::string& file) {
  // The line feed comes first, so that a torn line does not spoil the next one.
  const std::string line = "\n" + raft::format_hex(raft::checksum(name), kChecksumDigits) +
                           raft::format_hex(checksum_of_file(file), kChecksumDigits);
  const std::string path = work + kChecksumsFile;
  static std::mutex mutex;
  const std::lock_guard lock(mutex);
  if (kv::backup::file_state(path).bytes > kChecksumsBytesMax)
    TRY(raft::rename_durably(path, work + kOlderChecksumsFile));
  const raft::Descriptor list(
      ::open(path.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW | O_CLOEXEC, S_IRUSR | S_IWUSR));
  return list && raft::write_all(*list, line) ? Outcome<void>() : refuse_errno(kExitIo, path);
}

SentChecksums::SentChecksums(const std::string& work) {
  for (const char* part : {kChecksumsFile, kOlderChecksumsFile}) {
    std::ifstream file(work + part);
    for (std::string line; std::getline(file, line);) {
      if (line.size() != 2 * kChecksumDigits) continue;
      const auto name = raft::parse_number<std::uint64_t>(line.substr(0, kChecksumDigits), 16);
      const auto content = raft::parse_number<std::uint64_t>(line.substr(kChecksumDigits), 16);
      if (name && content) sent_[*name].insert(*content);
    }
  }
}

std::optional<bool> SentChecksums::matches(const std::string& name, const std::string& file) const {
  const auto found = sent_.find(raft::checksum(name));
  return found == sent_.end() ? std::nullopt : std::optional(found->second.contains(checksum_of_file(file)));
}

}  // namespace tools
