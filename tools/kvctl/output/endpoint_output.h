// The responses of endpoints in the output formats of etcdctl.
#pragma once

#include "libkv/client/error.h"
#include "libraft/base/text.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {

inline const std::vector<std::string> kStatusHeading = {
    "endpoint",
    "ID",
    "version",
    "storage version",
    "db size",
    "in use",
    "percentage not in use",
    "quota",
    "is leader",
    "is learner",
    "raft term",
    "raft index",
    "raft applied index",
    "errors",
    "downgrade target version",
    "downgrade enabled",
};

inline ListItem status_item(const std::string& endpoint, const etcdserverpb::StatusResponse& status,
                            const Style& style) {
  const auto size = [](std::int64_t bytes) { return format_bytes(static_cast<std::uint64_t>(bytes)); };
  const std::int64_t unused = status.dbsize() <= 0 ? 0 : 100 - status.dbsizeinuse() * 100 / status.dbsize();
  const std::string errors = raft::joined(status.errors(), ", ");
  const auto& downgrade = status.downgradeinfo();
  JsonWriter json(JsonEscapes::kGo, style.hex_in_json());
  write_json(json.begin_object().key("Endpoint").string(endpoint).key("Status"), status);
  return {.cells = {endpoint, id_text(status.header().member_id()), status.version(), status.storageversion(),
                    size(status.dbsize()), size(status.dbsizeinuse()), std::to_string(unused) + "%",
                    size(status.dbsizequota()), bool_text(status.leader() == status.header().member_id()),
                    bool_text(status.islearner()), std::to_string(status.raftterm()),
                    std::to_string(status.raftindex()), std::to_string(status.raftappliedindex()), errors,
                    downgrade.targetversion(), bool_text(downgrade.enabled())},
          .json = json.end_object().take(),
          .fields = header_fields(style, status.header()) + field_line("Version", status.version()) +
                    field_line("StorageVersion", status.storageversion()) +
                    field_line("DBSize", status.dbsize()) + field_line("DBSizeInUse", status.dbsizeinuse()) +
                    field_line("DBSizeQuota", status.dbsizequota()) + field_line("Leader", status.leader()) +
                    field_line("IsLearner", status.islearner()) +
                    field_line("RaftIndex", status.raftindex()) +
                    (style.follows_etcd ? "" : field_line("RaftTerm", status.raftterm())) +
                    field_line("RaftAppliedIndex", status.raftappliedindex()) + "\"Errors\" : [" + errors +
                    "]\n" + field_line("Endpoint", endpoint) +
                    field_line("DowngradeTargetVersion", downgrade.targetversion()) +
                    field_line("DowngradeEnabled", downgrade.enabled()) + '\n'};
}

inline ListItem hash_item(const std::string& endpoint, const etcdserverpb::HashKVResponse& hash,
                          const Style& style) {
  JsonWriter json(JsonEscapes::kGo, style.hex_in_json());
  write_json(json.begin_object().key("Endpoint").string(endpoint).key("HashKV"), hash);
  return {.cells = {endpoint, std::to_string(hash.hash()), std::to_string(hash.hash_revision())},
          .json = json.end_object().take(),
          .fields = header_fields(style, hash.header()) + field_line("Endpoint", endpoint) +
                    field_line("Hash", hash.hash()) + field_line("HashRevision", hash.hash_revision()) +
                    '\n'};
}

struct EndpointHealth {
  std::string endpoint;
  bool healthy = false;
  std::chrono::nanoseconds took{};
  std::string error;
  kv::client::Reason reason = kv::client::Reason::kOther;
};

/// In the simple format, unhealthy endpoints are printed to `err`, as etcdctl does.
inline void print(std::ostream& out, std::ostream& err, const Style& style,
                  const std::vector<EndpointHealth>& endpoints) {
  std::vector<ListItem> items;
  for (const auto& [endpoint, healthy, duration, error, reason] : endpoints) {
    const std::string took = format_duration(duration);
    if (style.format == Format::kSimple) {
      if (healthy)
        out << printable(endpoint) << " is healthy: successfully committed proposal: took = " << took << '\n';
      if (!healthy)
        err << printable(endpoint) << " is unhealthy: failed to commit proposal: " << printable(error)
            << '\n';
      continue;
    }
    JsonWriter json(JsonEscapes::kGo);
    json.begin_object()
        .key("endpoint")
        .string(endpoint)
        .key("health")
        .boolean(healthy)
        .key("took")
        .string(took);
    if (!error.empty()) json.key("error").string(error);
    items.push_back({.cells = {endpoint, bool_text(healthy), took, error},
                     .json = json.end_object().take(),
                     .fields = field_line("Endpoint", endpoint) + field_line("Health", healthy) +
                               "\"Took\" : " + took + "\n\"Error\" : " + printable(error) + "\n\n"});
  }
  print_list(out, style.format, {"endpoint", "health", "took", "error"}, items);
}

}  // namespace tools::kvctl
