// A second, simple implementation of the key-value store, with which the real one is compared.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "libkv/machine/command.h"
#include "libkv/machine/outcome.h"
#include "libkv/mvcc/change.h"

namespace sim {

/// Keeps all versions of all keys, so that reads at any revision can be checked.
class KvModel {
 public:
  /// Applies the next operation and returns its expected result. Returns nothing for operations that this
  /// model does not cover, such as changes of members. They change no keys.
  std::optional<kv::Outcome> apply(const kv::Operation& operation, raft::Term term);
  /// Continues at `revision`, as after a recovery. Older revisions count as compacted.
  void skip_to(std::int64_t revision) { revision_ = compacted_ = revision; }

  [[nodiscard]] std::int64_t revision() const { return revision_; }
  [[nodiscard]] std::int64_t compacted() const { return compacted_; }
  /// The keys of a range at `revision`, without a limit or filters. `range_end` is the same as in
  /// kv::RangeOp.
  [[nodiscard]] kv::RangeResult range(const std::string& key, const std::string& range_end,
                                      std::int64_t revision) const;
  /// The keys that are attached to the lease now.
  [[nodiscard]] std::vector<std::string> keys_of(std::int64_t lease) const;
  /// All changes to the keys of a range, from revision `from` to revision `to`, in ascending order and with
  /// the previous values.
  [[nodiscard]] std::vector<kv::Change> changes(const std::string& key, const std::string& range_end,
                                                std::int64_t from, std::int64_t to) const;

 private:
  struct Version {
    std::int64_t revision;  // revision of the change; for the operation that is being applied, the next one
    std::uint32_t sub;      // position of the change within its revision
    kv::KeyValue kv;
    bool deleted = false;
  };

  using Keys = std::map<std::string, std::vector<Version>>;

  [[nodiscard]] std::optional<kv::KeyValue> get(const std::string& key) const;
  [[nodiscard]] bool holds(const kv::Compare& compare) const;
  void write(const std::string& key, kv::KeyValue kv, bool deleted);
  kv::PutResult put(const kv::PutOp& op);
  kv::DeleteRangeResult delete_range(const kv::DeleteRangeOp& op);
  kv::TxnResult txn(const kv::TxnOp& op);
  /// Returns nothing for operations that do not concern leases.
  std::optional<kv::Outcome> apply_lease(const kv::Operation& operation, raft::Term term);
  kv::Outcome end_lease(std::int64_t lease, bool expired);

  Keys keys_;
  std::map<std::int64_t, std::int64_t> leases_;  // time to live in seconds, by lease
  std::int64_t revision_ = 1;
  std::int64_t compacted_ = -1;
  std::uint32_t change_count_ = 0;  // number of changes by the operation that is being applied
};

}  // namespace sim
