// Looks up or grants many leases. The API has only calls for a single one, so these are sent together.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/client/client.h"

namespace tools::kvctl {

/// In seconds.
struct LeaseTime {
  std::int64_t remaining = 0;
  std::int64_t granted = 0;
};
/// By the IDs of the leases.
using LeaseTimes = std::map<std::int64_t, LeaseTime>;

/// A Client needs a thread for each call in progress. So larger numbers of calls go over a connection of
/// their own to the client's current endpoint, without waiting for each other. Whatever fails there is
/// repeated through the client, which retries, changes the endpoint, renews the token and words the errors.
/// Thread-safe.
class LeaseCalls {
 public:
  explicit LeaseCalls(kv::client::Client& client) : client_(client) {}

  /// The result lacks the leases that do not exist.
  kv::client::Result<LeaseTimes> look_up(const std::set<std::int64_t>& leases);
  /// `ttls` has the seconds for each ID. A lease that exists already stays as it is.
  kv::client::Result<void> grant(const std::map<std::int64_t, std::int64_t>& ttls);

 private:
  struct Method {
    std::string_view path;
    std::optional<kv::client::Reason> harmless_error;  ///< counts as an empty response
  };
  using Responses = std::vector<std::optional<std::string>>;

  /// Returns the serialized responses in the order of the requests, which must be safe to repeat.
  kv::client::Result<std::vector<std::string>> call_all(const Method& method,
                                                        std::span<const std::string> requests);
  /// Makes one attempt for each request. Those that have failed have no response.
  Responses try_together(const Method& method, std::span<const std::string> requests);
  /// Returns null if there is none.
  std::shared_ptr<kv::rpc::Channel> connection();

  kv::client::Client& client_;
  std::mutex mutex_;  // guards the members below
  std::unique_ptr<kv::rpc::ClientLoop> loop_;
  std::shared_ptr<kv::rpc::Channel> channel_;  // shared with the threads that use it
  int failures_ = 0;                           // connections in a row that were given up
};

}  // namespace tools::kvctl
