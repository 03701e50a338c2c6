#include "tools/backups/service/steps/sender.h"

#include <string_view>
#include <utility>
#include <vector>

#include "libkv/backup/remote_plan.h"
#include "libraft/base/check.h"

namespace tools {

using namespace kv::backup;

Outcome<Catalog> Sender::send(Backup backup) const {
  // A damaged backup would let the intact ones on the remote expire.
  const Outcome<void> intact = folder.inspect(backup);
  if (!intact && intact.error().exit == kExitData) folder.note_damage(backup.path);
  if (!intact) return refuse(intact.error());
  backup.branch = branch;
  backup.key = recipients.id();
  TRY_ASSIGN(backup.path, remote->send_backup(backup.path, remote_stem(backup), recipients));
  return Catalog{.backups = {std::move(backup)}};
}

Outcome<Catalog> Sender::send(const IndexSet::Range& range, Form form) const {
  const std::vector<ClockFault> faults = clock_faults_of(local);
  // A piece ends where times become wrong or right, so that the names show that.
  const auto continues = [&](const raft::Entry& previous, const raft::Entry& next, std::uint64_t bytes) {
    return is_misdated(faults, time_of(next)) == is_misdated(faults, time_of(previous)) &&
           (form == Form::kWhole || bytes < kPieceBytesMax);
  };
  TRY_ASSIGN(const PackedPiece packed,
             host.archive(folder.archive(), own.cluster)->pack(range, continues, work));
  if (folder.current(own.cluster) != own)
    return refuse(kExitTemporary, folder.root() + ": a new history has begun");
  // Readers without the key rely on the name, which will claim these entries.
  RAFT_CHECK(range.first <= packed.last.index && packed.last.index <= range.second);
  if (form == Form::kWhole && packed.last.index != range.second) return Catalog();
  const Time time = time_of_piece(local, stored, packed.begin, packed.last);
  Piece piece{.cluster = own.cluster,
              .branch = branch,
              .first = range.first,
              .before = packed.before,
              .last = packed.last,
              .undated = undated_for(local, range.first),
              .time = time,
              .written = time,
              .key = recipients.id(),
              .bytes = packed.bytes};
  TRY_ASSIGN(piece.path, remote->send_piece(packed, remote_stem(piece), recipients));
  return Catalog{.pieces = {std::move(piece)}};
}

Outcome<void> Sender::send(const MarkerPlan& plan) const {
  const auto send_marker = [this](const std::string& stem, std::string_view text) {
    return remote->send_marker(text, stem, recipients);
  };
  if (plan.key) {
    TRY(send_marker(remote_stem(*plan.key), "The name of this file tells kvsnap test which key is in use."));
    host.warn_hourly(remote->place() +
                     ": the encryption has changed; until they expire, earlier files remain unencrypted or "
                     "readable with their old key" +
                     (recipients.encrypts() ? "" : ", and new files are NOT encrypted"));
  }
  for (const EndMarker& end : plan.ends)
    TRY(send_marker(remote_stem(end),
                    "The name of this file says that a restored cluster has replaced this one."));
  return {};
}

std::optional<Confirmed> Sender::confirmed() const {
  const auto period = newest_period(stored, {own.cluster, branch});
  std::optional<Confirmed> newest;
  for (const Confirmed& one : local.confirmations) {
    if (period && one.index <= period->last && local.is_past(one.time) &&
        (!newest || one.time > newest->time))
      newest = {.cluster = own.cluster, .branch = branch, .index = one.index, .time = one.time};
  }
  return newest;
}

}  // namespace tools
