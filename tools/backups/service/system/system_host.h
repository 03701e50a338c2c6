// Gives the steps of the backup service the real clocks, threads and files, and rclone and age.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "tools/backups/service/steps/host.h"

namespace tools {

BackupHost& system_host();

// The host creates its parts with these functions.
std::unique_ptr<SourceMember> system_member(const std::string& data_dir);
std::unique_ptr<BackupFolder> system_folder(const std::string& path);
std::unique_ptr<ClusterArchive> system_archive(const std::string& path, std::uint64_t cluster);
std::unique_ptr<RemoteCopy> system_remote(const std::string& place, const std::string& root);
std::unique_ptr<UploadTurn> system_upload_turn(const std::string& work);

}  // namespace tools
