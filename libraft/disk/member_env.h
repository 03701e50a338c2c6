// The Envs that a member uses itself. Those of disk_env.h always wait for descriptors.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "libraft/disk/descriptor_wait.h"
#include "libraft/disk/fail_stop_env.h"
#include "libraft/export.h"

namespace raft {

/// Like make_disk_env(). It holds `directories` open (held_directories.h), and only waits with `wait`.
RAFT_EXPORT std::unique_ptr<FailStopEnv> make_member_env(
    std::vector<std::string> directories, std::shared_ptr<const DescriptorWait> wait = nullptr);

/// Like make_posix_env(), for checks of files. They can be repeated, so it never waits.
RAFT_EXPORT std::unique_ptr<leveldb::Env> make_checking_env();

}  // namespace raft
