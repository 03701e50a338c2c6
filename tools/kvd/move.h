// `kvd move` and --convert-restored: let kvd take the place of a member of etcd (libkv/member/move.h).
#pragma once

#include <string>
#include <vector>

#include "libraft/base/log_event.h"
#include "libraft/base/result.h"
#include "tools/common/cli/outcome.h"
#include "tools/kvd/config.h"

namespace tools::kvd {

/// A manifest whose image is to be replaced.
struct Manifest {
  std::string path;  ///< empty: there is none
  std::string text;  ///< with the new image
};

/// If `arguments` are --pid, or --manifest with or without --image, replaces them by those of etcd, and gives
/// this process the environment of etcd, and with --pid its working directory. Leaves other arguments as they
/// are.
Outcome<Manifest> use_settings_of_etcd(std::vector<std::string>& arguments);

/// Runs `kvd move`: prints the result, or returns the error. If there is a manifest, writes it, and waits
/// until the data is converted.
raft::Result<void> move_command(const Config& config, const Manifest& manifest);
/// Runs `kvd move --back`.
raft::Result<void> move_back_command(const Config& config, bool discards_writes);

/// Returns whether --convert-restored decides about the start: there is data of etcd, and none of kvd.
bool must_convert_restored(const Config& config);
/// Fails unless that option may convert the directory. Changes nothing.
raft::Result<void> check_restored(const Config& config);
/// Makes the same check, and converts the directory as `kvd move` does.
raft::Result<void> convert_restored(const Config& config, const raft::LogSink& log);

}  // namespace tools::kvd
