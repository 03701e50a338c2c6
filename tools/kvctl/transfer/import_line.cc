#include "tools/kvctl/transfer/import_line.h"

#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <string_view>
#include <utility>

#include "libraft/base/base64.h"
#include "libraft/base/file_text.h"
#include "libraft/base/text.h"
#include "libraft/base/units.h"
#include "libraft/base/utf8.h"
#include "tools/common/files/line_reader.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/transfer/json_document.h"

namespace tools::kvctl {
namespace {

namespace json = boost::json;

/// An array, or the output of etcdctl, is held in a temporary file until it has ended.
constexpr std::size_t kDocumentBytesMax = 1U << 30U;

std::unexpected<Failure> bad_line(std::string text) {
  return refuse(kExitData, std::move(text));
}

std::string name_of(ImportFormat format) {
  return std::array{"kvctl", "etcdctl", "consul"}.at(static_cast<std::size_t>(format));
}

/// Returns the string `name` of the object, or the decoded base64 string `name`_b64.
Outcome<std::string> take_bytes(const json::object& object, const std::string& name, ImportFormat format) {
  const auto* plain = object.if_contains(name);
  const auto* encoded = object.if_contains(name + "_b64");
  if (plain == nullptr && encoded == nullptr)
    return bad_line("\"" + name + "\" or \"" + name + "_b64\" is missing");
  if (plain != nullptr && encoded != nullptr)
    return bad_line("\"" + name + "\" and \"" + name + "_b64\" cannot be used together");
  const auto* text = (plain != nullptr ? plain : encoded)->if_string();
  if (text == nullptr) return bad_line("the " + name + " is not a string");
  const bool is_base64 =
      format == ImportFormat::kEtcdctl || (format == ImportFormat::kConsul && name == "value");
  if (plain != nullptr && !is_base64) return std::string(text->data(), text->size());
  auto bytes = raft::base64_decode({text->data(), text->size()});
  if (bytes) return std::move(*bytes);
  if (plain == nullptr) return bad_line("\"" + name + "_b64\" is not base64");
  return bad_line("the " + name + " is not base64, as it must be in the format " + name_of(format) +
                  R"(; write plain text in objects with only "key" and "value")");
}

/// An ID in a string is decimal in dumps of kvsnap, and hexadecimal with --hex. A dump has the revisions of
/// each key or the TTL of its lease. `export --hex` may have them too, and therefore writes a leading 0.
void read_lease_text(const std::string& text, bool is_hex, bool has_revisions, ImportLine& line) {
  line.lease = parse_lease_id(text).value_or(0);
  const auto decimal = raft::parse_number<std::int64_t>(text);
  if (is_hex || !decimal || text.starts_with('0') || *decimal == line.lease) return;
  line.other_lease = *decimal;
  if (has_revisions || line.ttl != 0 || line.lease_ended) std::swap(line.lease, line.other_lease);
}

std::int64_t lease_number(const json::value& value) {
  if (value.is_uint64()) return static_cast<std::int64_t>(value.get_uint64());  // a negative ID of kvctl 0.2
  boost::system::error_code error;
  const auto number = value.to_number<std::int64_t>(error);
  return error ? 0 : number;
}

/// What is known about the input so far.
struct Reading {
  std::optional<ImportFormat> format;  // of the option
  bool has_base64 = false;             // a mark has made a member "value" base64
  bool has_unmarked = false;           // one without a mark was taken for plain text
  IgnoredMembers ignored;
  std::string last_key;
  std::int64_t last_revision = 0;  // of last_key; 0: not known
};

/// `below_header`: the object is in a document of etcdctl.
Outcome<ImportFormat> format_of(const json::object& object, bool below_header, Reading& reading) {
  using enum ImportFormat;
  const auto* const flags = object.if_contains("flags");
  std::optional<ImportFormat> marked;
  if (flags != nullptr && flags->is_number()) marked = kConsul;
  if (below_header) marked = kEtcdctl;
  if (const auto* const mark = object.if_contains("format"); mark != nullptr && *mark == "kvctl")
    marked = kKvctl;
  if (marked && reading.format && marked != reading.format)
    return bad_line("has the mark of the format " + name_of(*marked) + ", but --format is " +
                    name_of(*reading.format));
  if (reading.format) return *reading.format;
  if (!marked && flags != nullptr)
    return bad_line(
        R"("flags" is no number; add --format consul if the values are base64, or else --format kvctl)");
  if (!marked && (object.contains("create_revision") || object.contains("mod_revision"))) {
    return bad_line(
        "has revisions, but no mark of its format; add --format kvctl if keys and values are plain text, "
        "or --format etcdctl if they are base64");
  }
  if (object.contains("value") && marked != kKvctl)
    (marked ? reading.has_base64 : reading.has_unmarked) = true;
  if (reading.has_base64 && reading.has_unmarked) {
    return bad_line(
        R"(only some objects have "flags" or a "header", which mark base64; import the others separately, )"
        "or add --format consul or --format etcdctl if all are base64");
  }
  return marked.value_or(kKvctl);
}

/// Notes the members that have no meaning, and refuses those that differ from a known one only in their case.
Outcome<void> check_members(const json::object& object, IgnoredMembers& ignored) {
  constexpr std::size_t kIgnoredNamesMax = 8;
  constexpr auto kExpected = std::to_array<std::string_view>(
      {"key", "key_b64", "value", "value_b64", "lease", "lease_is_hex", "lease_ended", "ttl",
       "create_revision", "mod_revision", "version", "decoded", "flags", "format"});
  for (const auto& one : object) {
    const std::string_view name(one.key().data(), one.key().size());
    if (std::ranges::count(kExpected, name) > 0) continue;
    if (const std::string lower = raft::lower_case(std::string(name));
        std::ranges::count(kExpected, lower) > 0)
      return bad_line(quote(name) + " would be ignored; write " + quote(lower) + ", or remove it");
    if (ignored.size() < kIgnoredNamesMax) ignored.emplace(name);
  }
  return {};
}

Outcome<ImportLine> read_object(const json::value& value, bool below_header, Reading& reading) {
  const json::object* object = value.if_object();
  if (object == nullptr) return bad_line("not a JSON object");
  const auto member = [object](std::string_view name) {
    return object->contains(name) ? object->at(name) : json::value();
  };
  TRY(check_members(*object, reading.ignored));
  TRY_ASSIGN(const ImportFormat format, format_of(*object, below_header, reading));
  ImportLine result{.key = {}, .value = {}, .had_flags = member("flags").is_number() && member("flags") != 0};
  TRY_ASSIGN(result.key, take_bytes(*object, "key", format));
  // For an empty value, Consul writes null, and etcdctl nothing.
  if (object->contains("value") ? format != ImportFormat::kConsul || !object->at("value").is_null()
                                : !below_header || object->contains("value_b64")) {
    TRY_ASSIGN(result.value, take_bytes(*object, "value", format));
  }
  if (result.key.empty()) return bad_line("the key is empty");
  const std::int64_t revision = member("mod_revision").is_int64() ? member("mod_revision").get_int64() : 0;
  if (result.key == reading.last_key && revision != 0 && revision < reading.last_revision) {
    return bad_line(quote(result.key) +
                    " is repeated with an older revision, as by kvctl log, and would get its oldest value; "
                    "import only the version that you want");
  }
  reading.last_key = result.key;
  reading.last_revision = revision;
  const auto is_set = [](const json::value& one) { return !one.is_null() && one != 0 && one != "0"; };
  result.had_lease = is_set(member("lease")) || is_set(member("ttl"));
  result.lease_ended = member("lease_ended") == true;
  if (const json::value ttl = member("ttl"); is_set(ttl)) {
    const auto seconds = read_ttl(ttl.is_string() ? std::string(ttl.get_string()) : json::serialize(ttl));
    if (!seconds)
      return bad_line("\"ttl\" must be a whole number of seconds, or a duration such as \"1m30s\"");
    result.ttl = seconds->count();
  }
  if (const json::value lease = member("lease"); lease.is_string()) {
    read_lease_text(std::string(lease.get_string()),
                    member("lease_is_hex") == true || format == ImportFormat::kEtcdctl,
                    object->contains("create_revision"), result);
  } else {
    result.lease = lease_number(lease);
  }
  return result;
}

/// Returns a text to append to a syntax error in `line`, which may be empty.
std::string describe_non_text(std::string_view line) {
  if (!raft::is_utf8(line))
    return "; the input is not UTF-8 text: decompress a compressed file, or convert another encoding with "
           "iconv";
  return raft::has_no_break_space(line) ? "; the line has a no-break space" : "";
}

std::unexpected<Failure> at_position(const std::string& what, std::size_t number, const Failure& failure) {
  return refuse(Failure{.exit = failure.exit,
                        .text = what + " " + std::to_string(number) + ": " + failure.text,
                        .cause = failure.cause,
                        .reason = failure.reason});
}

/// Whether the list has elements, and none of them has a value.
Outcome<bool> has_only_keys(JsonDocument& document) {
  bool only_keys = false;
  TRY(document.for_each_element([&only_keys](const json::value& item) {
    only_keys = !item.is_object() || !item.get_object().contains("value");
    return only_keys;
  }));
  return only_keys;
}

Outcome<void> read_document(JsonDocument& parsed, std::size_t line, const ImportVisitor& visit,
                            Reading& reading) {
  const json::value& document = parsed.outline();
  const json::object* object = document.if_object();
  const bool of_etcd = object != nullptr && object->contains("header") && !object->contains("key") &&
                       !object->contains("key_b64");
  if (of_etcd && object->size() == 1) return {};  // etcdctl has found no keys
  const json::value* list = of_etcd ? object->if_contains("kvs") : &document;
  if (list == nullptr || !list->is_array()) {
    auto one = read_object(document, false, reading);
    return one ? visit(std::move(*one), line) : at_position("line", line, one.error());
  }
  TRY_ASSIGN(const bool lacks_values, of_etcd ? has_only_keys(parsed) : Outcome<bool>(false));
  if (lacks_values) {
    return at_position("line", line,
                       {kExitData,
                        "no key has a value, as with get --keys-only; if the values really are empty, pipe "
                        "the input through: "
                        R"(sed 's/"key":/"value":"",&/g')"});
  }
  if (of_etcd && object->contains("more") && object->at("more") == true) {
    return at_position(
        "line", line,
        {kExitData,
         "has only a part of the keys, as with get --limit; to import this part, pipe the input through: "
         R"(sed 's/"more": *true/"more":false/')"});
  }
  std::size_t number = 0;
  return parsed.for_each_element([&](const json::value& item) -> Outcome<bool> {
    auto one = read_object(item, of_etcd, reading);
    ++number;
    if (!one) return at_position("element", number, one.error());
    TRY(visit(std::move(*one), number));
    return true;
  });
}

}  // namespace

Outcome<IgnoredMembers> read_import(std::istream& in, const ImportVisitor& visit,
                                    std::optional<ImportFormat> format) {
  using enum LineReader::Next;
  LineReader reader(in, kInputLineBytesMax);
  JsonDocument parser;
  Reading reading{.format = format, .ignored = {}, .last_key = {}};
  std::size_t bytes = 0;  // of the document that is being read
  std::size_t first = 0;  // its first line
  std::string text;
  for (auto next = reader.next(text); next != kEnd; next = reader.next(text)) {
    const auto invalid = [&](const std::string& why) {
      const std::string start = " (in the JSON that begins in line " + std::to_string(first) + ")";
      return at_position("line", reader.number(),
                         {kExitData, why + (bytes > 0 && first < reader.number() ? start : "")});
    };
    if (next == kFailed && reader.failure().exit == kExitData)
      return invalid(reader.failure().text +
                     "; decompress a compressed file, and read a snapshot with kvsnap dump");
    if (next == kFailed) return at_position("line", reader.number(), reader.failure());
    if (bytes == 0 && text.find_first_not_of(" \t") == std::string::npos) continue;
    if (bytes == 0) first = reader.number();
    bytes += text.size();
    if (bytes > kDocumentBytesMax)
      return invalid("a document can have " + std::to_string(kDocumentBytesMax) + " bytes; use JSON Lines");
    boost::system::error_code error;
    if (next == kLine) text += '\n';
    parser.write(text, error);
    if (error && parser.is_too_large())
      return invalid("an entry is larger than the limit of " + std::to_string(JsonDocument::kPartBytesMax) +
                     " bytes");
    if (error) return invalid("not JSON: " + error.message() + describe_non_text(text));
    if (!parser.done()) continue;
    TRY(read_document(parser, first, visit, reading));
    parser.reset();
    bytes = 0;
  }
  if (bytes > 0)
    return at_position("line", first, {kExitData, "not JSON: incomplete JSON, the input ends inside it"});
  if (first == 0) {
    return bad_line(
        "the input is empty, as after a failed command; to accept an export without keys, run: "
        "test ! -s FILE || kvctl import FILE");
  }
  return std::move(reading.ignored);
}

}  // namespace tools::kvctl
