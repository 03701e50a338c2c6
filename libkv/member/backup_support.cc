#include "libkv/member/backup_support.h"

#include <unistd.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "libkv/backup/archive.h"
#include "libraft/base/wall_clock.h"

namespace kv::member {
namespace {

constexpr std::chrono::milliseconds kNotesInterval{100};
/// Reading the time of the newest revision takes several accesses to the disk, so long ones are made rarer.
constexpr std::chrono::seconds kClockCheckInterval{1};
constexpr int kPausePerClockCheckTime = 100;
/// An archiver that has stopped must neither fill the disk nor delay the next start for long.
constexpr std::uint64_t kRetainedBytesMax = 1U << 30U;

}  // namespace

BackupSupport::BackupSupport(std::string data_dir, std::uint64_t cluster)
    : data_dir_(std::move(data_dir)),
      cluster_(cluster),
      clock_(cluster),
      archiver_(slowest_archiver(data_dir_, cluster_)),
      retained_bytes_max_(kRetainedBytesMax) {}

void BackupSupport::poll(KvServer& server, api::Metrics& metrics, std::chrono::steady_clock::time_point now) {
  if (now < next_poll_) return;
  next_poll_ = now + kNotesInterval;
  const auto archiver = slowest_archiver(data_dir_, cluster_);
  std::optional<Confirmation> answer;
  {
    const std::lock_guard lock(mutex_);
    archiver_ = archiver;
    answer = std::exchange(answer_, std::nullopt);
  }
  if (answer) {
    answer->index = server.status().applied.value();
    // If the disk is full, the tool gets no answer, and reports that.
    [[maybe_unused]] const auto written = write_confirmation(data_dir_ + kConfirmationFile, *answer);
  }
  confirm_if_asked(server);
  if (now >= next_clock_check_) check_clock(server, now);
  api::BackupMetrics backups;
  if (archiver) backups = {.archive = archiver->complete_until, .remote = archiver->uploaded_until};
  metrics.set_backups(backups);
}

void BackupSupport::confirm_if_asked(KvServer& server) {
  if (::unlink((data_dir_ + kConfirmRequestFile).c_str()) != 0) return;
  {
    const std::lock_guard lock(mutex_);
    if (std::exchange(is_reading_, true)) return;
  }
  server.read([this, time = raft::wall_clock_now()](const std::expected<ReadView, RequestFailure>& view) {
    const std::lock_guard lock(mutex_);
    is_reading_ = false;
    if (view) answer_ = Confirmation{.cluster = cluster_, .time = time};
  });
}

/// The archiver may only copy the entries when their times have passed.
void BackupSupport::check_clock(const KvServer& server, std::chrono::steady_clock::time_point now) {
  const auto began = std::chrono::steady_clock::now();
  const auto newest = server.local_view().revisions_around(std::numeric_limits<std::uint64_t>::max());
  next_clock_check_ =
      now + kClockCheckInterval + kPausePerClockCheckTime * (std::chrono::steady_clock::now() - began);
  if (!newest || !newest->before) return;
  if (const auto fault = clock_.compare(newest->before->time, raft::wall_clock_now()))
    static_cast<void>(backup::note_clock_fault(data_dir_, *fault));  // the disk may be full
}

void BackupSupport::set_disk_space(const raft::DiskSpace& space) {
  const std::lock_guard lock(mutex_);
  retained_bytes_max_ = space.is_low() ? 0 : std::min(kRetainedBytesMax, (space.free - space.low) / 2);
}

std::optional<raft::RetainedEntries> BackupSupport::retained() const {
  const std::lock_guard lock(mutex_);
  if (!archiver_) return std::nullopt;
  return raft::RetainedEntries{.after = raft::Index(archiver_->archived), .bytes_max = retained_bytes_max_};
}

}  // namespace kv::member
