// The output formats jsonl and raw, which print only the key-value pairs of a response.
#include "tools/common/json_writer.h"
#include "tools/common/kubernetes.h"
#include "tools/kvctl/output/output.h"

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

void print_kv(std::ostream& out, const Style& style, const mvccpb::KeyValue& kv) {
  if (style.format == Format::kJsonl) {
    out << kv_json(kv, {.value = !style.keys_only, .hex_ids = style.hex, .decode = style.decode}) << '\n';
  } else {
    out << (style.keys_only ? kv.key() : kv.value());
  }
}

}  // namespace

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

namespace lines {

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
}  // namespace tools::kvctl
