#include "libkv/etcd/status.h"

#include <unordered_set>

#include "libkv/api/proto/kv.pb.h"
#include "libkv/etcd/bbolt/check.h"
#include "libkv/etcd/bbolt/database.h"
#include "libkv/etcd/buckets.h"
#include "libkv/mvcc/rows/etcd_row.h"
#include "libraft/disk/crc32c.h"

namespace kv {
namespace {

class StatusReader {
 public:
  explicit StatusReader(const bbolt::Database& database) : database_(database) {
    status_.bytes = database.meta().pages * database.meta().page_bytes;
  }

  raft::Result<EtcdStatus> read() {
    bbolt::Cursor buckets(database_, database_.root());
    for (;;) {
      ASSIGN_OR_RETURN(const bool found, buckets.next());
      if (!found) break;
      RETURN_IF_ERROR(read_bucket(buckets.entry()));
    }
    status_.keys = live_keys_.size();
    return status_;
  }

 private:
  void hash(std::string_view bytes) { status_.hash = raft::crc32c_extend(status_.hash, bytes); }

  raft::Result<void> read_bucket(const bbolt::Element& entry) {
    hash(entry.key);
    ASSIGN_OR_RETURN(auto bucket, bbolt::decode_bucket(entry.value, database_.file().name()));
    bbolt::Cursor cursor(database_, std::move(bucket));
    for (;;) {
      ASSIGN_OR_RETURN(const bool found, cursor.next());
      if (!found) return {};
      hash(cursor.entry().key);
      hash(cursor.entry().value);
      if (entry.key == etcd::kKeyBucket) RETURN_IF_ERROR(count(cursor.entry()));
    }
  }

  raft::Result<void> count(const bbolt::Element& entry) {
    ASSIGN_OR_RETURN(const EtcdKey at, decode_etcd_key(entry.key));
    status_.revision = at.revision.main;
    mvccpb::KeyValue kv;
    if (!kv.ParseFromArray(entry.value.data(), static_cast<int>(entry.value.size()))) {
      return raft::fail(raft::ErrorCode::kCorruption, database_.file().name(), "contains an invalid value");
    }
    if (at.deleted) {
      live_keys_.erase(kv.key());
    } else {
      live_keys_.insert(kv.key());
    }
    return {};
  }

  const bbolt::Database& database_;
  EtcdStatus status_;
  std::unordered_set<std::string> live_keys_;
};

}  // namespace

raft::Result<EtcdStatus> read_etcd_status(const std::string& path) {
  ASSIGN_OR_RETURN(auto file, bbolt::open_file(path));
  ASSIGN_OR_RETURN(const auto database, bbolt::Database::open(std::move(file)));
  RETURN_IF_ERROR(bbolt::check_pages(database));
  return StatusReader(database).read();
}

}  // namespace kv
