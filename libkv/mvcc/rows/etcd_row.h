// A record as etcd stores it (libkv/etcd/FORMAT.md). The hash of the history is computed from this form.
#pragma once

#include <string>
#include <string_view>

#include "libkv/mvcc/revision.h"
#include "libkv/mvcc/rows/record.h"
#include "libraft/base/result.h"

namespace kv {

/// Appends the key: the revision, and a mark if the record is a tombstone.
void append_etcd_key(std::string& out, const Revision& revision, bool deleted);

struct EtcdKey {
  Revision revision;
  bool deleted = false;
};
/// Decodes a key, or a revision that is stored elsewhere. Returns kCorruption if it is not valid.
raft::Result<EtcdKey> decode_etcd_key(std::string_view key);

/// Appends the value: an encoded mvccpb.KeyValue.
void append_etcd_value(std::string& out, const Revision& revision, const Record& record);

}  // namespace kv
