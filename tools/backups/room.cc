#include "tools/backups/room.h"

#include <sys/stat.h>

#include <algorithm>
#include <utility>

#include "libkv/backup/settings.h"
#include "libkv/directory/data_directory.h"
#include "libraft/disk/budget.h"
#include "libraft/disk/space.h"

namespace tools {
namespace {

bool are_on_one_file_system(const std::string& one, const std::string& other) {
  struct stat first{};
  struct stat second{};
  return ::stat(one.c_str(), &first) == 0 && ::stat(other.c_str(), &second) == 0 &&
         first.st_dev == second.st_dev;
}

class RoomCheckedInput final : public Input {
 public:
  RoomCheckedInput(std::unique_ptr<Input> input, RoomCheck room)
      : Input(input->name()), input_(std::move(input)), room_(std::move(room)) {}

  Outcome<std::string> next() override {
    TRY_ASSIGN(std::string bytes, input_->read());
    if (!bytes.empty()) TRY(room_.allows(bytes.size()));
    return bytes;
  }
  [[nodiscard]] std::uint64_t bytes_total() const override { return input_->bytes_total(); }

 private:
  const std::unique_ptr<Input> input_;
  const RoomCheck room_;
};

}  // namespace

Outcome<void> RoomCheck::allows(std::uint64_t bytes) const {
  // The member's reserve follows from a listing of its files, which is only needed if space is short.
  const auto unused = raft::free_bytes(directory);
  if (!unused || *unused >= bytes + raft::budget::kPlentyBytes) return {};
  std::string member = data_dir;
  if (member.empty()) {
    const auto settings = kv::backup::read_settings(kv::backup::settings_path());
    if (!settings) return {};
    member = settings->data_dir;
  }
  const kv::DataDirectory files = kv::DataDirectory::find(member);
  for (const std::string& part : {files.states(), files.log()}) {
    const auto space = are_on_one_file_system(part, directory) ? raft::disk_space(part, {}) : std::nullopt;
    if (space) TRY(allows(bytes, *space, member));
  }
  return {};
}

Outcome<void> RoomCheck::allows(std::uint64_t bytes, const raft::DiskSpace& space,
                                const std::string& member) const {
  const std::uint64_t spare = (is_archive ? 1 : 2) * raft::budget::kMarginBytes;
  const std::uint64_t kept = std::min(space.low, space.required + spare);
  if (space.free >= kept + bytes) return {};
  return refuse(Failure{.exit = kExitIo,
                        .text = directory + ": has no room, because " + format_bytes(kept) +
                                " of its disk must stay free for the member in " + member +
                                "; keep fewer days of backups, or move them to another disk",
                        .is_out_of_space = true,
                        .cause = raft::Cause::kNoRoom});
}

std::unique_ptr<Input> with_room_check(std::unique_ptr<Input> input, RoomCheck room) {
  return std::make_unique<RoomCheckedInput>(std::move(input), std::move(room));
}

}  // namespace tools
