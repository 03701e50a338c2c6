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
  std::error_code error;  // only the last one counts: older files may be missing
  for (std::int64_t number = rotation.backups; number > 0; --number)
    std::filesystem::rename(name(number - 1), name(number), error);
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

std::error_code append_to_log_file(const std::string& path, std::string_view line,
                                   const std::optional<LogRotation>& rotation) {
  std::error_code error = rotation ? rotate_if_full(path, *rotation) : std::error_code();
  const int file = ::open(path.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK | O_NOCTTY,
                          S_IRUSR | S_IWUSR | S_IRGRP);
  if (file < 0) return {errno, std::generic_category()};
  if (::write(file, line.data(), line.size()) < 0) error = {errno, std::generic_category()};
  ::close(file);
  return error;
}

}  // namespace tools::kvd
