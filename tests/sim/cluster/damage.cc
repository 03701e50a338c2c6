#include "tests/sim/cluster/damage.h"

#include <vector>

#include "libraft/log/recover.h"

namespace sim {

bool damage_log(Server::Disk& disk, const std::string& log, Random& random) {
  constexpr int kAttempts = 20;
  const auto intact = disk.image();
  std::vector<std::string> paths;
  for (const auto& [path, bytes] : intact) {
    if (path.starts_with(log + "/") && !bytes.empty()) paths.push_back(path);
  }
  bool is_noticed = false;
  disk.hold_faults(true);
  for (int attempt = 0; attempt < kAttempts && !paths.empty() && !is_noticed; ++attempt) {
    auto files = intact;
    const std::string& path = random.pick(paths);
    const std::size_t place = random.below(files[path].size());
    const std::uint64_t kind = random.below(5);
    if (kind == 0) files.erase(path);
    if (kind == 1) files[path].resize(place);
    if (kind == 2) files[path] = Server::Disk::kBadSector;
    if (kind > 2) files[path][place] = static_cast<char>(~files[path][place]);
    disk.restore(files);
    is_noticed = !raft::verify_log(disk, log);
  }
  if (!is_noticed) disk.restore(intact);
  disk.hold_faults(false);
  return is_noticed;
}

bool damage_state(Server::Disk& disk, const std::string& states, Random& random) {
  constexpr std::size_t kChecksumBytes = 4;  // with which the file begins
  auto files = disk.image();
  const bool is_read_error = random.percent(30);
  bool has_changed = false;
  for (auto& [path, bytes] : files) {
    if (!path.starts_with(states + "/") || !path.contains("/MANIFEST-") || bytes.size() < kChecksumBytes)
      continue;
    char& byte = bytes[random.below(kChecksumBytes)];
    byte = static_cast<char>(~byte);
    if (is_read_error) bytes = Server::Disk::kBadSector;
    has_changed = true;
  }
  if (has_changed) disk.restore(files);
  return has_changed;
}

}  // namespace sim
