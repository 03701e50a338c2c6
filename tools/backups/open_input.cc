#include "tools/backups/open_input.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <utility>

#include "libkv/etcd/bbolt/format.h"
#include "tools/backups/directory.h"
#include "tools/backups/etcd_input.h"
#include "tools/backups/member_input.h"

namespace tools {
namespace {

class FileInput final : public Input {
 public:
  FileInput(int fd, std::string name) : Input(std::move(name)), fd_(fd) {
    struct stat found{};
    if (::fstat(fd_, &found) == 0 && S_ISREG(found.st_mode)) {
      is_file_ = true;
      total_ = static_cast<std::uint64_t>(found.st_size);
    }
  }
  ~FileInput() override {
    if (fd_ != STDIN_FILENO) ::close(fd_);
  }
  FileInput(const FileInput&) = delete;
  FileInput& operator=(const FileInput&) = delete;

  Outcome<std::string> read(std::size_t bytes_max) override {
    std::string bytes(bytes_max, '\0');
    for (;;) {
      const ssize_t count = ::read(fd_, bytes.data(), bytes.size());
      if (count < 0 && errno == EINTR) continue;
      if (count < 0) return refuse(kExitIo, name() + ": " + std::strerror(errno));
      bytes.resize(static_cast<std::size_t>(count));
      // A file of etcd was recognised before, unless it is damaged.
      const bool is_pipe = !is_file_ || fd_ == STDIN_FILENO;
      if (!std::exchange(started_, true) && is_pipe && kv::bbolt::decode_meta_page(bytes)) {
        return refuse(kExitUsage, name() + ": a snapshot of etcd cannot be read from a pipe; specify a file");
      }
      return bytes;
    }
  }
  Outcome<void> rewind() override {
    if (!is_file_) return Input::rewind();
    if (::lseek(fd_, 0, SEEK_SET) < 0) return refuse(kExitIo, name() + ": " + std::strerror(errno));
    return {};
  }
  [[nodiscard]] std::uint64_t bytes_total() const override { return total_; }

 private:
  const int fd_;
  std::uint64_t total_ = 0;
  bool is_file_ = false;
  bool started_ = false;
};

}  // namespace

Outcome<std::unique_ptr<Input>> open_input(const std::string& path) {
  if (path == "-") return std::make_unique<FileInput>(STDIN_FILENO, "standard input");
  if (path.starts_with("http://") || path.starts_with("https://")) return open_member(path);
  if (is_from_etcd(path)) return open_etcd(path);
  std::error_code ignored;
  if (std::filesystem::is_directory(path, ignored)) return open_directory(path);
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) {
    const ExitCode code = errno == ENOENT ? kExitNoInput : errno == EACCES ? kExitNoPermission : kExitIo;
    return refuse(code, path + ": " + std::strerror(errno));
  }
  return std::make_unique<FileInput>(fd, path);
}

}  // namespace tools
