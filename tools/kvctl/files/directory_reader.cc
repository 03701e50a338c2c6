#include "tools/kvctl/files/directory_reader.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <map>
#include <vector>

#include "libraft/base/descriptor.h"
#include "libraft/base/durable_file.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/files/layout.h"

namespace tools::kvctl {
namespace {

namespace fs = std::filesystem;

/// Links to directories can multiply the names without end.
constexpr std::size_t kDirectoryEntriesMax = 1'000'000;

std::unexpected<Failure> unreadable(const fs::path& path, const std::string& reason) {
  return refuse(kExitNoInput, printable(path.string()) + ": " + reason);
}

struct FileListing {
  DirectoryOptions options;
  std::vector<fs::path> parents;  // real paths, from the root to the directory that is being listed
  std::map<std::string, std::string> files;  // real paths by key
  std::set<std::string> skipped;
  std::size_t entries = 0;

  /// `prefix` is what the keys of the directory's files begin with.
  Outcome<void> add_directory(const fs::path& directory, const std::string& prefix) {
    if (std::ranges::count(parents, directory) > 0)
      return unreadable(parents.front() / prefix, "is a link to a directory that contains it");
    parents.push_back(directory);
    std::error_code error;
    for (fs::directory_iterator at(directory, error), end; !error && at != end; at.increment(error)) {
      if (++entries > kDirectoryEntriesMax)
        return refuse(kExitLimit, "the directory has more than " + std::to_string(entries - 1) + " entries");
      const std::string name = at->path().filename().string();
      if (is_reserved_name(name) || (name.starts_with('.') && !options.hidden)) {
        skipped.insert(prefix + name);
      } else {
        TRY(add_entry(*at, prefix + name));
      }
    }
    if (error) return unreadable(directory, error.message());
    parents.pop_back();
    return {};
  }

  Outcome<void> add_entry(const fs::directory_entry& entry, const std::string& key) {
    std::error_code error;
    if (entry.is_symlink(error)) return add_link(entry.path(), key);
    if (entry.is_directory(error)) return add_directory(entry.path(), key + '/');
    if (entry.is_regular_file(error)) {
      files.emplace(key, entry.path().string());
    } else {
      skipped.insert(key);
    }
    if (error) return unreadable(entry.path(), error.message());
    return {};
  }

  Outcome<void> add_link(const fs::path& link, const std::string& key) {
    std::error_code error;
    const fs::path target = fs::canonical(link, error);
    if (error == std::errc::no_such_file_or_directory && leads_through_data_link(link) &&
        fs::exists(link.parent_path() / kDataLink, error))
      return {};
    if (target.empty()) return unreadable(link, "is a link that leads to no readable file");
    const auto leaves_files = [](const fs::path& part) { return part == ".." || part == ".git"; };
    if (!options.follow_links &&
        std::ranges::any_of(target.lexically_relative(parents.front()), leaves_files))
      return unreadable(link, "is a link out of the directory, or into .git; to read it, add --follow-links");
    const fs::directory_entry entry(target, error);
    return error ? unreadable(target, error.message()) : add_entry(entry, key);
  }
};

Outcome<std::string> read_source_file(const std::string& path) {
  const raft::Descriptor file(::open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  struct stat status{};
  if (!file || ::fstat(*file, &status) != 0) return refuse_errno(kExitNoInput, printable(path));
  const auto size = static_cast<std::size_t>(status.st_size);
  if (size > kApplyBytesMax)
    return refuse(kExitLimit, printable(path) + ": is larger than " + format_bytes(kApplyBytesMax));
  return outcome_of(raft::read_at(*file, 0, size, path));
}

}  // namespace

Outcome<SourceKeys> read_key_directory(const std::string& directory, DirectoryOptions options) {
  std::error_code error;
  const fs::path root = fs::canonical(directory, error);
  if (error) return unreadable(directory, error.message());
  const std::string version = link_target(root / kDataLink);
  FileListing listing{.options = options};
  TRY(listing.add_directory(root, ""));
  SourceKeys source{.is_empty = listing.files.empty(), .skipped = std::move(listing.skipped)};
  source.keys = [files = std::move(listing.files), root, version]() mutable -> Outcome<MaybeKey> {
    if (files.empty()) {
      if (link_target(root / kDataLink) == version) return std::nullopt;
      return refuse(kExitTemporary, printable(root.string()) + ": was updated while it was read; try again");
    }
    auto file = files.extract(files.begin());
    TRY_ASSIGN(std::string value, read_source_file(file.mapped()));
    return KeyState{.key = std::move(file.key()), .value = std::move(value)};
  };
  return source;
}

}  // namespace tools::kvctl
