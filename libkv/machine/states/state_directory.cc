#include "libkv/machine/states/state_directory.h"

#include <leveldb/env.h>

#include <algorithm>

#include "libraft/base/units.h"
#include "libraft/disk/database.h"

namespace kv {
namespace {

constexpr std::size_t kDigits = 20;

}  // namespace

std::string state_path(const std::string& path, raft::Index installed_at) {
  const std::string digits = std::to_string(installed_at.value());
  return path + "/" + std::string(kDigits - digits.size(), '0') + digits;
}

raft::Result<std::vector<raft::Index>> state_directories(leveldb::Env& env, const std::string& path) {
  std::vector<std::string> names;
  const leveldb::Status listed = env.GetChildren(path, &names);
  std::vector<raft::Index> found;
  if (listed.IsNotFound()) return found;
  RETURN_IF_ERROR(raft::to_result(listed, path));
  for (const std::string& name : names) {
    if (name == "CURRENT") {
      return raft::fail(raft::ErrorCode::kMismatch, path,
                        "contains the state of a version before 0.1, which this version cannot read");
    }
    // An Env in memory has no directories, and lists the files in them.
    const std::string directory = name.substr(0, name.find('/'));
    const auto number = raft::parse_number<std::uint64_t>(directory);
    if (number && directory.size() == kDigits) found.push_back(raft::Index(*number));
  }
  std::sort(found.begin(), found.end());
  found.erase(std::unique(found.begin(), found.end()), found.end());
  return found;
}

}  // namespace kv
