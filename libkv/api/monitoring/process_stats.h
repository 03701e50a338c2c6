// Resource usage of this process, from /proc.
#pragma once

namespace kv::api {

/// The values of the process_* metrics.
struct ProcessStats {
  double resident_bytes = 0;
  double virtual_bytes = 0;
  double virtual_bytes_max = 0;
  double cpu_seconds = 0;
  double open_files = 0;
  double open_files_max = 0;
  double received_bytes = 0;  ///< over IP, by the whole network namespace
  double sent_bytes = 0;
  double start_time_seconds = 0;  ///< seconds since 1970-01-01 00:00 UTC
};

ProcessStats process_stats();

}  // namespace kv::api
