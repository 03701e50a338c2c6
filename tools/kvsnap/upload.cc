// The uploader: carries out the plan for a remote (libkv/backup/remote_plan.h).
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <fstream>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <thread>

#include "libkv/backup/markers.h"
#include "libkv/backup/remote_plan.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/wall_clock.h"
#include "tools/backups/backups.h"
#include "tools/backups/external.h"
#include "tools/backups/notes.h"
#include "tools/backups/service/file_lock.h"
#include "tools/backups/service/sent_checksums.h"
#include "tools/backups/service/upload_progress.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/files/scratch_directory.h"
#include "tools/common/output/text.h"
#include "tools/kvsnap/commands.h"
#include "tools/kvsnap/steps.h"

namespace tools::kvsnap {

using namespace kv::backup;

namespace {

using namespace std::chrono_literals;

/// In units of --interval: how often the remote is listed, and how many pieces become one.
constexpr int kRoundsPerListing = 8;
constexpr int kRoundsPerMerge = 60;
/// A long listing is repeated less often, because it has many requests.
constexpr int kPausePerListingTime = 5;
constexpr auto kListingPauseMax = 3min;
/// Progress is only noted while the last listing is younger than this.
constexpr auto kListingLifetime = 5min;
/// The first listing shows whether the cluster has gone back, so uploads wait for it, but only this long.
constexpr auto kFirstListingWait = 5s;
/// Another member may be this many rounds ahead. After that, its entries may be of another branch.
constexpr int kRoundsBehindMax = 2;
constexpr auto kDeleteAgainAfter = 1h;
/// In the work directory: the cluster, its branch in the directory, and that on the remote.
constexpr const char* kBranchNote = "/branch";
/// The cluster, the branch, the key and the last entry of the newest piece that was sent.
constexpr const char* kSentNote = "/sent";

struct UploadSettings : UploadJob {
  std::string work;  ///< a directory for files that are about to be uploaded
};

/// Sends the files of one history. Each thread has a copy.
struct Sender {
  Remote remote;
  Recipients recipients;
  BackupDirectory directory;
  std::string work;
  History own;
  std::uint64_t branch = 1;  ///< on the remote
  Catalog local;             ///< as remote_plan.h defines it, like the next one
  Catalog stored;

  /// A piece can end before its range does, or must have all of it, or gets a name that fead8ac reads.
  enum class Form : std::uint8_t { kLimited, kWhole, kShortName };

  /// Both return a catalog with the new file.
  [[nodiscard]] Outcome<Catalog> send(Backup backup) const;
  [[nodiscard]] Outcome<Catalog> send(const IndexSet::Range& range, Form form = Form::kLimited) const;
  [[nodiscard]] Outcome<void> send(const MarkerPlan& plan) const;
  /// Returns the newest confirmation whose entries can be restored from the remote, with its branch there.
  [[nodiscard]] std::optional<Confirmed> confirmed() const;
};

/// The calling thread only uploads the newest entries. Three others list the remote, upload backups and older
/// entries, and merge and delete files, so that none of this delays the rest. Thread: one.
class Uploader {
 public:
  Uploader(const std::string& directory, Remote remote, UploadSettings settings);

  /// Makes the remote complete, and checks that in a new listing. Returns the number of new files.
  Outcome<std::uint64_t> run_once();
  /// Uploads the newest entries, and keeps the other threads busy until the next round. Their failures are
  /// printed.
  Outcome<void> run_round();
  /// When the remote will be an interval behind.
  [[nodiscard]] std::chrono::steady_clock::time_point next_round() const { return next_round_; }

 private:
  using Clock = std::chrono::steady_clock;

  /// Reads the directory and the keys, and chooses the branches.
  Outcome<void> look();
  [[nodiscard]] Sender sender_for(std::uint64_t cluster) const;
  [[nodiscard]] std::uint64_t cutoff_for(std::uint64_t cluster) const;
  void take_listing(Catalog listing);
  /// Moves the files with noted damage out of stored_, so that they are sent again.
  void set_damaged_aside();
  /// Sends the last entry again with a later time, if a restore would misjudge the silence of the cluster.
  Outcome<void> confirm_if_needed();
  /// Fails if a restore would refuse the remote, or choose another history.
  [[nodiscard]] Outcome<void> check_choice() const;
  [[nodiscard]] Outcome<void> check_damage_is_replaced() const;
  void add_sent(const Catalog& files);
  Outcome<void> send_newest(const std::function<void()>& after_piece = [] {});
  /// Returns false if the remote lacks no backup and no older entry.
  bool start_older();
  Outcome<void> finish_older();
  [[nodiscard]] bool can_tidy() const;
  void start_tidying();
  /// Does not wait for a listing: until a damaged piece is gone, other uploaders may delete its replacement
  /// as a duplicate.
  void start_deleting_damaged();
  /// On the thread of tidying_.
  void delete_replaced(const Catalog& listed, const std::vector<std::string>& names);
  void keep_listing();
  void note_progress();

  BackupDirectory directory_;
  Remote remote_;
  const UploadSettings settings_;
  Recipients recipients_;
  Catalog local_;
  std::uint64_t cluster_ = 0;                  // of the newest history in the directory
  std::map<History, std::uint64_t> branches_;  // on the remote, for the histories in the directory
  int rounds_behind_ = 0;                      // for which the remote has had later entries
  Catalog stored_;                             // the last listing, and what was sent since it began
  Catalog broken_;                             // the damaged files of that listing
  DamageNotes damage_;
  Catalog others_;                 // in that listing, and not sent by this process
  Catalog recent_;                 // sent since the newest listing began
  std::set<std::string> sent_;     // the paths in stored_ that this process has sent
  std::set<std::string> damaged_;  // backups that are not uploaded
  std::string sending_;            // the backup that is being uploaded
  std::uint64_t files_ = 0;
  std::optional<Clock::time_point> listed_;  // when the last successful listing began
  std::optional<Clock::time_point> listing_began_;
  Clock::time_point next_listing_;
  Clock::time_point next_round_;
  Clock::time_point resumed_until_;  // an earlier process has sent files, so backups wait for a listing
  Outcome<void> last_listing_;
  bool needs_tidying_ = false;
  bool has_resent_ = false;                   // entries of a damaged piece, which is still to be deleted
  std::atomic<bool> has_lost_files_ = false;  // since the last listing began
  std::optional<Clock::time_point> deletion_refused_;  // only used by the thread of tidying_
  // Last, because their threads use the other fields.
  std::future<Outcome<Catalog>> listing_;
  std::future<Outcome<Catalog>> older_;
  std::future<bool> tidying_;  // whether pieces were merged
};

template <class T>
bool is_ready(const std::future<T>& future) {
  return future.valid() && future.wait_for(0s) == std::future_status::ready;
}

void append(Catalog& to, const Catalog& files) {
  to.backups.insert(to.backups.end(), files.backups.begin(), files.backups.end());
  to.pieces.insert(to.pieces.end(), files.pieces.begin(), files.pieces.end());
}

std::vector<std::string> paths_of(const Catalog& files) {
  std::vector<std::string> paths;
  std::ranges::transform(files.backups, std::back_inserter(paths), &Backup::path);
  std::ranges::transform(files.pieces, std::back_inserter(paths), &Piece::path);
  return paths;
}

/// Writes a segment with the entries of `range`. It ends where times become wrong or right, so that the names
/// of the pieces show that, and after `bytes_max`. Returns its last entry.
Outcome<Mark> write_piece(const Archive& archive, const SegmentId& id, const IndexSet::Range& range,
                          const std::vector<ClockFault>& faults, std::uint64_t bytes_max,
                          std::ofstream& file) {
  std::vector<raft::Entry> run;
  std::size_t run_bytes = 0;
  std::uint64_t bytes = 0;
  const auto read = archive.read(raft::Index(range.first - 1), [&](const raft::Entry& entry) {
    if (!run.empty() && is_misdated(faults, entry.time) != is_misdated(faults, run.back().time)) return false;
    const std::size_t size = entry.bytes().size() + kEntryHeadBytes;
    if (!run.empty() && run_bytes + size > kRunBytes) {
      file << encode_run(id, std::exchange(run, {}));
      run_bytes = 0;
    }
    run.push_back(entry);
    run_bytes += size;
    bytes += size;
    return entry.index.value() < range.second && bytes < bytes_max;
  });
  if (!read) return refuse(read.error());
  if (run.empty())
    return refuse(kExitData, "entry " + std::to_string(range.first) + " cannot be read from the archive");
  file << encode_run(id, run);
  return mark_of(run.back());
}

/// Prints a warning, but one about the same topic at most once a minute. Thread: any.
void warn_rarely(const std::string& topic, const std::string& text) {
  static std::mutex mutex;
  static std::map<std::string, std::chrono::steady_clock::time_point> next;
  const std::lock_guard lock(mutex);
  const auto now = std::chrono::steady_clock::now();
  if (now < next[topic]) return;
  next[topic] = now + 1min;
  print_warning(text);
}

Outcome<Catalog> Sender::send(Backup backup) const {
  // A damaged backup would let the intact ones on the remote expire.
  TRY(inspect_backup(directory, backup));
  backup.branch = branch;
  backup.key = recipients.id();
  ScratchDirectory scratch;
  TRY(scratch.create_in(work, "backup"));
  TRY_ASSIGN(backup.path,
             remote.upload(backup.path, remote_stem(backup), recipients, scratch.path() + "/backup.age",
                           std::bind_front(SentChecksums::add, work)));
  return Catalog{.backups = {std::move(backup)}};
}

Outcome<Catalog> Sender::send(const IndexSet::Range& range, Form form) const {
  const bool is_whole = form == Form::kWhole;
  TRY_ASSIGN(const auto archive, Archive::open(directory.archive(), own.cluster));
  Piece piece{.cluster = own.cluster, .branch = branch, .first = range.first, .key = recipients.id()};
  piece.before = archive.mark_at(raft::Index(range.first - 1)).value_or(Mark()).hash;
  ScratchDirectory scratch;
  TRY(scratch.create_in(work, "piece"));
  const std::string path = scratch.path() + "/piece";
  SegmentId id{.cluster = own.cluster, .first = raft::Index(range.first)};
  std::ofstream file(path, std::ios::binary);
  file << encode_segment_header(id);
  const std::uint64_t bytes_max = is_whole ? std::numeric_limits<std::uint64_t>::max() : kPieceBytesMax;
  TRY_ASSIGN(piece.last, write_piece(archive, id, range, clock_faults_of(local), bytes_max, file));
  id.member = piece.last.index;
  file.seekp(0) << encode_segment_header(id);
  file.close();
  if (!file) return refuse_errno(kExitIo, path);
  if (directory.current(own.cluster) != own)
    return refuse(kExitTemporary, directory.root() + ": a new history has begun");
  if (is_whole && piece.last.index != range.second) return Catalog();
  const std::uint64_t begin = archive.mark_at(id.first).value_or(Mark()).time;
  piece.written = piece.time = time_of_piece(local, stored, begin, piece.last);
  piece.undated = undated_for(local, piece.first);
  piece.bytes = file_state(path).bytes;
  if (form == Form::kShortName) piece.key = 0;
  TRY_ASSIGN(piece.path, remote.upload(path, remote_stem(piece), recipients, path + ".age",
                                       std::bind_front(SentChecksums::add, work)));
  return Catalog{.pieces = {std::move(piece)}};
}

Outcome<void> Sender::send(const MarkerPlan& plan) const {
  const auto send_marker = [this](const std::string& stem, std::string_view text) -> Outcome<void> {
    ScratchDirectory scratch;
    TRY(scratch.create_in(work, "marker"));
    const std::string path = scratch.path() + "/marker";
    if (!(std::ofstream(path) << text << std::endl)) return refuse_errno(kExitIo, path);
    TRY(remote.upload(path, stem, recipients, path + ".age"));
    return {};
  };
  if (plan.key) {
    TRY(send_marker(remote_stem(*plan.key), "The name of this file tells kvsnap test which key is in use."));
    warn_hourly(remote.place() +
                ": the encryption has changed; until they expire, earlier files remain unencrypted or "
                "readable with their old key");
  }
  for (const EndMarker& end : plan.ends)
    TRY(send_marker(remote_stem(end),
                    "The name of this file says that a restored cluster has replaced this one."));
  if (plan.fence) TRY(send_marker(remote_stem(*plan.fence), "The newest backups need kvsnap 0.2 or later."));
  if (plan.entry && IndexSet(local.pieces).reach(*plan.entry - 1) >= *plan.entry)
    TRY(send(IndexSet::Range(*plan.entry, *plan.entry), Form::kShortName));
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

Uploader::Uploader(const std::string& directory, Remote remote, UploadSettings settings)
    : directory_(directory), remote_(std::move(remote)), settings_(std::move(settings)) {
  if (const auto note = kv::read_note(settings_.work + kBranchNote, 3))
    branches_[{(*note)[0], (*note)[1]}] = (*note)[2];
  // Until the first listing shows what is there, new entries must not wait for all since the last backup.
  if (const auto note = kv::read_note(settings_.work + kSentNote, 4)) {
    resumed_until_ = Clock::now() + kListingLifetime;
    stored_.pieces = {{.cluster = (*note)[0],
                       .branch = (*note)[1],
                       .first = 1,
                       .last = {.index = (*note)[3]},
                       .key = (*note)[2]}};
  }
}

Outcome<std::uint64_t> Uploader::run_once() {
  // The second listing shows whether the files have arrived, and what the merged ones replace.
  for (int round = 1; round <= 3; ++round) {
    const std::uint64_t before = files_;
    listing_began_ = Clock::now();
    recent_ = {};
    TRY_ASSIGN(Catalog listing, remote_.list());
    take_listing(std::move(listing));
    if (round == 1) TRY(look());
    TRY(send_newest());
    while (start_older()) TRY(finish_older());
    if (round == 1) TRY(confirm_if_needed());
    if (files_ > before && round == 3) break;
    if (files_ > before) continue;
    note_progress();
    start_tidying();
    const bool has_merged = tidying_.get();
    if (!has_lost_files_.exchange(false) && (!has_merged || round == 3)) {
      for (const Outcome<void>& checked : {check_choice(), check_damage_is_replaced()}) {
        if (!checked) print_warning(checked.error().text);
      }
      return files_;
    }
  }
  return refuse(kExitUnavailable, remote_.place() + ": does not list the files that were uploaded");
}

Outcome<void> Uploader::run_round() {
  keep_listing();
  next_round_ = Clock::now() + settings_.interval;
  TRY(look());
  Outcome<void> sent = send_newest([this] { note_progress(); });  // under load, a round has several
  if (sent && needs_tidying_) sent = confirm_if_needed();         // after each listing
  note_progress();
  if (has_resent_ && can_tidy()) start_deleting_damaged();
  if (needs_tidying_ && can_tidy()) start_tidying();
  while ((older_.valid() || start_older()) && older_.wait_until(next_round_) == std::future_status::ready) {
    TRY(finish_older());
    if (has_resent_ && can_tidy()) start_deleting_damaged();
    note_progress();
    if (Clock::now() >= next_round_) break;
  }
  TRY(sent);
  TRY(last_listing_);
  TRY(check_choice());
  return older_.valid() ? Outcome<void>() : check_damage_is_replaced();
}

void Uploader::keep_listing() {
  if (!listing_.valid() && (has_lost_files_.exchange(false) || Clock::now() >= next_listing_)) {
    const bool waits = !listing_began_;
    listing_began_ = Clock::now();
    recent_ = {};
    listing_ = std::async(std::launch::async, [this] { return remote_.list(); });
    if (waits) listing_.wait_for(kFirstListingWait);
  }
  if (!is_ready(listing_)) return;
  Outcome<Catalog> listing = listing_.get();
  last_listing_ = listing ? Outcome<void>() : refuse(listing.error());
  if (!listing) return;
  const Clock::duration took = Clock::now() - *listing_began_;
  next_listing_ = *listing_began_ +
                  std::min<Clock::duration>(std::max<Clock::duration>(kRoundsPerListing * settings_.interval,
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
    warn_rarely("lost", remote_.place() + ": files have disappeared or are incomplete; they are sent again");
}

void Uploader::take_listing(Catalog listing) {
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
  append(stored_, recent_);
  listed_ = listing_began_;
  needs_tidying_ = true;
  broken_ = {};
  set_damaged_aside();
  damage_.keep_only(paths_of(broken_));
}

void Uploader::set_damaged_aside() {
  const DamageNotes earlier = std::exchange(damage_, DamageNotes(settings_.work));
  if (damage_.has_more_than(earlier)) remote_.draw_new_writer();
  append(broken_, take_files(stored_, [this](const std::string& name) { return damage_.has(name); }));
}

Outcome<void> Uploader::confirm_if_needed() {
  const Sender sender = sender_for(cluster_);
  const auto confirmed = sender.confirmed();
  if (!confirmed || IndexSet(sender.local.pieces).reach(confirmed->index - 1) < confirmed->index ||
      !needs_confirmation(stored_, history_of(*confirmed), *confirmed))
    return {};
  TRY_ASSIGN(const Catalog sent, sender.send(IndexSet::Range(confirmed->index, confirmed->index)));
  add_sent(sent);
  print_warning(remote_.place() + ": has later files that cluster " + id_text(cluster_) +
                " has not uploaded, so a restore may need --history; see: kvsnap status " +
                shell_word(remote_.place()));
  return {};
}

Outcome<void> Uploader::check_choice() const {
  const auto own = std::ranges::find(branches_, cluster_, [](const auto& one) { return one.first.cluster; });
  if (own == branches_.end()) return {};
  const auto chosen = check_chosen(stored_, {cluster_, own->second});
  return chosen ? Outcome<void>() : refuse(kExitData, remote_.place() + ": " + chosen.error().text());
}

Outcome<void> Uploader::check_damage_is_replaced() const {
  const Catalog damaged = part_of(broken_, cluster_);
  const std::vector<std::string> replaced = replaced_files(damaged, stored_);
  for (const std::string& name : paths_of(damaged)) {
    if (std::ranges::count(replaced, name) != 0) continue;
    return refuse(kExitData, remote_.place() + ": " + name + " is damaged, and " + directory_.root() +
                                 " cannot replace it; to end this error, delete it on the remote");
  }
  return {};
}

Outcome<void> Uploader::look() {
  TRY_ASSIGN(recipients_, Recipients::read(settings_.recipients));
  TRY_ASSIGN(local_, directory_.read());
  stored_.now = local_.now;
  set_damaged_aside();
  cluster_ = newest_history(local_).cluster;
  std::set<std::uint64_t> clusters;
  for (const Backup& one : local_.backups) clusters.insert(one.cluster);
  for (const Piece& one : local_.pieces) clusters.insert(one.cluster);
  std::map<History, std::uint64_t> chosen;
  for (const std::uint64_t cluster : clusters) {
    const History own = directory_.current(cluster);
    const Catalog local = part_of(local_, cluster, own.branch);
    if (local.backups.empty() && local.pieces.empty()) continue;
    std::optional<std::uint64_t> current;
    std::uint64_t lowest = own.branch;
    for (const auto& [history, branch] : branches_) {
      if (history == own) current = branch;
      if (history.cluster == cluster && history < own) lowest = std::max(lowest, branch + 1);
    }
    const auto archive = Archive::open(directory_.archive(), cluster);
    const auto mark_at = [&](std::uint64_t index) {
      return archive ? archive->mark_at(raft::Index(index)) : std::nullopt;
    };
    const BranchChoice choice = choose_branch(local, mark_at, part_of(others_, cluster), current);
    // What has begun a new history in the directory does not continue the old one on the remote.
    chosen[own] = std::max(choice.branch, lowest);
    if (current && chosen[own] != *current) {
      print_warning(remote_.place() + ": has another history of cluster " + id_text(cluster) +
                    ", which was put back to an older copy of its data; this one is uploaded as " +
                    history_name({}, {cluster, chosen[own]}));
    }
    if (cluster != cluster_) continue;
    rounds_behind_ = choice.is_ahead ? std::min(rounds_behind_, kRoundsBehindMax) + 1 : 0;
    const std::vector<std::uint64_t> note = {cluster, own.branch, chosen[own]};
    if (kv::read_note(settings_.work + kBranchNote, 3) != note)
      TRY(kv::write_note(settings_.work + kBranchNote, note));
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
  return {.remote = remote_,
          .recipients = recipients_,
          .directory = BackupDirectory(directory_.root()),
          .work = settings_.work,
          .own = own,
          .branch = branch,
          .local = std::move(local),
          .stored = part_of(stored_, cluster, branch, recipients_.id())};
}

std::uint64_t Uploader::cutoff_for(std::uint64_t cluster) const {
  // Until the remote is listed, only what the newest state needs is sent.
  if (!listed_) return local_.now;
  if (!settings_.keep_days) return 0;
  return expiry_cutoff(part_of(stored_, cluster), *settings_.keep_days);
}

void Uploader::add_sent(const Catalog& files) {
  append(stored_, files);
  append(recent_, files);
  for (const Backup& one : files.backups) sent_.insert(one.path);
  for (const Piece& one : files.pieces) sent_.insert(one.path);
  for (const Piece& one : files.pieces) {
    has_resent_ |= std::ranges::any_of(broken_.pieces, [&](const Piece& damaged) {
      return history_of(damaged) == history_of(one) && damaged.first <= one.last.index &&
             one.first <= damaged.last.index;
    });
  }
  ++files_;
}

Outcome<void> Uploader::send_newest(const std::function<void()>& after_piece) {
  for (;;) {
    const Sender sender = sender_for(cluster_);
    const auto range = missing_files(sender.local, sender.stored, 0).newest;
    if (!range) return {};
    TRY_ASSIGN(const Catalog sent, sender.send(*range));
    add_sent(sent);
    const Piece& piece = sent.pieces.front();
    TRY(kv::write_note(settings_.work + kSentNote,
                       {piece.cluster, piece.branch, piece.key, piece.last.index}));
    after_piece();
  }
}

bool Uploader::start_older() {
  if (!listed_ && listing_.valid() && Clock::now() < resumed_until_) return false;
  std::vector<std::uint64_t> clusters = {cluster_};
  for (const auto& [own, branch] : branches_) {
    if (own.cluster != cluster_ && listed_) clusters.push_back(own.cluster);
  }
  for (const std::uint64_t cluster : clusters) {
    Sender sender = sender_for(cluster);
    Missing missing = missing_files(sender.local, sender.stored, cutoff_for(cluster));
    if (cluster != cluster_ && missing.newest) missing.older = missing.newest;
    if (missing.backups.empty() && !missing.older) continue;
    sending_ = missing.backups.empty() ? "" : missing.backups.front().path;
    older_ = std::async(std::launch::async, [from = std::move(sender), next = std::move(missing)] {
      return next.backups.empty() ? from.send(*next.older) : from.send(next.backups.front());
    });
    return true;
  }
  return false;
}

Outcome<void> Uploader::finish_older() {
  const Outcome<Catalog> sent = older_.get();
  if (!sent && sent.error().exit == kExitData) damaged_.insert(sending_);
  if (!sent) return refuse(sent.error());
  add_sent(*sent);
  // The next listing lets an end marker follow, and damaged files go.
  if (!sent->backups.empty()) next_listing_ = std::min(next_listing_, Clock::now() + settings_.interval);
  return {};
}

bool Uploader::can_tidy() const {
  return listed_ && (!tidying_.valid() || is_ready(tidying_));
}

void Uploader::start_deleting_damaged() {
  has_resent_ = false;
  const Catalog damaged{.pieces = part_of(broken_, cluster_).pieces};
  Catalog files = part_of(stored_, cluster_);
  std::vector<std::string> names = replaced_files(damaged, files);
  append(files, damaged);
  tidying_ = std::async(std::launch::async, [this, all = std::move(files), replaced = std::move(names)] {
    delete_replaced(all, replaced);
    return false;
  });
}

void Uploader::start_tidying() {
  needs_tidying_ = false;
  // A file only replaces others when a listing has shown it.
  std::set<std::string> unlisted;
  for (const Backup& one : recent_.backups) unlisted.insert(one.path);
  for (const Piece& one : recent_.pieces) unlisted.insert(one.path);
  Catalog listed = part_of(stored_, cluster_);
  std::erase_if(listed.backups, [&](const Backup& one) { return unlisted.contains(one.path); });
  std::erase_if(listed.pieces, [&](const Piece& one) { return unlisted.contains(one.path); });
  const Catalog damaged = part_of(broken_, cluster_);
  // Those without a replacement expire like incomplete files.
  for (const Backup& one : damaged.backups) listed.unfinished.push_back({one.cluster, one.time, one.path});
  for (const Piece& one : damaged.pieces) listed.unfinished.push_back({one.cluster, one.written, one.path});
  const auto tidy = [this, damaged](const Sender& sender, Catalog files, const MarkerPlan& markers) {
    if (const auto marked = sender.send(markers); !marked)
      warn_rarely("marker", marked.error().text + "; it is tried again");
    std::vector<std::string> names =
        merged_files(part_of(files, sender.own.cluster, sender.branch, sender.recipients.id()));
    if (settings_.keep_days)
      std::ranges::copy(expired_files(files, expiry_cutoff(files, *settings_.keep_days)),
                        std::back_inserter(names));
    std::ranges::copy(markers.obsolete, std::back_inserter(names));
    for (const std::string& name : replaced_files(damaged, files)) {
      if (std::ranges::count(names, name) == 0) names.push_back(name);
    }
    append(files, damaged);
    delete_replaced(files, names);
    const auto span = static_cast<std::uint64_t>((kRoundsPerMerge * settings_.interval).count());
    bool has_merged = false;
    for (const IndexSet::Range& range : ranges_to_merge(sender.local, sender.stored, span)) {
      const auto merged = sender.send(range, Sender::Form::kWhole);
      if (!merged) warn_rarely("merge", merged.error().text + "; it is tried again");
      if (!merged) break;
      has_merged = has_merged || !merged->pieces.empty();
    }
    return has_merged;
  };
  Sender sender = sender_for(cluster_);
  MarkerPlan markers = plan_markers(stored_, {cluster_, sender.branch}, recipients_.id());
  for (EndMarker end : succeeded_histories(local_)) {
    const auto branch = branches_.find(history_of(end));
    if (branch == branches_.end()) continue;
    end.branch = branch->second;
    if (lacks_end_marker(stored_, end)) markers.ends.push_back(end);
  }
  tidying_ = std::async(std::launch::async, tidy, std::move(sender), std::move(listed), std::move(markers));
}

void Uploader::delete_replaced(const Catalog& listed, const std::vector<std::string>& names) {
  if (names.empty() || (deletion_refused_ && Clock::now() <= *deletion_refused_ + kDeleteAgainAfter)) return;
  // The listing is no proof that they are still there. A remote has no transactions, so a loss during the
  // deletion can only be repaired.
  const std::vector<std::string> replacements = replacements_of(listed, names);
  const auto are_replaced = [&] {
    const Outcome<bool> found = remote_.has_all(replacements);
    if (!found) warn_rarely("check", found.error().text + "; it is tried again");
    if (found && !*found) has_lost_files_ = true;
    return found.value_or(false);
  };
  if (!are_replaced()) return;
  // One request shows whether the key may delete.
  auto deleted = remote_.remove({names.front()});
  if (deleted && are_replaced() && names.size() > 1) {
    deleted = remote_.remove({names.begin() + 1, names.end()});
    are_replaced();
  }
  deletion_refused_ = deleted ? std::nullopt : std::optional(Clock::now());
  if (!deleted) {
    warn_rarely("delete", std::to_string(names.size()) +
                              " files are no longer needed, but cannot be deleted: " + deleted.error().text +
                              "; uploads are not affected");
  }
}

/// For the archiver and kvsnap status. An idle cluster is complete on the remote without an upload.
void Uploader::note_progress() {
  if (!listed_ || !last_listing_ || Clock::now() > *listed_ + kListingLifetime ||
      rounds_behind_ > kRoundsBehindMax)
    return;
  Sender sender = sender_for(cluster_);
  if (directory_.current(cluster_) != sender.own) return;
  if (leave_out_cold(sender.stored) > 0)
    warn_hourly(remote_.place() + ": has files in cold storage such as Glacier, which do not count");
  Outcome<void> noted;
  if (const auto confirmed = sender.confirmed()) {
    sender.stored.confirmations.push_back(*confirmed);
    if (settings_.remote_id != 0) noted = note_confirmed(settings_.work, *confirmed);
  }
  const std::uint64_t until =
      check_choice() ? newest_period(sender.stored, {cluster_, sender.branch}).value_or(Period()).until : 0;
  if (noted) noted = note_uploaded(settings_.work, sender.own, until, settings_.remote_id);
  if (!noted) warn_rarely("note", noted.error().text);
  // The archive lags behind the cluster, and that time is at risk too.
  const std::uint64_t now = raft::wall_clock_now();
  const std::chrono::milliseconds age(now - std::min(now, until));
  if (age < kRoundsPerListing * settings_.interval)  // otherwise the archiver is not running
    next_round_ = std::min(next_round_, Clock::now() + settings_.interval - age);
}

UploadSettings upload_settings(const UploadJob& job) {
  return {job, upload_directory(BackupDirectory(job.directory), job.remote)};
}

/// Creates and locks the work directory, also again after it was deleted. Members that share a directory take
/// turns.
Outcome<bool> claim_work(const std::string& work, FileLock& lock) {
  if (::mkdir(work.c_str(), S_IRWXU) != 0 && errno != EEXIST) return refuse_errno(kExitCantCreate, work);
  return lock.take(work + kUploadLockFile);
}

/// A line that is missing from the settings must not turn encryption off, but a remote that has never been
/// encrypted goes on.
Outcome<void> check_unencrypted_is_meant(const UploadJob& job) {
  TRY_ASSIGN(const Catalog listing, Remote(job.remote).list());
  const auto is_encrypted = [](const auto& file) { return file.path.ends_with(kEncryptedSuffix); };
  if (!listing.backups.empty() && std::ranges::none_of(listing.backups, is_encrypted) &&
      std::ranges::none_of(listing.pieces, is_encrypted))
    return {};
  return refuse(kExitConfig,
                settings_path() +
                    ": ENCRYPT_TO is not set, so nothing is uploaded; set it to a public key, or to "
                    "none for a copy that is not encrypted");
}

/// Checks the keys, and removes what earlier uploaders have left. The work directory must be locked.
Outcome<void> prepare_upload(const UploadSettings& settings) {
  remove_abandoned_scratch(settings.work);
  for (const char* name : {"/backup", "/piece", "/older", "/merged"}) {  // of releases up to 0.2
    for (const char* suffix : {"", ".age"}) ::unlink((settings.work + name + suffix).c_str());
  }
  // Releases up to 0.2 had one note for all remotes.
  ::unlink((BackupDirectory(settings.directory).archive() + "/uploaded").c_str());
  if (settings.may_lack_key) return check_unencrypted_is_meant(settings);
  TRY_ASSIGN(const Recipients recipients, Recipients::read(settings.recipients));
  if (!recipients.encrypts()) return {};
  return recipients.encrypt("/dev/null", "/dev/null");
}

}  // namespace

Outcome<std::uint64_t> upload_once(const UploadJob& job) {
  const UploadSettings settings = upload_settings(job);
  FileLock lock;
  TRY_ASSIGN(const bool is_alone, claim_work(settings.work, lock));
  if (!is_alone)
    return refuse(kExitTemporary, settings.work + ": another process is uploading to this remote");
  TRY(prepare_upload(settings));
  return Uploader(job.directory, Remote(job.remote), settings).run_once();
}

Outcome<void> keep_uploading(const UploadJob& job, const Supervision& supervision) {
  TRY(supervision.may_run());
  const UploadSettings settings = upload_settings(job);
  FileLock lock;
  std::unique_ptr<Uploader> uploader;
  for (;;) {
    auto next = std::chrono::steady_clock::now() + job.interval / 2;
    const Outcome<bool> has_turn = claim_work(settings.work, lock);
    Outcome<void> round = has_turn ? Outcome<void>() : refuse(has_turn.error());
    if (has_turn.value_or(false)) {
      // Also a remote that is not configured counts as incomplete from now on, even if this process fails.
      if (file_state(settings.work + kUploadNoteFile) == FileState())
        round = note_uploaded(settings.work, {}, 0, 0);
      if (!uploader) {
        TRY(prepare_upload(settings));
        uploader = std::make_unique<Uploader>(job.directory, Remote(job.remote), settings);
      }
      if (round) round = uploader->run_round();
      next = std::max(next, uploader->next_round());
    }
    if (!uploader && !round) return round;
    supervision.finished_round(round);
    std::this_thread::sleep_until(next);
    TRY(supervision.may_run());
  }
}

}  // namespace tools::kvsnap
