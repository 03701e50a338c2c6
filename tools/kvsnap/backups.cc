#include "tools/kvsnap/backups.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <set>

#include "libkv/directory/data_directory.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/wall_clock.h"
#include "tools/archive/backup_directory.h"
#include "tools/common/escape.h"
#include "tools/kvsnap/open_input.h"
#include "tools/kvsnap/verify.h"

namespace tools::kvsnap {
namespace {

/// Returns the pieces that continue a backup, at least up to `time`, in order.
std::vector<Piece> pieces_after(const Catalog& catalog, const Backup& backup,
                                std::optional<std::uint64_t> time) {
  std::vector<Piece> pieces;
  std::ranges::copy_if(catalog.pieces, std::back_inserter(pieces), [&](const Piece& one) {
    return one.cluster == backup.cluster && one.last >= backup.index;
  });
  std::ranges::sort(pieces, {}, &Piece::first);
  const auto later = std::ranges::find_if(pieces, [&](const Piece& one) { return time && one.time > *time; });
  if (later != pieces.end()) pieces.erase(std::next(later), pieces.end());
  return pieces;
}

}  // namespace

Outcome<void> verify_backup_file(const std::string& path) {
  TRY_ASSIGN(const auto input, open_input(path));
  TRY(HistoryVerifier().verify(*input));
  return {};
}

bool names_backups(const std::string& location) {
  if (location.starts_with(kRemotePrefix)) return true;
  std::error_code ignored;
  if (!std::filesystem::is_directory(location, ignored) ||
      kv::DataDirectory(location).state() != kv::DataDirectory::State::kEmpty)
    return false;
  const BackupDirectory directory(location);
  const Catalog catalog = directory.read_backups();
  return !catalog.backups.empty() || !catalog.damage.empty() || !histories_in(directory.archive()).empty();
}

std::uint64_t expiry_cutoff(std::int64_t keep_days) {
  constexpr std::uint64_t kDay = std::chrono::milliseconds(std::chrono::days(1)).count();
  const std::uint64_t now = raft::wall_clock_now();
  const std::uint64_t days = static_cast<std::uint64_t>(keep_days) + 1;
  return days > now / kDay ? 0 : now - days * kDay;
}

Outcome<Backups> Backups::open(const std::string& location) {
  Backups backups;
  if (location.starts_with(kRemotePrefix)) {
    backups.remote_.emplace(location);
    TRY_ASSIGN(backups.catalog_, backups.remote_->list());
    return backups;
  }
  BackupDirectory directory(location);
  backups.archive_ = directory.archive();
  TRY_ASSIGN(backups.catalog_, directory.read());
  return backups;
}

Outcome<void> Backups::leave_out_damaged() {
  if (remote_) return {};
  std::set<std::uint64_t> clusters;
  for (const Backup& backup : catalog_.backups) clusters.insert(backup.cluster);
  Outcome<void> all;
  for (const std::uint64_t cluster : clusters) {
    while (const Backup* const newest = newest_backup(catalog_, cluster)) {
      const Outcome<void> verified = verify_backup_file(newest->path);
      if (verified) break;
      if (all) all = verified;
      catalog_.backups.erase(catalog_.backups.begin() + (newest - catalog_.backups.data()));
    }
  }
  return all;
}

Outcome<std::string> Backups::prepare(Target& target, std::optional<std::uint64_t> history,
                                      const std::string& identity, const std::string& work) const {
  for (const std::string& damage : catalog_.damage)
    std::fprintf(stderr, "kvsnap: warning: %s\n", damage.c_str());
  TRY_ASSIGN(
      const std::vector<Backup> candidates,
      choose_backups(catalog_, {.cluster = history, .time = target.time, .revision = target.revision}));
  for (const Backup& backup : candidates) {
    Outcome<std::string> file = fetch(backup, identity, work);
    if (!file && file.error().exit == kExitData && &backup != &candidates.back()) {
      std::fprintf(stderr, "kvsnap: warning: %s; an older backup is used\n", file.error().text.c_str());
      continue;
    }
    if (!file) return file;
    std::fprintf(stderr, "%s: restoring this backup of cluster %s\n", backup.path.c_str(),
                 id_text(backup.cluster).c_str());
    target.confirmations = catalog_.confirmations;
    target.backup_time = backup.time;
    if (remote_) {
      TRY(fetch_log(backup, target, identity, work));
    } else if (Archive::open(archive_, backup.cluster)) {
      target.archive = archive_;
    }
    return file;
  }
  return refuse(kExitSoftware, "no backup was chosen");
}

Outcome<std::string> Backups::fetch(const Backup& backup, const std::string& identity,
                                    const std::string& work) const {
  std::string file = remote_ ? work + "/" + backup_name(backup.time) : backup.path;
  if (remote_) {
    TRY(raft::create_directories_durably(work));
    TRY(remote_->download({backup.path}, work));
    TRY(unpack(work + "/" + backup.path, file, identity));
  }
  TRY(verify_backup_file(file));
  return file;
}

Outcome<void> Backups::fetch_log(const Backup& backup, Target& target, const std::string& identity,
                                 const std::string& work) const {
  const std::vector<Piece> pieces = pieces_after(catalog_, backup, target.time);
  if (pieces.empty()) return {};
  std::vector<std::string> names(pieces.size());
  std::ranges::transform(pieces, names.begin(), &Piece::path);
  TRY(remote_->download(names, work));
  target.archive = work + "/log";
  for (const Piece& piece : pieces) {
    const SegmentId id{.cluster = piece.cluster, .first = raft::Index(piece.first), .member = piece.last};
    const Outcome<void> unpacked =
        unpack(work + "/" + piece.path, target.archive + "/" + segment_name(id), identity);
    // The entries of a damaged piece are a gap, unless they are in another one or are not needed.
    if (!unpacked && unpacked.error().exit != kExitData) return unpacked;
    if (!unpacked) std::fprintf(stderr, "kvsnap: warning: %s\n", unpacked.error().text.c_str());
    target.confirmations.push_back({.cluster = piece.cluster, .index = piece.last, .time = piece.time});
  }
  const kv::Confirmation newest =
      *std::ranges::max_element(target.confirmations, {}, &kv::Confirmation::index);
  return outcome_of(kv::write_confirmation(confirmation_path(target.archive, backup.cluster, 0), newest));
}

}  // namespace tools::kvsnap
