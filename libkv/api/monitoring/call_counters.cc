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
                if (received > 0) bytes_received.fetch_add(received, std::memory_order_relaxed);
                if (sent > 0) bytes_sent.fetch_add(sent, std::memory_order_relaxed);
              },
          .connection =
              [this](rpc::ConnectionEvent event) { ++connections_.at(static_cast<std::size_t>(event)); },
          .limit =
              [this](std::string_view limit) {
                const std::lock_guard lock(limits_mutex_);
                ++limits_[std::string(limit)];
              }};
}

void ClientVersions::count(std::string_view version) {
  if (version.empty()) version = "unknown";
  if (version.size() > kVersionBytesMax) version = kOther;
  Slot* slot = find(version);
  if (slot == nullptr) slot = &add(version);
  slot->requests.fetch_add(1, std::memory_order_relaxed);
}

std::vector<std::pair<std::string, std::uint64_t>> ClientVersions::read() const {
  std::vector<std::pair<std::string, std::uint64_t>> all;
  const std::size_t used = used_.load(std::memory_order_acquire);
  for (std::size_t i = 0; i < used; ++i) {
    const std::uint64_t requests = slots_.at(i).requests.load(std::memory_order_relaxed);
    if (requests > 0) all.emplace_back(slots_.at(i).version, requests);
  }
  return all;
}

ClientVersions::Slot* ClientVersions::find(std::string_view version) {
  const std::size_t used = used_.load(std::memory_order_acquire);
  for (std::size_t i = 0; i < used; ++i) {
    if (slots_.at(i).version == version) return &slots_.at(i);
  }
  return nullptr;
}

ClientVersions::Slot& ClientVersions::add(std::string_view version) {
  std::lock_guard lock(adding_);
  if (Slot* meanwhile = find(version)) return *meanwhile;
  const std::size_t used = used_.load(std::memory_order_relaxed);
  if (used == kVersionsMax) return slots_.front();  // the first slot counts "other"
  slots_.at(used).version = version;
  used_.store(used + 1, std::memory_order_release);
  return slots_.at(used);
}

}  // namespace kv::api
