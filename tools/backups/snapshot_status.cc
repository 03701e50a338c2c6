#include "tools/backups/snapshot_status.h"

#include <filesystem>
#include <fstream>
#include <functional>
#include <numeric>
#include <sstream>
#include <system_error>

#include "libkv/etcd/bbolt/database.h"
#include "libkv/etcd/bbolt/format.h"
#include "libkv/etcd/database_reader.h"
#include "libkv/snapshot/format.h"
#include "libraft/base/durable_file.h"
#include "tools/backups/input.h"
#include "tools/common/output/text.h"

namespace tools {
namespace {

void print_etcd_status(std::ostream& out, Format format, const kv::EtcdStatus& status, bool follows_etcd) {
  JsonWriter json;
  json.begin_object().key("hash").unsigned_number(status.hash).key("revision").number(status.revision);
  json.key("totalKey").unsigned_number(status.keys).key("totalSize").unsigned_number(status.bytes);
  json.key("version").string(status.version);
  std::ostringstream fields;
  fields << "\"Hash\" : " << status.hash << "\n\"Revision\" : " << status.revision
         << "\n\"Keys\" : " << status.keys << "\n\"Size\" : " << status.bytes << '\n';
  ListItem item{.cells = {format_hex(status.hash, follows_etcd ? 1 : 8), std::to_string(status.revision),
                          std::to_string(status.keys), format_bytes(status.bytes)},
                .json = json.end_object().take(),
                .fields = fields.str()};
  std::vector<std::string> heading = {"hash", "revision", "total keys", "total size"};
  if (follows_etcd) {
    heading.emplace_back("version");
    item.cells.push_back(status.version);
    item.fields += "\"Version\" : " + status.version + '\n';
  }
  print_list(out, format == Format::kJson ? Format::kJsonl : format, heading, {item});
}

/// Reads and verifies a whole snapshot.
Outcome<kv::EndMark> verify_stream(std::istream& in, SnapshotVerifier& verifier) {
  while (in) TRY(verifier.push(raft::read_up_to(in, kReadBytes)));
  return verifier.finish();
}

/// Whether a file that begins with `head` is a snapshot or what is left of one, even if that is nothing.
bool resembles_snapshot(std::string_view head, std::uintmax_t file_bytes) {
  const std::string_view magic = head.substr(0, kv::kSnapshotMagic.size());
  const int wrong_bytes = std::inner_product(magic.begin(), magic.end(), kv::kSnapshotMagic.begin(), 0,
                                             std::plus(), std::not_equal_to());
  if (wrong_bytes == 0) return true;
  if (!head.contains('\0')) return false;  // text
  const auto has_meta_page = [head](std::size_t at) {
    return at < head.size() && kv::bbolt::decode_meta_page(head.substr(at)).has_value();
  };
  // If the beginning is destroyed, the size still shows the checksum at the end.
  const bool has_checksum =
      file_bytes > kv::kFileChecksumAlignment && file_bytes % kv::kFileChecksumAlignment == kv::kDigestBytes;
  return (wrong_bytes == 1 && magic.size() < head.size()) || has_meta_page(0) ||
         has_meta_page(kv::bbolt::kPageBytes) || has_checksum;
}

}  // namespace

Outcome<void> check_replaceable(const std::string& path, std::int64_t revision) {
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(path, ignored)) return {};
  std::ifstream old(path, std::ios::binary);
  if (!old) return refuse_errno(kExitCantCreate, path);
  if (!resembles_snapshot(raft::read_up_to(old, kReadBytes), std::filesystem::file_size(path, ignored)))
    return refuse(kExitCantCreate,
                  path + ": exists, and is no snapshot; choose a new file, or delete this one first");
  std::int64_t kept = 0;  // a damaged snapshot may be replaced
  if (is_from_etcd(path)) {
    kept = kv::read_etcd_status(path).value_or(kv::EtcdStatus()).revision;
  } else if (const auto file = open_input(path)) {
    kept = (*file)->header().value_or(kv::SnapshotHeader()).revision;
  }
  if (kept <= revision) return {};
  return refuse(kExitCantCreate, path + ": has revision " + std::to_string(kept) +
                                     ", but the new snapshot has only " + std::to_string(revision) +
                                     "; choose a new file, or delete this one first");
}

Outcome<void> print_snapshot_status(const std::string& path, std::istream& in, std::ostream& out,
                                    Format format, bool follows_etcd) {
  std::ifstream file;
  std::error_code ignored;
  if (path != "-") {
    if (std::filesystem::is_directory(path, ignored)) {
      return refuse(
          kExitNoInput,
          path + " is a directory; to inspect the data directory of a stopped member, run: kvsnap info " +
              shell_word(path));
    }
    file.open(path, std::ios::binary);
    if (!file) return refuse(kExitNoInput, path + ": cannot be read");
  }
  if (path != "-" && std::filesystem::is_regular_file(path, ignored) && is_from_etcd(path)) {
    // A copy of the database has no checksum. read_etcd_status() verifies its structure.
    TRY_ASSIGN(const auto bytes, kv::bbolt::open_file(path));
    TRY(kv::verify_etcd_checksum(*bytes));
    TRY_ASSIGN(const kv::EtcdStatus status, kv::read_etcd_status(path));
    print_etcd_status(out, format, status, follows_etcd);
    return {};
  }
  SnapshotVerifier verifier;
  const std::string name = path == "-" ? "standard input" : path;
  const auto mark = verify_stream(path == "-" ? in : file, verifier);
  if (!mark) return refuse(mark.error().exit, name + ": " + mark.error().text, mark.error().cause);
  kv::EtcdStatus status{.hash = static_cast<std::uint32_t>(mark->chain),
                        .revision = mark->revision,
                        .keys = mark->live_keys,
                        .bytes = verifier.bytes()};
  if (verifier.is_etcd()) {
    TRY_ASSIGN(status, kv::read_etcd_status(path));
  }
  print_etcd_status(out, format, status, follows_etcd);
  return {};
}

}  // namespace tools
