#include "tools/kvctl/output/output.h"

#include "tools/common/keys/kubernetes.h"
#include "tools/common/output/text.h"

namespace tools::kvctl {
namespace {

void write_number(JsonWriter& json, std::string_view name, std::int64_t value) {
  if (value != 0) json.key(name).number(value);
}

void write_kv(JsonWriter& json, const mvccpb::KeyValue& kv, const KvJsonOptions& json_options) {
  json.member("key", kv.key());
  if (json_options.value) json.member("value", kv.value());
  if (json_options.value && json_options.decode) write_decoded(json, kv.value());
  if (json_options.metadata) {
    write_number(json, "create_revision", kv.create_revision());
    write_number(json, "mod_revision", kv.mod_revision());
    write_number(json, "version", kv.version());
  }
  if (kv.lease() != 0) json.key("lease").id(static_cast<std::uint64_t>(kv.lease()));
}

/// Calls `visit` with the response in `op`, if there is one.
void visit_response(const etcdserverpb::ResponseOp& op, const auto& visit) {
  if (op.has_response_range()) visit(op.response_range());
  if (op.has_response_put()) visit(op.response_put());
  if (op.has_response_delete_range()) visit(op.response_delete_range());
  if (op.has_response_txn()) visit(op.response_txn());
}

// For the responses that contain keys, there is a namespace for each format.

/// The format of etcdctl.
namespace simple {

/// `shown` is name_for() or value_for().
void print_bytes(std::ostream& out, const Style& style, const std::string& bytes,
                 std::string (*shown)(std::ostream&, std::string_view)) {
  if (style.nul_terminated) {
    out << (style.hex ? hex_escape(bytes) : bytes) << '\0';
  } else {
    out << (style.hex ? hex_escape(bytes) : shown(out, bytes)) << '\n';
  }
}

void print_kv(std::ostream& out, const Style& style, const mvccpb::KeyValue& kv) {
  if (!style.values_only) print_bytes(out, style, kv.key(), name_for);
  if (!style.keys_only) {
    const auto decoded = style.decode && !style.hex ? kubernetes_yaml(kv.value()) : std::nullopt;
    print_bytes(out, style, decoded ? *decoded : kv.value(), value_for);
  } else if (!style.nul_terminated) {
    out << '\n';  // etcdctl prints an empty line instead of the value
  }
}

void show(std::ostream& out, const Style& style, const etcdserverpb::RangeResponse& response) {
  if (style.count_only) out << response.count() << '\n';
  for (const auto& kv : response.kvs()) print_kv(out, style, kv);
}

void show(std::ostream& out, const Style& style, const etcdserverpb::PutResponse& response) {
  out << "OK\n";
  if (response.has_prev_kv()) print_kv(out, style, response.prev_kv());
}

void show(std::ostream& out, const Style& style, const etcdserverpb::DeleteRangeResponse& response) {
  out << response.deleted() << '\n';
  for (const auto& kv : response.prev_kvs()) print_kv(out, style, kv);
}

void show(std::ostream& out, const Style& style, const etcdserverpb::TxnResponse& response) {
  out << (response.succeeded() ? "SUCCESS\n" : "FAILURE\n");
  for (const auto& op : response.responses()) {
    out << '\n';
    visit_response(op, [&](const auto& one) { show(out, style, one); });
  }
}

void show(std::ostream& out, const Style& style, const etcdserverpb::WatchResponse& response) {
  if (response.events().empty()) out << "progress notify: " << response.header().revision() << '\n';
  for (const auto& event : response.events()) {
    out << event_type(event) << '\n';
    if (event.has_prev_kv()) print_kv(out, style, event.prev_kv());
    print_kv(out, style, event.kv());
  }
}

}  // namespace simple

/// One line `"Name" : value` per field, with etcdctl's names.
namespace fields {

void print_kv(std::ostream& out, std::string_view prefix, const mvccpb::KeyValue& kv) {
  out << '"' << prefix << "Key\" : " << quote(kv.key()) << '\n';
  out << '"' << prefix << "CreateRevision\" : " << kv.create_revision() << '\n';
  out << '"' << prefix << "ModRevision\" : " << kv.mod_revision() << '\n';
  out << '"' << prefix << "Version\" : " << kv.version() << '\n';
  out << '"' << prefix << "Value\" : " << quote(kv.value()) << '\n';
  out << '"' << prefix << "Lease\" : " << kv.lease() << '\n';
}

void show(std::ostream& out, const etcdserverpb::RangeResponse& response) {
  print_header(out, response.header());
  for (const auto& kv : response.kvs()) print_kv(out, "", kv);
  out << "\"More\" : " << bool_text(response.more()) << '\n';
  out << "\"Count\" : " << response.count() << '\n';
}

void show(std::ostream& out, const etcdserverpb::PutResponse& response) {
  print_header(out, response.header());
  if (response.has_prev_kv()) print_kv(out, "Prev", response.prev_kv());
}

void show(std::ostream& out, const etcdserverpb::DeleteRangeResponse& response) {
  print_header(out, response.header());
  out << "\"Deleted\" : " << response.deleted() << '\n';
  for (const auto& kv : response.prev_kvs()) print_kv(out, "Prev", kv);
}

void show(std::ostream& out, const etcdserverpb::TxnResponse& response) {
  print_header(out, response.header());
  out << "\"Succeeded\" : " << bool_text(response.succeeded()) << '\n';
  for (const auto& op : response.responses()) visit_response(op, [&](const auto& one) { show(out, one); });
}

void show(std::ostream& out, const etcdserverpb::WatchResponse& response) {
  print_header(out, response.header());
  for (const auto& event : response.events()) {
    out << "\"Type\" : " << event_type(event) << '\n';
    if (event.has_prev_kv()) print_kv(out, "Prev", event.prev_kv());
    print_kv(out, "", event.kv());
  }
}

}  // namespace fields

/// The formats jsonl and raw, which print only the key-value pairs.
namespace lines {

void print_kv(std::ostream& out, const Style& style, const mvccpb::KeyValue& kv) {
  if (style.format == Format::kJsonl) {
    out << kv_json(kv, {.value = !style.keys_only, .hex_ids = style.hex, .decode = style.decode}) << '\n';
  } else {
    out << (style.keys_only ? kv.key() : kv.value());
  }
}

void show(std::ostream& out, const Style& style, const etcdserverpb::RangeResponse& response) {
  if (style.count_only) {
    const std::string count = std::to_string(response.count());
    out << (style.format == Format::kJsonl ? "{\"count\":" + count + "}\n" : count);
    return;
  }
  for (const auto& kv : response.kvs()) print_kv(out, style, kv);
}

void show(std::ostream& out, const Style& style, const etcdserverpb::PutResponse& response) {
  if (response.has_prev_kv()) print_kv(out, style, response.prev_kv());
}

void show(std::ostream& out, const Style& style, const etcdserverpb::DeleteRangeResponse& response) {
  for (const auto& kv : response.prev_kvs()) print_kv(out, style, kv);
}

void show(std::ostream& out, const Style& style, const etcdserverpb::TxnResponse& response) {
  for (const auto& op : response.responses()) {
    visit_response(op, [&](const auto& one) { show(out, style, one); });
  }
}

void show(std::ostream& out, const Style& style, const etcdserverpb::WatchResponse& response) {
  if (style.format == Format::kRaw) {
    for (const auto& event : response.events()) out << event.kv().value();
    return;
  }
  if (response.events().empty()) out << "{\"progress\":" << response.header().revision() << "}\n";
  for (const auto& event : response.events()) out << event_json(event, style.hex, style.decode) << '\n';
}

}  // namespace lines

std::string response_json(const google::protobuf::Message& response, bool hex_ids) {
  return to_json(response, hex_ids);
}

/// Like Go's JSON encoding of clientv3.WatchResponse, whose fields have no JSON names of their own.
std::string response_json(const etcdserverpb::WatchResponse& response, bool hex_ids) {
  JsonWriter json(JsonEscapes::kGo, hex_ids);
  json.begin_object().key("Header");
  write_json(json, response.header());
  json.key("Events");
  if (response.events().empty()) {
    json.null();
  } else {
    json.begin_array();
    for (const auto& event : response.events()) write_json(json, event);
    json.end_array();
  }
  json.key("CompactRevision").number(response.compact_revision());
  json.key("Canceled").boolean(response.canceled());
  json.key("Created").boolean(response.created());
  json.end_object();
  return json.take();
}

}  // namespace

std::string to_json(const google::protobuf::Message& message, bool hex_ids) {
  JsonWriter json(JsonEscapes::kGo, hex_ids);
  write_json(json, message);
  return json.take();
}

void show_response(const Context& context, const google::protobuf::Message& response,
                   const etcdserverpb::ResponseHeader& header, const std::string& text,
                   const std::string& fields) {
  std::ostream& out = context.io.out;
  if (context.settings.format == Format::kJson || context.settings.format == Format::kJsonl) {
    out << to_json(response, context.settings.hex) << '\n';
  } else if (context.settings.format == Format::kFields) {
    print_header(out, header);
    out << fields;
  } else {
    out << value_for(out, text);
  }
  out.flush();
}

void print_counts(const Context& context,
                  std::initializer_list<std::pair<std::string_view, std::uint64_t>> counts) {
  if (context.settings.format == Format::kSimple) return;
  JsonWriter json;
  json.begin_object();
  for (const auto& [name, count] : counts) json.key(name).unsigned_number(count);
  context.io.out << json.end_object().text() << '\n';
}

Style style_of(const Settings& settings) {
  return {.format = settings.format, .hex = settings.hex, .decode = settings.decode};
}

void print_header(std::ostream& out, const etcdserverpb::ResponseHeader& header) {
  out << "\"ClusterID\" : " << header.cluster_id() << '\n';
  out << "\"MemberID\" : " << header.member_id() << '\n';
  out << "\"Revision\" : " << header.revision() << '\n';
  out << "\"RaftTerm\" : " << header.raft_term() << '\n';
}

std::string kv_json(const mvccpb::KeyValue& kv, const KvJsonOptions& json_options) {
  JsonWriter json(JsonEscapes::kPlain, json_options.hex_ids);
  json.begin_object();
  write_kv(json, kv, json_options);
  json.end_object();
  return json.take();
}

std::string event_json(const mvccpb::Event& event, bool hex_ids, bool decode) {
  JsonWriter json(JsonEscapes::kPlain, hex_ids);
  json.begin_object().key("type").string(event_type(event));
  write_kv(json, event.kv(), {.value = event.type() == mvccpb::Event::PUT, .decode = decode});
  if (event.has_prev_kv()) {
    json.key("prev").begin_object();
    write_kv(json, event.prev_kv(), {.decode = decode});
    json.end_object();
  }
  json.end_object();
  return json.take();
}

std::string_view event_type(const mvccpb::Event& event) {
  return event.type() == mvccpb::Event::DELETE ? "DELETE" : "PUT";
}

void print_row(std::ostream& out, const std::vector<std::string>& row) {
  for (std::size_t i = 0; i < row.size(); ++i) out << (i == 0 ? "" : ", ") << name_for(out, row[i]);
  out << '\n';
}

template <std::derived_from<google::protobuf::Message> Response>
void print(std::ostream& out, const Style& style, const Response& response) {
  if (style.format == Format::kSimple) simple::show(out, style, response);
  if (style.format == Format::kFields) fields::show(out, response);
  if (style.format == Format::kJson) out << response_json(response, style.hex) << '\n';
  if (style.format == Format::kJsonl || style.format == Format::kRaw) lines::show(out, style, response);
}

template void print(std::ostream&, const Style&, const etcdserverpb::RangeResponse&);
template void print(std::ostream&, const Style&, const etcdserverpb::PutResponse&);
template void print(std::ostream&, const Style&, const etcdserverpb::DeleteRangeResponse&);
template void print(std::ostream&, const Style&, const etcdserverpb::TxnResponse&);
template void print(std::ostream&, const Style&, const etcdserverpb::WatchResponse&);

}  // namespace tools::kvctl
