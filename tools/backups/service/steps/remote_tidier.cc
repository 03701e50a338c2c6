#include "tools/backups/service/steps/remote_tidier.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "libkv/backup/remote_plan.h"
#include "libraft/base/check.h"

namespace tools {

using namespace kv::backup;

namespace {

/// The pieces of so many intervals become one.
constexpr int kRoundsPerMerge = 60;
constexpr std::chrono::hours kDeleteAgainAfter{1};
/// This note has a random number. Together with the member's ID, it identifies the owner of a KeepMarker.
constexpr const char* kOwnerNote = "/owner";

}  // namespace

std::optional<std::uint64_t> RemoteTidier::chosen_days() const {
  return job_.keep_days.value_or(0) < kUndecidedKeepDays ? job_.keep_days : std::nullopt;
}

bool RemoteTidier::identify_owner(const std::string& work) {
  // Nobody would replace the marker of an upload that does not come from the settings.
  if (job_.remote_id == 0 || job_.data_dir.empty()) return false;
  const auto identity = host_.member(job_.data_dir)->identity();
  if (!identity) return false;
  const auto note = host_.notes().read(work + kOwnerNote, 1);
  if (note) number_ = note->front();
  // A new member may have got the directory of the old one, but not its settings.
  owner_ = number_ ^ identity->member;
  // Without the note, the next process could not replace the marker.
  return note || host_.notes().write(work + kOwnerNote, {number_});
}

void RemoteTidier::follow_retention(const RemoteView& view, const std::string& work) {
  const bool may_record = identify_owner(work);
  const RetentionPlan earlier =
      std::exchange(retention_, plan_retention(view.stored().keep_markers, owner_, chosen_days()));
  const auto is_of_other = [this](const KeepMarker& one) { return one.owner != owner_; };
  since_ = std::ranges::any_of(view.stored().keep_markers, is_of_other) ? Time() : job_.since;
  // A marker would tell the other machines that the backups from before `since_` may expire.
  const auto is_spared = [this](const Backup& one) { return one.time < since_; };
  if (!may_record || std::ranges::any_of(view.stored().backups, is_spared)) retention_.missing.reset();
  if (retention_.longer.empty() || retention_.longer == earlier.longer) return;
  host_.inform(job_.remote + ": keeps backups for " + std::to_string(retention_.days.value_or(0)) +
               " days, because an uploader has asked for that with the file " + retention_.longer +
               "; to keep fewer, lower KEEP_DAYS on its machine or, if that is gone, delete the file");
}

void RemoteTidier::start(const Sender& sender, const RemoteView& view, MarkerPlan markers, Time cutoff) {
  std::ranges::copy(retention_.obsolete, std::back_inserter(markers.obsolete));
  // A file only replaces others when a listing has shown it.
  task_.start([this, sender, plan = std::move(markers), keep = retention_.missing,
               expiry = chosen_days() ? std::optional(cutoff) : std::nullopt, since = since_,
               listed = view.listed(sender.own.cluster),
               damaged = part_of(view.damaged(), sender.own.cluster)] {
    send_markers(sender, plan);
    delete_obsolete(sender, listed, damaged, plan.obsolete, expiry, since);
    if (keep) record(sender, *keep);  // a full remote may only have room for it now
    return merge(sender);
  });
}

void RemoteTidier::send_markers(const Sender& sender, MarkerPlan plan) {
  const std::pair own(History{sender.own.cluster, sender.branch}, sender.recipients.id());
  // An uploader announces its key once. Otherwise machines with different keys would take turns for ever.
  if (plan.key && plan.key->number > 1 && announced_ == own) plan.key.reset();
  if (const auto sent = sender.send(plan); sent) {
    announced_ = own;
  } else {
    host_.warn_rarely("marker", sent.error().text + "; it is tried again");
  }
}

void RemoteTidier::record(const Sender& sender, const KeepMarker& marker) {
  const auto sent = sender.remote->send_marker(
      "The name of this file says for how many days a machine wants the backups to be kept here.",
      remote_stem(marker), sender.recipients);
  if (!sent) host_.warn_rarely("marker", sent.error().text + "; it is tried again");
}

void RemoteTidier::start_deleting_damaged(const Sender& sender, const RemoteView& view) {
  const Catalog damaged{.pieces = part_of(view.damaged(), sender.own.cluster).pieces};
  Catalog files = part_of(view.stored(), sender.own.cluster);
  std::vector<std::string> names = replaced_files(damaged, files);
  append_files(files, damaged);
  task_.start([this, remote = sender.remote, all = std::move(files), replaced = std::move(names)] {
    delete_replaced(*remote, all, replaced);
    return false;
  });
}

void RemoteTidier::delete_obsolete(const Sender& sender, Catalog listed, const Catalog& damaged,
                                   std::vector<std::string> markers, std::optional<Time> cutoff, Time since) {
  // Damaged files without a replacement expire like incomplete ones.
  for (const Backup& one : damaged.backups) listed.unfinished.push_back({one.cluster, one.time, one.path});
  for (const Piece& one : damaged.pieces) listed.unfinished.push_back({one.cluster, one.written, one.path});
  std::vector<std::string> names =
      merged_files(part_of(listed, sender.own.cluster, sender.branch, sender.recipients.id()));
  if (cutoff) std::ranges::copy(expired_files(listed, *cutoff, since), std::back_inserter(names));
  std::ranges::move(markers, std::back_inserter(names));
  for (const std::string& name : replaced_files(damaged, listed)) {
    if (std::ranges::count(names, name) == 0) names.push_back(name);
  }
  RAFT_CHECK(keeps_newest_states(listed, names));
  append_files(listed, damaged);
  delete_replaced(*sender.remote, listed, names);
}

void RemoteTidier::delete_replaced(RemoteCopy& remote, const Catalog& listed,
                                   const std::vector<std::string>& names) {
  if (names.empty() || (deletion_refused_ && host_.now() <= *deletion_refused_ + kDeleteAgainAfter)) return;
  // The replacements may have been lost since the listing, so they are looked up again. A remote has no
  // transactions, so a loss during the deletion can only be repaired afterwards.
  const std::vector<std::string> replacements = replacements_of(listed, names);
  const auto are_replaced = [&] {
    const Outcome<bool> found = remote.has_all(replacements);
    if (!found) host_.warn_rarely("check", found.error().text + "; it is tried again");
    if (found && !*found) has_lost_files_ = true;
    return found.value_or(false);
  };
  if (!are_replaced()) return;
  // The first request shows whether the access key may delete files.
  auto deleted = remove_and_log(remote, {names.front()});
  if (deleted && are_replaced() && names.size() > 1) {
    deleted = remove_and_log(remote, {names.begin() + 1, names.end()});
    are_replaced();
  }
  deletion_refused_ = deleted ? std::nullopt : std::optional(host_.now());
  if (!deleted) {
    host_.warn_rarely("delete", std::to_string(names.size()) +
                                    " files are no longer needed, but cannot be deleted: " +
                                    deleted.error().text + "; uploads are not affected");
  }
}

/// A busy cluster replaces thousands of pieces a day, so those of one request share a line.
Outcome<void> RemoteTidier::remove_and_log(RemoteCopy& remote, const std::vector<std::string>& names) {
  TRY(remote.remove(names));
  std::vector<std::string> pieces;
  for (const std::string& name : names) {
    if (name.starts_with("log/")) {
      pieces.push_back(name);
    } else {
      host_.inform(remote.place() + ": deleted " + name);
    }
  }
  if (pieces.empty()) return {};
  host_.inform(
      remote.place() + ": deleted " + pieces.front() +
      (pieces.size() > 1 ? " and " + std::to_string(pieces.size() - 1) + " more files of the log" : ""));
  return {};
}

bool RemoteTidier::merge(const Sender& sender) {
  const auto span = static_cast<std::uint64_t>((kRoundsPerMerge * job_.interval).count());
  bool has_merged = false;
  for (const IndexSet::Range& range : ranges_to_merge(sender.local, sender.stored, span)) {
    const auto merged = sender.send(range, Sender::Form::kWhole);
    if (!merged) host_.warn_rarely("merge", merged.error().text + "; it is tried again");
    if (!merged) break;
    has_merged = has_merged || !merged->pieces.empty();
  }
  return has_merged;
}

}  // namespace tools
