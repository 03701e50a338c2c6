// kvsnap ls, get, dump, du and diff: print and compare the keys of snapshots.
#include <iostream>
#include <limits>

#include "tools/backups/input.h"
#include "tools/backups/summary.h"
#include "tools/common/keys/key_diff.h"
#include "tools/common/keys/key_usage.h"
#include "tools/common/keys/kubernetes.h"
#include "tools/common/output/format.h"
#include "tools/common/output/text.h"
#include "tools/kvsnap/commands.h"

namespace tools::kvsnap {
namespace {

Format format_of(const ParsedOptions& parsed) {
  return parse_format(parsed.text("write-out"));
}

/// Formats a key as one line of JSON, {"key":…,"value":…,"create_revision":…}, like kvctl export. kvctl
/// import can read it. `decode`: see write_decoded().
std::string json_line(std::string_view key, const kv::LiveKey& live, bool with_value, bool decode) {
  JsonWriter json;
  json.begin_object();
  json.member("key", key);
  if (with_value) json.member("value", live.value);
  if (decode) write_decoded(json, live.value);
  json.key("create_revision").number(live.create).key("mod_revision").number(live.modified);
  json.key("version").number(live.version);
  if (live.lease != 0) json.key("lease").string(std::to_string(live.lease));
  return json.end_object().take();
}

/// Prints keys in the format of --write-out.
class KeyPrinter {
 public:
  KeyPrinter(const ParsedOptions& parsed, bool with_value)
      : format_(format_of(parsed)),
        with_value_(with_value),
        only_value_(with_value && parsed.is_on("print-value-only")),
        decode_(with_value && parsed.is_on("decode")) {}

  void print(const std::string& key, const kv::LiveKey& live) {
    switch (format_) {
      case Format::kJson:
        std::cout << (std::exchange(any_, true) ? ",\n" : "[") << json_line(key, live, with_value_, decode_);
        return;
      case Format::kJsonl:
        std::cout << json_line(key, live, with_value_, decode_) << '\n';
        return;
      case Format::kTable:
        rows_.push_back({utf8_name_for(std::cout, key), std::to_string(live.version),
                         std::to_string(live.modified), std::to_string(live.value_bytes)});
        return;
      case Format::kRaw:
        std::cout << live.value;
        return;
      case Format::kSimple:
      case Format::kFields:
        if (!only_value_) std::cout << name_for(std::cout, key) << '\n';
        if (!with_value_) return;
        const auto decoded = decode_ ? kubernetes_yaml(live.value) : std::nullopt;
        std::cout << value_for(std::cout, decoded ? *decoded : live.value) << '\n';
    }
  }
  void finish() const {
    if (format_ == Format::kJson) std::cout << (any_ ? "]\n" : "[]\n");
    if (format_ == Format::kTable)
      std::cout << draw_table({"key", "version", "mod revision", "value size"}, rows_);
  }

 private:
  const Format format_;
  const bool with_value_;
  const bool only_value_;
  const bool decode_;
  bool any_ = false;
  std::vector<std::vector<std::string>> rows_;
};

Outcome<kv::LiveKeyMap> keys_in(const ParsedOptions& parsed, kv::LiveKeyOptions options) {
  TRY_ASSIGN(const auto input, open_input(parsed.arguments().front()));
  return read_keys(*input, parsed, std::move(options));
}

}  // namespace

Outcome<void> list(const ParsedOptions& parsed) {
  TRY(require_format("kvsnap ls", format_of(parsed),
                     {Format::kSimple, Format::kTable, Format::kJson, Format::kJsonl}));
  TRY_ASSIGN(const kv::LiveKeyMap keys,
             keys_in(parsed, {.prefix = parsed.text("prefix"), .values = kv::LiveKeyValues::kDiscard}));
  const auto limit = static_cast<std::uint64_t>(parsed.number("limit"));
  std::uint64_t left = limit == 0 ? std::numeric_limits<std::uint64_t>::max() : limit;
  KeyPrinter printer(parsed, false);
  for (const auto& [key, live] : keys) {
    if (left-- == 0) break;
    printer.print(key, live);
  }
  printer.finish();
  return {};
}

Outcome<void> get(const ParsedOptions& parsed) {
  TRY(require_format("kvsnap get", format_of(parsed),
                     {Format::kSimple, Format::kJson, Format::kJsonl, Format::kRaw}));
  const std::string& wanted = parsed.arguments()[1];
  TRY_ASSIGN(const kv::LiveKeyMap keys, keys_in(parsed, {.prefix = wanted, .exact = true}));
  const auto found = keys.find(wanted);
  if (found == keys.end()) return refuse(kExitNo, "");
  KeyPrinter printer(parsed, true);
  printer.print(wanted, found->second);
  printer.finish();
  return {};
}

Outcome<void> dump(const ParsedOptions& parsed) {
  TRY(require_format("kvsnap dump", format_of(parsed),
                     {Format::kSimple, Format::kJson, Format::kJsonl, Format::kRaw}));
  TRY_ASSIGN(const kv::LiveKeyMap keys, keys_in(parsed, {.prefix = parsed.text("prefix")}));
  KeyPrinter printer(parsed, true);
  for (const auto& [key, live] : keys) printer.print(key, live);
  printer.finish();
  return {};
}

Outcome<void> disk_usage(const ParsedOptions& parsed) {
  const std::string prefix = parsed.arguments().size() > 1 ? parsed.arguments()[1] : "";
  KeyUsage usage({.prefix = prefix,
                  .delimiter = parsed.text("delim"),
                  .depth = static_cast<std::uint64_t>(parsed.number("depth"))});
  if (parsed.text("delim").empty()) return refuse_usage("--delim must not be empty");
  TRY_ASSIGN(const kv::LiveKeyMap keys,
             keys_in(parsed, {.prefix = prefix, .values = kv::LiveKeyValues::kDiscard}));
  for (const auto& [key, live] : keys) usage.add(key, live.value_bytes, live.version);
  TRY(usage.print(std::cout, "kvsnap du", format_of(parsed)));
  std::cerr << usage.notice();
  if (usage.empty()) return refuse(kExitNo, "");
  return {};
}

Outcome<void> diff(const ParsedOptions& parsed) {
  const KeyDiffOptions options{
      .format = format_of(parsed), .values = parsed.is_on("values"), .decode = parsed.is_on("decode")};
  TRY(require_format("kvsnap diff", options.format, {Format::kSimple, Format::kJsonl}));
  const bool keep = options.values || options.format == Format::kJsonl;
  const auto side = [&](const std::string& snapshot) -> Outcome<MapSequence<kv::LiveKeyMap>> {
    TRY_ASSIGN(const auto input, open_input(snapshot));
    TRY_ASSIGN(kv::LiveKeyMap keys,
               read_keys(*input, parsed,
                         {.prefix = parsed.text("prefix"),
                          .values = keep ? kv::LiveKeyValues::kKeep : kv::LiveKeyValues::kDigest}));
    return MapSequence<kv::LiveKeyMap>(std::move(keys));
  };
  TRY_ASSIGN(auto first, side(parsed.arguments()[0]));
  TRY_ASSIGN(auto second, side(parsed.arguments()[1]));
  TRY_ASSIGN(const bool differs, print_key_diff(std::cout, options, first, second));
  if (differs) return refuse(kExitNo, "");
  return {};
}

}  // namespace tools::kvsnap
