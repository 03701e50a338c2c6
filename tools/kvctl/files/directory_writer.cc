#include "tools/kvctl/files/directory_writer.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <cerrno>
#include <climits>
#include <cstdlib>
#include <fstream>

#include "libraft/base/durable_file.h"
#include "tools/common/files/atomic_file.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/files/layout.h"

namespace tools::kvctl {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kVersionPrefix = "..kvctl-";
constexpr const char* kNextLink = "..kvctl-next";
/// The file in a version that has the paths of all its files and directories, each followed by a NUL.
constexpr const char* kNamesFile = "..names";
/// Leaves room in PATH_MAX for the directory, and bounds the depth.
constexpr std::size_t kFilePathBytesMax = 1024;
/// Beyond this number of files, one sync of the whole file system is faster than one for each.
constexpr std::size_t kSingleSyncsMax = 256;
/// So many files are written before the first of them is synced, so that they share the work of the disk.
constexpr std::size_t kOpenEntriesMax = 64;
constexpr int kOpenDirectory = O_RDONLY | O_DIRECTORY | O_CLOEXEC;

/// Also removes directories whose mode forbids that. What stays is left to the next writer.
void remove_version(const fs::path& path) {
  std::error_code error;
  fs::remove_all(path, error);
  if (error != std::errc::permission_denied) return;
  std::error_code ignored;
  fs::permissions(path, fs::perms::owner_all, ignored);
  for (fs::recursive_directory_iterator at(path, error), end; !error && at != end; at.increment(error)) {
    if (fs::is_directory(at->symlink_status(ignored))) fs::permissions(*at, fs::perms::owner_all, ignored);
  }
  fs::remove_all(path, ignored);
}

}  // namespace

DirectoryWriter::~DirectoryWriter() {
  if (is_ours_) remove_unused();
  if (is_ours_ && is_new_) ::rmdir(root_.c_str());  // fails unless it has stayed empty
}

std::unexpected<Failure> DirectoryWriter::failed(const std::string& name) const {
  const int error = errno;
  return refuse(kExitIo, printable((root_ / name).string()) + ": " + std::generic_category().message(error));
}

Outcome<void> DirectoryWriter::open() {
  is_new_ = ::mkdir(root_.c_str(), S_IRWXU) == 0;
  if (is_new_ || errno == EEXIST) root_fd_.reset(::open(root_.c_str(), kOpenDirectory));
  if (!root_fd_) return refuse_errno(kExitCantCreate, root_.string());
  if (::flock(*root_fd_, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    return refuse(kExitTemporary, root_.string() + ": another process is writing it");
  TRY(check_has_no_other_files());
  is_ours_ = true;
  remove_unused();
  std::string path = (root_ / kVersionPrefix).string() + "XXXXXX";
  if (::mkdtemp(path.data()) == nullptr) return refuse_errno(kExitCantCreate, root_.string());
  version_ = fs::path(path).filename().string();
  version_fd_.reset(::openat(*root_fd_, version_.c_str(), kOpenDirectory | O_NOFOLLOW));
  if (!version_fd_) return failed(version_);
  return {};
}

Outcome<void> DirectoryWriter::check_has_no_other_files() const {
  const auto other = [this](const std::string& name) {
    return refuse(kExitCantCreate, root_.string() + ": has " + quote(name) +
                                       ", which kvctl export has not written; move it away, or export into "
                                       "a new directory");
  };
  const std::string current = link_target(root_ / kDataLink);
  const bool has_version = current.starts_with(kVersionPrefix) && !current.contains('/');
  TRY_ASSIGN(const raft::Paths entries, raft::list_directory(root_.string()));
  for (const fs::path& entry : entries) {
    const std::string name = entry.filename().string();
    if (name == kDataLink
            ? !has_version
            : !name.starts_with(kVersionPrefix) && name != "lost+found" && !leads_through_data_link(entry))
      return other(name);
  }
  const fs::path version = root_ / current;
  std::error_code error;
  if (!has_version || !fs::exists(version, error)) return {};
  std::set<std::string> names = {kNamesFile};
  std::ifstream list(version / kNamesFile, std::ios::binary);
  if (!list) return refuse_errno(kExitCantCreate, (version / kNamesFile).string());
  for (std::string name; std::getline(list, name, '\0');) names.insert(name);
  for (fs::recursive_directory_iterator at(version, error), end; !error && at != end; at.increment(error)) {
    const std::string name = at->path().string().substr(version.native().size() + 1);
    if (!names.contains(name)) return other(name);
  }
  if (error) return refuse(kExitCantCreate, version.string() + ": " + error.message());
  return {};
}

void DirectoryWriter::remove_unused() const {
  const std::string current = link_target(root_ / kDataLink);
  const auto entries = raft::list_directory(root_.string());
  // A version is removed only when no crash can bring back the link to it.
  if (!entries || ::fsync(*root_fd_) != 0) return;
  for (const fs::path& entry : *entries) {
    const std::string name = entry.filename().string();
    if (name.starts_with(kVersionPrefix) && name != current) remove_version(entry);
    if (leads_through_data_link(entry) && ::access(entry.c_str(), F_OK) != 0 && errno == ENOENT)
      ::unlink(entry.c_str());
  }
}

std::string_view DirectoryWriter::why_no_file(const std::string& name) const {
  if (name.contains('\0')) return "the name has a NUL";
  if (name.size() > kFilePathBytesMax) return "the path is longer than 1024 bytes";
  for (std::size_t begin = 0, end = 0; begin <= name.size(); begin = end + 1) {
    end = std::min(name.find('/', begin), name.size());
    const std::string_view part = std::string_view(name).substr(begin, end - begin);
    if (part.empty() || part == ".") return "a part of the path is empty, or is a dot";
    if (is_reserved_name(part)) return "a part of the path begins with two dots, or is .git or lost+found";
    if (part.size() > NAME_MAX) return "a part of the path is longer than 255 bytes";
    if (files_.contains(std::string_view(name).substr(0, end))) return "its directory is a key too";
  }
  return "";
}

Outcome<void> DirectoryWriter::add(const std::string& name, std::string_view content) {
  for (std::size_t end = name.find('/'); end != std::string::npos; end = name.find('/', end + 1)) {
    const auto [directory, is_first] = directories_.insert(name.substr(0, end));
    if (is_first && ::mkdirat(*version_fd_, directory->c_str(), S_IRWXU) != 0) return failed(*directory);
  }
  files_.insert(name);
  return write_file(name, content);
}

Outcome<void> DirectoryWriter::write_file(const std::string& name, std::string_view content) {
  const int file = open_entry(name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC);
  if (file < 0 || !raft::write_all(file, content)) return failed(name);
  return seal(file, name);
}

int DirectoryWriter::open_entry(const std::string& name, int flags) {
  OpenEntry& entry = open_.emplace_back();
  entry.name = name;
  entry.file.reset(::openat(*version_fd_, name.c_str(), flags, S_IRUSR | S_IWUSR));
  return *entry.file;
}

Outcome<void> DirectoryWriter::seal(int file, const std::string& name) {
  // What root adds belongs to the owner of the directory, who could not read a private file otherwise.
  if (struct stat owner{}; ::geteuid() == 0 && ::fstat(*root_fd_, &owner) == 0 && owner.st_uid != 0 &&
                           ::fchown(file, owner.st_uid, owner.st_gid) != 0)
    return failed(name);
  TRY(copy_access(root_.string() + '/' + kDataLink + '/' + name, file));
  ++sealed_;
  return open_.size() < kOpenEntriesMax ? Outcome<void>() : close_entries();
}

Outcome<void> DirectoryWriter::close_entries() {
  const bool syncs = sealed_ <= kSingleSyncsMax;  // or else finish() syncs the file system
  // This only starts the writes. fsync() reports their errors.
  for (const OpenEntry& entry : open_) {
    if (syncs) ::sync_file_range(*entry.file, 0, 0, SYNC_FILE_RANGE_WRITE);
  }
  for (OpenEntry& entry : open_) {
    if ((syncs && ::fsync(*entry.file) != 0) || !entry.file.close()) return failed(entry.name);
  }
  open_.clear();
  return {};
}

Outcome<void> DirectoryWriter::finish() {
  std::string names;
  const auto publish = [&](const std::string& name) {
    names += name + '\0';
    const fs::path target = fs::path(kDataLink) / name;
    return name.contains('/') || ::symlinkat(target.c_str(), *root_fd_, name.c_str()) == 0 ||
           (errno == EEXIST && leads_through_data_link(root_ / name));
  };
  for (const std::string& name : files_) {
    if (!publish(name)) return failed(name);
  }
  // From the inside out, because a directory may get an owner or a mode that keeps this process out.
  for (auto name = directories_.rbegin(); name != directories_.rend(); ++name) {
    const int directory = open_entry(*name, kOpenDirectory);
    if (directory < 0 || !publish(*name)) return failed(*name);
    TRY(seal(directory, *name));
  }
  TRY(write_file(kNamesFile, names));
  // It stands for the directory itself, whose mode decides who gets this far.
  const int version = open_entry(".", kOpenDirectory);
  if (version < 0 || ::fchmod(version, S_IRWXU | S_IRGRP | S_IXGRP | S_IROTH | S_IXOTH) != 0)
    return failed(version_);
  TRY(seal(version, "."));
  TRY(close_entries());
  if ((sealed_ > kSingleSyncsMax ? ::syncfs(*root_fd_) : ::fsync(*root_fd_)) != 0 ||
      ::symlinkat(version_.c_str(), *root_fd_, kNextLink) != 0 ||
      ::renameat(*root_fd_, kNextLink, *root_fd_, kDataLink) != 0 || ::fsync(*root_fd_) != 0)
    return failed(kDataLink);
  return is_new_ ? outcome_of(raft::sync_path((root_ / "..").string())) : Outcome<void>();
}

}  // namespace tools::kvctl
