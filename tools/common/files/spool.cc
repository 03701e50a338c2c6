#include "tools/common/files/spool.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <utility>

#include "libraft/base/durable_file.h"

namespace tools {
namespace {

constexpr std::size_t kSpoolBlockBytes = 256U << 10U;
constexpr std::size_t kSpoolReadAheadBytes = 32U << 10U;
/// Only smaller reads cause a read-ahead, which then serves several of them.
constexpr std::size_t kSpoolSmallReadBytes = kSpoolReadAheadBytes / 4;
/// The reserve that stays free is a tenth of the file system, but at most kSpoolReserveBytesMax.
constexpr std::uint64_t kSpoolReserveDivisor = 10;
constexpr std::uint64_t kSpoolReserveBytesMax = 1U << 30U;

std::string spool_directory() {
  const char* const chosen = std::getenv("TMPDIR");
  return chosen != nullptr && *chosen != '\0' ? chosen : "/var/tmp";
}

Outcome<raft::Descriptor> create_nameless_file() {
  std::string path = spool_directory() + "/kvd-spool-XXXXXX";
  raft::Descriptor fd(::mkostemp(path.data(), O_CLOEXEC));
  if (!fd) return refuse_errno(kExitCantCreate, spool_directory());
  ::unlink(path.c_str());
  return fd;
}

/// A write beyond the limit of `ulimit -f` would end the process with a signal.
bool can_grow(int fd, std::uint64_t size, std::size_t more) {
  rlimit limit{};
  if (::getrlimit(RLIMIT_FSIZE, &limit) == 0 && size + more > limit.rlim_cur) return false;
  struct statvfs disk{};
  if (::fstatvfs(fd, &disk) != 0) return true;
  const std::uint64_t unit = disk.f_frsize;
  const std::uint64_t reserve = std::min(disk.f_blocks * unit / kSpoolReserveDivisor, kSpoolReserveBytesMax);
  return disk.f_bavail * unit >= more + reserve;
}

}  // namespace

std::uint64_t Spool::append(std::string_view bytes) {
  const std::uint64_t offset = size_;
  while (!bytes.empty()) {
    if (blocks_.empty() || blocks_.back().size() == kSpoolBlockBytes) {
      if (size_ > memory_bytes_max_) write_blocks();
      blocks_.emplace_back();
      if (size_ > 0) blocks_.back().reserve(kSpoolBlockBytes);
    }
    const std::string_view part = bytes.substr(0, kSpoolBlockBytes - blocks_.back().size());
    blocks_.back() += part;
    size_ += part.size();
    bytes.remove_prefix(part.size());
  }
  return offset;
}

void Spool::write_blocks() {
  while (has_room_ && !blocks_.empty()) {
    if (const auto written = write_block(blocks_.front()); !written) {
      has_room_ = false;
      std::cerr << "warning: temporary data stays in memory: " << written.error().text
                << "; set TMPDIR to a directory with enough room\n";
      return;
    }
    file_bytes_ += blocks_.front().size();
    blocks_.pop_front();
  }
}

Outcome<void> Spool::write_block(const std::string& block) {
  if (!fd_) {
    TRY_ASSIGN(fd_, create_nameless_file());
  }
  const bool fits = can_grow(*fd_, file_bytes_, block.size());
  const ssize_t written =
      fits ? ::pwrite(*fd_, block.data(), block.size(), static_cast<off_t>(file_bytes_)) : 0;
  if (written < 0) return refuse_errno(kExitIo, spool_directory());
  if (written < std::ssize(block)) return refuse(kExitLimit, spool_directory() + ": not enough space");
  return {};
}

Outcome<std::string> Spool::read(std::uint64_t offset, std::size_t bytes) {
  const std::uint64_t end = offset + std::min<std::uint64_t>(bytes, size_ - std::min(offset, size_));
  std::string result;
  if (offset < file_bytes_) {
    TRY_ASSIGN(result, read_file(offset, std::min(end, file_bytes_) - offset));
  }
  result.reserve(end - offset);
  for (std::uint64_t at = offset + result.size(); at < end; at = offset + result.size()) {
    const std::uint64_t in_memory = at - file_bytes_;
    result.append(blocks_[in_memory / kSpoolBlockBytes], in_memory % kSpoolBlockBytes, end - at);
  }
  return result;
}

/// Small reads that follow each other share one system call.
Outcome<std::string> Spool::read_file(std::uint64_t offset, std::size_t bytes) {
  const bool follows = std::exchange(read_end_, offset + bytes) == offset;
  if (offset >= read_ahead_offset_ && read_end_ <= read_ahead_offset_ + read_ahead_.size())
    return read_ahead_.substr(offset - read_ahead_offset_, bytes);
  const bool reads_ahead = follows && bytes < kSpoolSmallReadBytes;
  const std::size_t wanted =
      reads_ahead ? std::min<std::uint64_t>(kSpoolReadAheadBytes, file_bytes_ - offset) : bytes;
  static const std::string name = "a temporary file";
  TRY_ASSIGN(std::string found, raft::read_at(*fd_, offset, wanted, name));
  if (found.size() < wanted) return refuse(kExitIo, name + " in " + spool_directory() + " is truncated");
  if (!reads_ahead) return found;
  read_ahead_ = std::move(found);
  read_ahead_offset_ = offset;
  return read_ahead_.substr(0, bytes);
}

std::optional<int> Spool::as_file() {
  if (!fd_) return std::nullopt;
  write_blocks();
  return blocks_.empty() ? std::optional(*fd_) : std::nullopt;
}

void Spool::clear() {
  fd_.reset();
  size_ = file_bytes_ = read_end_ = read_ahead_offset_ = 0;
  has_room_ = true;
  // Many small contents in a row use the same memory.
  blocks_.resize(std::min<std::size_t>(blocks_.size(), 1));
  for (std::string& block : blocks_) block.clear();
  read_ahead_.clear();
}

}  // namespace tools
