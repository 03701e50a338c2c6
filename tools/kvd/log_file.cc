#include "tools/kvd/log_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>

#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <cerrno>
#include <ctime>
#include <filesystem>
#include <fstream>

#include "libraft/base/text.h"

namespace tools::kvd {
namespace {

constexpr mode_t kLogFileMode = S_IRUSR | S_IWUSR | S_IRGRP;
/// An old file has either name, because the setting may have changed.
constexpr std::array kOldLogSuffixes = {"", ".gz"};

std::string old_log_name(const std::string& path, std::int64_t number, const char* suffix = "") {
  return path + '.' + std::to_string(number) + suffix;
}

std::optional<struct stat> log_status(const std::string& path) {
  struct stat file{};
  return ::lstat(path.c_str(), &file) == 0 ? std::optional(file) : std::nullopt;
}

/// Leaves the file as it is after an error. It takes the fastest level, because new lines wait meanwhile.
std::error_code compress_log(const std::string& path) {
  const std::string target = path + ".gz";
  const int descriptor = ::open(target.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, kLogFileMode);
  if (descriptor < 0) return {errno, std::generic_category()};
  gzFile out = ::gzdopen(descriptor, "wb1");
  std::ifstream in(path, std::ios::binary);
  std::string block(64U << 10U, '\0');
  bool is_written = out != nullptr;
  while (is_written && in.read(block.data(), std::ssize(block)).gcount() > 0)
    is_written = ::gzwrite(out, block.data(), static_cast<unsigned>(in.gcount())) == in.gcount();
  is_written = is_written && in.eof() && ::gzflush(out, Z_FINISH) == Z_OK && ::fsync(descriptor) == 0;
  const int error = is_written ? 0 : errno;
  out == nullptr ? ::close(descriptor) : ::gzclose(out);
  ::unlink((is_written ? path : target).c_str());
  return {error, std::generic_category()};
}

void delete_aged_logs(const std::string& path, std::int64_t days) {
  constexpr std::time_t kDaySeconds = 86'400;
  for (std::int64_t number = 1; number <= LogRotation::kBackupsMax; ++number) {
    for (const char* suffix : kOldLogSuffixes) {
      const std::string name = old_log_name(path, number, suffix);
      const auto file = log_status(name);
      if (file && (std::time(nullptr) - file->st_mtime) / kDaySeconds >= days) ::unlink(name.c_str());
    }
  }
}

/// PATH becomes PATH.1, which becomes PATH.2, and so on.
std::error_code rotate_if_full(const std::string& path, const LogRotation& rotation) {
  constexpr std::int64_t kMegabyte = 1 << 20;
  const auto file = log_status(path);
  if (!file || !S_ISREG(file->st_mode) || file->st_size / kMegabyte < rotation.megabytes) return {};
  if (rotation.days) delete_aged_logs(path, *rotation.days);
  // Files after the first gap stay. Otherwise, if PATH cannot be renamed, each line would cost an old file.
  std::int64_t number = 1;
  const auto exists = [&](const char* suffix) {
    return log_status(old_log_name(path, number, suffix)).has_value();
  };
  while (number < rotation.backups && std::ranges::any_of(kOldLogSuffixes, exists)) ++number;
  for (const char* suffix : kOldLogSuffixes) ::unlink(old_log_name(path, number, suffix).c_str());
  std::error_code error;
  while (--number > 0) {
    for (const char* suffix : kOldLogSuffixes) {
      if (exists(suffix))
        std::filesystem::rename(old_log_name(path, number, suffix), old_log_name(path, number + 1, suffix),
                                error);
      if (error) return error;
    }
  }
  std::filesystem::rename(path, old_log_name(path, 1), error);
  return !error && rotation.compresses ? compress_log(old_log_name(path, 1)) : error;
}

}  // namespace

std::optional<LogRotation> parse_log_rotation(std::string_view json) {
  boost::system::error_code error;
  const boost::json::value parsed = boost::json::parse(json.empty() ? std::string_view("{}") : json, error);
  if (error || !parsed.is_object()) return std::nullopt;
  LogRotation rotation;
  for (const auto& field : parsed.get_object()) {
    const std::string key = raft::lower_case(field.key());  // as in Go
    if (key == "compress") rotation.compresses = field.value().is_bool() && field.value().get_bool();
    const std::int64_t* const number = field.value().if_int64();
    if (number == nullptr || *number <= 0) continue;
    if (key == "maxsize") rotation.megabytes = *number;
    if (key == "maxage") rotation.days = *number;
    if (key == "maxbackups") rotation.backups = std::min(*number, LogRotation::kBackupsMax);
  }
  return rotation;
}

bool is_log_file(std::string_view output) {
  constexpr auto kStreams = std::to_array<std::string_view>(
      {"", "default", "stderr", "stdout", "/dev/stderr", "/dev/stdout", "systemd/journal"});
  return std::ranges::count(kStreams, output) == 0;
}

std::error_code LogFile::append(std::string_view line) {
  const std::error_code rotation_error = rotation_ ? rotate_if_full(path_, *rotation_) : std::error_code();
  if (!descriptor_) {
    // As in etcd. If this fails, so does open().
    std::error_code ignored;
    if (rotation_) std::filesystem::create_directories(std::filesystem::path(path_).parent_path(), ignored);
    descriptor_.reset(::open(path_.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK | O_NOCTTY,
                             kLogFileMode));
  }
  struct stat file{};
  if (!descriptor_ || ::fstat(*descriptor_, &file) != 0) return {errno, std::generic_category()};
  if (S_ISREG(file.st_mode) && file.st_size == 0) is_inside_line_ = false;
  std::error_code error = is_inside_line_ ? write("\n") : std::error_code();
  if (!error) error = write(line);
  if (!S_ISFIFO(file.st_mode) || error == std::errc::broken_pipe) descriptor_.reset();
  return error ? error : rotation_error;
}

std::error_code LogFile::write(std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = ::write(*descriptor_, bytes.data(), bytes.size());
    if (written <= 0) return {written == 0 ? EIO : errno, std::generic_category()};
    const auto count = static_cast<std::size_t>(written);
    is_inside_line_ = bytes[count - 1] != '\n';
    bytes.remove_prefix(count);
  }
  return {};
}

}  // namespace tools::kvd
