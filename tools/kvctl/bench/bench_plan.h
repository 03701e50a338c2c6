// The options of a benchmark, and the requests that it sends.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/api/proto/rpc.pb.h"
#include "tools/common/cli/options.h"
#include "tools/common/cli/outcome.h"

namespace tools::kvctl {

enum class BenchOperation {
  kPuts,
  kGets,
  kTxns,
  kCreates,
  kUpdates,
  kRanges,
  kLeaseGrants,
  kLeaseKeepAlives,
  kWatches,
  kKubernetes
};

struct BenchPlan {
  BenchOperation operation = BenchOperation::kPuts;
  std::size_t connections = 8;
  std::size_t streams = 16;  ///< concurrent calls on each connection
  std::size_t threads = 1;
  std::size_t key_bytes = 16;
  std::size_t value_bytes = 256;
  std::uint64_t key_space = 100000;
  std::int64_t range_limit = 100;
  std::uint64_t span = 0;     ///< number of adjacent keys in a range; 0: up to the last key
  std::int64_t revision = 0;  ///< at which keys are read; 0: the newest
  std::uint64_t rate = 0;  ///< calls per second that begin, whether the others have ended or not; 0: no limit
  std::int64_t ttl = 60;   ///< of leases, in seconds
  std::size_t writers = 1;                   ///< concurrent puts in the watch benchmark
  std::uint64_t nodes = 1000;                ///< in the Kubernetes benchmark
  bool find_max = false;                     ///< find the largest number of nodes
  std::chrono::nanoseconds compact_every{};  ///< 0: never
  bool sequential = false;
  bool serializable = false;
  std::string prefix = "bench/";
  std::uint64_t total = 0;  ///< number of measured calls; 0: as many as are made in `duration`
  std::chrono::nanoseconds duration{};
  std::chrono::nanoseconds warm_up{};  ///< calls made in this time are not measured
};

std::span<const OptionSpec> bench_options();
Outcome<BenchPlan> read_bench_plan(const ParsedOptions& options);
std::string_view name(BenchOperation operation);
/// The unit in which the benchmark counts: "calls" or "events".
std::string_view unit_name(BenchOperation operation);

/// Returns the transaction with which the API server of Kubernetes writes an object: it runs `write` if the
/// key has a certain modification revision, 0 for a new one, and reads the key otherwise.
std::string guarded_write(const std::string& key, std::int64_t revision, etcdserverpb::RequestOp write);
/// The modification revision that the key has according to the response to such a transaction.
std::int64_t revision_after(const etcdserverpb::TxnResponse& response);

/// The requests of a benchmark. They are serialized once; make() copies the result and replaces only the key.
/// Keep-alive requests and those of the watch and Kubernetes benchmarks are created elsewhere. Thread-safe.
class RequestTemplate {
 public:
  explicit RequestTemplate(const BenchPlan& plan);

  [[nodiscard]] std::string_view path() const { return path_; }
  /// Returns the request for the key with the index `number`.
  [[nodiscard]] std::string make(std::uint64_t number) const;
  /// Returns the key with the index `number`.
  [[nodiscard]] std::string key(std::uint64_t number) const;

 private:
  void write_digits(char* end, std::uint64_t number) const;

  std::string path_;
  std::string prefix_;
  std::size_t digits_;
  std::string serialized_;
  struct Digits {
    std::size_t offset;   // in serialized_
    std::uint64_t added;  // to the number of the key
  };
  std::vector<Digits> key_digits_;
};

}  // namespace tools::kvctl
