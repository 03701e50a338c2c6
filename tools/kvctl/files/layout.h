// The names in a directory that stand for no key.
//
// kvctl export writes a directory as Kubernetes writes a ConfigMap. The files are in a hidden version, to
// which one link leads, and each name at the top leads through that link:
//
//   app.conf -> ..data/app.conf
//   ..data -> ..kvctl-Xa81kQ
//   ..kvctl-Xa81kQ/app.conf
#pragma once

#include <filesystem>
#include <string>
#include <string_view>

namespace tools::kvctl {

inline constexpr const char* kDataLink = "..data";

/// Whether a file or directory of this name is neither read by apply nor written by export.
inline bool is_reserved_name(std::string_view name) {
  return name.starts_with("..") || name == ".git" || name == "lost+found";
}

/// Returns what a symbolic link contains, or an empty string if `path` is none.
inline std::string link_target(const std::filesystem::path& path) {
  std::error_code ignored;
  return std::filesystem::read_symlink(path, ignored).string();
}

/// Whether `path` is a link like app.conf above. It dangles while the current version has no such file.
inline bool leads_through_data_link(const std::filesystem::path& path) {
  return link_target(path) == (kDataLink / path.filename()).string();
}

}  // namespace tools::kvctl
