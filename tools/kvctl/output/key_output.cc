// Prints the responses that contain keys. There is a namespace for each format.
#include "tools/common/keys/kubernetes.h"
#include "tools/common/output/escape.h"
#include "tools/common/output/terminal.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

/// Calls `visit` with the response in `op`, if there is one.
void visit_response(const etcdserverpb::ResponseOp& op, const auto& visit) {
  if (op.has_response_range()) visit(op.response_range());
  if (op.has_response_put()) visit(op.response_put());
  if (op.has_response_delete_range()) visit(op.response_delete_range());
  if (op.has_response_txn()) visit(op.response_txn());
}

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
    show(out, style, op.response_range());
    show(out, style, op.response_put());
    show(out, style, op.response_delete_range());
    if (op.has_response_txn()) show(out, style, op.response_txn());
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

template <class Response>
void print_as(std::ostream& out, const Style& style, const Response& response) {
  switch (style.format) {
    case Format::kSimple:
      simple::show(out, style, response);
      break;
    case Format::kJson:
      out << to_json(response, style.hex) << '\n';
      break;
    case Format::kJsonl:
    case Format::kRaw:
      lines::show(out, style, response);
      break;
    case Format::kFields:
      fields::show(out, response);
      break;
    default:
      break;
  }
}

/// Like Go's JSON encoding of clientv3.WatchResponse, whose fields have no JSON names of their own.
std::string watch_json(const etcdserverpb::WatchResponse& response, bool hex_ids) {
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

void print(std::ostream& out, const Style& style, const etcdserverpb::RangeResponse& response) {
  print_as(out, style, response);
}

void print(std::ostream& out, const Style& style, const etcdserverpb::PutResponse& response) {
  print_as(out, style, response);
}

void print(std::ostream& out, const Style& style, const etcdserverpb::DeleteRangeResponse& response) {
  print_as(out, style, response);
}

void print(std::ostream& out, const Style& style, const etcdserverpb::TxnResponse& response) {
  print_as(out, style, response);
}

void print(std::ostream& out, const Style& style, const etcdserverpb::WatchResponse& response) {
  if (style.format != Format::kJson) return print_as(out, style, response);
  out << watch_json(response, style.hex) << '\n';
}

}  // namespace tools::kvctl
