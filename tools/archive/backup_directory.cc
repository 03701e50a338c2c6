#include "tools/archive/backup_directory.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <utility>

#include "libkv/snapshot/stream_reader.h"
#include "tools/common/error_exit.h"

namespace tools {
namespace {

constexpr std::string_view kPartSuffix = ".part";

std::optional<kv::SnapshotHeader> read_backup_header(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  kv::StreamReader reader({}, kv::FileChecksum::kAllowed);
  // Byte by byte, so that damage after the header is not seen.
  for (char byte = 0; !reader.header() && file.get(byte);) {
    if (!reader.push({&byte, 1})) break;
  }
  return reader.header();
}

void add_backup_file(Catalog& catalog, const std::filesystem::path& file) {
  const std::string path = file.string();
  if (file.extension() == kPartSuffix && parse_backup_name(file.stem().string()))
    catalog.unfinished[path] = file_state(path).written;
  const auto time = parse_backup_name(file.filename().string());
  if (!time) return;
  const auto header = read_backup_header(path);
  if (!header) {
    catalog.damage.push_back(path + ": cannot be read as a snapshot of kvd");
    return;
  }
  catalog.backups.push_back({.cluster = header->cluster_id,
                             .index = header->last.index.value(),
                             .revision = header->revision,
                             .time = *time,
                             .written = std::min(*time, file_state(path).written),
                             .path = path});
}

}  // namespace

BackupDirectory::BackupDirectory(const std::string& path) : root_(path) {
  while (root_.size() > 1 && root_.ends_with('/')) root_.pop_back();
  const std::filesystem::path given(root_);
  std::error_code ignored;
  if (given.filename() == "log" && !std::filesystem::is_directory(given / "log", ignored))
    root_ = given.has_parent_path() ? given.parent_path().string() : ".";
}

std::string BackupDirectory::archive() const {
  std::error_code ignored;
  return std::filesystem::is_directory(root_ + "/log", ignored) ? root_ + "/log" : root_;
}

Catalog BackupDirectory::read_backups() const {
  Catalog catalog;
  for (const std::string& directory : {root_, root_ + "/log"}) {
    std::error_code error;
    for (std::filesystem::directory_iterator file(directory, error), end; !error && file != end;
         file.increment(error))
      add_backup_file(catalog, file->path());
  }
  return catalog;
}

Outcome<Catalog> BackupDirectory::read() {
  TRY(check_readable(archive()));
  Catalog catalog = read_backups();
  TRY_ASSIGN(auto files, list_archive(archive()));
  catalog.confirmations = std::move(files.confirmations);
  std::map<std::string, ScannedSegment> before = std::exchange(scanned_, {});
  for (const StoredSegment& segment : files.segments) {
    ScannedSegment& scanned = before[segment.path];
    if (scanned.state != file_state(segment.path)) {
      TRY_ASSIGN(scanned, scan_segment(segment));
    }
    catalog.pieces.insert(catalog.pieces.end(), scanned.pieces.begin(), scanned.pieces.end());
    catalog.damage.insert(catalog.damage.end(), scanned.damage.begin(), scanned.damage.end());
    scanned_.insert(before.extract(segment.path));
  }
  return catalog;
}

}  // namespace tools
