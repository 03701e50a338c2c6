#include "tools/backups/input.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "libkv/client/snapshot.h"
#include "libkv/directory/data_directory.h"
#include "libkv/etcd/bbolt/database.h"
#include "libkv/etcd/bbolt/format.h"
#include "libkv/etcd/database_reader.h"
#include "libkv/etcd/log_reader.h"
#include "libkv/snapshot/format.h"
#include "libraft/base/durable_file.h"
#include "libraft/core/snapshot.h"
#include "tools/backups/current_member.h"
#include "tools/backups/place.h"
#include "tools/common/cluster/connection.h"
#include "tools/common/cluster/sources.h"
#include "tools/common/output/progress.h"

namespace tools {
namespace {

namespace fs = std::filesystem;

constexpr const char* kStandardInputName = "standard input";

/// Also true of a new volume, and of a directory of backups before its first file.
bool is_unused_directory(const std::string& directory) {
  const auto paths = raft::list_directory(directory);
  return paths && std::ranges::all_of(*paths, [](const fs::path& path) {
           const std::string name = path.filename();
           std::error_code ignored;
           return name.starts_with('.') || name == "lost+found" ||
                  (name == "log" && fs::is_empty(path, ignored));
         });
}

class FileInput final : public Input {
 public:
  /// Without a `file`, it reads standard input.
  explicit FileInput(std::string name, raft::Descriptor file = {})
      : Input(std::move(name)), file_(std::move(file)) {
    struct stat found{};
    if (::fstat(fd_, &found) == 0 && S_ISREG(found.st_mode)) {
      is_file_ = true;
      total_ = static_cast<std::uint64_t>(found.st_size);
    }
  }

  Outcome<std::string> next() override {
    std::string bytes(kReadBytes, '\0');
    for (;;) {
      const ssize_t count = ::read(fd_, bytes.data(), bytes.size());
      if (count < 0 && errno == EINTR) continue;
      if (count < 0) return refuse_errno(kExitIo, name());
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
    if (::lseek(fd_, 0, SEEK_SET) < 0) return refuse_errno(kExitIo, name());
    return {};
  }
  [[nodiscard]] std::uint64_t bytes_total() const override { return total_; }
  [[nodiscard]] bool is_unconfirmed() const override {
    return is_file_ && fd_ != STDIN_FILENO && has_unconfirmed_mark(name());
  }

 private:
  const raft::Descriptor file_;
  const int fd_ = file_ ? *file_ : STDIN_FILENO;
  std::uint64_t total_ = 0;
  bool is_file_ = false;
  bool started_ = false;
};

class MemberInput final : public Input {
 public:
  MemberInput(const kv::client::Client& cluster, const SnapshotSourceChoice& source, std::string url)
      : Input(std::move(url)),
        is_confirmed_(source.confirmed.has_value()),
        client_(cluster, source.settings) {}

  [[nodiscard]] bool is_unconfirmed() const override { return !is_confirmed_; }
  [[nodiscard]] Outcome<void> check_whole(Use use) const override {
    if (is_confirmed_ || use == Use::kLook) return {};
    // An error of the server, such as a missing login, comes first, because it says more.
    kv::client::Client member(client_, client_.settings());
    kv::client::SnapshotDownload download(member);
    TRY(named(outcome_of(download.next())));
    return refuse_unconfirmed(name());
  }

  Outcome<std::string> next() override {
    for (;;) {
      TRY_ASSIGN(auto part, named(outcome_of(download_.next())));
      if (!part && !is_confirmed_) print_warning(name() + kUnconfirmedText);
      if (!part) return std::string();
      if (!part->blob().empty()) return std::move(*part->mutable_blob());
    }
  }

 private:
  template <typename Part>
  [[nodiscard]] Outcome<Part> named(Outcome<Part> part) const {
    if (!part) return refuse(part.error().exit, name() + ": " + part.error().text, part.error().cause);
    return part;
  }

  const bool is_confirmed_;
  kv::client::Client client_;
  kv::client::SnapshotDownload download_{client_};
};

constexpr std::string_view kContextScheme = "context:";

bool names_member(const std::string& path) {
  return path.starts_with("http://") || path.starts_with("https://") || path.starts_with(kContextScheme);
}

/// Downloads a snapshot, with the connection settings that kvctl would use.
Outcome<std::unique_ptr<Input>> open_member(const std::string& place,
                                            const std::optional<std::string>& context,
                                            const std::vector<std::string>& login = {}) {
  TRY_ASSIGN(
      kv::client::Settings settings,
      place.starts_with(kContextScheme)
          ? settings_of_context(place.substr(kContextScheme.size()), process_environment,
                                read_password_from_terminal, login)
          : settings_for_member(place, context, process_environment, read_password_from_terminal, login));
  kv::client::Client cluster(std::move(settings));
  const auto source = choose_snapshot_source(cluster);
  if (!source) return refuse(source.error().exit, place + ": " + source.error().text, source.error().cause);
  return std::make_unique<MemberInput>(cluster, *source, place);
}

constexpr const char* kEtcdDatabase = "/member/snap/db";
constexpr const char* kEtcdLog = "/member/wal";

/// Returns the data directory that `path` is, or whose database it is; empty if there is none.
std::string etcd_directory_of(const std::string& path) {
  std::error_code ignored;
  if (fs::is_directory(path, ignored)) return path;
  const std::string file = fs::canonical(path, ignored).string();
  if (!file.ends_with(kEtcdDatabase)) return "";
  std::string directory = file.substr(0, file.size() - std::string_view(kEtcdDatabase).size());
  if (directory.empty()) directory = "/";
  return fs::is_directory(directory + kEtcdLog, ignored) ? directory : "";
}

/// A member that was not stopped properly applies the rest of its log when it starts again.
Outcome<void> check_etcd_log(const std::string& directory, const kv::bbolt::Database& database) {
  TRY_ASSIGN(const auto missing, kv::missing_requests(directory + kEtcdLog, database));
  if (!missing) return {};
  const std::string first = std::to_string(missing->first);
  const std::string last = std::to_string(missing->last);
  return refuse(kExitData,
                directory + ": the log of this member contains requests that its database may lack (" +
                    (first == last ? "entry " + first : "entries " + first + " to " + last) +
                    "); start etcd again, and use the file that this creates: etcdctl snapshot save FILE");
}

/// Opens the database and verifies it.
Outcome<std::unique_ptr<raft::SnapshotSource>> open_etcd_source(const std::string& path,
                                                                WrongChecksum wrong_checksum) {
  std::error_code ignored;
  const bool is_directory = fs::is_directory(path, ignored);
  auto file = kv::bbolt::open_file(is_directory ? path + kEtcdDatabase : path);
  if (!file && file.error().code == raft::ErrorCode::kUnavailable) {
    return refuse(
        kExitUnavailable,
        path + ": etcd is running; stop it, or use the file that this creates: etcdctl snapshot save FILE");
  }
  if (!file) return refuse(file.error());
  TRY_ASSIGN(auto database, kv::bbolt::Database::open(std::move(*file)));
  const bool has_checksum = database.file().size() % kv::kFileChecksumAlignment == kv::kDigestBytes;
  const auto verified = kv::verify_etcd_checksum(database.file());
  if (!verified && verified.error().code != raft::ErrorCode::kCorruption) return refuse(verified.error());
  if (!verified && wrong_checksum == WrongChecksum::kRefuse) {
    return refuse(
        kExitData,
        verified.error().text() +
            "; if there is no other backup, restore it with --skip-hash-check, and check its values");
  }
  if (!verified) print_warning(verified.error().text() + "; keys and values may be wrong or missing");
  if (const std::string directory = etcd_directory_of(path); !directory.empty())
    TRY(check_etcd_log(directory, database));
  if (!has_checksum || !verified) TRY(kv::bbolt::check_pages(database));
  return outcome_of(kv::open_etcd_database(std::move(database)));
}

class EtcdInput final : public Input {
 public:
  EtcdInput(std::string path, WrongChecksum wrong_checksum)
      : Input(std::move(path)), wrong_checksum_(wrong_checksum) {}

  Outcome<std::string> next() override { return outcome_of(source_->read(kReadBytes)); }
  Outcome<void> rewind() override {
    TRY_ASSIGN(source_, open_etcd_source(name(), wrong_checksum_));
    return {};
  }
  [[nodiscard]] bool is_unconfirmed() const override { return has_unconfirmed_mark(name()); }

 private:
  const WrongChecksum wrong_checksum_;
  std::unique_ptr<raft::SnapshotSource> source_;
};

}  // namespace

/// Changes no file. Exit codes of failures: 65 if it is damaged or if the log of the
/// member has requests that its database may lack, 69 if etcd is running.
Outcome<std::unique_ptr<Input>> open_etcd(const std::string& path, WrongChecksum wrong_checksum) {
  auto input = std::make_unique<EtcdInput>(path, wrong_checksum);
  TRY(input->rewind());
  if (is_copied_etcd_database(path))
    print_warning(
        path + ": has no checksum, so it is not a snapshot; if etcd was killed, it may lack the last writes");
  return input;
}

Failure damage_in(const std::string& path, const raft::Error& error) {
  Failure failure = failure_of(error);
  if (error.code != raft::ErrorCode::kCorruption) return failure;
  std::error_code ignored;
  const bool is_stream = path == kStandardInputName || fs::is_fifo(path, ignored);
  failure.text +=
      "; to save what is readable, " + (is_stream ? "write it to a file, and run: " + salvage_command("FILE")
                                                  : "run: " + salvage_command(path));
  return failure;
}

Outcome<kv::SnapshotHeader> Input::header() {
  for (kv::StreamReader reader({}, kv::FileChecksum::kAllowed); !header_; header_ = reader.header()) {
    TRY_ASSIGN(const std::string bytes, next());
    if (bytes.empty()) return refuse(failure_in(*this, reader.finish().error()));
    TRY(outcome_in(*this, reader.push(bytes)));
    peeked_ += bytes;
  }
  return *header_;
}

Outcome<void> read_pieces(Input& input, const std::string& activity,
                          const std::function<Outcome<void>(std::string_view bytes)>& take) {
  Progress progress(activity, "bytes");
  for (std::uint64_t done = 0;;) {
    TRY_ASSIGN(const std::string bytes, input.read());
    if (bytes.empty()) return {};
    TRY(take(bytes));
    progress.update(done += bytes.size(), input.bytes_total());
  }
}

Outcome<kv::SnapshotHeader> write_state(Input& input, const std::string& activity,
                                        const kv::StateSinkOptions& options) {
  const auto failure = [&](const raft::Error& error) {
    return refuse(error.where.starts_with(options.path) ? failure_of(error) : failure_in(input, error));
  };
  kv::StateSink sink(options);
  TRY(read_pieces(input, activity, [&](std::string_view bytes) {
    const auto written = sink.write(bytes);
    return written ? Outcome<void>() : failure(written.error());
  }));
  const auto header = sink.finish();
  if (!header) return failure(header.error());
  if (input.state_time() == 0) input.set_state_time(sink.store()->newest_time());
  sink.take().reset();
  return *header;
}

Outcome<void> check_binary_standard_input() {
  termios modes{};
  if (::tcgetattr(STDIN_FILENO, &modes) != 0 || (modes.c_lflag & ICANON) == 0) return {};
  return refuse(kExitData,
                "standard input: is a terminal, which would damage a snapshot; read from a file or a pipe, "
                "and run ssh, docker exec or kubectl exec without -t");
}

Outcome<raft::Descriptor> open_for_reading(const std::string& path) {
  raft::Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file) return file;
  return refuse_errno(errno == ENOENT ? kExitNoInput : errno == EACCES ? kExitNoPermission : kExitIo, path);
}

Outcome<void> check_takes_log(const std::string& path, const std::string& log) {
  if (log.empty()) return {};
  std::error_code ignored;
  if (path != "-" && !names_member(path) && !fs::exists(path, ignored)) TRY(check_readable(path));
  if (!fs::is_directory(path, ignored) || is_from_etcd(path))
    return refuse_usage(path + ": is no data directory of kvd, so it cannot be read with the log in " + log);
  return check_readable(log);
}

Outcome<std::unique_ptr<Input>> open_input(const std::string& path, const std::string& log) {
  TRY(check_takes_log(path, log));
  if (path.empty()) return refuse(kExitNoInput, "the path is an empty string");
  if (path == "-") TRY(check_binary_standard_input());
  if (path == "-") return std::make_unique<FileInput>(kStandardInputName);
  if (names_member(path)) return open_member(path, std::nullopt);
  if (is_remote(path))
    return refuse(kExitNoInput,
                  path + ": is no local snapshot; to read a remote, use kvsnap ls, get, dump or restore");
  if (std::error_code ignored; fs::is_regular_file(path, ignored) && has_unconfirmed_mark(path))
    print_warning(path + kUnconfirmedText);
  if (is_from_etcd(path)) return open_etcd(path, WrongChecksum::kRefuse);
  if (std::error_code ignored; fs::is_directory(path, ignored)) {
    if (names_backups(path)) {
      return refuse(kExitNoInput,
                    path +
                        ": holds backups, and is no single snapshot; name one of its files, or get its "
                        "newest state with: kvsnap restore " +
                        shell_word(path) + " --data-dir restored");
    }
    if (!is_unused_directory(path)) return open_directory(path, log);
    return refuse(
        kExitNoInput,
        path + ": contains no backup and no data of a member; check the path, and that its disk is mounted");
  }
  TRY_ASSIGN(raft::Descriptor file, open_for_reading(path));
  return std::make_unique<FileInput>(path, std::move(file));
}

Outcome<std::unique_ptr<Input>> open_input(const std::string& path, const ParsedOptions& parsed,
                                           const char* log_option) {
  const auto is_typed = [&](const std::string& name) {
    return parsed.exists(name) && parsed.origin(name) == "--" + name;
  };
  if (names_member(path) && (is_typed("context") || is_typed("password-file"))) {
    std::vector<std::string> login;
    if (is_typed("password-file")) login = {"--password-file", parsed.text("password-file")};
    return open_member(path, is_typed("context") ? std::optional(parsed.text("context")) : std::nullopt,
                       login);
  }
  return open_input(path, parsed.exists(log_option) ? parsed.text(log_option) : "");
}

bool is_from_etcd(const std::string& path) {
  std::error_code ignored;
  if (fs::is_directory(path, ignored)) return kv::DataDirectory(path).has_etcd_database();
  auto file = kv::bbolt::open_file(path);
  if (!file) return file.error().code == raft::ErrorCode::kUnavailable;
  return kv::bbolt::has_meta_page(**file);
}

bool is_copied_etcd_database(const std::string& path) {
  std::error_code ignored;
  return fs::is_regular_file(path, ignored) &&
         fs::file_size(path, ignored) % kv::kFileChecksumAlignment == 0 && is_from_etcd(path) &&
         etcd_directory_of(path).empty();
}

}  // namespace tools
