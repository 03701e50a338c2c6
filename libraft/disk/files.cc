#include "libraft/disk/files.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <memory>
#include <optional>
#include <utility>

#include "libraft/base/descriptor.h"
#include "libraft/base/system_error.h"
#include "libraft/disk/descriptor_wait.h"
#include "libraft/disk/direct_reads.h"
#include "libraft/disk/file_names.h"
#include "libraft/disk/gradual_release.h"
#include "libraft/disk/log_format.h"
#include "libraft/disk/read_ahead.h"
#include "libraft/disk/space.h"

namespace raft {
namespace {

using leveldb::Slice;
using leveldb::Status;

constexpr std::size_t kBufferBytes = 256U << 10U;
/// The kernel starts to write a file to the disk each time that this much was appended.
constexpr std::uint64_t kWritebackBytes = 512U << 10U;
/// The same for the Raft log, whose writer will wait for the data: nearly every full buffer.
constexpr std::uint64_t kSegmentWritebackBytes = kBufferBytes - kLogBlockBytes;
/// When a small write is synced, this much space after it is filled with zeros, for the next writes. A larger
/// amount would delay this sync.
constexpr std::uint64_t kZeroedBytes = 256U << 10U;
/// After a larger write, no zeros are written. The next write is probably large too and would overwrite them,
/// so the disk would write twice as much.
constexpr std::uint64_t kSmallWriteBytesMax = 32U << 10U;
/// The log file of a segment grows by at least this much, with a hole if the disk has no space to spare. It
/// is too little for write_zeros(), which would fill the hole.
constexpr std::uint64_t kSegmentGrowthBytesMin = 64U << 10U;

Status open_descriptor(const FilePlace& place, int flags, Descriptor& fd) {
  return DescriptorWait::repeat(place.wait, [&] {
    fd.reset((flags & O_CREAT) != 0 ? open_or_create(place, flags, 0600)
                                    : ::openat(place.directory, place.name.c_str(), flags | O_CLOEXEC));
    return fd ? Status::OK() : errno_status(place.path, errno);
  });
}

/// Buffers appended data and writes it with pwrite, so that it goes before the preallocated space. No method
/// may be called after one has failed; FailStopEnv ensures that.
class PosixWritableFile final : public leveldb::WritableFile {
 public:
  PosixWritableFile(FilePlace place, Descriptor fd, const DiskOptions& options)
      : place_(std::move(place)), fd_(std::move(fd)), options_(options) {
    buffer_.reserve(kBufferBytes);
    if (is_cached_)
      preallocate(1);  // so that an idle member can apply entries when others have filled the disk
    // If the file system refuses this, the segment notices it, and does not rely on the zeros.
    keeps_end_zeros_ = is_segment_ && options_.log_preallocation_bytes > 0 && grow_to(kEndZerosBytes).ok();
  }
  ~PosixWritableFile() override { *options_.open_log_bytes -= allocated_; }

  Status Append(const Slice& data) override {
    const auto last_byte = data.size() == kLogHeaderBytes ? data[kLogHeaderBytes - 1] : '\0';
    fragment_type_ = std::exchange(header_type_, static_cast<std::uint8_t>(last_byte));
    if (buffer_.size() + data.size() <= kBufferBytes) {
      buffer_.append(data.data(), data.size());
      return Status::OK();
    }
    Status status = write_buffer();
    if (!status.ok()) return status;
    if (data.size() > kBufferBytes) return write(data);
    buffer_.assign(data.data(), data.size());
    return status;
  }

  /// LevelDB calls this after each block of a table. In a log, it does so after appending the header and the
  /// payload of each fragment, but nobody can use a record before its last one. The writeback of a
  /// saved index only begins here, so that its writer can leave it to the kernel.
  Status Flush() override {
    const bool record_continues = is_log_ && (fragment_type_ == kFirst || fragment_type_ == kMiddle);
    if (is_table_ || record_continues || names_logs_) return Status::OK();
    const Status status = write_buffer();
    return status.ok() && is_index_ ? start_writeback() : status;
  }

  Status Sync() override {
    Status status = names_logs_ ? sync_parent_directory(place_) : Status::OK();
    if (status.ok()) status = write_buffer();
    if (status.ok()) status = write_zeros();
    if (!status.ok()) return status;
    synced_ = writeback_from_ = written_;
    status = sync_data();
    // The next part then reuses these pages, instead of taking as much memory again as the state has.
    if (is_node_state_) (void)::posix_fadvise(*fd_, 0, 0, POSIX_FADV_DONTNEED);
    return status;
  }

  Status Close() override {
    Status status = write_buffer();
    // Remove the preallocated space. It does not matter if a crash restores it, because zeros mark the end of
    // a log.
    const std::uint64_t kept = written_ + (keeps_end_zeros_ ? kEndZerosBytes : 0);
    if (status.ok() && is_log_ && allocated_ > kept) {
      if (::ftruncate(*fd_, static_cast<off_t>(kept)) != 0) status = errno_status(path_, errno);
    }
    if (!fd_.close() && status.ok()) status = errno_status(path_, errno);
    *options_.open_log_bytes -= std::exchange(allocated_, 0);
    return status;
  }

 private:
  /// Must not be retried: after a failed sync, the kernel may mark pages as clean that were never written.
  Status sync_data() {
    std::optional<GradualRelease::LogSync> running;
    if (is_segment_) running.emplace();
    if (::fdatasync(*fd_) != 0) return errno_status(path_, errno);
    durable_size_ = allocated_;
    return Status::OK();
  }

  Status write_buffer() {
    Status status = write(buffer_);
    buffer_.clear();
    return status;
  }

  Status write(Slice data) {
    const std::uint64_t end = written_ + data.size();
    Status status = keeps_end_zeros_ ? keep_zeros_after(end) : Status::OK();
    if (!status.ok()) return status;
    if (is_log_ && end > allocated_) preallocate(end);
    status = write_at(written_, data);
    if (!status.ok()) return status;
    written_ += data.size();
    return is_cached_ || is_index_ ? status : start_writeback();
  }

  Status write_at(std::uint64_t offset, Slice data) {
    while (!data.empty()) {
      const ssize_t done = ::pwrite(*fd_, data.data(), data.size(), static_cast<off_t>(offset));
      if (done < 0 && errno != EINTR) return errno_status(path_, errno);
      if (done < 0) continue;
      offset += static_cast<std::uint64_t>(done);
      data.remove_prefix(static_cast<std::size_t>(done));
    }
    return Status::OK();
  }

  /// The first write to preallocated space changes metadata, which the sync then has to write as well. So if
  /// a log file is synced after small writes, space for many of them is filled with zeros at once.
  Status write_zeros() {
    if (!is_log_ || written_ - synced_ > kSmallWriteBytesMax || written_ + kSmallWriteBytesMax <= zeroed_) {
      return Status::OK();
    }
    // Never destroyed, as the destructor of another static object may write to a log.
    static const auto* const zeros = std::make_unique<std::string>(kZeroedBytes, '\0').release();
    const std::uint64_t from = std::max(written_, zeroed_);
    if (from + kZeroedBytes > allocated_) return Status::OK();
    zeroed_ = from + kZeroedBytes;
    return write_at(from, *zeros);
  }

  /// Without this, the kernel collects the data of files that are never synced for many seconds, and then
  /// writes all of it at once. Syncs of other files, such as the log, have to wait meanwhile. For the same
  /// reason, a table waits until its previous part was written.
  Status start_writeback() {
    if (written_ - writeback_from_ < (is_segment_ ? kSegmentWritebackBytes : kWritebackBytes))
      return Status::OK();
    const auto from = static_cast<off_t>(writeback_from_);
    // The kernel reports an error of the disk only once for each open file. So if this call reports one,
    // Sync() would succeed although data is lost. A sandbox may forbid the call, which does no harm.
    if (is_table_ && from > 0 && ::sync_file_range(*fd_, 0, from, SYNC_FILE_RANGE_WAIT_BEFORE) != 0 &&
        errno != ENOSYS && errno != EPERM) {
      return errno_status(path_, errno);
    }
    // Does not wait, so Sync() reports the errors.
    (void)::sync_file_range(*fd_, from, static_cast<off_t>(written_) - from, SYNC_FILE_RANGE_WRITE);
    writeback_from_ = written_;
    return Status::OK();
  }

  /// Ensures that zeros follow `end`, even after a power failure. The file grows when half of its spare space
  /// is used, so the sync of an earlier write has usually made the size durable.
  Status keep_zeros_after(std::uint64_t end) {
    const std::uint64_t needed = end + kEndZerosBytes;
    if (needed > grows_at_) {
      preallocate(needed);
      Status status = grow_to(std::max(allocated_, needed + kSegmentGrowthBytesMin));
      if (!status.ok()) return status;
      grows_at_ = needed + (allocated_ - needed) / 2;
    }
    // A segment is not listed before its first sync, so nobody would read it.
    return needed <= durable_size_ || synced_ == 0 ? Status::OK() : sync_data();
  }

  Status grow_to(std::uint64_t size) {
    if (::ftruncate(*fd_, static_cast<off_t>(size)) != 0) return errno_status(path_, errno);
    note_allocated(size);
    return Status::OK();
  }

  /// May fail: whether the data fits is decided by writing it.
  void preallocate(std::uint64_t needed) {
    std::uint64_t target =
        needed + std::min<std::uint64_t>(options_.log_preallocation_bytes, slack_for(*fd_));
    if (::fallocate(*fd_, 0, static_cast<off_t>(written_), static_cast<off_t>(target - written_)) != 0 &&
        errno != EOPNOTSUPP) {
      // The call may have taken all space that was left.
      static_cast<void>(!::ftruncate(*fd_, static_cast<off_t>(allocated_)));
      target = needed;
    }
    note_allocated(target);
  }

  void note_allocated(std::uint64_t size) {
    if (size > allocated_) *options_.open_log_bytes += size - std::exchange(allocated_, size);
  }

  const FilePlace place_;
  const std::string& path_ = place_.path;
  // A log file grows for a long time and is synced often, so its space is preallocated. A table is read only
  // after it is complete and synced, so its parts are written when the buffer is full.
  const bool is_log_ = path_.ends_with(".log");
  const bool is_segment_ = is_segment_log(path_);
  const bool is_table_ = path_.ends_with(".ldb");
  const bool is_node_state_ = path_.ends_with("/state.new") || path_.ends_with("/state.received");
  const bool is_index_ = path_.ends_with(kNewIndexName);
  const bool is_cached_ = is_cached_log(path_);
  const bool names_logs_ = names_cached_logs(path_);  // its records stay in the buffer until Sync()
  Descriptor fd_;
  const DiskOptions options_;
  std::string buffer_;
  std::uint64_t written_ = 0;         // size of the written part
  std::uint64_t synced_ = 0;          // size at the last sync
  std::uint64_t zeroed_ = 0;          // of a log file: the space before this was written, with data or zeros
  std::uint64_t writeback_from_ = 0;  // the kernel was asked to write the part before this
  std::uint64_t allocated_ = 0;       // of a log file: the size up to which space was allocated
  // Of the log file of a segment, whose size is always `allocated_` (libraft/disk/README.md#truncated-files).
  bool keeps_end_zeros_ = false;
  std::uint64_t durable_size_ = 0;  // the size at the last sync
  std::uint64_t grows_at_ = 0;      // it grows when the data and the zeros after it pass this offset
  // Of a log file: the type in the last Append() and in the one before it, if they were headers of fragments.
  std::uint8_t header_type_ = kUnwritten;
  std::uint8_t fragment_type_ = kUnwritten;
};

/// A bad sector, and a block whose checksum the file system rejects, are damage like any other wrong byte.
Status read_error(const std::string& path, int error) {
  return error == EIO ? Status::Corruption(path, "cannot be read: " + describe_errno(error))
                      : errno_status(path, error);
}

thread_local bool reads_ahead = false;

class PosixRandomFile final : public leveldb::RandomAccessFile {
 public:
  PosixRandomFile(std::string path, Descriptor fd) : path_(std::move(path)), fd_(std::move(fd)) {}

  Status Read(std::uint64_t offset, std::size_t n, Slice* result, char* scratch) const override {
    if (const auto direct = DirectReads::read(direct_, offset, {scratch, n})) {
      if (*direct < 0) return read_error(path_, EIO);
      *result = Slice(scratch, static_cast<std::size_t>(*direct));
      return Status::OK();
    }
    std::size_t done = 0;
    if (ReadAhead::is_active()) {
      const iovec into{.iov_base = scratch, .iov_len = n};
      const ssize_t got = ::preadv2(*fd_, &into, 1, static_cast<off_t>(offset), RWF_NOWAIT);
      done = static_cast<std::size_t>(std::max<ssize_t>(got, 0));
      if (done < n && (got >= 0 || errno == EAGAIN)) {
        (void)::posix_fadvise(*fd_, static_cast<off_t>(offset), static_cast<off_t>(n), POSIX_FADV_WILLNEED);
        return Status::NotFound(path_, "not in the page cache yet");
      }
    }
    while (done < n) {
      const ssize_t got = ::pread(*fd_, scratch + done, n - done, static_cast<off_t>(offset + done));
      if (got == 0) break;
      if (got < 0 && errno == EINTR) continue;
      if (got < 0) return read_error(path_, errno);
      done += static_cast<std::size_t>(got);
    }
    *result = Slice(scratch, done);
    return Status::OK();
  }

 private:
  const std::string path_;
  const Descriptor fd_;
  const DirectReads::File direct_{.descriptor = *fd_};
};

class PosixSequentialFile final : public leveldb::SequentialFile {
 public:
  PosixSequentialFile(std::string path, Descriptor fd) : file_(std::move(path), std::move(fd)) {}

  Status Read(std::size_t n, Slice* result, char* scratch) override {
    Status status = file_.Read(offset_, n, result, scratch);
    if (status.ok()) offset_ += result->size();
    return status;
  }
  Status Skip(std::uint64_t n) override {
    offset_ += n;
    return Status::OK();
  }

 private:
  const PosixRandomFile file_;
  std::uint64_t offset_ = 0;
};

}  // namespace

ReadAhead::ReadAhead() {
  reads_ahead = true;
}

ReadAhead::~ReadAhead() {
  reads_ahead = false;
}

bool ReadAhead::is_active() {
  return reads_ahead;
}

Status errno_status(const std::string& path, int error) {
  const std::string text = system_error(path, error).what;
  return error == ENOENT ? Status::NotFound(path, text) : Status::IOError(path, text);
}

int open_or_create(const FilePlace& place, int flags, mode_t mode) {
  const int fd = create_file_at(place.directory, place.name, flags | O_CLOEXEC, mode, place.owner());
  if (fd >= 0 || errno != EEXIST) return fd;
  return ::openat(place.directory, place.name.c_str(), flags | O_CREAT | O_CLOEXEC, mode);
}

Status sync_parent_directory(const FilePlace& place) {
  const FilePlace directory = place.parent();
  Descriptor fd;
  if (Status status = open_descriptor(directory, O_RDONLY | O_DIRECTORY, fd); !status.ok()) return status;
  return ::fsync(*fd) == 0 ? Status::OK() : errno_status(directory.path, errno);
}

Status read_names(const FilePlace& directory, std::vector<std::string>& names) {
  names.clear();
  Descriptor fd;
  if (Status status = open_descriptor(directory, O_RDONLY | O_DIRECTORY, fd); !status.ok()) return status;
  DIR* const entries = ::fdopendir(*fd);
  if (entries == nullptr) return errno_status(directory.path, errno);
  fd.release();  // closedir() closes it
  for (;;) {
    errno = 0;
    const dirent* const entry = ::readdir(entries);
    if (entry == nullptr) break;
    names.emplace_back(entry->d_name);
  }
  const int error = errno;
  ::closedir(entries);
  return error == 0 ? Status::OK() : errno_status(directory.path, error);
}

std::optional<std::uint64_t> first_hole(const FilePlace& place) {
  const Descriptor fd(::openat(place.directory, place.name.c_str(), O_RDONLY | O_CLOEXEC));
  const off_t hole = fd ? ::lseek(*fd, 0, SEEK_HOLE) : -1;
  return hole < 0 ? std::nullopt : std::optional<std::uint64_t>(hole);
}

Status open_writable(const FilePlace& place, const DiskOptions& options, leveldb::WritableFile** file) {
  *file = nullptr;
  Descriptor fd;
  if (Status status = open_descriptor(place, O_RDWR | O_CREAT | O_TRUNC, fd); !status.ok()) return status;
  auto opened = std::make_unique<PosixWritableFile>(place, std::move(fd), options);
  Status status = is_cache(place.path) ? Status::OK() : sync_parent_directory(place);
  if (status.ok()) *file = opened.release();
  return status;
}

Status open_random(const FilePlace& place, leveldb::RandomAccessFile** file) {
  Descriptor fd;
  Status status = open_descriptor(place, O_RDONLY, fd);
  *file = status.ok() ? std::make_unique<PosixRandomFile>(place.path, std::move(fd)).release() : nullptr;
  return status;
}

Status open_sequential(const FilePlace& place, leveldb::SequentialFile** file) {
  Descriptor fd;
  Status status = open_descriptor(place, O_RDONLY, fd);
  *file = status.ok() ? std::make_unique<PosixSequentialFile>(place.path, std::move(fd)).release() : nullptr;
  return status;
}

}  // namespace raft
