#include "tools/kvctl/output/endpoint_output.h"

#include "libraft/base/text.h"
#include "tools/common/output/escape.h"
#include "tools/common/output/table.h"
#include "tools/common/output/terminal.h"
#include "tools/common/output/units.h"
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

std::vector<std::string> status_row(const EndpointStatus& endpoint) {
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

const std::vector<std::string> kHashHeading = {"endpoint", "hash", "hash revision"};

std::vector<std::string> hash_row(const EndpointHash& endpoint) {
  return {endpoint.endpoint, std::to_string(endpoint.hash.hash()),
          std::to_string(endpoint.hash.hash_revision())};
}

void print_fields(std::ostream& out, const EndpointHash& endpoint) {
  print_header(out, endpoint.hash.header());
  out << "\"Endpoint\" : " << quote(endpoint.endpoint) << '\n';
  out << "\"Hash\" : " << endpoint.hash.hash() << '\n';
  out << "\"HashRevision\" : " << endpoint.hash.hash_revision() << "\n\n";
}

void write_hash(JsonWriter& json, const EndpointHash& endpoint) {
  json.begin_object().key("Endpoint").string(endpoint.endpoint).key("HashKV");
  write_json(json, endpoint.hash);
  json.end_object();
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

void write_status(JsonWriter& json, const EndpointStatus& endpoint) {
  json.begin_object().key("Endpoint").string(endpoint.endpoint).key("Status");
  write_json(json, endpoint.status);
  json.end_object();
}

std::vector<std::string> health_row(const EndpointHealth& health) {
  return {health.endpoint, bool_text(health.healthy), format_duration(health.took), health.error};
}

void print_fields(std::ostream& out, const EndpointHealth& health) {
  out << "\"Endpoint\" : " << quote(health.endpoint) << "\n\"Health\" : " << bool_text(health.healthy)
      << "\n\"Took\" : " << format_duration(health.took) << "\n\"Error\" : " << health.error << "\n\n";
}

void write_health(JsonWriter& json, const EndpointHealth& health) {
  json.begin_object().key("endpoint").string(health.endpoint).key("health").boolean(health.healthy);
  json.key("took").string(format_duration(health.took));
  if (!health.error.empty()) json.key("error").string(health.error);
  json.end_object();
}

/// Prints one array for kJson, and one object per line for kJsonl.
template <class Item>
void print_json(std::ostream& out, const Style& style, const std::vector<Item>& items,
                void (*write)(JsonWriter&, const Item&)) {
  JsonWriter array(JsonEscapes::kGo, style.hex);
  array.begin_array();
  for (const Item& item : items) {
    JsonWriter line(JsonEscapes::kGo, style.hex);
    const bool lines = style.format == Format::kJsonl;
    write(lines ? line : array, item);
    if (lines) out << line.text() << '\n';
  }
  if (style.format == Format::kJson) out << array.end_array().text() << '\n';
}

/// Prints the responses of all endpoints.
template <class Item>
void print_endpoint_responses(std::ostream& out, const Style& style, const std::vector<Item>& endpoints,
                              const std::vector<std::string>& heading,
                              std::vector<std::string> (*row_of)(const Item&),
                              void (*write)(JsonWriter&, const Item&)) {
  std::vector<std::vector<std::string>> rows;
  rows.reserve(endpoints.size());
  for (const Item& endpoint : endpoints) rows.push_back(row_of(endpoint));
  switch (style.format) {
    case Format::kSimple:
      for (const auto& row : rows) print_row(out, row);
      break;
    case Format::kTable:
      out << draw_table(heading, rows);
      break;
    case Format::kJson:
    case Format::kJsonl:
      print_json(out, style, endpoints, write);
      break;
    case Format::kFields:
      for (const Item& endpoint : endpoints) print_fields(out, endpoint);
      break;
    default:
      break;
  }
}

void print_simple(std::ostream& out, std::ostream& err, const EndpointHealth& health) {
  if (health.healthy) {
    out << health.endpoint
        << " is healthy: successfully committed proposal: took = " << format_duration(health.took) << '\n';
  } else {
    err << health.endpoint << " is unhealthy: failed to commit proposal: " << health.error << '\n';
  }
}

}  // namespace

void print(std::ostream& out, const Style& style, const std::vector<EndpointStatus>& endpoints) {
  print_endpoint_responses(out, style, endpoints, kStatusHeading, status_row, write_status);
}

void print(std::ostream& out, const Style& style, const std::vector<EndpointHash>& endpoints) {
  print_endpoint_responses(out, style, endpoints, kHashHeading, hash_row, write_hash);
}

void print(std::ostream& out, std::ostream& err, const Style& style,
           const std::vector<EndpointHealth>& endpoints) {
  if (style.format != Format::kSimple)
    return print_endpoint_responses(out, style, endpoints, {"endpoint", "health", "took", "error"},
                                    health_row, write_health);
  for (const EndpointHealth& health : endpoints) print_simple(out, err, health);
}

}  // namespace tools::kvctl
