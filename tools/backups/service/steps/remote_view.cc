#include "tools/backups/service/steps/remote_view.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "libkv/backup/remote_plan.h"

namespace tools {

using namespace kv::backup;

void append_files(Catalog& to, const Catalog& files) {
  to.backups.insert(to.backups.end(), files.backups.begin(), files.backups.end());
  to.pieces.insert(to.pieces.end(), files.pieces.begin(), files.pieces.end());
}

std::vector<std::string> paths_of(const Catalog& files) {
  std::vector<std::string> paths;
  std::ranges::transform(files.backups, std::back_inserter(paths), &Backup::path);
  std::ranges::transform(files.pieces, std::back_inserter(paths), &Piece::path);
  return paths;
}

void RemoteView::take_listing(Catalog listing) {
  others_ = listing;
  std::set<std::string> still_there;
  const auto is_own = [&](const auto& file) {
    return sent_.contains(file.path) && (still_there.insert(file.path), true);
  };
  std::erase_if(others_.backups, is_own);
  std::erase_if(others_.pieces, is_own);
  sent_ = std::move(still_there);
  stored_ = std::move(listing);
  const auto is_listed = [this](const auto& file) { return !sent_.insert(file.path).second; };
  std::erase_if(recent_.backups, is_listed);
  std::erase_if(recent_.pieces, is_listed);
  append_files(stored_, recent_);
  damaged_ = {};
}

bool RemoteView::add_sent(const Catalog& files) {
  append_files(stored_, files);
  append_files(recent_, files);
  for (std::string& path : paths_of(files)) sent_.insert(std::move(path));
  const auto overlap = [](const Piece& one, const Piece& other) {
    return history_of(one) == history_of(other) && one.first <= other.last.index &&
           other.first <= one.last.index;
  };
  return std::ranges::find_first_of(files.pieces, damaged_.pieces, overlap) != files.pieces.end();
}

void RemoteView::set_aside(const DamageNotes& damage) {
  append_files(damaged_, take_files(stored_, [&](const std::string& name) { return damage.has(name); }));
}

Catalog RemoteView::listed(std::uint64_t cluster) const {
  const std::vector<std::string> unlisted = paths_of(recent_);
  Catalog files = part_of(stored_, cluster);
  take_files(files, [&](const std::string& name) { return std::ranges::count(unlisted, name) != 0; });
  return files;
}

}  // namespace tools
