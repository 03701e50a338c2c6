#include "libkv/api/monitoring/process_stats.h"

#include <sys/resource.h>
#include <unistd.h>

#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <sstream>
#include <string>
#include <vector>

namespace kv::api {
namespace {

/// Returns the fields of /proc/self/stat that follow the command name, which may contain spaces. The first
/// element is field 3 of proc(5).
std::vector<std::string> stat_fields() {
  std::ifstream in("/proc/self/stat");
  std::string line;
  std::getline(in, line);
  const auto command_end = line.rfind(')');
  if (command_end == std::string::npos) return {};
  std::istringstream rest(line.substr(command_end + 1));
  return {std::istream_iterator<std::string>(rest), std::istream_iterator<std::string>()};
}

double boot_time() {
  std::ifstream in("/proc/stat");
  for (std::string word; in >> word;) {
    double seconds = 0;
    if (word == "btime" && in >> seconds) return seconds;
  }
  return 0;
}

/// The file has pairs of lines: the names of counters, and their values.
void add_traffic(ProcessStats& stats) {
  std::ifstream in("/proc/self/net/netstat");
  for (std::string names, values; std::getline(in, names) && std::getline(in, values);) {
    if (!names.starts_with("IpExt:")) continue;
    std::istringstream name_words(names);
    std::istringstream value_words(values);
    for (std::string name, value; name_words >> name && value_words >> value;) {
      if (name == "InOctets") stats.received_bytes = std::strtod(value.c_str(), nullptr);
      if (name == "OutOctets") stats.sent_bytes = std::strtod(value.c_str(), nullptr);
    }
  }
}

double limit_of(decltype(RLIMIT_AS) what) {
  rlimit limit{};
  return ::getrlimit(what, &limit) == 0 ? static_cast<double>(limit.rlim_cur) : 0;
}

}  // namespace

ProcessStats process_stats() {
  ProcessStats stats;
  const std::vector<std::string> fields = stat_fields();
  if (fields.size() > 21) {
    const auto ticks = static_cast<double>(::sysconf(_SC_CLK_TCK));
    stats.cpu_seconds = (std::stod(fields[11]) + std::stod(fields[12])) / ticks;
    stats.start_time_seconds = boot_time() + std::stod(fields[19]) / ticks;
    stats.virtual_bytes = std::stod(fields[20]);
    stats.resident_bytes = std::stod(fields[21]) * static_cast<double>(::sysconf(_SC_PAGESIZE));
  }
  std::error_code error;
  const std::filesystem::directory_iterator files("/proc/self/fd", error);
  if (!error) stats.open_files = static_cast<double>(std::distance(begin(files), end(files)));
  stats.open_files_max = limit_of(RLIMIT_NOFILE);
  stats.virtual_bytes_max = limit_of(RLIMIT_AS);
  add_traffic(stats);
  return stats;
}

}  // namespace kv::api
