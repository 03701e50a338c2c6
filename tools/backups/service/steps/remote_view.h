// What an uploader knows about its remote: the last listing, its own uploads, and the notes of damage.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "libkv/backup/catalog.h"
#include "tools/backups/notes.h"

namespace tools {

void append_files(kv::backup::Catalog& to, const kv::backup::Catalog& files);
std::vector<std::string> paths_of(const kv::backup::Catalog& files);

class RemoteView {
 public:
  /// Assumes until the first listing that the remote has this piece.
  void assume(const kv::backup::Piece& piece) { stored_.pieces = {piece}; }
  /// The listing that begins now may lack the files that are sent from now on.
  void begin_listing() { recent_ = {}; }
  void take_listing(kv::backup::Catalog listing);
  /// Returns whether the files have entries of a damaged piece.
  bool add_sent(const kv::backup::Catalog& files);
  /// Damaged files no longer count as stored, so they are sent again.
  void set_aside(const DamageNotes& damage);
  /// What was sent so far counts as the files of others.
  void forget_sender() {
    others_ = stored_;
    sent_.clear();
  }
  void set_time(kv::backup::Time now) { stored_.now = now; }
  /// The next listing shows the unfinished files again.
  void forget_unfinished() { stored_.unfinished.clear(); }

  [[nodiscard]] const kv::backup::Catalog& stored() const { return stored_; }
  /// The stored files of a cluster that a listing has shown.
  [[nodiscard]] kv::backup::Catalog listed(std::uint64_t cluster) const;
  [[nodiscard]] const kv::backup::Catalog& damaged() const { return damaged_; }
  /// The listed files that this uploader has not sent.
  [[nodiscard]] const kv::backup::Catalog& others() const { return others_; }

 private:
  kv::backup::Catalog stored_;
  kv::backup::Catalog damaged_;
  kv::backup::Catalog others_;
  kv::backup::Catalog recent_;  // sent since the newest listing began
  std::set<std::string> sent_;  // the paths in stored_ that this uploader has sent
};

}  // namespace tools
