#include "tools/kvwal/base_backups.h"

#include <algorithm>
#include <cstdio>
#include <filesystem>

#include "libkv/backup/backup_directory.h"
#include "libraft/base/durable_file.h"
#include "tools/common/process/child.h"

namespace tools::kvwal {

using namespace kv::backup;

namespace {

/// Files can also be damaged later.
constexpr std::chrono::hours kBaseCheckInterval{1};
constexpr std::chrono::seconds kBaseRetryDelayMax{300};

bool has_base_backup(const ArchivePlaces& places, std::uint64_t last) {
  const BackupDirectory directory(places.archive);
  const Catalog catalog = directory.read_backups();
  const Backup* const newest = newest_backup(catalog, directory.current(places.cluster));
  if (newest == nullptr) return false;
  if (newest->index >= last) return true;
  const auto archive = Archive::open(places.archive, places.cluster);
  if (!archive) return false;
  const auto pieces = archive->pieces(raft::Index(newest->index));
  return pieces && IndexSet(*pieces).reach(newest->index) >= last;
}

std::set<std::string> backups_and_segments(const std::string& archive) {
  std::set<std::string> paths;
  for (const std::string& directory : {archive, BackupDirectory(archive).root()}) {
    for (const auto& file : raft::list_directory(directory).value_or(raft::Paths())) {
      const std::string name = file.filename().string();
      if (parse_backup_name(name) || parse_segment_name(name)) paths.insert(file.string());
    }
  }
  return paths;
}

/// Prefers the one that was installed with this program.
std::string kvsnap_program() {
  std::error_code ignored;
  const auto beside = std::filesystem::read_symlink("/proc/self/exe", ignored).parent_path() / "kvsnap";
  return beside.is_absolute() && std::filesystem::exists(beside, ignored) ? beside.string() : "kvsnap";
}

}  // namespace

Outcome<void> ensure_base_backup(const ArchivePlaces& places, std::uint64_t last) {
  if (has_base_backup(places, last)) return {};
  TRY_ASSIGN(const FinishedProgram done,
             run_subprocess({kvsnap_program(), "backup", "--to", places.archive, "--", places.data_dir}));
  std::fputs(done.output.c_str(), stderr);
  if (done.exit_code == 0) return {};
  return refuse(kExitTemporary, places.archive +
                                    ": needs a new backup, but kvsnap backup has failed with exit code " +
                                    std::to_string(done.exit_code) + ": " + done.error);
}

bool BaseBackups::poll(std::uint64_t last, std::size_t gaps) {
  const auto now = std::chrono::steady_clock::now();
  if (running_.valid() && running_.wait_for(std::chrono::seconds(0)) == std::future_status::ready) {
    const Outcome<void> done = running_.get();
    has_base_ = done.has_value();
    retry_delay_ = done ? std::chrono::seconds(1) : std::min(2 * retry_delay_, kBaseRetryDelayMax);
    next_check_ = now + (done ? kBaseCheckInterval : retry_delay_);
    if (!done) std::fprintf(stderr, "kvwal: warning: %s\n", done.error().text.c_str());
  }
  if (gaps != gaps_) has_base_ = false;
  if (running_.valid()) return has_base_;
  const std::set<std::string> before = std::exchange(files_, backups_and_segments(places_.archive));
  if (gaps != gaps_ || now >= next_check_ || !std::ranges::includes(files_, before)) {
    gaps_ = gaps;
    running_ =
        std::async(std::launch::async, [places = places_, last] { return ensure_base_backup(places, last); });
  }
  return has_base_;
}

}  // namespace tools::kvwal
