// The functions of DataDirectory that only released programs call. The library itself uses MemberFiles.
#include "libkv/directory/data_directory.h"
#include "libkv/directory/member_files.h"
#include "libraft/directory/file_system.h"

namespace kv {

MemberFiles DataDirectory::member_files() const {
  return MemberFiles(*this);
}

std::string DataDirectory::promise_file() const {
  return in_home(raft::kPromiseFile);
}

std::string DataDirectory::resync_file() const {
  return in_home(raft::kResyncFile);
}

std::string DataDirectory::former_cluster_file() const {
  return in_home(raft::kFormerClusterFile);
}

std::optional<std::string> DataDirectory::read(const std::string& path) const {
  if (!exists(path)) return std::nullopt;
  const auto text = files().read(path);
  if (!text || *text == raft::kUnreadableContent) return "";
  return *text;
}

raft::Result<void> DataDirectory::claim(const Identity& identity) const {
  RETURN_IF_ERROR(prepare());
  return member_files().claim(identity);
}

raft::Result<void> DataDirectory::prepare() const {
  return member_files().prepare();
}

raft::Result<void> DataDirectory::check_usable() const {
  return member_files().check_usable();
}

raft::Result<void> DataDirectory::begin_first_start() const {
  return member_files().begin_first_start();
}

bool DataDirectory::is_first_start() const {
  return member_files().is_first_start();
}

raft::Result<void> DataDirectory::end_first_start() const {
  return member_files().end_first_start();
}

raft::Result<void> DataDirectory::record_log(const Identity& identity) const {
  return member_files().record_log_and_place(identity);
}

raft::Result<void> DataDirectory::check_log(const Identity& identity) const {
  return member_files().check_log(identity, std::nullopt);
}

raft::Result<void> DataDirectory::check_log_owner(const Identity& identity) const {
  return member_files().check_log_owner(identity);
}

raft::Result<void> DataDirectory::check_unchanged(const Identity& identity) const {
  return member_files().check_unchanged(identity);
}

raft::Result<void> DataDirectory::order_set_aside() const {
  return member_files().order_set_aside();
}

raft::Result<void> DataDirectory::set_aside_if_ordered() const {
  return member_files().set_aside_if_ordered();
}

}  // namespace kv
