#include "tools/kvd/log_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <cerrno>
#include <filesystem>

namespace tools::kvd {
namespace {

/// PATH becomes PATH.1, which becomes PATH.2, and so on.
std::error_code rotate_if_full(const std::string& path, const LogRotation& rotation) {
  constexpr std::int64_t kMegabyte = 1 << 20;
  struct stat file{};
  if (::lstat(path.c_str(), &file) != 0 || !S_ISREG(file.st_mode) ||
      file.st_size / kMegabyte < rotation.megabytes)
    return {};
  const auto name = [&path](std::int64_t number) {
    return number == 0 ? path : path + '.' + std::to_string(number);
  };
  // Files after the first gap stay. Otherwise, if PATH cannot be renamed, each line would cost an old file.
  std::int64_t number = 1;
  while (number < rotation.backups && ::lstat(name(number).c_str(), &file) == 0) ++number;
  std::error_code error;
  for (; number > 0 && !error; --number) std::filesystem::rename(name(number - 1), name(number), error);
  return error;
}

}  // namespace

std::optional<LogRotation> parse_log_rotation(std::string_view json) {
  boost::system::error_code error;
  const boost::json::value parsed = boost::json::parse(json.empty() ? std::string_view("{}") : json, error);
  if (error || !parsed.is_object()) return std::nullopt;
  LogRotation rotation;
  for (const auto& field : parsed.get_object()) {
    const std::int64_t* const number = field.value().if_int64();
    if (number == nullptr || *number <= 0) continue;
    if (field.key() == "maxsize") rotation.megabytes = *number;
    if (field.key() == "maxbackups") rotation.backups = std::min(*number, LogRotation::kBackupsMax);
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
  if (descriptor_ < 0) {
    descriptor_ = ::open(path_.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK | O_NOCTTY,
                         S_IRUSR | S_IWUSR | S_IRGRP);
  }
  struct stat file{};
  if (descriptor_ < 0 || ::fstat(descriptor_, &file) != 0) return {errno, std::generic_category()};
  if (S_ISREG(file.st_mode) && file.st_size == 0) is_inside_line_ = false;
  std::error_code error = is_inside_line_ ? write("\n") : std::error_code();
  if (!error) error = write(line);
  if (!S_ISFIFO(file.st_mode) || error == std::errc::broken_pipe) close();
  return error ? error : rotation_error;
}

std::error_code LogFile::write(std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = ::write(descriptor_, bytes.data(), bytes.size());
    if (written <= 0) return {written == 0 ? EIO : errno, std::generic_category()};
    const auto count = static_cast<std::size_t>(written);
    is_inside_line_ = bytes[count - 1] != '\n';
    bytes.remove_prefix(count);
  }
  return {};
}

void LogFile::close() {
  if (descriptor_ >= 0) ::close(std::exchange(descriptor_, -1));
}

}  // namespace tools::kvd
