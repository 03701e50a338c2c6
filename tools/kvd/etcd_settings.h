// Takes the settings of etcd from its process or from the manifest of its static pod, for `kvd move`.
#pragma once

#include <string>
#include <vector>

#include "tools/common/cli/outcome.h"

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

}  // namespace tools::kvd
