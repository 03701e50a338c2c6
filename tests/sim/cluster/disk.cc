#include "tests/sim/cluster/disk.h"

#include <bit>
#include <string_view>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/base/system_error.h"
#include "libraft/disk/database.h"

namespace sim {
namespace {

using leveldb::Status;

// The contents of `p/.`. That of a plain directory is empty.
constexpr const char* kMountMarker = "mount point";
constexpr std::string_view kLinkMarker = "link to ";
/// Its size is the number of times that the files were copied.
constexpr const char* kCopiesFile = "/.copies";

std::string parent_of(const std::string& path) {
  RAFT_CHECK(path.starts_with('/'));
  return path.substr(0, path.rfind('/'));
}

Status no_such_file(const std::string& path) {
  return Status::NotFound(path, "No such file or directory");
}

}  // namespace

void Disk::mount(const std::string& directory) {
  RAFT_CHECK(create_directory(directory, raft::Owner::kCaller));
  set_content(followed(directory) + "/.", kMountMarker);
}

void Disk::replace_by_copy() {
  set_content(kCopiesFile, content(kCopiesFile) + "+");
}

std::string Disk::followed(const std::string& path) const {
  if (is_directory(path)) return path;
  std::string place = place_of(path);
  const auto marker = find(place + "/.");
  if (!marker || !marker->bytes.starts_with(kLinkMarker)) return place;
  const std::string target = marker->bytes.substr(kLinkMarker.size());
  return followed(target.starts_with('/') ? target : parent_of(place) + "/" + target);
}

std::string Disk::place_of(const std::string& path) const {
  const std::string parent = followed(parent_of(path));
  const std::string name = path.substr(path.rfind('/'));
  if ((name != "/" && name != "/." && name != "/..") || !is_directory(parent)) return parent + name;
  return name == "/.." ? parent_of(parent) : parent;
}

bool Disk::is_directory(const std::string& place) const {
  const auto marker = find(place + "/.");
  return place.empty() || (marker && !marker->bytes.starts_with(kLinkMarker));
}

bool Disk::has_entries(const std::string& place) const {
  return paths_in(place).size() > 1;
}

std::string Disk::volume_of(const std::string& place) const {
  const std::string parent = parent_of(place);
  return parent.empty() || is_mount_point(parent) ? parent : volume_of(parent);
}

Status Disk::check_movable(const std::string& from, const std::string& to) const {
  if (paths_in(from).empty() || !is_directory(parent_of(to))) return no_such_file(from);
  if (volume_of(from) != volume_of(to)) return Status::IOError(from, "Invalid cross-device link");
  const bool is_busy = content(from + "/.") == kMountMarker || content(to + "/.") == kMountMarker;
  return is_busy ? Status::IOError(from, "Device or resource busy") : Status::OK();
}

Status Disk::create(const std::string& place, std::string marker) {
  if (!is_directory(parent_of(place))) return no_such_file(place);
  if (!paths_in(place).empty()) return Status::IOError(place, "File exists");
  Status status = step(place);
  if (status.ok()) set_content(place + "/.", std::move(marker));
  return status;
}

Status Disk::take_descriptor(const std::string& path) {
  return opens_++ == refused_open_ ? Status::IOError(path, raft::describe_errno(EMFILE)) : Status::OK();
}

Status Disk::NewSequentialFile(const std::string& path, leveldb::SequentialFile** file) {
  *file = nullptr;
  if (Status taken = take_descriptor(path); !taken.ok()) return taken;
  return FaultEnv::NewSequentialFile(followed(path), file);
}

Status Disk::NewRandomAccessFile(const std::string& path, leveldb::RandomAccessFile** file) {
  *file = nullptr;
  if (Status taken = take_descriptor(path); !taken.ok()) return taken;
  return FaultEnv::NewRandomAccessFile(followed(path), file);
}

Status Disk::NewWritableFile(const std::string& path, leveldb::WritableFile** file) {
  *file = nullptr;
  const std::string place = followed(path);
  if (is_directory(place)) return Status::IOError(path, "Is a directory");
  return is_directory(parent_of(place)) ? FaultEnv::NewWritableFile(place, file) : no_such_file(path);
}

Status Disk::GetChildren(const std::string& directory, std::vector<std::string>* names) {
  names->clear();
  if (Status taken = take_descriptor(directory); !taken.ok()) return taken;
  const std::string place = followed(directory);
  return is_directory(place) ? FaultEnv::GetChildren(place, names) : no_such_file(directory);
}

Status Disk::GetFileSize(const std::string& path, std::uint64_t* bytes) {
  *bytes = 0;
  const std::string place = followed(path);
  return is_directory(place) ? Status::OK() : FaultEnv::GetFileSize(place, bytes);
}

Status Disk::RemoveFile(const std::string& path) {
  const std::string place = place_of(path);
  if (is_directory(place)) return Status::IOError(path, "Is a directory");
  return FaultEnv::RemoveFile(find(place) ? place : place + "/.");
}

Status Disk::CreateDir(const std::string& path) {
  return is_directory(followed(path)) ? step(path) : create(place_of(path), "");
}

Status Disk::RemoveDir(const std::string& path) {
  const std::string place = place_of(path);
  if (!is_directory(place)) return no_such_file(path);
  if (has_entries(place) || is_mount_point(place))
    return Status::IOError(path, "Directory not empty, or busy");
  return FaultEnv::RemoveFile(place + "/.");
}

Status Disk::RenameFile(const std::string& from, const std::string& to) {
  const std::string source = place_of(from);
  const std::string target = place_of(to);
  if (Status status = check_movable(source, target); !status.ok()) return status;
  if (has_entries(target) || (!paths_in(target).empty() && is_directory(source) != is_directory(target)))
    return Status::IOError(to, "File exists");
  return FaultEnv::RenameFile(source, target);
}

raft::Result<Disk::Kind> Disk::kind(const std::string& path) const {
  if (find(path) && !path.ends_with("/.")) return Kind::kFile;  // the most frequent case
  const std::string place = followed(path);
  if (find(place)) return Kind::kFile;
  return is_directory(place) ? Kind::kDirectory : Kind::kMissing;
}

Disk::Inode Disk::inode(const std::string& path) const {
  const std::string place = followed(path);
  const auto file = find(is_directory(place) ? place + "/." : place);
  return file ? Inode({0, std::bit_cast<std::uintptr_t>(file.get())}) : std::nullopt;
}

std::optional<raft::FileOrigin> Disk::origin(const std::string& path) const {
  if (!shows_origins_ || !exists(path)) return std::nullopt;
  return raft::FileOrigin{.inode = content(kCopiesFile).size()};
}

std::string Disk::link_target(const std::string& path) const {
  const std::string marker = content(place_of(path) + "/.");
  return marker.starts_with(kLinkMarker) ? marker.substr(kLinkMarker.size()) : "";
}

std::string Disk::real_path(const std::string& path) const {
  return exists(path) ? followed(path) : "";
}

bool Disk::is_mount_point(const std::string& path) const {
  return content(followed(path) + "/.") == kMountMarker;
}

raft::Result<void> Disk::remove_all(const std::string& path) {
  return link_target(path).empty() ? EnvFiles::remove_all(path) : raft::to_result(RemoveFile(path), path);
}

raft::Result<void> Disk::link_or_copy(const std::string& from, const std::string& to) {
  const std::string source = followed(from);
  const std::string target = place_of(to);
  if (exists(target)) return raft::fail(raft::ErrorCode::kIo, to, "File exists");
  if (!check_movable(source, target).ok()) return EnvFiles::link_or_copy(from, to);
  RETURN_IF_ERROR(raft::to_result(step(to), to));
  add_name(source, target);
  return {};
}

raft::Result<void> Disk::create_symlink(const std::string& target, const std::string& path) {
  return raft::to_result(create(place_of(path), std::string(kLinkMarker) + target), path);
}

}  // namespace sim
