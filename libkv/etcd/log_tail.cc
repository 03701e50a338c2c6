#include "libkv/etcd/log_tail.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <filesystem>
#include <map>
#include <set>
#include <vector>

#include "libkv/bbolt/file.h"
#include "libkv/etcd/buckets.h"
#include "libkv/etcd/database_reader.h"
#include "libraft/base/bytes.h"
#include "libraft/disk/crc32c.h"

namespace kv {
namespace {

using raft::ErrorCode;
using raft::fail;

/// etcd refuses larger requests, whatever its settings are.
constexpr std::uint64_t kLogRecordBytesMax = 1U << 30U;

/// The fields of an etcdserverpb.InternalRaftRequest.
constexpr std::uint64_t kV2Request = 2;
constexpr std::uint64_t kCompaction = 7;
/// Put, delete range and txn; changes of users and roles.
constexpr std::array<std::uint64_t, 14> kChanges = {4,    5,    6,    1000, 1011, 1100, 1101,
                                                    1103, 1104, 1105, 1200, 1201, 1203, 1204};
/// Grant and revoke. Databases of etcd 3.4 contain them, but do not say so.
constexpr std::uint64_t kLeaseGrantRequest = 8;
constexpr std::uint64_t kLeaseRevokeRequest = 9;
/// etcd refuses to grant a lease for more seconds.
constexpr std::int64_t kEtcdLeaseSecondsMax = 9'000'000'000;

/// The type of a record in the log.
enum class LogRecordType : std::uint8_t {
  kMetadata = 1,
  kEntry = 2,
  kState = 3,
  kChecksum = 4,
  kSnapshot = 5
};

/// A file of the log, whose name contains its number and the index of its first entry.
struct Segment {
  std::uint64_t number = 0;
  std::uint64_t first_index = 0;
  std::string path;
};

std::optional<Segment> parse_name(const std::filesystem::path& path) {
  const std::string name = path.filename().string();
  constexpr std::size_t kNumberDigits = 16;
  if (name.size() != 2 * kNumberDigits + 5 || name[kNumberDigits] != '-' || !name.ends_with(".wal"))
    return {};
  Segment segment{.path = path.string()};
  const auto parse_hex = [&](std::size_t at, std::uint64_t& number) {
    const char* const end = name.data() + at + kNumberDigits;
    return std::from_chars(name.data() + at, end, number, 16).ptr == end;
  };
  if (!parse_hex(0, segment.number) || !parse_hex(kNumberDigits + 1, segment.first_index)) return {};
  return segment;
}

/// Returns the files that can contain entries after `index`, in order.
raft::Result<std::vector<Segment>> segments_after(const std::string& directory, std::uint64_t index) {
  std::vector<Segment> segments;
  std::error_code error;
  for (std::filesystem::directory_iterator at(directory, error), end; !error && at != end;
       at.increment(error)) {
    if (auto segment = parse_name(at->path())) segments.push_back(std::move(*segment));
  }
  if (error) return fail(ErrorCode::kIo, directory, error.message());
  if (segments.empty()) return fail(ErrorCode::kNotFound, directory, "contains no log of etcd");
  std::ranges::sort(segments, {}, &Segment::number);
  while (segments.size() > 1 && segments[1].first_index <= index + 1) segments.erase(segments.begin());
  return segments;
}

/// A field of a protobuf message.
struct Field {
  std::uint64_t number = 0;
  std::uint64_t value = 0;  // of a number
  std::string_view bytes;   // of a string or message
};

/// Reads the next field. Returns nothing at the end, and after invalid data, which `reader` then reports.
std::optional<Field> next_field(raft::ByteReader& reader) {
  if (reader.rest().empty()) return std::nullopt;
  const std::uint64_t tag = reader.varint();
  Field field{.number = tag >> 3U};
  if ((tag & 7U) == 0) {
    field.value = reader.varint();
  } else if ((tag & 7U) == 2) {
    field.bytes = reader.bytes();
  } else {
    reader.reject();
  }
  return reader.ok() ? std::optional(field) : std::nullopt;
}

/// The entries after a position that may change something.
class Tail {
 public:
  explicit Tail(const EtcdPosition& position) : position_(position) {}

  /// Adds a raftpb.Entry. It replaces the entries from its index on.
  void add(std::string_view entry) {
    std::uint64_t type = 0;
    std::uint64_t index = 0;
    std::string_view data;
    raft::ByteReader reader(entry);
    while (const auto field = next_field(reader)) {
      if (field->number == 1) type = field->value;
      if (field->number == 3) index = field->value;
      if (field->number == 4) data = field->bytes;
    }
    std::erase_if(changes_, [index](std::uint64_t change) { return change >= index; });
    while (!leases_.empty() && leases_.back().index >= index) leases_.pop_back();
    if (index > position_.index && type == 0 && may_change(index, data)) changes_.push_back(index);
  }
  /// `stored` are the leases in the database.
  [[nodiscard]] std::optional<EtcdLogRange> range(const std::set<std::uint64_t>& stored) const {
    std::set<std::uint64_t> missing(changes_.begin(), changes_.end());
    std::map<std::uint64_t, LeaseRequest> newest;
    for (const LeaseRequest& lease : leases_) newest[lease.id] = lease;
    for (const auto& [id, lease] : newest) {
      if (lease.is_grant != stored.contains(id)) missing.insert(lease.index);
    }
    if (missing.empty()) return std::nullopt;
    return EtcdLogRange{.first = *missing.begin(), .last = *missing.rbegin()};
  }

 private:
  struct LeaseRequest {
    std::uint64_t index = 0;
    bool is_grant = false;
    std::uint64_t id = 0;
  };

  /// `request` is an etcdserverpb.InternalRaftRequest, whose fields are the header and one request.
  [[nodiscard]] bool may_change(std::uint64_t index, std::string_view request) {
    raft::ByteReader reader(request);
    while (const auto field = next_field(reader)) {
      if (field->number == kV2Request) return false;  // does not change the keys of v3
      if (field->number == kCompaction) return revision_of(field->bytes) > position_.compacted;
      if (std::ranges::count(kChanges, field->number) > 0) return true;
      if (field->number != kLeaseGrantRequest && field->number != kLeaseRevokeRequest) continue;
      if (position_.term != 0) return true;
      add_lease_request(index, *field);
    }
    return false;
  }
  /// A grant has the fields TTL and ID, and a revocation only the ID.
  void add_lease_request(std::uint64_t index, const Field& request) {
    LeaseRequest lease{.index = index, .is_grant = request.number == kLeaseGrantRequest};
    raft::ByteReader reader(request.bytes);
    while (const auto field = next_field(reader)) {
      if (field->number == (lease.is_grant ? 2U : 1U)) {
        lease.id = field->value;
      } else if (lease.is_grant && static_cast<std::int64_t>(field->value) > kEtcdLeaseSecondsMax) {
        return;
      }
    }
    if (lease.id != 0) leases_.push_back(lease);
  }
  static std::int64_t revision_of(std::string_view compaction) {
    raft::ByteReader reader(compaction);
    const auto revision = next_field(reader);
    return revision ? static_cast<std::int64_t>(revision->value) : 0;
  }

  const EtcdPosition position_;
  std::vector<std::uint64_t> changes_;
  std::vector<LeaseRequest> leases_;  // only of etcd 3.4
};

raft::Result<std::set<std::uint64_t>> stored_leases(const bbolt::Database& database) {
  std::set<std::uint64_t> leases;
  ASSIGN_OR_RETURN(const auto bucket, database.find(etcd::kLeaseBucket));
  if (!bucket) return leases;
  bbolt::Cursor cursor(database, *bucket);
  for (;;) {
    ASSIGN_OR_RETURN(const bool more, cursor.next());
    if (!more) return leases;
    if (cursor.entry().key.size() == 8) leases.insert(raft::read_big_endian(cursor.entry().key));
  }
}

/// Reads a file up to its end or up to the first invalid record, which an interrupted write leaves behind.
raft::Result<void> read_segment(const std::string& path, Tail& tail) {
  ASSIGN_OR_RETURN(const auto file, bbolt::open_file(path));
  std::uint32_t crc = 0;
  for (std::uint64_t at = 0; file->size() - at >= 8;) {
    ASSIGN_OR_RETURN(const std::string head, file->read(at, 8));
    at += 8;
    const std::uint64_t length = raft::ByteReader(head).u64();
    const std::uint64_t bytes = length & ~(std::uint64_t{0xff} << 56U);
    const std::uint64_t padding = length >> 63U != 0 ? length >> 56U & 7U : 0;
    if (bytes == 0 || bytes > kLogRecordBytesMax || bytes + padding > file->size() - at) return {};
    ASSIGN_OR_RETURN(const std::string record, file->read(at, bytes));
    at += bytes + padding;
    LogRecordType type{};
    std::uint64_t expected = 0;
    std::string_view data;
    raft::ByteReader reader(record);
    while (const auto field = next_field(reader)) {
      if (field->number == 1) type = static_cast<LogRecordType>(field->value);
      if (field->number == 2) expected = field->value;
      if (field->number == 3) data = field->bytes;
    }
    // The checksum continues from record to record. Each file begins with that of the files before it.
    crc = type == LogRecordType::kChecksum ? static_cast<std::uint32_t>(expected)
                                           : raft::crc32c_extend(crc, data);
    if (!reader.ok() || crc != expected) return {};
    if (type == LogRecordType::kEntry) tail.add(data);
  }
  return {};
}

}  // namespace

raft::Result<std::optional<EtcdLogRange>> missing_requests(const std::string& directory,
                                                           const bbolt::Database& database) {
  ASSIGN_OR_RETURN(const EtcdPosition position, read_etcd_position(database));
  ASSIGN_OR_RETURN(const std::set<std::uint64_t> leases, stored_leases(database));
  ASSIGN_OR_RETURN(const std::vector<Segment> segments, segments_after(directory, position.index));
  Tail tail(position);
  for (const Segment& segment : segments) RETURN_IF_ERROR(read_segment(segment.path, tail));
  return tail.range(leases);
}

}  // namespace kv
