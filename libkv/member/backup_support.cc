#include "libkv/member/backup_support.h"

#include <unistd.h>

#include <algorithm>
#include <utility>

#include "libraft/base/wall_clock.h"

namespace kv::member {
namespace {

constexpr std::chrono::milliseconds kNotesInterval{100};
/// An archiver that has stopped must neither fill the disk nor delay the next start for long.
constexpr std::uint64_t kRetainedBytesMax = 1U << 30U;

}  // namespace

BackupSupport::BackupSupport(std::string data_dir, std::uint64_t cluster)
    : data_dir_(std::move(data_dir)),
      cluster_(cluster),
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
