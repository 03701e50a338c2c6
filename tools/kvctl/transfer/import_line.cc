#include "tools/kvctl/transfer/import_line.h"

#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <string_view>
#include <utility>

#include "libraft/base/base64.h"
#include "libraft/base/units.h"
#include "libraft/base/utf8.h"
#include "tools/common/files/line_reader.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/transfer/import_decoder.h"
#include "tools/kvctl/transfer/json_document.h"

namespace tools::kvctl {
namespace {

namespace json = boost::json;

/// An array, or the output of etcdctl, is held in a temporary file until it has ended.
constexpr std::size_t kDocumentBytesMax = 1U << 30U;

std::unexpected<Failure> bad_line(std::string text) {
  return refuse(kExitData, std::move(text));
}

/// Returns the string `name` of the object, or the decoded base64 string `name`_b64.
Outcome<std::string> take_bytes(const json::object& object, const std::string& name) {
  const auto* plain = object.if_contains(name);
  const auto* encoded = object.if_contains(name + "_b64");
  if (plain == nullptr && encoded == nullptr)
    return bad_line("\"" + name + "\" or \"" + name + "_b64\" is missing");
  if (plain != nullptr && encoded != nullptr)
    return bad_line("\"" + name + "\" and \"" + name + "_b64\" cannot be used together");
  const auto* text = (plain != nullptr ? plain : encoded)->if_string();
  if (text == nullptr) return bad_line("the " + name + " is not a string");
  if (plain != nullptr) return std::string(text->data(), text->size());
  auto bytes = raft::base64_decode({text->data(), text->size()});
  if (!bytes) return bad_line("\"" + name + "_b64\" is not base64");
  return std::move(*bytes);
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

/// Both etcdctl and kvctl write revisions, but only kvctl puts the value right after the key. jq may have
/// sorted them.
ImportShape shape_of(const json::object& object) {
  if (const auto* const flags = object.if_contains("flags"); flags != nullptr && flags->is_number())
    return ImportShape::kConsul;
  const auto* const key = object.find("key");
  const auto* const value = object.find("value");
  if (key == object.end() || value == object.end() || value == key + 1 || !object.contains("create_revision"))
    return ImportShape::kKvctl;
  const bool has_its_order = object.contains("version") && value > object.find("version");
  return has_its_order ? ImportShape::kEtcdOrder : ImportShape::kReordered;
}

void note_ignored_members(const json::object& object, std::set<std::string>& ignored) {
  constexpr std::size_t kIgnoredNamesMax = 8;
  constexpr auto kExpected = std::to_array<std::string_view>(
      {"key", "key_b64", "value", "value_b64", "lease", "lease_is_hex", "lease_ended", "ttl",
       "create_revision", "mod_revision", "version", "decoded"});
  for (const auto& one : object) {
    const std::string_view name(one.key().data(), one.key().size());
    if (std::ranges::count(kExpected, name) > 0 || (name == "flags" && one.value().is_number())) continue;
    if (ignored.size() < kIgnoredNamesMax) ignored.emplace(name);
  }
}

/// `of_etcd`: the object is known to be from etcdctl, which leaves out empty values.
Outcome<ImportLine> read_object(const json::value& value, bool of_etcd, ValueEncodings& encodings) {
  const json::object* object = value.if_object();
  if (object == nullptr) return bad_line("not a JSON object");
  const auto member = [object](std::string_view name) {
    return object->contains(name) ? object->at(name) : json::value();
  };
  note_ignored_members(*object, encodings.ignored);
  const bool is_consuls = member("flags").is_number();
  ImportLine result{.key = {}, .value = {}, .had_flags = is_consuls && member("flags") != 0};
  result.form = {.shape = of_etcd ? ImportShape::kEtcdDocument : shape_of(*object),
                 .has_raw_key = object->contains("key"),
                 .has_raw_value = object->contains("value")};
  TRY_ASSIGN(result.key, take_bytes(*object, "key"));
  if (object->contains("value") ? !is_consuls || !object->at("value").is_null()
                                : !of_etcd || object->contains("value_b64")) {
    TRY_ASSIGN(result.value, take_bytes(*object, "value"));
  }
  if (result.key.empty()) return bad_line("the key is empty");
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
    result.form.lease_of_etcdctl = parse_lease_id(std::string(lease.get_string())).value_or(0);
    read_lease_text(std::string(lease.get_string()), member("lease_is_hex") == true,
                    object->contains("create_revision"), result);
  } else {
    result.lease = lease_number(lease);
  }
  return result;
}

/// Returns a text to append to a syntax error in `line`, which is empty if the line is text.
std::string describe_non_text(std::string_view line) {
  if (raft::is_utf8(line) && !line.contains('\0')) return "";
  return "; the input is not UTF-8 text: decompress a compressed file, read a snapshot with kvsnap dump, or "
         "convert another encoding with iconv";
}

std::unexpected<Failure> at_position(const std::string& what, std::size_t number, const Failure& failure) {
  return refuse(failure.exit, what + " " + std::to_string(number) + ": " + failure.text, failure.cause);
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
                            ValueEncodings& encodings) {
  const json::value& document = parsed.outline();
  const json::object* object = document.if_object();
  const bool of_etcd = object != nullptr && object->contains("header") && !object->contains("key") &&
                       !object->contains("key_b64");
  if (of_etcd && object->size() == 1) return {};  // etcdctl has found no keys
  const json::value* list = of_etcd ? object->if_contains("kvs") : &document;
  if (list == nullptr || !list->is_array()) {
    auto one = read_object(document, false, encodings);
    if (one) one->form.is_whole_line = true;
    return one ? visit(std::move(*one), line) : at_position("line", line, one.error());
  }
  TRY_ASSIGN(const bool lacks_values, of_etcd ? has_only_keys(parsed) : Outcome<bool>(false));
  if (lacks_values)
    return at_position("line", line, {kExitData, "no key has a value; run etcdctl get without --keys-only"});
  std::size_t number = 0;
  return parsed.for_each_element([&](const json::value& item) -> Outcome<bool> {
    auto one = read_object(item, of_etcd, encodings);
    ++number;
    if (!one) return at_position("element", number, one.error());
    TRY(visit(std::move(*one), number));
    return true;
  });
}

/// Visits the objects before they are decoded.
Outcome<ValueEncodings> read_objects(std::istream& in, const ImportVisitor& visit) {
  using enum LineReader::Next;
  LineReader reader(in, kInputLineBytesMax);
  JsonDocument parser;
  ValueEncodings encodings;
  std::size_t bytes = 0;  // of the document that is being read
  bool is_cut = false;    // the previous text was only a part of its line
  std::string text;
  for (auto next = reader.next(text); next != kEnd; next = reader.next(text)) {
    const auto invalid = [&](const std::string& why) {
      return at_position("line", reader.number(), {kExitData, why});
    };
    if (next == kFailed) return at_position("line", reader.number(), {kExitIo, "cannot read the input"});
    if (!std::exchange(is_cut, next == kTooLong) && next == kLine) text = with_plain_spaces(text);
    const std::string_view start =
        std::string_view(text).substr(std::min(text.find_first_not_of(" \t\r"), text.size()));
    if (bytes == 0 && start.empty()) continue;
    const bool is_document =
        bytes > 0 || start == "{" || start.starts_with('[') || start.starts_with("{\"header\"");
    if (is_cut && !is_document)
      return invalid("longer than the limit of " + std::to_string(kInputLineBytesMax) + " bytes");
    bytes += text.size();
    if (bytes > kDocumentBytesMax)
      return invalid("a document can have " + std::to_string(kDocumentBytesMax) + " bytes; use JSON Lines");
    boost::system::error_code error;
    if (!is_cut) text += '\n';
    parser.write(text, error);
    if (!error && !is_document) parser.finish(error);
    if (error && parser.is_too_large())
      return invalid("an entry is larger than the limit of " + std::to_string(JsonDocument::kPartBytesMax) +
                     " bytes");
    if (error) return invalid("not JSON: " + error.message() + describe_non_text(text));
    if (!parser.done()) continue;
    TRY(read_document(parser, reader.number(), visit, encodings));
    parser.reset();
    bytes = 0;
    encodings.has_input = true;
  }
  if (bytes > 0)
    return at_position("line", reader.number() - 1,
                       {kExitData, "not JSON: the input ends inside a document"});
  return encodings;
}

}  // namespace

Outcome<ValueEncodings> read_import(std::istream& in, const ImportVisitor& visit) {
  ImportDecoder decoder(visit);
  const auto read = read_objects(
      in, [&decoder](ImportLine line, std::size_t number) { return decoder.add(std::move(line), number); });
  TRY_ASSIGN(ValueEncodings encodings,
             decoder.finish());  // also after a malformed line, for the keys before it
  TRY(read);
  encodings.ignored = read->ignored;
  encodings.has_input = read->has_input;
  return encodings;
}

}  // namespace tools::kvctl
