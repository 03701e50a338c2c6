// Writes the changes of one cluster to another one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "libkv/api/proto/rpc.pb.h"
#include "libkv/client/client.h"
#include "tools/kvctl/settings.h"
#include "tools/kvctl/transfer/batch_splitter.h"

namespace tools::kvctl {

struct PrefixMapping {
  std::string prefix;       ///< of the keys in the source
  std::string destination;  ///< replaces it in the destination

  [[nodiscard]] std::string translate(const std::string& key) const {
    return destination + key.substr(prefix.size());
  }
};

struct MirrorOptions {
  PrefixMapping mapping;
  std::size_t operations_max = 128;  ///< per transaction
  std::int64_t revision = 0;         ///< of the destination when the mirror was started
  /// Called when a write has failed with a temporary error. Waits for a while, and returns whether to try
  /// again.
  std::function<bool(const Failure&)> should_retry;
};

/// Collects changes and writes them in transactions. The changes of one revision of the source are written in
/// one transaction if the limits allow it. A transaction can contain several revisions if no key occurs
/// twice.
///
/// A write that failed with a temporary error is repeated. Each transaction requires that its keys have not
/// been modified after the last known revision of the destination. An earlier attempt that is delayed can
/// therefore not overwrite newer data. Not thread-safe.
class MirrorWriter {
 public:
  MirrorWriter(Client& client, MirrorOptions options)
      : client_(client), options_(std::move(options)), known_revision_(options_.revision) {}

  /// Fails like flush().
  Outcome<void> put(const mvccpb::KeyValue& kv);
  Outcome<void> apply(const mvccpb::Event& event);
  /// Marks the end of a revision of the source.
  void end_revision() {
    if (!pending_.empty()) pending_.back().ends_revision = true;
  }
  /// Writes the collected changes. Fails like Client::call.
  Outcome<void> flush();

  /// The number of changes written so far.
  [[nodiscard]] std::uint64_t written() const { return written_; }

 private:
  struct Operation {
    std::string key;
    etcdserverpb::RequestOp request;
    bool ends_revision = false;
  };

  Outcome<void> add(Operation operation);
  Outcome<void> write_first(std::size_t count);
  [[nodiscard]] etcdserverpb::TxnRequest transaction(std::span<const Operation> part) const;
  Outcome<void> write(std::span<const Operation> part);
  /// Returns where to split a transaction: near its middle, and between two revisions if possible.
  static std::size_t cut(std::span<const Operation> part);

  Client& client_;
  const MirrorOptions options_;
  BatchSplitter splitter_;

  std::vector<Operation> pending_;
  std::set<std::string> keys_;   // keys in pending_
  std::size_t bytes_ = 0;        // approximate size of pending_
  std::int64_t known_revision_;  // last known revision of the destination
  std::uint64_t written_ = 0;
};

}  // namespace tools::kvctl
