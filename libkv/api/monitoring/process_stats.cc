// Resource usage of this process, from /proc.
#include <sys/resource.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <sstream>
#include <string>
#include <vector>

#include "libkv/api/monitoring/metrics_page.h"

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

/// Returns a counter of IP, for the whole network namespace. The file has pairs of lines: the names of
/// counters, and their values.
double traffic(std::string_view counter) {
  std::ifstream in("/proc/self/net/netstat");
  for (std::string names, values; std::getline(in, names) && std::getline(in, values);) {
    if (!names.starts_with("IpExt:")) continue;
    std::istringstream name_words(names);
    std::istringstream value_words(values);
    for (std::string name, value; name_words >> name && value_words >> value;) {
      if (name == counter) return std::strtod(value.c_str(), nullptr);
    }
  }
  return 0;
}

double limit_of(decltype(RLIMIT_AS) what) {
  rlimit limit{};
  return ::getrlimit(what, &limit) == 0 ? static_cast<double>(limit.rlim_cur) : 0;
}

}  // namespace

void add_process(MetricsPage& page) {
  const std::vector<std::string> fields = stat_fields();
  const auto field = [&fields](std::size_t i) { return i < fields.size() ? std::stod(fields[i]) : 0; };
  const auto ticks = static_cast<double>(::sysconf(_SC_CLK_TCK));
  std::error_code ignored;
  const auto open_files = std::distance(std::filesystem::directory_iterator("/proc/self/fd", ignored), {});
  page.gauge("process_resident_memory_bytes", "Resident memory size, in bytes.",
             field(21) * static_cast<double>(::sysconf(_SC_PAGESIZE)));
  page.gauge("process_virtual_memory_bytes", "Virtual memory size, in bytes.", field(20));
  page.gauge("process_virtual_memory_max_bytes", "Limit of the virtual memory size, in bytes.",
             limit_of(RLIMIT_AS));
  for (const std::string_view name : {"process_open_fds", "os_fd_used"})
    page.gauge(name, "Number of open file descriptors.", open_files);
  for (const std::string_view name : {"process_max_fds", "os_fd_limit"})
    page.gauge(name, "Limit of open file descriptors.", limit_of(RLIMIT_NOFILE));
  page.gauge("process_start_time_seconds",
             "Start time of the process, in seconds since 1970-01-01 00:00 UTC.",
             boot_time() + field(19) / ticks);
  page.counter("process_cpu_seconds_total", "CPU time used, in seconds.", (field(11) + field(12)) / ticks);
  page.counter("process_network_receive_bytes_total",
               "Number of bytes received in the network namespace of the process.", traffic("InOctets"));
  page.counter("process_network_transmit_bytes_total",
               "Number of bytes sent in the network namespace of the process.", traffic("OutOctets"));
}

}  // namespace kv::api
