// The functions of DataDirectory that only released programs call. The library itself uses MemberFiles.
#include "libkv/directory/data_directory.h"
#include "libkv/directory/member_files.h"

namespace kv {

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
  return exists(path) ? files().read(path).value_or("") : std::nullopt;
}

raft::Result<void> DataDirectory::claim(const Identity& identity) const {
  RETURN_IF_ERROR(prepare());
  return MemberFiles(*this).claim(identity);
}

raft::Result<void> DataDirectory::prepare() const {
  return MemberFiles(*this).prepare();
}

raft::Result<void> DataDirectory::check_usable() const {
  return MemberFiles(*this).check_usable();
}

raft::Result<void> DataDirectory::begin_first_start() const {
  return MemberFiles(*this).begin_first_start();
}

bool DataDirectory::is_first_start() const {
  return MemberFiles(*this).is_first_start();
}

raft::Result<void> DataDirectory::end_first_start() const {
  return MemberFiles(*this).end_first_start();
}

raft::Result<void> DataDirectory::record_log(const Identity& identity) const {
  return MemberFiles(*this).record_log_and_place(identity);
}

raft::Result<void> DataDirectory::check_log(const Identity& identity) const {
  return MemberFiles(*this).check_log(identity, std::nullopt);
}

raft::Result<void> DataDirectory::check_log_owner(const Identity& identity) const {
  return MemberFiles(*this).check_log_owner(identity);
}

raft::Result<void> DataDirectory::check_unchanged(const Identity& identity) const {
  return MemberFiles(*this).check_unchanged(identity);
}

raft::Result<void> DataDirectory::order_set_aside() const {
  return MemberFiles(*this).order_set_aside();
}

raft::Result<void> DataDirectory::set_aside_if_ordered() const {
  return MemberFiles(*this).set_aside_if_ordered();
}

}  // namespace kv
