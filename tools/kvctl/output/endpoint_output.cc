#include "tools/kvctl/output/endpoint_output.h"

#include "libraft/base/text.h"
#include "tools/common/output/format.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::StatusResponse;

std::string unused_percent(const StatusResponse& status) {
  if (status.dbsize() <= 0) return "0%";
  return std::to_string(100 - status.dbsizeinuse() * 100 / status.dbsize()) + "%";
}

const std::vector<std::string> kStatusHeading = {"endpoint",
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
                                                 "downgrade enabled"};

std::vector<std::string> row_of(const EndpointStatus& endpoint) {
  const StatusResponse& status = endpoint.status;
  const auto size = [](std::int64_t bytes) { return format_bytes(static_cast<std::uint64_t>(bytes)); };
  return {endpoint.endpoint,
          id_text(status.header().member_id()),
          status.version(),
          status.storageversion(),
          size(status.dbsize()),
          size(status.dbsizeinuse()),
          unused_percent(status),
          size(status.dbsizequota()),
          bool_text(status.leader() == status.header().member_id()),
          bool_text(status.islearner()),
          std::to_string(status.raftterm()),
          std::to_string(status.raftindex()),
          std::to_string(status.raftappliedindex()),
          raft::joined(status.errors(), ", "),
          status.downgradeinfo().targetversion(),
          bool_text(status.downgradeinfo().enabled())};
}

std::vector<std::string> row_of(const EndpointHash& endpoint) {
  return {endpoint.endpoint, std::to_string(endpoint.hash.hash()),
          std::to_string(endpoint.hash.hash_revision())};
}

void print_fields(std::ostream& out, const EndpointHash& endpoint) {
  print_header(out, endpoint.hash.header());
  out << "\"Endpoint\" : " << quote(endpoint.endpoint) << '\n';
  out << "\"Hash\" : " << endpoint.hash.hash() << '\n';
  out << "\"HashRevision\" : " << endpoint.hash.hash_revision() << "\n\n";
}

void write_members(JsonWriter& json, const EndpointHash& endpoint) {
  json.key("Endpoint").string(endpoint.endpoint).key("HashKV");
  write_json(json, endpoint.hash);
}

void print_fields(std::ostream& out, const EndpointStatus& endpoint) {
  const StatusResponse& status = endpoint.status;
  print_header(out, status.header());
  out << "\"Version\" : " << quote(status.version()) << '\n';
  out << "\"StorageVersion\" : " << quote(status.storageversion()) << '\n';
  out << "\"DBSize\" : " << status.dbsize() << '\n';
  out << "\"DBSizeInUse\" : " << status.dbsizeinuse() << '\n';
  out << "\"DBSizeQuota\" : " << status.dbsizequota() << '\n';
  out << "\"Leader\" : " << status.leader() << '\n';
  out << "\"IsLearner\" : " << bool_text(status.islearner()) << '\n';
  out << "\"RaftIndex\" : " << status.raftindex() << '\n';
  out << "\"RaftTerm\" : " << status.raftterm() << '\n';
  out << "\"RaftAppliedIndex\" : " << status.raftappliedindex() << '\n';
  out << "\"Errors\" : [" << raft::joined(status.errors(), ", ") << "]\n";
  out << "\"Endpoint\" : " << quote(endpoint.endpoint) << '\n';
  out << "\"DowngradeTargetVersion\" : " << quote(status.downgradeinfo().targetversion()) << '\n';
  out << "\"DowngradeEnabled\" : " << bool_text(status.downgradeinfo().enabled()) << "\n\n";
}

void write_members(JsonWriter& json, const EndpointStatus& endpoint) {
  json.key("Endpoint").string(endpoint.endpoint).key("Status");
  write_json(json, endpoint.status);
}

std::vector<std::string> row_of(const EndpointHealth& health) {
  return {health.endpoint, bool_text(health.healthy), format_duration(health.took), health.error};
}

void print_fields(std::ostream& out, const EndpointHealth& health) {
  out << "\"Endpoint\" : " << quote(health.endpoint) << "\n\"Health\" : " << bool_text(health.healthy)
      << "\n\"Took\" : " << format_duration(health.took) << "\n\"Error\" : " << health.error << "\n\n";
}

void write_members(JsonWriter& json, const EndpointHealth& health) {
  json.key("endpoint").string(health.endpoint).key("health").boolean(health.healthy);
  json.key("took").string(format_duration(health.took));
  if (!health.error.empty()) json.key("error").string(health.error);
}

/// Prints the responses of all endpoints.
template <class Item>
void print_endpoints(std::ostream& out, const Style& style, const std::vector<Item>& endpoints,
                     const std::vector<std::string>& heading) {
  const auto object_of = [&style](const Item& endpoint) {
    JsonWriter json(JsonEscapes::kGo, style.hex);
    write_members(json.begin_object(), endpoint);
    return json.end_object().take();
  };
  std::vector<std::vector<std::string>> rows;
  for (const Item& endpoint : endpoints) {
    rows.push_back(row_of(endpoint));
    if (style.format == Format::kSimple) print_row(out, rows.back());
    if (style.format == Format::kFields) print_fields(out, endpoint);
    if (style.format == Format::kJsonl) out << object_of(endpoint) << '\n';
  }
  if (style.format == Format::kTable) out << draw_table(heading, rows);
  if (style.format == Format::kJson) out << '[' << raft::joined(endpoints, ",", object_of) << "]\n";
}

}  // namespace

void print(std::ostream& out, const Style& style, const std::vector<EndpointStatus>& endpoints) {
  print_endpoints(out, style, endpoints, kStatusHeading);
}

void print(std::ostream& out, const Style& style, const std::vector<EndpointHash>& endpoints) {
  print_endpoints(out, style, endpoints, {"endpoint", "hash", "hash revision"});
}

void print(std::ostream& out, std::ostream& err, const Style& style,
           const std::vector<EndpointHealth>& endpoints) {
  if (style.format != Format::kSimple)
    return print_endpoints(out, style, endpoints, {"endpoint", "health", "took", "error"});
  for (const EndpointHealth& health : endpoints) {
    if (health.healthy) {
      out << health.endpoint
          << " is healthy: successfully committed proposal: took = " << format_duration(health.took) << '\n';
    } else {
      err << health.endpoint << " is unhealthy: failed to commit proposal: " << health.error << '\n';
    }
  }
}

}  // namespace tools::kvctl
