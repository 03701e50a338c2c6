#include "tools/backups/service/steps/uploader.h"

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "libkv/backup/remote_plan.h"
#include "libkv/backup/retention.h"
#include "tools/backups/service/steps/remote_tidier.h"
#include "tools/backups/service/steps/upload_progress.h"
#include "tools/common/output/text.h"

namespace tools {

using namespace kv::backup;

namespace {

using namespace std::chrono_literals;

/// The remote is listed once in so many intervals.
constexpr int kRoundsPerListing = 8;
/// A long listing is repeated less often, because it has many requests.
constexpr int kPausePerListingTime = 5;
constexpr auto kListingPauseMax = 3min;
/// Progress is only noted while the last listing is younger than this.
constexpr auto kListingLifetime = 5min;
/// The first listing shows whether the cluster has gone back, so uploads wait for it, but only this long.
constexpr auto kFirstListingWait = 5s;
/// Another member may be this many rounds ahead. After that, its entries may be of another branch.
constexpr int kRoundsBehindMax = 2;
/// After a failed upload, all segments are verified again, but at most once in this time.
constexpr auto kExaminationPause = 5min;
/// While the service is stopping, a round begins at least this often.
constexpr auto kStoppingInterval = 1s;
/// This note has the cluster, its branch in the directory, and its branch on the remote.
constexpr const char* kBranchNote = "/branch";

/// Returns the archived entry `index`, or else the last one. It only reads an entry that the catalog lists,
/// because the search for another one reads all segments.
Mark entry_to_compare(raft::Index index, const Catalog& local, const MarkAt& mark_at) {
  const Mark end = last_mark(local.pieces);
  const bool is_inside = index < end.index && IndexSet(local.pieces).reach(index - 1) >= index;
  return is_inside ? mark_at(index).value_or(end) : end;
}

/// The caller only uploads the newest entries. Three tasks list the remote, upload backups and older
/// entries, and merge and delete files, so that none of this delays the rest. Thread: one.
class Uploader {
 public:
  using Instant = Runner::Instant;

  Uploader(BackupHost& host, const UploadJob& job);

  /// Makes the remote complete, and checks that in a new listing. Returns the number of new files.
  Outcome<std::uint64_t> run_once();
  /// Uploads the newest entries, and keeps the tasks busy until the next round. Their failures are
  /// printed.
  Outcome<void> run_round();
  /// When the remote will be an interval behind.
  [[nodiscard]] Instant next_round() const { return next_round_; }

 private:
  /// Forgets the branches if the note has changed: the directory was then replaced, and numbers them anew.
  void follow_branch_note();
  /// Reads the directory and the keys, and chooses the branches.
  Outcome<void> look();
  [[nodiscard]] Sender sender_for(std::uint64_t cluster) const;
  [[nodiscard]] Time cutoff_for(std::uint64_t cluster) const;
  void take_listing(Catalog listing);
  void set_damaged_aside();
  /// Sends the last entry again with a later time, if a restore would misjudge the silence of the cluster.
  Outcome<void> confirm_if_needed();
  /// Fails if a restore would refuse the remote, or choose another history.
  [[nodiscard]] Outcome<void> check_choice() const;
  [[nodiscard]] Outcome<void> check_damage_is_replaced() const;
  /// Returns its argument. If that shows damage, the next round verifies the unchanged segments too.
  Outcome<Catalog> look_into_failure(Outcome<Catalog> sent);
  void add_sent(const Catalog& files);
  Outcome<void> send_newest(const std::function<void()>& after_piece = [] {});
  [[nodiscard]] bool may_send_other(std::uint64_t cluster) const;
  /// Returns false if the remote lacks no backup and no older entry.
  bool start_older();
  Outcome<void> finish_older();
  [[nodiscard]] bool can_tidy() const { return listed_ && tidier_.is_idle(); }
  void delete_damaged_if_resent();
  void start_tidying();
  void keep_listing();
  void note_progress();

  BackupHost& host_;
  const UploadJob& job_;
  const std::unique_ptr<BackupFolder> folder_ = host_.folder(job_.directory);
  const std::string work_ = upload_directory(folder_->root(), job_.remote);
  std::shared_ptr<RemoteCopy> remote_ = host_.remote(job_.remote, folder_->root());
  Recipients recipients_;
  Catalog local_;
  std::optional<std::uint64_t> of_member_;     // its cluster, once that is known
  std::uint64_t cluster_ = 0;                  // of the member; 0 while the directory has none of its files
  std::map<History, std::uint64_t> branches_;  // on the remote, for the histories in the directory
  int rounds_behind_ = 0;                      // rounds for which the remote has been ahead
  std::optional<NoteFiles::Numbers> branch_note_;
  RemoteView view_;
  DamageNotes damage_;
  std::set<std::string> damaged_;  // backups that are not uploaded
  std::string sending_;            // the backup that is being uploaded
  std::uint64_t files_ = 0;
  std::optional<Instant> listed_;  // when the last successful listing began
  std::optional<Instant> listing_began_;
  Instant next_listing_;
  Instant next_round_;
  Instant next_examination_;
  Instant resumed_until_;  // an earlier process has sent files, so backups wait for a listing
  Outcome<void> last_listing_;
  bool sends_expired_ = false;
  bool needs_tidying_ = false;
  bool has_resent_ = false;  // a damaged piece was sent again, and has to be deleted
  Background<Outcome<Catalog>> listing_{host_};
  Background<Outcome<Catalog>> older_{host_};
  RemoteTidier tidier_{host_, job_};
};

Uploader::Uploader(BackupHost& host, const UploadJob& job) : host_(host), job_(job) {
  // Until the first listing shows what is there, new entries must not wait for all since the last backup.
  if (const auto note = host_.notes().read(work_ + kSentNote, 4)) {
    resumed_until_ = host_.now() + kListingLifetime;
    view_.assume({.cluster = (*note)[0],
                  .branch = (*note)[1],
                  .first = raft::Index(1),
                  .last = {.index = raft::Index((*note)[3])},
                  .key = KeyId((*note)[2])});
  }
}

Outcome<std::uint64_t> Uploader::run_once() {
  // Other machines may delete these files, but a single run does not go on replacing them.
  sends_expired_ = !tidier_.chosen_days();
  // The second listing shows whether the files have arrived, and what the merged ones replace.
  for (int round = 1; round <= 3; ++round) {
    const std::uint64_t before = files_;
    listing_began_ = host_.now();
    view_.begin_listing();
    TRY_ASSIGN(Catalog listing, remote_->list());
    take_listing(std::move(listing));
    if (round == 1) TRY(look());
    Outcome<void> sent = send_newest();
    while (sent && start_older()) sent = finish_older();
    if (!sent) {
      // If the remote is full, this makes room for the next run.
      start_tidying();
      tidier_.finish();
      return refuse(sent.error());
    }
    if (round == 1) TRY(confirm_if_needed());
    if (files_ > before && round == 3) break;
    if (files_ > before) continue;
    note_progress();
    start_tidying();
    const bool has_merged = tidier_.finish();
    if (!tidier_.take_loss() && (!has_merged || round == 3)) {
      for (const Outcome<void>& checked : {check_choice(), check_damage_is_replaced()}) {
        if (!checked) host_.warn(checked.error().text);
      }
      return files_;
    }
  }
  return refuse(kExitUnavailable, remote_->place() + ": does not list the files that were uploaded");
}

Outcome<void> Uploader::run_round() {
  keep_listing();
  next_round_ = host_.now() + job_.interval;
  if (!last_listing_ && last_listing_.error().exit == kExitNoInput) return last_listing_;  // no such bucket
  TRY(look());
  Outcome<void> sent = send_newest([this] { note_progress(); });  // under load, a round has several
  if (sent && needs_tidying_) sent = confirm_if_needed();         // after each listing
  note_progress();
  delete_damaged_if_resent();
  if (needs_tidying_ && can_tidy()) start_tidying();
  while ((older_.is_started() || start_older()) && older_.ends_by(next_round_)) {
    TRY(finish_older());
    delete_damaged_if_resent();
    note_progress();
    if (host_.now() >= next_round_) break;
  }
  TRY(sent);
  TRY(last_listing_);
  TRY(check_choice());
  return older_.is_started() ? Outcome<void>() : check_damage_is_replaced();
}

void Uploader::keep_listing() {
  if (!listing_.is_started() && (tidier_.take_loss() || host_.now() >= next_listing_)) {
    const bool waits = !listing_began_;
    listing_began_ = host_.now();
    view_.begin_listing();
    listing_.start([remote = remote_] { return remote->list(); });
    if (waits) static_cast<void>(listing_.ends_by(host_.now() + kFirstListingWait));
  }
  if (!listing_.has_ended()) return;
  Outcome<Catalog> listing = listing_.take();
  last_listing_ = listing ? Outcome<void>() : refuse(listing.error());
  if (!listing) return;
  const Runner::Duration took = host_.now() - *listing_began_;
  next_listing_ = *listing_began_ +
                  std::min<Runner::Duration>(std::max<Runner::Duration>(kRoundsPerListing * job_.interval,
                                                                        kPausePerListingTime * took),
                                             kListingPauseMax);
  const bool is_first = !listed_;
  const Sender before = sender_for(cluster_);
  take_listing(std::move(*listing));
  if (is_first) return;
  const Sender after = sender_for(cluster_);
  const Missing now = missing_files(after.local, after.stored, cutoff_for(cluster_));
  const Missing known = missing_files(after.local, before.stored, cutoff_for(cluster_));
  if (now.backups.size() > known.backups.size() || (now.newest && now.newest != known.newest) ||
      (now.older && now.older != known.older))
    host_.warn_rarely("lost",
                      remote_->place() + ": files have disappeared or are incomplete; they are sent again");
}

void Uploader::take_listing(Catalog listing) {
  view_.take_listing(std::move(listing));
  listed_ = listing_began_;
  needs_tidying_ = true;
  set_damaged_aside();
  damage_.keep_only(paths_of(view_.damaged()));
  tidier_.follow_retention(view_, work_);
}

void Uploader::set_damaged_aside() {
  const DamageNotes earlier = std::exchange(damage_, DamageNotes(work_, host_.notes()));
  // A stored file never changes, so its replacement needs another name.
  if (damage_.has_more_than(earlier)) remote_ = host_.remote(job_.remote, folder_->root());
  view_.set_aside(damage_);
}

Outcome<void> Uploader::confirm_if_needed() {
  const Sender sender = sender_for(cluster_);
  const auto confirmed = sender.confirmed();
  if (!confirmed || IndexSet(sender.local.pieces).reach(confirmed->index - 1) < confirmed->index ||
      !needs_confirmation(view_.stored(), history_of(*confirmed), *confirmed))
    return {};
  TRY_ASSIGN(const Catalog sent, sender.send(IndexSet::Range(confirmed->index, confirmed->index)));
  add_sent(sent);
  host_.warn(remote_->place() + ": has later files that cluster " + id_text(cluster_) +
             " has not uploaded, so a restore may need --history; see: kvsnap status " +
             shell_word(remote_->place()));
  return {};
}

Outcome<void> Uploader::check_choice() const {
  const auto own = std::ranges::find(branches_, cluster_, [](const auto& one) { return one.first.cluster; });
  if (own == branches_.end()) return {};
  const auto chosen = check_chosen(view_.stored(), {cluster_, own->second});
  return chosen ? Outcome<void>() : refuse(kExitData, remote_->place() + ": " + chosen.error().text());
}

Outcome<void> Uploader::check_damage_is_replaced() const {
  const Catalog damaged = part_of(view_.damaged(), cluster_);
  const std::vector<std::string> replaced = replaced_files(damaged, view_.stored());
  for (const std::string& name : paths_of(damaged)) {
    if (std::ranges::count(replaced, name) != 0) continue;
    return refuse(kExitData, remote_->place() + ": " + name + " is damaged, and " + folder_->root() +
                                 " cannot replace it; to end this error, delete it on the remote");
  }
  return {};
}

void Uploader::follow_branch_note() {
  const auto note = host_.notes().read(work_ + kBranchNote, 3);
  if (std::exchange(branch_note_, note) == note) return;
  branches_.clear();
  if (note) branches_[{(*note)[0], (*note)[1]}] = (*note)[2];
  if (listed_) view_.forget_sender();
}

Outcome<void> Uploader::look() {
  TRY_ASSIGN(recipients_, host_.read_keys(job_.recipients));
  TRY_ASSIGN(local_, folder_->read());
  for (const std::string& damage : local_.damage) folder_->note_damage(damage);
  view_.set_time(local_.now);
  set_damaged_aside();
  follow_branch_note();
  std::set<std::uint64_t> clusters;
  for (const Backup& one : local_.backups) clusters.insert(one.cluster);
  for (const Piece& one : local_.pieces) clusters.insert(one.cluster);
  if (!job_.data_dir.empty()) {
    // While the member is being restored, its last cluster still counts.
    if (const auto identity = host_.member(job_.data_dir)->identity()) of_member_ = identity->cluster;
  }
  cluster_ = of_member_ || job_.needs_member ? of_member_.value_or(0) : newest_history(local_).cluster;
  if (!clusters.contains(cluster_)) cluster_ = 0;
  std::map<History, std::uint64_t> chosen;
  for (const std::uint64_t cluster : clusters) {
    const History own = folder_->current(cluster);
    const Catalog local = part_of(local_, cluster, own.branch);
    if (local.backups.empty() && local.pieces.empty()) continue;
    std::optional<std::uint64_t> current;
    std::uint64_t lowest = own.branch;
    for (const auto& [history, branch] : branches_) {
      if (history == own) current = branch;
      if (history.cluster == cluster && history < own) lowest = std::max(lowest, branch + 1);
    }
    const auto archive = host_.archive(folder_->archive(), cluster);
    const auto mark_at = [&](raft::Index index) { return archive->mark_at(index); };
    // The directory may have lost the entries that were sent, and have got others in their place.
    const Mark sent = last_mark(part_of(view_.stored(), cluster, current.value_or(0)).pieces);
    if (listed_ && sent.hash &&
        has_gone_back({.last = sent}, std::nullopt, entry_to_compare(sent.index, local, mark_at)))
      view_.forget_sender();
    const BranchChoice choice = choose_branch(local, mark_at, part_of(view_.others(), cluster), current);
    // If the directory has begun a new branch, the remote gets a new one too.
    chosen[own] = std::max(choice.branch, lowest);
    if (current && chosen[own] != *current) {
      host_.warn(remote_->place() + ": has another history of cluster " + id_text(cluster) +
                 ", which was put back to an older copy of its data; this one is uploaded as " +
                 history_name({}, {cluster, chosen[own]}));
    }
    if (cluster != cluster_) continue;
    rounds_behind_ = choice.is_ahead ? std::min(rounds_behind_, kRoundsBehindMax) + 1 : 0;
    const std::vector<std::uint64_t> note = {cluster, own.branch, chosen[own]};
    if (branch_note_ != note) TRY(host_.notes().write(work_ + kBranchNote, note));
    branch_note_ = note;
  }
  for (const auto& [own, branch] : chosen) {
    std::erase_if(branches_, [&own](const auto& one) { return one.first.cluster == own.cluster; });
    branches_[own] = branch;
  }
  return {};
}

Sender Uploader::sender_for(std::uint64_t cluster) const {
  const auto found = std::ranges::find(branches_, cluster, [](const auto& one) { return one.first.cluster; });
  const auto [own, branch] = found == branches_.end() ? std::pair(History{cluster}, std::uint64_t{1})
                                                      : std::pair(found->first, found->second);
  Catalog local = part_of(local_, cluster, own.branch);
  std::erase_if(local.backups, [this](const Backup& one) { return damaged_.contains(one.path); });
  return {.host = host_,
          .remote = remote_,
          .recipients = recipients_,
          .folder = *folder_,
          .work = work_,
          .own = own,
          .branch = branch,
          .local = std::move(local),
          .stored = part_of(view_.stored(), cluster, branch, recipients_.id())};
}

Time Uploader::cutoff_for(std::uint64_t cluster) const {
  // Until the remote is listed, only what the newest state needs is sent.
  if (!listed_) return local_.now;
  const auto days = tidier_.kept_days();
  if (!days || sends_expired_) return Time();
  // A full remote gets no new files. The directory shows that this pause is no jump of the clock.
  Catalog files = part_of(view_.stored(), cluster);
  append_files(files, part_of(local_, cluster));
  return expiry_cutoff(files, *days);
}

Outcome<Catalog> Uploader::look_into_failure(Outcome<Catalog> sent) {
  if (!sent && sent.error().exit == kExitData && host_.now() >= next_examination_) {
    folder_->forget_segments();
    next_examination_ = host_.now() + kExaminationPause;
  }
  return sent;
}

void Uploader::add_sent(const Catalog& files) {
  has_resent_ |= view_.add_sent(files);
  ++files_;
}

Outcome<void> Uploader::send_newest(const std::function<void()>& after_piece) {
  for (;;) {
    const Sender sender = sender_for(cluster_);
    const auto range = missing_files(sender.local, sender.stored, Time()).newest;
    if (!range) return {};
    TRY_ASSIGN(const Catalog sent, look_into_failure(sender.send(*range)));
    add_sent(sent);
    const Piece& piece = sent.pieces.front();
    // A piece that replaces a lost one is not the newest.
    const raft::Index last = IndexSet(sender.stored.pieces).reach(piece.last.index);
    TRY(host_.notes().write(work_ + kSentNote,
                            {piece.cluster, piece.branch, piece.key.value(), last.value()}));
    after_piece();
  }
}

/// The directory may be shared with clusters whose data must not reach this remote, or not with this key. But
/// it can also have the last writes of the cluster from which this one was restored. No file names that
/// cluster, so two things must hold: this one has succeeded it, and the remote has its files already. The
/// first alone would also be true of a stranger that was quiet when this cluster was restored. An upload
/// without a member is meant for the whole directory.
bool Uploader::may_send_other(std::uint64_t cluster) const {
  if (job_.data_dir.empty()) return true;
  const Catalog stored = part_of(view_.stored(), cluster);
  if (stored.backups.empty() && stored.pieces.empty()) return false;
  Catalog both = local_;
  std::erase_if(both.backups,
                [&](const Backup& one) { return one.cluster != cluster && one.cluster != cluster_; });
  return std::ranges::count(succeeded_histories(both), folder_->current(cluster), history_of<EndMarker>) != 0;
}

bool Uploader::start_older() {
  if (!listed_ && listing_.is_started() && host_.now() < resumed_until_) return false;
  std::vector<std::uint64_t> clusters = {cluster_};
  for (const auto& [own, branch] : branches_) {
    if (own.cluster != cluster_ && listed_) clusters.push_back(own.cluster);
  }
  for (const std::uint64_t cluster : clusters) {
    Sender sender = sender_for(cluster);
    Missing missing = missing_files(sender.local, sender.stored, cutoff_for(cluster));
    if (cluster != cluster_ && missing.newest) missing.older = missing.newest;
    if (missing.backups.empty() && !missing.older) continue;
    if (cluster != cluster_ && !may_send_other(cluster)) continue;
    sending_ = missing.backups.empty() ? "" : missing.backups.front().path;
    older_.start([from = std::move(sender), next = std::move(missing)] {
      return next.backups.empty() ? from.send(*next.older) : from.send(next.backups.front());
    });
    return true;
  }
  return false;
}

Outcome<void> Uploader::finish_older() {
  const Outcome<Catalog> sent = look_into_failure(older_.take());
  if (!sent && sent.error().exit == kExitData) damaged_.insert(sending_);
  if (!sent) return refuse(sent.error());
  add_sent(*sent);
  // The next listing lets an end marker follow, and damaged files go.
  if (!sent->backups.empty()) next_listing_ = std::min(next_listing_, host_.now() + job_.interval);
  return {};
}

void Uploader::delete_damaged_if_resent() {
  if (can_tidy() && std::exchange(has_resent_, false))
    tidier_.start_deleting_damaged(sender_for(cluster_), view_);
}

void Uploader::start_tidying() {
  needs_tidying_ = false;
  if (older_.is_started()) view_.forget_unfinished();  // one of them may be that upload
  const Sender sender = sender_for(cluster_);
  MarkerPlan markers = plan_markers(view_.stored(), {cluster_, sender.branch}, recipients_.id());
  for (EndMarker end : succeeded_histories(local_)) {
    const auto branch = branches_.find(history_of(end));
    if (branch == branches_.end()) continue;
    end.branch = branch->second;
    if (lacks_end_marker(view_.stored(), end)) markers.ends.push_back(end);
  }
  tidier_.start(sender, view_, std::move(markers), listed_ ? cutoff_for(cluster_) : Time());
}

/// Tells the archiver and kvsnap status up to when the remote is complete, also if nothing had to be sent.
void Uploader::note_progress() {
  if (!listed_ || !last_listing_ || host_.now() > *listed_ + kListingLifetime ||
      rounds_behind_ > kRoundsBehindMax)
    return;
  Sender sender = sender_for(cluster_);
  if (folder_->current(cluster_) != sender.own) return;
  if (leave_out_cold(sender.stored) > 0)
    host_.warn_hourly(remote_->place() + ": has files in cold storage such as Glacier, which do not count");
  Outcome<void> noted;
  if (const auto confirmed = sender.confirmed()) {
    sender.stored.confirmations.push_back(*confirmed);
    if (job_.remote_id != 0) noted = note_confirmed(work_, *confirmed, host_.notes());
  }
  const std::uint64_t until =
      check_choice()
          ? newest_period(sender.stored, {cluster_, sender.branch}).value_or(Period()).until.value()
          : 0;
  if (noted) noted = note_uploaded(host_, work_, sender.own, until, job_.remote_id);
  if (!noted) host_.warn_rarely("note", noted.error().text);
  // The archive lags behind the cluster, and that time is at risk too.
  const std::uint64_t now = host_.wall_time();
  const std::chrono::milliseconds age(now - std::min(now, until));
  if (age < kRoundsPerListing * job_.interval)  // otherwise the archiver is not running
    next_round_ = std::min(next_round_, host_.now() + job_.interval - age);
}

Outcome<void> prepare_upload(BackupHost& host, const UploadJob& job, UploadTurn& turn) {
  turn.remove_leftovers();
  TRY(check_encryption_is_chosen(job));
  TRY_ASSIGN(const Recipients recipients, host.read_keys(job.recipients));
  return host.try_keys(recipients);
}

}  // namespace

UploadJob upload_job(const BackupSettings& settings, std::optional<std::uint64_t> keep_days) {
  return {.data_dir = settings.data_dir,
          .directory = settings.backup_dir,
          .remote = settings.remote,
          .recipients = settings.encrypt_to,
          .keep_days = keep_days,
          .interval = settings.upload_interval,
          .remote_id = remote_id(settings)};
}

Outcome<void> check_encryption_is_chosen(const UploadJob& job) {
  if (!job.recipients.empty()) return {};
  return refuse_recipients(
      " is not set, so nothing is uploaded; set it to a public key of age, or to none "
      "for a copy that is not encrypted");
}

Outcome<std::uint64_t> upload_once(BackupHost& host, const UploadJob& job) {
  const std::string work = upload_directory(host.folder(job.directory)->root(), job.remote);
  const auto turn = host.upload_turn(work);
  TRY_ASSIGN(const bool is_alone, turn->take());
  if (!is_alone) return refuse(kExitTemporary, work + ": another process is uploading to this remote");
  TRY(prepare_upload(host, job, *turn));
  return Uploader(host, job).run_once();
}

Outcome<void> keep_uploading(BackupHost& host, const UploadJob& job, const Supervision& supervision) {
  TRY(supervision.may_run());
  const std::string work = upload_directory(host.folder(job.directory)->root(), job.remote);
  const auto turn = host.upload_turn(work);
  std::unique_ptr<Uploader> uploader;
  for (;;) {
    auto next = host.now() + job.interval / 2;
    const Outcome<bool> has_turn = turn->take();
    Outcome<void> round = has_turn ? Outcome<void>() : refuse(has_turn.error());
    if (has_turn.value_or(false)) {
      // The note makes even an unconfigured remote count as incomplete, in case this process fails.
      if (host.notes().state(work + kUploadNoteFile) == FileState())
        round = note_uploaded(host, work, {}, 0, 0);
      if (!uploader) {
        TRY(prepare_upload(host, job, *turn));
        uploader = std::make_unique<Uploader>(host, job);
      }
      if (round) round = uploader->run_round();
      next = std::max(next, uploader->next_round());
    }
    if (!uploader && !round) return round;
    supervision.finished_round(round);
    do {
      host.sleep_until(std::min<Runner::Instant>(next, host.now() + kStoppingInterval));
    } while (host.now() < next && !supervision.is_stopping());
    TRY(supervision.may_run());
  }
}

}  // namespace tools
