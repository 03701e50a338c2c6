// A cluster as one side of a comparison, for diff and restore-keys. Keys are returned without their prefix.
#pragma once

#include <string>
#include <utility>

#include "libkv/client/pages.h"
#include "tools/common/keys/key_diff.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {

/// The keys below `prefix` in a cluster. `client` must outlive this object.
class ClusterSide final : public KeySequence {
 public:
  ClusterSide(Client& client, std::string prefix, PagesOptions options)
      : prefix_(std::move(prefix)), pages_(client, std::move(options)) {}

  Outcome<MaybeKey> next() override {
    while (at_ == page_.kvs_size()) {
      if (!pages_.more()) return std::nullopt;
      TRY_ASSIGN(page_, pages_.next());
      at_ = 0;
    }
    mvccpb::KeyValue& kv = *page_.mutable_kvs(at_++);
    return KeyState{.key = kv.key().substr(prefix_.size()),
                    .value = std::move(*kv.mutable_value()),
                    .mod_revision = kv.mod_revision(),
                    .lease = kv.lease()};
  }

 private:
  const std::string prefix_;
  Pages pages_;
  etcdserverpb::RangeResponse page_;
  int at_ = 0;
};

}  // namespace tools::kvctl
