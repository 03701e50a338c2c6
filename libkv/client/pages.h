// Reads ranges of any size in pages, all at the same revision.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "libkv/client/client.h"

namespace kv::client {

struct PagesOptions {
  KeyRange range;
  std::int64_t revision = 0;  ///< 0: the latest revision when the first page is read
  bool keys_only = false;
  bool serializable = false;
};

/// Reads a range page by page. A page has at most 8 MiB, unless it is a single key. Not thread-safe.
class KV_EXPORT Pages {
 public:
  Pages(Client& client, PagesOptions options);

  /// Whether there may be another page.
  [[nodiscard]] bool more() const { return more_; }
  /// Reads the next page, which is empty after the last. Fails like Client::call; kCompacted can mean that
  /// the history was compacted in the meantime.
  Result<etcdserverpb::RangeResponse> next(const Until& until = {});
  /// Continues after all keys that start with `prefix`.
  void skip_prefix(const std::string& prefix);

  /// The revision at which all pages are read. If none was chosen, it is 0 until the first page has been
  /// read.
  [[nodiscard]] std::int64_t revision() const { return request_.revision(); }
  /// The number of keys in the whole range, according to the first page.
  [[nodiscard]] std::uint64_t total() const { return total_; }

 private:
  friend class PagesAhead;

  /// The keys that follow the last page, as far as a response that was too large has shown their size.
  struct KnownKeys {
    std::int64_t count = 0;
    std::int64_t bytes = 0;
  };

  /// Reads the next page and prepares the request after it, but leaves the page serialized.
  Result<std::string> next_serialized(const Until& until);
  /// Requests fewer and fewer keys until the response is small enough.
  Result<std::string> fetch(const Until& until);
  /// Requests at most `keys`, and fewer if the next ones are known to be large.
  void set_limit(std::int64_t keys);

  Client& client_;
  etcdserverpb::RangeRequest request_;
  bool more_ = true;
  bool begun_ = false;
  std::uint64_t total_ = 0;
  std::int64_t keys_left_max_;
  KnownKeys ahead_;
};

/// Calls `visit` on this thread for each key of the range, in order. Meanwhile, an internal thread reads the
/// next page, but no further one; so does Client::list(). Returns the revision that was read.
KV_EXPORT Result<std::int64_t> for_each_key(Client& client, PagesOptions options,
                                            const std::function<void(const mvccpb::KeyValue&)>& visit,
                                            const Until& until = {});

}  // namespace kv::client
