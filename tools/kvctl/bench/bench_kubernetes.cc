#include "tools/kvctl/bench/bench_kubernetes.h"

#include <algorithm>
#include <cmath>
#include <cstring>
#include <memory>
#include <mutex>
#include <optional>
#include <queue>
#include <random>
#include <thread>
#include <unordered_map>
#include <utility>
#include <vector>

#include "libkv/api/proto/rpc.pb.h"
#include "libkv/client/txn.h"
#include "libkv/rpc/client.h"
#include "tools/common/output/format.h"
#include "tools/kvctl/bench/bench_driver.h"

namespace tools::kvctl {
namespace {

using enum ControlPlaneCall;
using std::chrono::milliseconds;
using PlaneClock = std::chrono::steady_clock;

constexpr std::chrono::seconds kLeaseInterval{10};
/// One pod is created in every second for this many nodes, as in Google's cluster of 130,000 nodes.
constexpr std::uint64_t kNodesPerNewPod = 130;
constexpr std::uint64_t kPodsPerNode = 8;
constexpr milliseconds kSchedulingTime{50};
constexpr milliseconds kPodStartTime{500};
constexpr std::chrono::seconds kListInterval{10};
constexpr std::int64_t kListPage = 500;
constexpr std::int64_t kEventTtl = 3600;  // seconds
constexpr std::size_t kLeaseBytes = 300;
constexpr std::size_t kPodBytes = 8000;
constexpr std::size_t kNodeBytes = 10000;
constexpr std::chrono::minutes kNodeInterval{5};
constexpr std::array<std::string_view, 4> kResources = {"leases", "minions", "pods", "events"};
constexpr std::size_t kEventBytes = 700;

constexpr milliseconds kLatencyMax{100};
constexpr std::size_t kFillWindow = 512;  // objects that are being created at the same time
constexpr std::size_t kUnansweredMax =
    1 << 15;  // calls without a response, after which the server is overloaded
constexpr std::chrono::microseconds kStep{500};  // calls that are due in this time are sent together
constexpr std::uint64_t kSearchPrecisionShare = 20;

/// A call that becomes due at some time.
struct DueCall {
  PlaneClock::time_point due;
  ControlPlaneCall call = kRenewLease;
  std::uint64_t object = 0;  // the number of the node, the pod or the event

  bool operator>(const DueCall& other) const { return due > other.due; }
};

/// The API servers, with everything that they know. Callbacks run on the event loops, everything else on the
/// main thread.
class ControlPlane {
 public:
  ControlPlane(const BenchPlan& plan, Client& client)
      : plan_(plan), token_(client), driver_(client.settings(), plan) {}

  /// Opens the connections and the watches, and grants the lease of the events with `client`.
  Outcome<void> connect(Client& client);
  /// Creates the objects that a cluster with this number of nodes has.
  Outcome<void> fill(std::uint64_t nodes);
  /// May be called only once.
  Outcome<std::unique_ptr<ControlPlaneResult>> run(std::uint64_t nodes);

 private:
  void watch(kv::rpc::Channel& channel, const std::string& prefix);
  Outcome<void> await_responses(std::size_t unanswered_max);
  void schedule_start(std::uint64_t nodes);
  bool advance_compaction();
  std::vector<DueCall> take_due(PlaneClock::time_point now);
  void send(const DueCall& due);
  std::string request_for(const DueCall& due);
  std::string list_request();
  void on_response(const DueCall& due, const kv::rpc::UnaryResult& result);
  std::string parse_response(const DueCall& due, const std::string& response);
  std::string parse_update(const DueCall& due, const std::string& response);
  void schedule_next(const DueCall& due);
  void on_events(const std::string& bytes);
  void record(ControlPlaneCall call, PlaneClock::time_point due, const std::string& failure);

  [[nodiscard]] std::string key_of(const DueCall& due) const;
  [[nodiscard]] std::string prefix_of(std::string_view resource) const {
    return plan_.prefix + std::string(resource) + "/";
  }
  std::unordered_map<std::uint64_t, std::int64_t>& revisions_of(const DueCall& due) {
    return due.call == kRenewLease ? leases_ : due.call == kUpdateNode ? nodes_ : pods_;
  }

  const BenchPlan& plan_;
  BenchToken token_;
  std::size_t next_channel_ = 0;
  std::int64_t event_lease_ = 0;

  std::mutex mutex_;  // guards everything up to driver_
  std::priority_queue<DueCall, std::vector<DueCall>, std::greater<>> due_;
  std::unordered_map<std::uint64_t, std::int64_t> leases_;  // the revisions of the nodes' leases
  std::unordered_map<std::uint64_t, std::int64_t> pods_;    // and of the pods
  std::unordered_map<std::uint64_t, std::int64_t> nodes_;
  std::int64_t newest_revision_ = 0;
  std::int64_t next_compaction_ = 0;  // the newest revision at the time of the previous one
  std::int64_t compacted_ = 0;
  std::uint64_t oldest_pod_ = 0;
  std::uint64_t next_pod_ = 0;
  std::uint64_t next_event_ = 0;
  std::chrono::nanoseconds pod_interval_{};
  std::string list_from_;  // where the next page of the list begins
  std::int64_t list_revision_ = 0;
  std::size_t unanswered_ = 0;
  std::unique_ptr<ControlPlaneResult> result_;  // null while objects are created
  PlaneClock::time_point measure_from_;

  BenchDriver driver_;  // its destructor cancels calls, which use the members above
  std::vector<std::shared_ptr<kv::rpc::ClientStream>> watches_;
};

Outcome<void> ControlPlane::connect(Client& client) {
  TRY(token_.renew());
  TRY(driver_.connect());
  for (const std::string_view resource : kResources)
    watch(driver_.channel(watches_.size()), prefix_of(resource));
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(kEventTtl);
  const auto lease = client.call(request, {}, kv::Idempotency::kIdempotent);
  if (!lease && lease.error().code == ErrorCode::kTimeout) return refuse(lease.error());
  if (!lease) {
    return refuse(Failure{.exit = kExitNo,
                          .text = "could not grant a lease: " + lease.error().text,
                          .reason = lease.error().reason});
  }
  event_lease_ = lease->id();
  return {};
}

void ControlPlane::watch(kv::rpc::Channel& channel, const std::string& prefix) {
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key(prefix);
  request.mutable_create_request()->set_range_end(prefix_range(prefix).range_end);
  request.mutable_create_request()->set_prev_kv(true);
  watches_.push_back(channel.stream(etcdserverpb::Watch::Watch, token_.options(),
                                    {.on_message = [this](const std::string& bytes) { on_events(bytes); },
                                     .on_done =
                                         [this](const kv::rpc::Status& status) {
                                           const std::lock_guard lock(mutex_);
                                           record(kWatch, PlaneClock::now(),
                                                  "a watch ended: " + status.message);
                                         }}));
  watches_.back()->send(request.SerializeAsString());
}

/// Returns whether the calls in progress are answered within the time limit.
Outcome<void> ControlPlane::await_responses(std::size_t unanswered_max) {
  const auto unanswered = [this] {
    const std::lock_guard lock(mutex_);
    return unanswered_;
  };
  return driver_.wait_until([&] { return unanswered() <= unanswered_max; }, unanswered);
}

Outcome<void> ControlPlane::fill(std::uint64_t nodes) {
  std::vector<DueCall> missing;
  for (std::uint64_t node = 0; node < nodes; ++node) {
    missing.push_back({.call = kRenewLease, .object = node});
    missing.push_back({.call = kUpdateNode, .object = node});
  }
  while (next_pod_ - oldest_pod_ < kPodsPerNode * nodes)
    missing.push_back({.call = kUpdatePod, .object = next_pod_++});
  // In a real cluster, objects with adjacent keys were not written one after the other.
  std::ranges::shuffle(missing, std::mt19937(nodes));
  for (std::size_t i = 0; i < missing.size(); ++i) {
    if (i % kFillWindow == 0) TRY(await_responses(kFillWindow));
    send(missing[i]);
  }
  return await_responses(0);
}

/// Spreads the reports of the nodes evenly over their intervals.
void ControlPlane::schedule_start(std::uint64_t nodes) {
  const auto now = PlaneClock::now();
  for (std::uint64_t node = 0; node < nodes; ++node) {
    due_.push({now + std::chrono::nanoseconds(kLeaseInterval) * node / nodes, kRenewLease, node});
    due_.push({now + std::chrono::nanoseconds(kNodeInterval) * node / nodes, kUpdateNode, node});
  }
  next_compaction_ = newest_revision_;
  if (plan_.compact_every.count() > 0) due_.push({now + plan_.compact_every, kCompact, 0});
  pod_interval_ = std::chrono::nanoseconds(std::chrono::seconds(kNodesPerNewPod)) / nodes;
  due_.push({now, kCreatePod, next_pod_++});
  due_.push({now + plan_.warm_up, kListPods, 0});
  list_from_ = prefix_of("pods");
  measure_from_ = now + plan_.warm_up;
}

/// Returns false if there is nothing to compact yet, because nothing was written or a list is being read.
bool ControlPlane::advance_compaction() {
  const std::int64_t revision =
      std::exchange(next_compaction_, list_revision_ != 0 ? list_revision_ : newest_revision_);
  if (revision <= compacted_) return false;
  compacted_ = revision;
  return true;
}

std::vector<DueCall> ControlPlane::take_due(PlaneClock::time_point now) {
  std::vector<DueCall> taken;
  const std::lock_guard lock(mutex_);
  while (!due_.empty() && due_.top().due <= now) {
    const DueCall next = due_.top();
    due_.pop();
    if (next.call == kCompact && !advance_compaction()) {
      due_.push({now + kStep, kCompact, 0});
      continue;
    }
    taken.push_back(next);
    if (next.call != kCreatePod) continue;
    // The number of pods stays the same.
    due_.push({next.due + pod_interval_, kCreatePod, next_pod_++});
    taken.push_back({next.due, kDeletePod, oldest_pod_++});
  }
  return taken;
}

Outcome<std::unique_ptr<ControlPlaneResult>> ControlPlane::run(std::uint64_t nodes) {
  {
    const std::lock_guard lock(mutex_);
    result_ = std::make_unique<ControlPlaneResult>();
    result_->nodes = nodes;
    schedule_start(nodes);
  }
  const auto end = measure_from_ + plan_.duration;
  bool is_overloaded = false;
  for (auto now = PlaneClock::now(); now < end && !is_overloaded; now = PlaneClock::now()) {
    for (const DueCall& due : take_due(now)) send(due);
    std::this_thread::sleep_for(kStep);
    const std::lock_guard lock(mutex_);
    is_overloaded = unanswered_ > kUnansweredMax;
  }
  TRY(await_responses(0));
  const std::lock_guard lock(mutex_);
  if (is_overloaded) record(kRenewLease, end, "the server is overloaded");
  for (BenchResult& calls : result_->calls) calls.elapsed = plan_.duration;
  return std::move(result_);
}

void ControlPlane::send(const DueCall& due) {
  std::string request;
  {
    const std::lock_guard lock(mutex_);
    request = request_for(due);
    ++unanswered_;
  }
  const std::string_view path = due.call == kListPods      ? etcdserverpb::KV::Range.path
                                : due.call == kCompact     ? etcdserverpb::KV::Compact.path
                                : due.call == kRecordEvent ? etcdserverpb::KV::Put.path
                                                           : etcdserverpb::KV::Txn.path;
  driver_.channel(next_channel_++)
      .unary(path, std::move(request), token_.options(),
             [this, due](const kv::rpc::UnaryResult& result) { on_response(due, result); });
}

std::string ControlPlane::key_of(const DueCall& due) const {
  const std::string_view resource = due.call == kRenewLease    ? "leases"
                                    : due.call == kUpdateNode  ? "minions"
                                    : due.call == kRecordEvent ? "events"
                                                               : "pods";
  std::string number = std::to_string(due.object);
  return prefix_of(resource) + std::string(12 - std::min<std::size_t>(12, number.size()), '0') + number;
}

/// Every value begins with the time at which it was written, so that a watch can tell how old an event is.
/// Half of the rest cannot be compressed.
std::string make_object(std::size_t size) {
  const std::int64_t now = PlaneClock::now().time_since_epoch().count();
  std::string value(size, 'x');
  std::minstd_rand random(now);
  for (std::size_t i = 0; i < size / 2; ++i) value[i] = static_cast<char>(random() >> 8U);
  std::memcpy(value.data(), &now, sizeof(now));
  return value;
}

std::string ControlPlane::list_request() {
  auto request = get_op({list_from_, prefix_range(prefix_of("pods")).range_end}).request_range();
  request.set_limit(kListPage);
  request.set_revision(list_revision_);
  return request.SerializeAsString();
}

/// An API server replaces and deletes an object only if nobody has changed it since it was read.
std::string ControlPlane::request_for(const DueCall& due) {
  if (due.call == kListPods) return list_request();
  if (due.call == kCompact) {
    etcdserverpb::CompactionRequest request;
    request.set_revision(compacted_);
    return request.SerializeAsString();
  }
  if (due.call == kRecordEvent) {
    return put_op(key_of(due), make_object(kEventBytes), event_lease_).request_put().SerializeAsString();
  }
  const std::string key = key_of(due);
  const auto& revisions = revisions_of(due);
  const auto known = revisions.find(due.object);
  const auto bytes = due.call == kRenewLease ? kLeaseBytes : due.call == kUpdateNode ? kNodeBytes : kPodBytes;
  return guarded_write(key, known == revisions.end() ? 0 : known->second,
                       due.call == kDeletePod ? remove_op({key}) : put_op(key, make_object(bytes)));
}

void ControlPlane::on_response(const DueCall& due, const kv::rpc::UnaryResult& result) {
  const std::lock_guard lock(mutex_);
  --unanswered_;
  const std::string failure =
      result.status.ok() ? parse_response(due, result.response) : failure_text(result.status);
  if (!result_) return;  // objects are being created; the run reports what is missing
  record(due.call, due.due, failure);
  schedule_next(due);
}

/// Returns the reason if the call had no success.
std::string ControlPlane::parse_response(const DueCall& due, const std::string& response) {
  if (due.call == kRecordEvent || due.call == kCompact) return {};
  if (due.call != kListPods) return parse_update(due, response);
  etcdserverpb::RangeResponse page;
  if (!page.ParseFromString(response)) return std::string(kInvalidResponse);
  const bool is_last = !page.more() || page.kvs().empty();
  list_from_ = is_last ? prefix_of("pods") : page.kvs().rbegin()->key() + '\0';
  if (list_revision_ == 0) list_revision_ = page.header().revision();
  if (is_last) list_revision_ = 0;
  return {};
}

std::string ControlPlane::parse_update(const DueCall& due, const std::string& response) {
  etcdserverpb::TxnResponse txn;
  if (!txn.ParseFromString(response)) return std::string(kInvalidResponse);
  newest_revision_ = std::max(newest_revision_, txn.header().revision());
  revisions_of(due)[due.object] = revision_after(txn);
  if (!txn.succeeded()) return "the object was changed by somebody else";
  if (due.call == kDeletePod) revisions_of(due).erase(due.object);
  return {};
}

void ControlPlane::schedule_next(const DueCall& due) {
  const auto now = PlaneClock::now();
  const auto add_event = [&] { due_.push({now, kRecordEvent, next_event_++}); };
  switch (due.call) {
    case kRenewLease:
      return due_.push({std::max(now, due.due + kLeaseInterval), kRenewLease, due.object});
    case kUpdateNode:
      return due_.push({due.due + kNodeInterval, kUpdateNode, due.object});
    case kCompact:
      return due_.push({now + plan_.compact_every, kCompact, 0});
    case kCreatePod:
      add_event();
      return due_.push({now + kSchedulingTime, kBindPod, due.object});
    case kBindPod:
      add_event();
      return due_.push({now + kPodStartTime, kUpdatePod, due.object});
    case kUpdatePod:
      return add_event();
    case kListPods:
      return due_.push({list_revision_ == 0 ? now + kListInterval : now, kListPods, 0});
    case kDeletePod:
    case kRecordEvent:
    case kWatch:
      return;
  }
}

void ControlPlane::on_events(const std::string& bytes) {
  etcdserverpb::WatchResponse response;
  const std::lock_guard lock(mutex_);
  if (!response.ParseFromString(bytes))
    return record(kWatch, PlaneClock::now(), std::string(kInvalidResponse));
  for (const auto& event : response.events()) {
    std::int64_t written = 0;
    if (event.kv().value().size() < sizeof(written)) continue;  // deleted
    std::memcpy(&written, event.kv().value().data(), sizeof(written));
    record(kWatch, PlaneClock::time_point(PlaneClock::duration(written)), "");
  }
}

/// Requires the lock.
void ControlPlane::record(ControlPlaneCall call, PlaneClock::time_point due, const std::string& failure) {
  if (!result_ || due < measure_from_) return;
  BenchResult& result = result_->calls[static_cast<std::size_t>(call)];
  if (!failure.empty()) return result.add_failure(failure);
  result.latency_ns.record(static_cast<std::uint64_t>((PlaneClock::now() - due).count()));
}

std::string in_ms(std::uint64_t nanoseconds) {
  const std::string tenths = std::to_string(nanoseconds / 100000);
  return tenths.size() == 1 ? "0." + tenths : tenths.substr(0, tenths.size() - 1) + "." + tenths.back();
}

bool is_left_out(const ControlPlaneResult& result, std::size_t call) {
  const BenchResult& calls = result.calls[call];
  return call == static_cast<std::size_t>(kCompact) && calls.per_second() == 0 && calls.failures == 0;
}

void print_table(std::ostream& out, const ControlPlaneResult& result) {
  std::vector<std::vector<std::string>> rows;
  std::string failures;
  for (std::size_t i = 0; i < result.calls.size(); ++i) {
    const BenchResult& calls = result.calls[i];
    if (is_left_out(result, i)) continue;
    const Histogram& latency = calls.latency_ns;
    rows.push_back({std::string(kControlPlaneCallNames[i]), std::to_string(std::llround(calls.per_second())),
                    in_ms(latency.quantile(0.5)), in_ms(latency.quantile(0.99)), in_ms(latency.maximum()),
                    std::to_string(calls.failures)});
    for (const auto& [text, count] : calls.failure_texts)
      failures += std::string(kControlPlaneCallNames[i]) + " failed " + std::to_string(count) +
                  " times: " + text + "\n";
  }
  out << draw_table({"call", "per second", "p50 ms", "p99 ms", "max ms", "failed"}, rows) << failures
      << result.nodes << " nodes: "
      << (result.is_served_well() ? "no call failed, and each p99 is at most 100 ms\n"
                                  : "too many: a call failed, or a p99 is over 100 ms\n");
}

void print_json(std::ostream& out, const ControlPlaneResult& result) {
  JsonWriter json;
  json.begin_object().key("nodes").unsigned_number(result.nodes);
  json.key("served_well").boolean(result.is_served_well()).key("calls").begin_object();
  for (std::size_t i = 0; i < result.calls.size(); ++i) {
    const BenchResult& calls = result.calls[i];
    if (is_left_out(result, i)) continue;
    json.key(kControlPlaneCallNames[i]).begin_object().key("per_second").real(calls.per_second(), 1);
    json.key("p50_ms").real(static_cast<double>(calls.latency_ns.quantile(0.5)) / 1e6, 3);
    json.key("p99_ms").real(static_cast<double>(calls.latency_ns.quantile(0.99)) / 1e6, 3);
    json.key("max_ms").real(static_cast<double>(calls.latency_ns.maximum()) / 1e6, 3);
    json.key("failures").unsigned_number(calls.failures).key("errors").begin_object();
    for (const auto& [text, count] : calls.failure_texts) json.key(text).unsigned_number(count);
    json.end_object().end_object();
  }
  out << json.end_object().end_object().text() << '\n';
}

/// Each trial begins without the objects of the previous one, which may have been larger.
Outcome<void> remove_objects(const BenchPlan& plan, Client& client) {
  etcdserverpb::CompactionRequest compaction;
  for (const std::string_view resource : kResources) {
    const auto removal = remove_op(prefix_range(plan.prefix + std::string(resource) + "/"));
    TRY_ASSIGN(const auto response, client.call(removal.request_delete_range()));
    compaction.set_revision(response.header().revision());
  }
  if (plan.compact_every.count() > 0) TRY(client.call(compaction));
  return {};
}

}  // namespace

bool ControlPlaneResult::is_served_well() const {
  return std::ranges::all_of(calls, [](const BenchResult& one) {
    return one.failures == 0 && std::chrono::nanoseconds(one.latency_ns.quantile(0.99)) <= kLatencyMax;
  });
}

Outcome<std::unique_ptr<ControlPlaneResult>> find_most_nodes(std::uint64_t first,
                                                             const ControlPlaneTrial& trial) {
  // One disturbance must not end the search, so a number is too large only if it fails twice.
  const auto try_nodes = [&](std::uint64_t nodes) {
    auto result = trial(nodes);
    if (result && !(*result)->is_served_well()) result = trial(nodes);
    return result;
  };
  TRY_ASSIGN(auto best, try_nodes(first));
  if (!best->is_served_well()) return best;
  // The maximum is at least best->nodes and, once one number was too large, below `too_many`.
  std::optional<std::uint64_t> too_many;
  while (!too_many ||
         *too_many - best->nodes > std::max<std::uint64_t>(1, best->nodes / kSearchPrecisionShare)) {
    const std::uint64_t next = too_many ? (best->nodes + *too_many) / 2 : 2 * best->nodes;
    TRY_ASSIGN(auto result, try_nodes(next));
    if (result->is_served_well()) {
      best = std::move(result);
    } else {
      too_many = next;
    }
  }
  return best;
}

Outcome<std::unique_ptr<ControlPlaneResult>> run_kubernetes_bench(const BenchPlan& plan, Client& client,
                                                                  std::ostream* progress) {
  Progress line(progress, "measuring", "nodes");
  bool is_first = true;
  const auto trial = [&](std::uint64_t nodes) -> Outcome<std::unique_ptr<ControlPlaneResult>> {
    line.update(nodes, 0);
    if (!std::exchange(is_first, false)) TRY(remove_objects(plan, client));
    ControlPlane plane(plan, client);
    TRY(plane.connect(client));
    TRY(plane.fill(nodes));
    return plane.run(nodes);
  };
  return plan.find_max ? find_most_nodes(plan.nodes, trial) : trial(plan.nodes);
}

void print(std::ostream& out, const Settings& settings, const ControlPlaneResult& result) {
  if (settings.format == Format::kSimple || settings.format == Format::kTable) {
    print_table(out, result);
  } else {
    print_json(out, result);
  }
}

}  // namespace tools::kvctl
