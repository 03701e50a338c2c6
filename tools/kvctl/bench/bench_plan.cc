#include "tools/kvctl/bench/bench_plan.h"

#include <algorithm>
#include <array>

#include "libkv/client/txn.h"
#include "libraft/base/random.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {
namespace {

struct OperationSpec {
  std::string_view name;
  std::string_view path;  ///< of the method that RequestTemplate makes requests for
};
/// In the order of BenchOperation.
constexpr auto kOperations = std::to_array<OperationSpec>({
    {"put", etcdserverpb::KV::Put.path},
    {"get", etcdserverpb::KV::Range.path},
    {"txn", etcdserverpb::KV::Txn.path},
    {"create", etcdserverpb::KV::Txn.path},
    {"update", etcdserverpb::KV::Txn.path},
    {"range", etcdserverpb::KV::Range.path},
    {"lease-grant", etcdserverpb::Lease::LeaseGrant.path},
    {"lease-keep-alive", etcdserverpb::Lease::LeaseGrant.path},
    {"watch", etcdserverpb::KV::Put.path},
    {"kubernetes", {}},
});

constexpr std::array kBenchPlanOptions = {
    count_option("connections", "N", "number of connections", "8"),
    count_option("streams", "N", "number of concurrent requests per connection", "16"),
    count_option("threads", "N", "number of client threads", "1"),
    duration_option("duration", "duration of the measurement", "10s"),
    count_option("total", "N", "number of requests, instead of --duration"),
    count_option("rate", "N", "number of requests per second (0: as many as possible)"),
    duration_option("warm-up", "time before the measurement starts", "500ms"),
    measured_option("key-size", Measure::kBytes, "size of a key, including the prefix", "16"),
    measured_option("val-size", Measure::kBytes, "size of a value", "256"),
    count_option("key-space", "N", "number of different keys", "100000"),
    OptionSpec{.name = "sequential", .help = "use keys in order instead of at random"},
    count_option("limit", "N", "maximum number of keys in a range", "100"),
    count_option("span", "N", "end a range after N numbers of keys (0: at the last key)"),
    count_option("rev", "N", "read keys and ranges at this revision (0: latest)"),
    text_option("prefix", "PREFIX", "prefix of all keys", "bench/"),
    measured_option("ttl", Measure::kSeconds, "TTL of leases", "60"),
    count_option("writers", "N", "number of concurrent puts for the watch benchmark", "1"),
    count_option("nodes", "N", "number of nodes for the kubernetes benchmark", "1000"),
    OptionSpec{.name = "find-max",
               .help = "find the largest number of nodes, from --nodes on, that is served well"},
    duration_option("compact-every",
                    "in the kubernetes benchmark, compact the history of ALL keys at this interval", "0s"),
};

struct OptionLimit {
  std::string_view option;
  std::int64_t least;
  std::int64_t most;
};
constexpr std::array kLimits = {
    OptionLimit{"connections", 1, 10000}, OptionLimit{"streams", 1, 10000},
    OptionLimit{"threads", 1, 256},       OptionLimit{"key-size", 1, 65536},
    OptionLimit{"val-size", 0, 64 << 20}, OptionLimit{"key-space", 1, 1000000000000},
    OptionLimit{"ttl", 1, 9000000000},    OptionLimit{"writers", 1, 10000},
    OptionLimit{"nodes", 1, 10000000},    OptionLimit{"rate", 0, 10000000},
};

Outcome<void> check_limits(const ParsedOptions& options) {
  for (const OptionLimit& limit : kLimits) {
    const std::int64_t value = options.number(limit.option);
    if (value >= limit.least && value <= limit.most) continue;
    return refuse_usage("invalid value " + std::to_string(value) + " for --" + std::string(limit.option) +
                        ": must be between " + std::to_string(limit.least) + " and " +
                        std::to_string(limit.most));
  }
  return {};
}

Outcome<BenchOperation> parse_operation_name(const std::string& text) {
  const auto* const found = std::ranges::find(kOperations, text, &OperationSpec::name);
  if (found != kOperations.end()) return static_cast<BenchOperation>(found - kOperations.begin());
  return refuse_usage(
      "unknown benchmark \"" + text +
      "\"; must be put, get, txn, create, update, range, lease-grant, lease-keep-alive, watch or kubernetes");
}

/// Returns data that cannot be compressed and is the same in every run.
std::string make_value(std::size_t size) {
  constexpr std::uint64_t kSeed = 20240229;
  raft::Random random(kSeed);
  std::string value(size, '\0');
  for (char& c : value) c = static_cast<char>(random.next() & 0xff);
  return value;
}

std::string serialize(const BenchPlan& plan, const std::string& key) {
  if (plan.operation == BenchOperation::kLeaseGrants || plan.operation == BenchOperation::kLeaseKeepAlives) {
    etcdserverpb::LeaseGrantRequest request;
    request.set_ttl(plan.ttl);
    return request.SerializeAsString();
  }
  if (plan.operation == BenchOperation::kPuts || plan.operation == BenchOperation::kWatches) {
    return put_op(key, make_value(plan.value_bytes)).request_put().SerializeAsString();
  }
  if (plan.operation == BenchOperation::kTxns) {
    Txn txn;
    // Always true: only the cost of the comparison is measured.
    txn.when(version_of(key) > -1).then(put_op(key, make_value(plan.value_bytes)));
    return txn.request.SerializeAsString();
  }
  if (plan.operation == BenchOperation::kCreates || plan.operation == BenchOperation::kUpdates) {
    return guarded_write(key, 0, put_op(key, make_value(plan.value_bytes)));
  }
  etcdserverpb::RangeRequest request;
  request.set_key(key);
  request.set_revision(plan.revision);
  request.set_serializable(plan.serializable);
  if (plan.operation == BenchOperation::kRanges) {
    request.set_range_end(plan.span == 0 ? prefix_range(plan.prefix).range_end : key);
    request.set_limit(plan.range_limit);
  }
  return request.SerializeAsString();
}

}  // namespace

std::string_view name(BenchOperation operation) {
  return kOperations[static_cast<std::size_t>(operation)].name;
}

std::string_view unit_name(BenchOperation operation) {
  return operation == BenchOperation::kWatches ? "events" : "calls";
}

std::span<const OptionSpec> bench_options() {
  return kBenchPlanOptions;
}

Outcome<BenchPlan> read_bench_plan(const ParsedOptions& options) {
  TRY(check_limits(options));
  BenchPlan plan;
  TRY_ASSIGN(plan.operation, parse_operation_name(options.arguments().at(0)));
  const auto count = [&options](std::string_view option) {
    return static_cast<std::size_t>(options.number(option));
  };
  plan.connections = count("connections");
  plan.streams = count("streams");
  plan.threads = std::min(count("threads"), plan.connections);
  plan.key_bytes = count("key-size");
  plan.value_bytes = count("val-size");
  plan.key_space = count("key-space");
  plan.range_limit = options.number("limit");
  plan.span = count("span");
  plan.revision = options.number("rev");
  plan.rate = count("rate");
  plan.ttl = options.number("ttl");
  plan.writers = count("writers");
  plan.nodes = count("nodes");
  plan.find_max = options.is_on("find-max");
  plan.compact_every = options.duration("compact-every");
  plan.sequential = options.is_on("sequential");
  plan.serializable = options.text("consistency") == "s";
  plan.prefix = options.text("prefix");
  plan.total = count("total");
  plan.duration = options.duration("duration");
  plan.warm_up = options.duration("warm-up");
  if (plan.prefix.empty()) return refuse_usage("--prefix is empty; give it a value, or leave it out");
  if (plan.total > 0 && options.is_set("duration"))
    return refuse_usage("--total and --duration cannot be used together");
  const std::size_t digits = std::to_string(plan.key_space - 1).size();
  if (plan.prefix.size() + digits > plan.key_bytes) {
    return refuse_usage("--key-size " + std::to_string(plan.key_bytes) +
                        " is too small for the prefix and the " + std::to_string(digits) +
                        " digits of --key-space");
  }
  return plan;
}

std::string guarded_write(const std::string& key, std::int64_t revision, etcdserverpb::RequestOp write) {
  Txn txn;
  txn.when(mod_revision_of(key) == revision).then(std::move(write)).otherwise(get_op({key}));
  return txn.request.SerializeAsString();
}

std::int64_t revision_after(const etcdserverpb::TxnResponse& response) {
  if (response.succeeded()) return response.header().revision();
  const bool found = !response.responses().empty() && !response.responses(0).response_range().kvs().empty();
  return found ? response.responses(0).response_range().kvs(0).mod_revision() : 0;
}

RequestTemplate::RequestTemplate(const BenchPlan& plan)
    : path_(kOperations[static_cast<std::size_t>(plan.operation)].path),
      prefix_(plan.prefix),
      digits_(plan.key_bytes - plan.prefix.size()),
      serialized_(serialize(plan, key(0))) {
  const std::string with_nines = serialize(plan, prefix_ + std::string(digits_, '9'));
  for (std::size_t i = 0; i < serialized_.size(); ++i) {
    if (serialized_[i] == with_nines[i]) continue;
    const bool ends_range =
        plan.operation == BenchOperation::kRanges && plan.span != 0 && !key_digits_.empty();
    key_digits_.push_back({.offset = i, .added = ends_range ? plan.span : 0});
    i += digits_ - 1;
  }
}

void RequestTemplate::write_digits(char* end, std::uint64_t number) const {
  for (std::size_t i = 0; i < digits_; ++i, number /= 10) *--end = static_cast<char>('0' + number % 10);
}

std::string RequestTemplate::make(std::uint64_t number) const {
  std::string request = serialized_;
  for (const Digits& key : key_digits_)
    write_digits(request.data() + key.offset + digits_, number + key.added);
  return request;
}

std::string RequestTemplate::key(std::uint64_t number) const {
  std::string text = prefix_ + std::string(digits_, '0');
  write_digits(text.data() + text.size(), number);
  return text;
}

}  // namespace tools::kvctl
