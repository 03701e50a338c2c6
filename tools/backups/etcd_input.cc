#include "tools/backups/etcd_input.h"

#include <filesystem>

#include "libkv/directory/data_directory.h"
#include "libkv/etcd/bbolt/check.h"
#include "libkv/etcd/bbolt/database.h"
#include "libkv/etcd/database_reader.h"
#include "libkv/etcd/log_tail.h"
#include "libkv/snapshot/format.h"
#include "tools/common/cli/outcome.h"

namespace tools {
namespace {

namespace fs = std::filesystem;

constexpr const char* kDatabase = "/member/snap/db";
constexpr const char* kLog = "/member/wal";

/// Returns the data directory that `path` is, or whose database it is; empty if there is none.
std::string etcd_directory_of(const std::string& path) {
  std::error_code ignored;
  if (fs::is_directory(path, ignored)) return path;
  const std::string file = fs::canonical(path, ignored).string();
  if (!file.ends_with(kDatabase)) return "";
  std::string directory = file.substr(0, file.size() - std::string_view(kDatabase).size());
  if (directory.empty()) directory = "/";
  return fs::is_directory(directory + kLog, ignored) ? directory : "";
}

/// A member that was not stopped properly applies the rest of its log when it starts again.
Outcome<void> check_log(const std::string& directory, const kv::bbolt::Database& database) {
  TRY_ASSIGN(const auto missing, kv::missing_requests(directory + kLog, database));
  if (!missing) return {};
  const std::string first = std::to_string(missing->first);
  const std::string last = std::to_string(missing->last);
  return refuse(kExitData,
                directory + ": the log of this member contains requests that its database may lack (" +
                    (first == last ? "entry " + first : "entries " + first + " to " + last) +
                    "); start etcd again, and use the file that this creates: etcdctl snapshot save FILE");
}

/// Opens the database and verifies it.
Outcome<std::unique_ptr<raft::SnapshotSource>> open_source(const std::string& path) {
  std::error_code ignored;
  const bool is_directory = fs::is_directory(path, ignored);
  auto file = kv::bbolt::open_file(is_directory ? path + kDatabase : path);
  if (!file && file.error().code == raft::ErrorCode::kUnavailable) {
    return refuse(
        kExitUnavailable,
        path + ": etcd is running; stop it, or use the file that this creates: etcdctl snapshot save FILE");
  }
  if (!file) return refuse(failure_of(file.error()));
  const bool has_checksum = (*file)->size() % kv::kFileChecksumAlignment == kv::kDigestBytes;
  TRY(kv::verify_etcd_checksum(**file));
  TRY_ASSIGN(auto database, kv::bbolt::Database::open(std::move(*file)));
  if (const std::string directory = etcd_directory_of(path); !directory.empty())
    TRY(check_log(directory, database));
  if (!has_checksum) TRY(kv::bbolt::check_pages(database));
  return outcome_of(kv::open_etcd_database(std::move(database)));
}

class EtcdInput final : public Input {
 public:
  EtcdInput(std::unique_ptr<raft::SnapshotSource> source, std::string path)
      : Input(std::move(path)), source_(std::move(source)) {}

  Outcome<std::string> read(std::size_t bytes_max) override { return outcome_of(source_->read(bytes_max)); }
  Outcome<void> rewind() override {
    TRY_ASSIGN(source_, open_source(name()));
    return {};
  }

 private:
  std::unique_ptr<raft::SnapshotSource> source_;
};

}  // namespace

bool is_from_etcd(const std::string& path) {
  std::error_code ignored;
  if (fs::is_directory(path, ignored)) return kv::DataDirectory(path).has_etcd_database();
  auto file = kv::bbolt::open_file(path);
  if (!file) return file.error().code == raft::ErrorCode::kUnavailable;
  return kv::bbolt::Database::open(std::move(*file)).has_value();
}

bool is_copied_etcd_database(const std::string& path) {
  std::error_code ignored;
  return fs::is_regular_file(path, ignored) &&
         fs::file_size(path, ignored) % kv::kFileChecksumAlignment == 0 && is_from_etcd(path) &&
         etcd_directory_of(path).empty();
}

Outcome<std::unique_ptr<Input>> open_etcd(const std::string& path) {
  TRY_ASSIGN(auto source, open_source(path));
  if (is_copied_etcd_database(path))
    print_warning(
        path + ": has no checksum, so it is not a snapshot; if etcd was killed, it may lack the last writes");
  return std::make_unique<EtcdInput>(std::move(source), path);
}

}  // namespace tools
