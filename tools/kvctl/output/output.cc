#include "tools/kvctl/output/output.h"

#include "tools/common/terminal.h"

namespace tools::kvctl {
namespace {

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
    fields::print_header(out, header);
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

std::string_view event_type(const mvccpb::Event& event) {
  return event.type() == mvccpb::Event::DELETE ? "DELETE" : "PUT";
}

void print_row(std::ostream& out, const std::vector<std::string>& row) {
  for (std::size_t i = 0; i < row.size(); ++i) out << (i == 0 ? "" : ", ") << name_for(out, row[i]);
  out << '\n';
}

}  // namespace tools::kvctl
