#include "libkv/api/monitoring/call_counters.h"

#include "libkv/api/call/methods.h"

namespace kv::api {
namespace {

std::string request_type_of(const std::string& service, const std::string& method) {
  if (service == "etcdserverpb.Auth") return method.starts_with("Auth") ? method : "Auth" + method;
  if (method == "Compact") return "Compaction";
  const bool is_measured = (service == "etcdserverpb.KV" && method != "RangeStream") ||
                           method == "LeaseGrant" || method == "LeaseRevoke" || method == "Alarm";
  return is_measured ? method : "";
}

std::vector<double> bounds_of(const std::string& method) {
  if (method == "Snapshot") return LatencyHistogram::doubling(0.01, 17);
  return method.starts_with("Hash") ? LatencyHistogram::doubling(0.01, 15)
                                    : LatencyHistogram::doubling(0.001, 14);
}

}  // namespace

MethodCounters::MethodCounters(std::string_view path)
    : definition_(definition_of(path)),
      waits_for_clients_(method() == "Lock" || method() == "Campaign"),
      request_type_(request_type_of(service(), method())),
      succeeded_(bounds_of(method())),
      failed_(succeeded_.bounds()) {}

std::string_view MethodCounters::type() const {
  if (definition_.client_streaming()) return definition_.server_streaming() ? "bidi_stream" : "client_stream";
  return definition_.server_streaming() ? "server_stream" : "unary";
}

rpc::ServerObserver CallCounters::observer() {
  return {.method = [this](std::string_view path) -> rpc::MethodObserver& {
            return *methods_.emplace_back(std::make_unique<MethodCounters>(path));
          },
          .bytes =
              [this](std::size_t received, std::size_t sent) {
                bytes_received_.fetch_add(received, std::memory_order_relaxed);
                bytes_sent_.fetch_add(sent, std::memory_order_relaxed);
              },
          .connection =
              [this](rpc::ConnectionEvent event) { ++connections_.at(static_cast<std::size_t>(event)); },
          .limit =
              [this](std::string_view limit) {
                const std::lock_guard lock(limits_mutex_);
                ++limits_[std::string(limit)];
              }};
}

}  // namespace kv::api
