#include "tools/kvd/move.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <thread>

#include "libkv/etcd/move/move_files.h"
#include "libkv/member/move.h"
#include "libraft/base/durable_file.h"

namespace tools::kvd {
namespace {

constexpr std::chrono::minutes kKubeletTimeout{5};
constexpr std::chrono::milliseconds kConversionPollInterval{100};

/// If root created the files as itself, a service with a user of its own could not open them.
template <class Change>
auto as_owner(const Config& config, const Change& change) -> decltype(change()) {
  struct stat found{};
  if (::geteuid() != 0 || ::stat(config.data_dir.c_str(), &found) != 0 || found.st_uid == 0) return change();
  const auto failure = [&] {
    return raft::fail(raft::ErrorCode::kIo, config.data_dir,
                      "cannot run as the owner of the directory: " + std::string(std::strerror(errno)));
  };
  if (::setegid(found.st_gid) != 0 || ::seteuid(found.st_uid) != 0) return failure();
  auto changed = change();
  if (::seteuid(0) != 0 || ::setegid(::getgid()) != 0) return failure();
  return changed;
}

/// The kubelet runs every file in its directory as a pod, unless the name begins with a dot.
raft::Result<void> write_manifest(const Manifest& manifest) {
  std::error_code error;
  const std::filesystem::path path = std::filesystem::canonical(manifest.path, error);
  if (error) return raft::fail(raft::ErrorCode::kIo, manifest.path, error.message());
  const std::string hidden = path.parent_path() / ("." + path.filename().string() + ".kvd");
  RETURN_IF_ERROR(raft::write_durably(hidden, manifest.text));
  std::filesystem::permissions(hidden, std::filesystem::status(path, error).permissions(), error);
  return raft::rename_durably(hidden, path);
}

}  // namespace

raft::Result<void> move_back_command(const Config& config) {
  ASSIGN_OR_RETURN(const std::string done,
                   as_owner(config, [&] { return kv::move::move_back(config.data_dir); }));
  std::fputs(done.c_str(), stdout);
  return {};
}

raft::Result<void> move_command(const Config& config, const Manifest& manifest) {
  RETURN_IF_ERROR(as_owner(config, [&] { return kv::member::order_move(config); }));
  auto description = kv::member::describe_move(config);
  if (manifest.path.empty()) {
    std::fputs(
        description
            ? description->c_str()
            : "kvd accepts the settings of this member. etcd is running, and nothing has changed for it.\n",
        stdout);
    if (config.directory().is_moving())
      std::puts(description ? "Next, start kvd with the settings of etcd."
                            : "Next, stop etcd and start kvd with the same settings: it then converts the "
                              "data.\nAfter that, kvd move prints the result and the way back.");
    return {};
  }
  RETURN_IF_ERROR(write_manifest(manifest));
  std::printf("%s has the image of kvd.\n", manifest.path.c_str());
  std::fflush(stdout);
  const auto deadline = std::chrono::steady_clock::now() + kKubeletTimeout;
  for (; !description; description = kv::member::describe_move(config)) {
    if (std::chrono::steady_clock::now() > deadline) {
      return raft::fail(raft::ErrorCode::kTimeout, config.data_dir,
                        "was not converted within 5 minutes; see the logs of the kubelet and of the pod, and "
                        "move no other member yet; "
                        "etcd's data is unchanged, so you can put its image back");
    }
    std::this_thread::sleep_for(kConversionPollInterval);
  }
  std::fputs(description->c_str(), stdout);
  return {};
}

}  // namespace tools::kvd
