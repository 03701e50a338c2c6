// Chooses the leases of imported keys, and reports what has become of their TTLs.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <ostream>
#include <random>
#include <set>
#include <span>
#include <string>
#include <tuple>

#include "libkv/client/client.h"
#include "tools/common/cli/outcome.h"
#include "tools/kvctl/leases/lease_calls.h"
#include "tools/kvctl/transfer/import_line.h"

namespace tools::kvctl {

/// Not thread-safe.
class ImportLeases {
 public:
  struct Options {
    bool permanent = false;           ///< no key gets a lease
    bool is_dry_run = false;          ///< the cluster is only asked for TTLs that nothing else tells
    std::optional<std::int64_t> ttl;  ///< in seconds, for leases whose TTL is not in the input
  };

  ImportLeases(kv::client::Client& client, Options options)
      : client_(client), calls_(client), options_(options) {}

  /// Asks the cluster for the leases of the lines that are settled next.
  Outcome<void> look_up(std::span<const ImportLine> lines);
  /// Sets the lease with which a key is written, and the TTL with which that is granted if it does not exist.
  /// Fails with kExitData if nothing tells that TTL.
  Outcome<void> settle(ImportLine& line);
  /// With `quiet`, reports only the changes of TTLs that no option has asked for.
  void report(std::ostream& out, bool quiet) const;

 private:
  enum class Fate : std::uint8_t { kRecreated, kExisting, kGivenTtl, kEnded, kPermanent };
  struct Choice {
    Fate fate = Fate::kPermanent;
    std::int64_t lease = 0;
    std::int64_t ttl = 0;
  };
  struct Keys {
    std::uint64_t count = 0;
    std::string first;
  };

  [[nodiscard]] bool needs_cluster(const ImportLine& line) const;
  Outcome<Choice> choose(const ImportLine& line);
  [[nodiscard]] std::string describe(Fate fate) const;

  kv::client::Client& client_;
  LeaseCalls calls_;
  const Options options_;
  std::mt19937_64 random_{std::random_device{}()};
  std::map<std::tuple<std::int64_t, std::int64_t, bool>, Choice>
      choices_;          // by what the input says of a lease
  LeaseTimes existing_;  // the result of the last look_up()
  std::uint64_t lookups_ = 0;
  std::optional<std::set<std::int64_t>> listed_;  // the leases of the cluster
  std::map<Fate, Keys> keys_;
  std::optional<std::int64_t> remaining_min_;  // seconds, among the existing leases
};

}  // namespace tools::kvctl
