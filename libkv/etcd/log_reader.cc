#include "libkv/etcd/log_reader.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <map>
#include <optional>
#include <set>

#include "libkv/etcd/database_reader.h"
#include "libkv/etcd/format.h"
#include "libraft/base/bytes.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/units.h"
#include "libraft/disk/crc32c.h"

namespace kv {
namespace {

using enum etcd::RequestField;
using etcd::field_of;
using raft::ErrorCode;
using raft::fail;

/// etcd refuses larger requests, whatever its settings are.
constexpr std::uint64_t kLogRecordBytesMax = 1U << 30U;

constexpr std::uint64_t kSectorBytes = 512;

/// The type of a record in the log.
enum class LogRecordType : std::uint8_t {
  kMetadata = 1,
  kEntry = 2,
  kState = 3,
  kChecksum = 4,
  kSnapshot = 5
};

/// The name of a file of the log has its number and the index of its first entry, which is returned.
std::optional<std::uint64_t> first_index_of(const std::filesystem::path& path) {
  const std::string name = path.filename().string();
  constexpr std::size_t kNumberDigits = 16;
  if (name.size() != 2 * kNumberDigits + 5 || name[kNumberDigits] != '-' || !name.ends_with(".wal") ||
      !raft::parse_number<std::uint64_t>(name.substr(0, kNumberDigits), 16))
    return {};
  return raft::parse_number<std::uint64_t>(name.substr(kNumberDigits + 1, kNumberDigits), 16);
}

/// Returns the files that can contain entries after `index`, in order.
raft::Result<raft::Paths> segments_after(const std::string& directory, std::uint64_t index) {
  ASSIGN_OR_RETURN(raft::Paths segments, raft::list_directory(directory));
  std::erase_if(segments, [](const std::filesystem::path& path) { return !first_index_of(path); });
  if (segments.empty()) return fail(ErrorCode::kNotFound, directory, "contains no log of etcd");
  std::ranges::sort(segments);
  while (segments.size() > 1 && *first_index_of(segments[1]) <= index + 1) segments.erase(segments.begin());
  return segments;
}

/// Whether the invalid record at the offset `at`, which includes the length of the next one, is the result of
/// an interrupted write. etcd writes into a file of zeros, so nothing follows it, or one of its sectors is
/// empty.
bool is_torn(std::string_view record, std::uint64_t at, std::size_t following) {
  const auto is_empty = [](std::string_view bytes) {
    return bytes.find_first_not_of('\0') == std::string_view::npos;
  };
  if (is_empty(record.substr(record.size() - following))) return true;
  for (std::size_t next = (kSectorBytes - at % kSectorBytes) % kSectorBytes;
       next + kSectorBytes <= record.size(); next += kSectorBytes) {
    if (is_empty(record.substr(next, kSectorBytes))) return true;
  }
  return false;
}

class EtcdLogReader {
 public:
  EtcdLogReader(std::uint64_t requests_after, std::uint64_t changes_after)
      : requests_after_(requests_after), changes_after_(changes_after) {}

  /// Reads the next file, up to its end or up to a torn record.
  raft::Result<void> read(const std::string& path) {
    ASSIGN_OR_RETURN(const auto file, bbolt::open_file(path));
    for (std::uint64_t at = 0; file->size() - at >= 8;) {
      ASSIGN_OR_RETURN(const std::string head, file->read(at, 8));
      at += 8;
      const std::uint64_t length = raft::ByteReader(head).u64();
      const std::uint64_t bytes = length & ~(std::uint64_t{0xff} << 56U);
      const std::uint64_t padded = bytes + (length >> 63U != 0 ? length >> 56U & 7U : 0);
      if (bytes == 0 || bytes > kLogRecordBytesMax || padded > file->size() - at) return {};
      const std::uint64_t following = std::min<std::uint64_t>(8, file->size() - at - padded);
      ASSIGN_OR_RETURN(const std::string record, file->read(at, padded + following));
      if (!add(std::string_view(record).substr(0, bytes))) {
        if (is_torn(record, at, following)) return {};
        return fail(ErrorCode::kCorruption, path,
                    "the record at offset " + std::to_string(at - 8) + " is damaged");
      }
      at += padded;
    }
    return {};
  }
  EtcdLog take() { return std::move(log_); }

 private:
  /// Returns false if the record is invalid.
  bool add(std::string_view record) {
    const std::uint64_t type = field_of(record, 1).value;
    const auto is = [type](LogRecordType wanted) { return type == static_cast<std::uint64_t>(wanted); };
    const std::uint64_t expected = field_of(record, 2).value;
    const std::string_view data = field_of(record, 3).bytes;
    // The checksum continues from record to record. Each file begins with that of the files before it.
    if (!crc_ && is(LogRecordType::kChecksum)) crc_ = static_cast<std::uint32_t>(expected);
    const std::uint32_t crc = raft::crc32c_extend(crc_.value_or(0), data);
    if (type == 0 || crc != expected) return false;
    crc_ = crc;
    if (is(LogRecordType::kMetadata)) {
      log_.member = field_of(data, 1).value;
      log_.cluster = field_of(data, 2).value;
    }
    if (is(LogRecordType::kEntry)) add_entry(data);
    return true;
  }
  /// A raftpb.Entry replaces the entries from its index on.
  void add_entry(std::string_view entry) {
    const bool changes_members = field_of(entry, 1).value != 0;
    const std::uint64_t index = field_of(entry, 3).value;
    while (!log_.entries.empty() && log_.entries.back().index >= index) log_.entries.pop_back();
    if (index <= requests_after_ && (!changes_members || index <= changes_after_)) return;
    log_.entries.push_back({.index = index,
                            .term = field_of(entry, 2).value,
                            .changes_members = changes_members,
                            .data = std::string(field_of(entry, 4).bytes)});
  }

  const std::uint64_t requests_after_;
  const std::uint64_t changes_after_;
  std::optional<std::uint32_t> crc_;
  EtcdLog log_;
};

/// The requests for put, delete range and txn, and for changes of users and roles.
constexpr std::array kChanges = {kPut,
                                 kDeleteRange,
                                 kTxn,
                                 kAuthEnable,
                                 kAuthDisable,
                                 kUserAdd,
                                 kUserDelete,
                                 kUserChangePassword,
                                 kUserGrantRole,
                                 kUserRevokeRole,
                                 kRoleAdd,
                                 kRoleDelete,
                                 kRoleGrantPermission,
                                 kRoleRevokePermission};

/// Returns the request in an etcdserverpb.InternalRaftRequest, whose other field is the header. A request of
/// API v2 has several fields, and begins with its ID and its method.
etcd::Field request_in(std::string_view data) {
  raft::ByteReader reader(data);
  while (const auto field = etcd::next_field(reader)) {
    if (field->number != kHeader && field->number != kId) return *field;
  }
  return {};
}

}  // namespace

bool has_etcd_log(const std::string& directory) {
  const auto segments = segments_after(directory, 0);
  return segments || segments.error().cause != raft::Cause::kOther;  // reading it then reports the cause
}

raft::Result<EtcdLog> read_etcd_log(const std::string& directory, std::uint64_t requests_after,
                                    std::uint64_t changes_after) {
  ASSIGN_OR_RETURN(const raft::Paths segments,
                   segments_after(directory, std::min(requests_after, changes_after)));
  EtcdLogReader reader(requests_after, changes_after);
  for (const auto& segment : segments) RETURN_IF_ERROR(reader.read(segment.string()));
  return reader.take();
}

raft::Result<std::optional<EtcdLogRange>> missing_requests(const std::string& directory,
                                                           const bbolt::Database& database) {
  ASSIGN_OR_RETURN(const EtcdPosition position, read_etcd_position(database));
  std::set<std::uint64_t> leases;
  RETURN_IF_ERROR(for_each(database, etcd::kLeaseBucket, [&](std::string_view id, std::string_view) {
    if (id.size() == 8) leases.insert(raft::read_big_endian(id));
    return raft::Result<void>();
  }));
  ASSIGN_OR_RETURN(const EtcdLog log, read_etcd_log(directory, position.index, position.index));
  std::set<std::uint64_t> missing;
  std::map<std::uint64_t, std::pair<std::uint64_t, bool>>
      newest;  // by lease: the index, and whether it is a grant
  for (const EtcdEntry& entry : log.entries) {
    if (entry.changes_members) continue;
    const etcd::Field request = request_in(entry.data);
    // The revision of a compaction, the TTL of a grant, and the ID of a revocation.
    const auto first = static_cast<std::int64_t>(field_of(request.bytes, 1).value);
    const bool is_grant = request.number == kLeaseGrant;
    const bool is_of_lease = is_grant || request.number == kLeaseRevoke;
    if (is_of_lease && position.term == 0) {
      // Databases of etcd 3.4 contain grants and revocations, but do not say so.
      const std::uint64_t id = field_of(request.bytes, is_grant ? 2 : 1).value;
      if (id != 0 && (!is_grant || first <= etcd::kLeaseSecondsMax)) newest[id] = {entry.index, is_grant};
    } else if (is_of_lease || std::ranges::count(kChanges, request.number) > 0 ||
               (request.number == kCompaction && first > position.compacted)) {
      missing.insert(entry.index);
    }
  }
  for (const auto& [id, request] : newest) {
    if (request.second != leases.contains(id)) missing.insert(request.first);
  }
  if (missing.empty()) return std::nullopt;
  return EtcdLogRange{.first = *missing.begin(), .last = *missing.rbegin()};
}

}  // namespace kv
