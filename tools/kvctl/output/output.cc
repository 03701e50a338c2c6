#include "tools/kvctl/output/output.h"

#include "tools/common/keys/kubernetes.h"
#include "tools/common/output/text.h"

namespace tools::kvctl {
namespace {

std::string_view event_type(const mvccpb::Event& event) {
  return event.type() == mvccpb::Event::DELETE ? "DELETE" : "PUT";
}

void write_number(JsonWriter& json, std::string_view name, std::int64_t value) {
  if (value != 0) json.key(name).number(value);
}

/// Prints the responses that contain keys, in all formats except json and protobuf. simple and fields are as
/// in etcdctl; jsonl and raw have only the key-value pairs.
class KeyPrinter {
 public:
  KeyPrinter(std::ostream& out, const Style& style) : out_(out), style_(style) {}

  void print(const auto& response) {
    if (is(Format::kFields)) out_ << header_fields(style_, response.header());
    print_body(response);
  }

  void print(const RangePart& part) {
    if (is(Format::kFields) && part.is_first) out_ << header_fields(style_, part.response.header());
    if (part.is_last) return print_body(part.response);
    for (const auto& kv : part.response.kvs()) print_kv("", kv);
  }

 private:
  [[nodiscard]] bool is(Format format) const { return style_.format == format; }

  void print_body(const etcdserverpb::RangeResponse& response) {
    if (style_.count_only && is(Format::kSimple)) out_ << response.count() << '\n';
    if (style_.count_only && is(Format::kRaw)) out_ << response.count();
    if (style_.count_only && is(Format::kJsonl)) out_ << "{\"count\":" << response.count() << "}\n";
    for (const auto& kv : response.kvs()) print_kv("", kv);
    if (is(Format::kFields))
      out_ << field_line("More", response.more()) << field_line("Count", response.count());
  }

  void print_body(const etcdserverpb::PutResponse& response) {
    if (is(Format::kSimple)) out_ << "OK\n";
    if (response.has_prev_kv()) print_kv("Prev", response.prev_kv());
  }

  void print_body(const etcdserverpb::DeleteRangeResponse& response) {
    if (is(Format::kSimple)) out_ << response.deleted() << '\n';
    if (is(Format::kFields)) out_ << field_line("Deleted", response.deleted());
    for (const auto& kv : response.prev_kvs()) print_kv("Prev", kv);
  }

  void print_body(const etcdserverpb::TxnResponse& response) {
    if (is(Format::kSimple)) out_ << (response.succeeded() ? "SUCCESS\n" : "FAILURE\n");
    if (is(Format::kFields)) out_ << field_line("Succeeded", response.succeeded());
    for (const auto& op : response.responses()) {
      if (is(Format::kSimple)) out_ << '\n';
      if (op.has_response_range()) print(op.response_range());
      if (op.has_response_put()) print(op.response_put());
      if (op.has_response_delete_range()) print(op.response_delete_range());
      if (op.has_response_txn()) print(op.response_txn());
    }
  }

  void print_body(const etcdserverpb::WatchResponse& response) {
    const std::int64_t revision = response.header().revision();
    if (response.events().empty() && is(Format::kSimple)) out_ << "progress notify: " << revision << '\n';
    if (response.events().empty() && is(Format::kJsonl)) out_ << "{\"progress\":" << revision << "}\n";
    for (const auto& event : response.events()) {
      if (is(Format::kJsonl)) {
        out_ << event_json(event, style_.hex, style_.decode) << '\n';
        continue;
      }
      if (is(Format::kSimple)) out_ << event_type(event) << '\n';
      if (is(Format::kFields)) out_ << "\"Type\" : " << event_type(event) << '\n';
      if (event.has_prev_kv() && !is(Format::kRaw)) print_kv("Prev", event.prev_kv());
      print_kv("", event.kv());
    }
  }

  /// `prefix` begins the names in the format fields.
  void print_kv(const std::string& prefix, const mvccpb::KeyValue& kv) {
    if (is(Format::kSimple)) return print_simple(kv);
    if (is(Format::kRaw)) out_ << (style_.keys_only ? kv.key() : kv.value());
    if (is(Format::kJsonl))
      out_ << kv_json(kv, {.value = !style_.keys_only, .hex_ids = style_.hex, .decode = style_.decode})
           << '\n';
    if (!is(Format::kFields)) return;
    out_ << field_line(prefix + "Key", kv.key())
         << field_line(prefix + "CreateRevision", kv.create_revision())
         << field_line(prefix + "ModRevision", kv.mod_revision())
         << field_line(prefix + "Version", kv.version()) << field_line(prefix + "Value", kv.value())
         << id_field(style_, prefix + "Lease", kv.lease());
  }

  void print_simple(const mvccpb::KeyValue& kv) {
    if (!style_.values_only) print_bytes(kv.key(), name_for);
    if (!style_.keys_only) {
      const auto decoded = style_.decode && !style_.hex ? kubernetes_yaml(kv.value()) : std::nullopt;
      print_bytes(decoded ? *decoded : kv.value(), value_for);
    } else if (!style_.nul_terminated) {
      out_ << '\n';  // etcdctl prints an empty line instead of the value
    }
  }

  /// `shown` is name_for() or value_for().
  void print_bytes(const std::string& bytes, std::string (*shown)(std::ostream&, std::string_view)) {
    out_ << (style_.hex ? hex_escape(bytes) : style_.nul_terminated ? bytes : shown(out_, bytes));
    out_ << (style_.nul_terminated ? '\0' : '\n');
  }

  std::ostream& out_;
  const Style& style_;
};

std::string response_json(const google::protobuf::Message& response, const Style& style) {
  return to_json(response, style.hex_in_json());
}

/// etcdctl 3.4 names the response to a request as in Go, and 3.7 as in the API. Under its name, both are
/// there.
std::string response_json(const etcdserverpb::TxnResponse& response, const Style& style) {
  if (!style.follows_etcd || response.responses().empty()) return to_json(response, style.hex_in_json());
  JsonWriter json(JsonEscapes::kGo, style.hex_in_json());
  write_json(json.begin_object().key("header"), response.header());
  if (response.succeeded()) json.key("succeeded").boolean(true);
  json.key("responses").begin_array();
  const auto add = [&json](const google::protobuf::Message& one, std::string_view old_name,
                           std::string_view name) {
    json.begin_object().key("Response").begin_object();
    write_json(json.key(old_name), one);
    write_json(json.key(name), one);
    json.end_object().end_object();
  };
  for (const auto& op : response.responses()) {
    if (op.has_response_range()) add(op.response_range(), "ResponseRange", "response_range");
    if (op.has_response_put()) add(op.response_put(), "ResponsePut", "response_put");
    if (op.has_response_delete_range())
      add(op.response_delete_range(), "ResponseDeleteRange", "response_delete_range");
  }
  return json.end_array().end_object().take();
}

/// Like Go's JSON encoding of clientv3.WatchResponse, whose fields have no JSON names of their own.
std::string response_json(const etcdserverpb::WatchResponse& response, const Style& style) {
  JsonWriter json(JsonEscapes::kGo, style.hex_in_json());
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
  if (style.follows_etcd) json.key("CancelReason").string(response.cancel_reason());
  return json.end_object().take();
}

/// Prints one key at a time, so that the text needs no memory. Their array stays open from one part to the
/// next.
void print_json_part(std::ostream& out, const Style& style, const RangePart& part) {
  const etcdserverpb::RangeResponse& response = part.response;
  bool has_members = !part.is_first;
  bool has_array = !part.is_first;
  const auto member = [&](std::string_view name) -> std::ostream& {
    return out << (std::exchange(has_members, true) ? ",\"" : "\"") << name << "\":";
  };
  if (part.is_first) out << '{';
  if (response.has_header()) member("header") << response_json(response.header(), style);
  for (const mvccpb::KeyValue& kv : response.kvs())
    (std::exchange(has_array, true) ? out << ',' : member("kvs") << '[') << response_json(kv, style);
  if (!part.is_last) return;
  if (has_array) out << ']';
  if (response.more()) member("more") << "true";
  if (response.count() != 0) member("count") << std::to_string(response.count());
  out << "}\n";
}

}  // namespace

void print_part(std::ostream& out, const Style& style, RangePart part) {
  if (!part.is_first) part.response.clear_header();
  if (!part.is_last) {
    part.response.clear_more();
    part.response.clear_count();
  }
  if (style.format == Format::kJson) return print_json_part(out, style, part);
  // In protobuf, the concatenation of messages is one message with all their fields.
  if (style.format == Format::kProtobuf) return print(out, style, part.response);
  KeyPrinter(out, style).print(part);
}

std::string to_json(const google::protobuf::Message& message, bool hex_ids) {
  JsonWriter json(JsonEscapes::kGo, hex_ids);
  write_json(json, message);
  return json.take();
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
  return {.format = settings.format,
          .hex = settings.hex,
          .decode = settings.decode,
          .follows_etcd = settings.follows_etcd};
}

std::string id_field(const Style& style, const std::string& name, std::uint64_t id) {
  return style.hex_in_fields() ? '"' + name + "\" : " + id_text(id) + '\n' : field_line(name, id);
}

std::string id_field(const Style& style, const std::string& name, std::int64_t id) {
  if (!style.hex_in_fields()) return field_line(name, id);
  return '"' + name + "\" : " + format_hex(static_cast<std::uint64_t>(id), 16) + '\n';
}

std::string header_fields(const Style& style, const etcdserverpb::ResponseHeader& header) {
  const bool has_revision = header.revision() > 0 || !style.follows_etcd;
  return id_field(style, "ClusterID", header.cluster_id()) + id_field(style, "MemberID", header.member_id()) +
         (has_revision ? field_line("Revision", header.revision()) : "") +
         field_line("RaftTerm", header.raft_term());
}

void write_kv(JsonWriter& json, const mvccpb::KeyValue& kv, const KvJsonOptions& json_options) {
  json.member("key", kv.key());
  if (json_options.value) json.member("value", kv.value());
  if (json_options.value && json_options.decode) write_decoded(json, kv.value());
  if (json_options.metadata) {
    write_number(json, "create_revision", kv.create_revision());
    write_number(json, "mod_revision", kv.mod_revision());
    write_number(json, "version", kv.version());
    if (json_options.is_export) json.key("format").string("kvctl");  // etcdctl's objects have revisions too
  }
  if (kv.lease() == 0) return;
  // Without a leading 0 or a mark, kvctl import would take these digits for a decimal ID of kvsnap dump.
  const std::string hex = id_text(static_cast<std::uint64_t>(kv.lease()));
  const bool looks_decimal = json_options.hex_ids && hex.size() > 1 && parse_integer(hex);
  if (looks_decimal && json_options.is_export) {
    json.key("lease").string("0" + hex);
  } else {
    json.key("lease").id(kv.lease());
    if (looks_decimal) json.key("lease_is_hex").boolean(true);
  }
}

std::string kv_json(const mvccpb::KeyValue& kv, const KvJsonOptions& json_options) {
  JsonWriter json(JsonEscapes::kPlain, json_options.hex_ids);
  write_kv(json.begin_object(), kv, json_options);
  return json.end_object().take();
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
  return json.end_object().take();
}

EnvironmentVariables event_variables(const mvccpb::Event& event, std::int64_t revision) {
  const std::string type(event_type(event));
  EnvironmentVariables all = {
      {"ETCD_WATCH_REVISION", std::to_string(revision)},
      {"ETCD_WATCH_EVENT_TYPE", quote(type)},
      {"ETCD_WATCH_KEY", quote(event.kv().key())},
      {"ETCD_WATCH_VALUE", quote(event.kv().value())},
      {"KV_TYPE", type},
      {"KV_KEY", event.kv().key()},
      {"KV_VALUE", event.kv().value()},
      {"KV_REV", std::to_string(event.kv().mod_revision())},
  };
  if (event.has_prev_kv()) all.emplace_back("KV_PREV_VALUE", event.prev_kv().value());
  return all;
}

template <std::derived_from<google::protobuf::Message> Response>
void print(std::ostream& out, const Style& style, const Response& response) {
  if (style.format == Format::kProtobuf) {
    out << response.SerializeAsString();
    return;
  }
  if (style.format != Format::kJson) return KeyPrinter(out, style).print(response);
  out << response_json(response, style) << '\n';
}

template void print(std::ostream&, const Style&, const etcdserverpb::RangeResponse&);
template void print(std::ostream&, const Style&, const etcdserverpb::PutResponse&);
template void print(std::ostream&, const Style&, const etcdserverpb::DeleteRangeResponse&);
template void print(std::ostream&, const Style&, const etcdserverpb::TxnResponse&);
template void print(std::ostream&, const Style&, const etcdserverpb::WatchResponse&);

}  // namespace tools::kvctl
