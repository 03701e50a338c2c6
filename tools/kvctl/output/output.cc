#include "tools/kvctl/output/output.h"

#include "tools/common/keys/kubernetes.h"
#include "tools/common/output/terminal.h"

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

}  // namespace tools::kvctl
