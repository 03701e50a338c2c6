// Adapts batches to the limits of a server, which a client cannot ask for.
#pragma once

#include <atomic>
#include <cstdint>
#include <span>

#include "tools/common/cli/outcome.h"

namespace tools::kvctl {

inline constexpr std::size_t kBatchKeysMax = 100;           // etcd accepts 128 operations in a transaction
inline constexpr std::size_t kBatchBytesMax = 512U << 10U;  // etcd accepts requests of 1.5 MiB

/// Thread-safe.
class BatchSplitter {
 public:
  /// Passes `items` to `send`, which writes them in one transaction. If that exceeds --max-txn-ops or
  /// --max-request-bytes, does the same for two parts, in order. `cut` returns the size of the first one.
  template <class Item, class Send>
  Outcome<void> write(std::span<const Item> items, const Send& send,
                      std::size_t (*cut)(std::span<const Item>) = nullptr) {
    if (items.size() < too_many_) {
      Outcome<void> sent = send(items);
      if (sent || items.size() <= 1 || sent.error().exit != kExitLimit) return sent;
      using kv::client::Reason;
      const Reason reason = sent.error().reason;
      if (reason == Reason::kTooManyOperations) {
        too_many_ = items.size();
      } else if (reason != Reason::kRequestTooLarge && reason != Reason::kMessageTooLarge) {
        return sent;
      }
    }
    const std::size_t first = cut == nullptr ? items.size() / 2 : cut(items);
    TRY(write(items.first(first), send, cut));
    return write(items.subspan(first), send, cut);
  }

 private:
  std::atomic<std::size_t> too_many_ = SIZE_MAX;  // a number of items that the server has refused
};

}  // namespace tools::kvctl
