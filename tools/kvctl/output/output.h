// Prints responses in the formats of --write-out.
#pragma once

#include <concepts>
#include <ostream>
#include <string>
#include <string_view>

#include "libkv/api/proto/rpc.pb.h"
#include "libkv/json/message.h"
#include "tools/common/output/format.h"
#include "tools/common/output/text.h"
#include "tools/common/process/child.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {

/// How keys and values are printed.
struct Style {
  Format format = Format::kSimple;
  bool hex = false;
  bool decode = false;  ///< see tools/common/keys/kubernetes.h
  bool keys_only = false;
  bool values_only = false;
  bool nul_terminated = false;  ///< --print0: end keys and values with a NUL byte instead of a newline
  bool count_only = false;
  bool follows_etcd = false;  ///< see Io

  /// Whether IDs are hexadecimal. etcdctl applies --hex to those in the format fields, but not to most in
  /// JSON.
  [[nodiscard]] bool hex_in_json() const { return hex && !follows_etcd; }
  [[nodiscard]] bool hex_in_fields() const { return hex && follows_etcd; }
};

Style style_of(const Settings& settings);

/// Prints the response to a Range, Put, DeleteRange, Txn or Watch. That of a watch is a progress notification
/// if it has no events. Here and in the other headers of this folder, the format must be one of
/// Command::formats.
template <std::derived_from<google::protobuf::Message> Response>
void print(std::ostream& out, const Style& style, const Response& response);

/// Some of the keys of a response to a Range. Only the last part may have none.
struct RangePart {
  etcdserverpb::RangeResponse
      response;  ///< its header counts in the first part; `more` and `count` in the last
  bool is_first = true;
  bool is_last = true;
};

/// The output for all parts together is that of print() for the whole response.
void print_part(std::ostream& out, const Style& style, RangePart part);

/// Converts a message as etcdctl does. `hex_ids`: see JsonWriter.
std::string to_json(const google::protobuf::Message& message, bool hex_ids);

inline std::string bool_text(bool value) {
  return value ? "true" : "false";
}

/// Returns, for example, "1 key" or "2 keys".
inline std::string count_with_noun(std::uint64_t count, const std::string& noun) {
  return std::to_string(count) + ' ' + noun + (count == 1 ? "" : "s");
}

/// These return lines of the format fields.
inline std::string field_line(const std::string& name, std::integral auto value) {
  return '"' + name +
         "\" : " + (std::same_as<decltype(value), bool> ? bool_text(value) : std::to_string(value)) + '\n';
}
inline std::string field_line(const std::string& name, std::string_view bytes) {
  return '"' + name + "\" : " + quote(bytes) + '\n';
}
/// For the ID of a cluster or a member, and for that of a lease, which has a sign.
std::string id_field(const Style& style, const std::string& name, std::uint64_t id);
std::string id_field(const Style& style, const std::string& name, std::int64_t id);
std::string header_fields(const Style& style, const etcdserverpb::ResponseHeader& header);

/// Prints any other response: as one object in the formats json and jsonl, as its header followed by `fields`
/// in the format fields, serialized in the format protobuf, and as `text` in all others.
void show_response(const Context& context, const auto& response, const std::string& text,
                   const std::string& fields = {}) {
  std::ostream& out = context.io.out;
  const Style style = style_of(context.settings);
  if (context.settings.format == Format::kJson || context.settings.format == Format::kJsonl) {
    constexpr bool kHasMembers = requires { response.members(); };
    out << to_json(response, kHasMembers ? style.hex : style.hex_in_json()) << '\n';
  } else if (context.settings.format == Format::kFields) {
    out << header_fields(style, response.header()) << fields;
  } else if (context.settings.format == Format::kProtobuf) {
    out << response.SerializeAsString();
  } else {
    out << value_for(out, text);
  }
  out.flush();
}

/// Sends a request, and prints the response like show_response().
Outcome<ExitCode> call_and_show(Context& context, const auto& request, const std::string& text) {
  TRY_ASSIGN(const auto response, context.client.call(request));
  show_response(context, response, text);
  return kExitOk;
}

struct KvJsonOptions {
  bool value = true;
  bool metadata = true;  ///< revisions and version
  bool hex_ids = false;  ///< see JsonWriter
  bool decode = false;   ///< add the member "decoded" for objects of Kubernetes
  bool is_export = false;
};

/// Returns one JSON object without a newline, as read by kvctl import: {"key":…,"value":…}, or "key_b64" and
/// "value_b64" in base64 for data that is not UTF-8.
std::string kv_json(const mvccpb::KeyValue& kv, const KvJsonOptions& json_options);

/// Writes the members of kv_json() into an open object.
void write_kv(JsonWriter& json, const mvccpb::KeyValue& kv, const KvJsonOptions& json_options);

/// Returns one JSON object without a newline: {"type":"PUT",…} with the members of kv_json, and with the
/// previous key-value pair as "prev".
std::string event_json(const mvccpb::Event& event, bool hex_ids, bool decode = false);
/// Returns the environment variables for the command of a watch. ETCD_WATCH_REVISION, ETCD_WATCH_EVENT_TYPE,
/// ETCD_WATCH_KEY and ETCD_WATCH_VALUE are those of etcdctl, and the last three are quoted as in Go. KV_TYPE,
/// KV_KEY, KV_VALUE, KV_PREV_VALUE and KV_REV are not quoted. `revision` is the revision in the header of the
/// response.
EnvironmentVariables event_variables(const mvccpb::Event& event, std::int64_t revision);

/// In the formats json and jsonl, prints what a command has done as one object. Otherwise does nothing.
void print_counts(const Context& context,
                  std::initializer_list<std::pair<std::string_view, std::uint64_t>> counts);

}  // namespace tools::kvctl
