// kvsnap ls, get, dump, du and diff: print and compare the keys of snapshots.
#include <chrono>
#include <filesystem>
#include <iostream>
#include <utility>

#include "libraft/base/text.h"
#include "tools/backups/input.h"
#include "tools/backups/salvaged_member.h"
#include "tools/backups/summary.h"
#include "tools/common/keys/key_diff.h"
#include "tools/common/keys/key_usage.h"
#include "tools/common/keys/kubernetes.h"
#include "tools/common/output/format.h"
#include "tools/common/output/layout.h"
#include "tools/common/output/text.h"
#include "tools/kvsnap/commands.h"

namespace tools::kvsnap {
namespace {

/// Formats a key as one line of JSON, {"key":…,"value":…,"create_revision":…}, like kvctl export. kvctl
/// import can read it. `decode`: see write_decoded().
std::string json_line(std::string_view key, const kv::LiveKey& live, const std::string& value,
                      bool with_value, bool with_size, bool decode) {
  JsonWriter json;
  json.begin_object();
  json.member("key", key);
  if (with_value) json.member("value", value);
  if (with_size) json.key("bytes").unsigned_number(live.value_bytes);
  if (decode) write_decoded(json, value);
  json.key("create_revision").number(live.create).key("mod_revision").number(live.modified);
  json.key("version").number(live.version);
  if (with_value) json.key("format").string("kvctl");
  if (live.lease != 0) json.key("lease").string(std::to_string(live.lease));
  if (live.ttl != 0) json.key("ttl").number(live.ttl);
  if (live.lease != 0 && live.ttl == 0) json.key("lease_ended").boolean(true);
  return json.end_object().take();
}

/// The columns that --long adds, as in kvctl ls.
std::vector<std::string> long_cells(const kv::LiveKey& live) {
  const bool has_units = is_for_people(std::cout);
  const std::string ttl =
      has_units ? format_duration(std::chrono::seconds(live.ttl)) : std::to_string(live.ttl);
  return {has_units ? format_bytes(live.value_bytes) : std::to_string(live.value_bytes),
          live.lease == 0 ? "-" : ttl, std::to_string(live.modified)};
}

/// Prints keys in the format of --write-out. The exit code is 1 if there are none.
Outcome<void> print_keys(const ParsedOptions& parsed, const SnapshotKeys& keys, bool with_value) {
  const std::int64_t limit = parsed.exists("limit") ? parsed.number("limit") : 0;
  const Format format = format_of(parsed);
  const bool only_value = with_value && parsed.is_on("print-value-only");
  const bool decode = with_value && parsed.is_on("decode");
  const bool is_long = parsed.exists("long") && parsed.is_on("long");
  JsonList objects(std::cout, format);
  std::vector<std::vector<std::string>> rows;
  std::int64_t count = 0;
  for (const auto& [key, live] : keys.index()) {
    if (limit != 0 && count++ == limit) break;
    TRY_ASSIGN(const std::string value, keys.value_of(live));
    if (format == kJson || format == kJsonl) {
      objects.add(json_line(key, live, value, with_value, is_long, decode));
    } else if (format == kTable) {
      rows.push_back({utf8_name_for(std::cout, key), std::to_string(live.version),
                      std::to_string(live.modified), std::to_string(live.value_bytes)});
    } else if (format == kRaw) {
      std::cout << value;
    } else if (is_long && is_for_people(std::cout)) {
      rows.emplace_back(long_cells(live)).push_back(key);
    } else {
      if (is_long) std::cout << raft::joined(long_cells(live), "\t") << '\t';
      if (!only_value) std::cout << name_for(std::cout, key) << '\n';
      const auto decoded = decode ? kubernetes_yaml(value) : std::nullopt;
      if (with_value) std::cout << value_for(std::cout, decoded ? *decoded : value) << '\n';
    }
  }
  objects.finish();
  if (format == kTable) std::cout << draw_table({"key", "version", "mod revision", "value size"}, rows);
  if (format == kSimple && !rows.empty())
    std::cout << draw_columns({"size", "TTL", "revision", "name"}, rows);
  if (keys.index().empty()) return refuse(kExitNo, "");
  return {};
}

/// Reads a member whose database or log is damaged as a salvage would. If that may lack something, keys may
/// be missing or out of date, so `failure` stays the result.
Outcome<SnapshotKeys> salvaged_keys(const std::string& path, const ParsedOptions& parsed,
                                    std::int64_t revision, const kv::LiveKeyOptions& options,
                                    const Failure& failure) {
  const auto member = salvage_member(path, parsed.exists("wal-dir") ? parsed.text("wal-dir") : "");
  if (!member || !member->report.has_all_of_member) return refuse(failure);
  print_warning("the keys are read from other sources: " + failure.text);
  return read_keys_at(*member->input, revision, options);
}

Outcome<SnapshotKeys> keys_in(const ParsedOptions& parsed, const kv::LiveKeyOptions& options,
                              std::size_t argument = 0, bool is_beside_backups = false) {
  const std::string& path = parsed.arguments()[argument];
  // In a comparison with backups, those are opened at --rev or --at, and the other side is read as it is.
  const std::int64_t revision = is_beside_backups ? 0 : parsed.number("rev");
  std::error_code ignored;
  const bool is_member =
      std::filesystem::is_directory(path, ignored) && !reads_backups(path) && !is_from_etcd(path);
  if (is_member && options.exact && !parsed.is_set("at") && !parsed.is_set("history")) {
    if (auto keys = look_up_in_directory(path, parsed.text("wal-dir"), options.prefix, revision))
      return std::move(*keys);
  }
  auto input = open_state(path, parsed, is_beside_backups);
  if (const auto whole = input && revision == 0 ? (*input)->check_whole(Use::kLook) : Outcome<void>(); !whole)
    input = refuse(whole.error());
  if (input) return read_keys_at(**input, revision, options);
  const bool is_damaged_member = is_member && input.error().exit == kExitData;
  if (!is_damaged_member || (parsed.is_set("at") && !is_beside_backups)) return refuse(input.error());
  return salvaged_keys(path, parsed, revision, options, input.error());
}

}  // namespace

Outcome<void> list(const ParsedOptions& parsed) {
  TRY(require_format("kvsnap ls", format_of(parsed), {kSimple, kTable, kJson, kJsonl}));
  TRY_ASSIGN(const std::string prefix, prefix_argument(parsed, 1));
  TRY_ASSIGN(const SnapshotKeys keys,
             keys_in(parsed, {.prefix = prefix, .values = kv::LiveKeyValues::kDiscard}));
  return print_keys(parsed, keys, false);
}

Outcome<void> get(const ParsedOptions& parsed) {
  TRY(require_format("kvsnap get", format_of(parsed), {kSimple, kJson, kJsonl, kRaw}));
  const std::string& wanted = parsed.arguments()[1];
  const bool is_exact = !parsed.is_on("prefix");
  if (is_exact && wanted.empty()) return refuse_usage("KEY is empty");
  TRY_ASSIGN(const SnapshotKeys keys, keys_in(parsed, {.prefix = wanted, .exact = is_exact}));
  if (is_exact && keys.index().empty()) return refuse(kExitNo, "");
  return print_keys(parsed, keys, true);
}

Outcome<void> dump(const ParsedOptions& parsed) {
  TRY(require_format("kvsnap dump", format_of(parsed), {kSimple, kJson, kJsonl, kRaw}));
  TRY_ASSIGN(const std::string prefix, prefix_argument(parsed, 1));
  TRY_ASSIGN(const SnapshotKeys keys, keys_in(parsed, {.prefix = prefix}));
  return print_keys(parsed, keys, true);
}

Outcome<void> disk_usage(const ParsedOptions& parsed) {
  TRY_ASSIGN(const std::string prefix, prefix_argument(parsed, 1));
  const std::string delimiter = parsed.text("delim");
  if (delimiter.empty()) return refuse_usage("--delim must not be empty");
  TRY_ASSIGN(const SnapshotKeys keys, keys_in(parsed, {.prefix = prefix,
                                                       .values = kv::LiveKeyValues::kDiscard,
                                                       .sums_history = parsed.is_on("all-revisions")}));
  KeyUsage usage({.prefix = prefix,
                  .delimiter = delimiter,
                  .depth = static_cast<std::uint64_t>(parsed.number("depth")),
                  .largest = static_cast<std::size_t>(parsed.number("largest"))});
  for (const auto& [key, live] : keys.index()) usage.add(key, live.value_bytes, live.version);
  TRY(usage.print(std::cout, "kvsnap du", format_of(parsed)));
  std::cerr << usage.notice();
  if (usage.empty()) return refuse(kExitNo, "");
  return {};
}

Outcome<void> diff(const ParsedOptions& parsed) {
  const KeyDiffOptions options{
      .format = format_of(parsed), .values = parsed.is_on("values"), .decode = parsed.is_on("decode")};
  TRY(require_format("kvsnap diff", options.format, {kSimple, kJson, kJsonl}));
  const bool keep = options.values || options.format != kSimple;
  // A third snapshot from a wildcard would match no key, and so hide all differences.
  if (parsed.arguments().size() > 2 && !parsed.is_set("prefix"))
    return refuse_usage("too many arguments; if the third one is a prefix, add --prefix");
  TRY_ASSIGN(const std::string prefix, prefix_argument(parsed, 2));
  const kv::LiveKeyOptions wanted{.prefix = prefix,
                                  .values = keep ? kv::LiveKeyValues::kKeep : kv::LiveKeyValues::kDigest};
  const bool has_backups = reads_backups(parsed.arguments()[0]) || reads_backups(parsed.arguments()[1]);
  TRY_ASSIGN(SnapshotKeys before, keys_in(parsed, wanted, 0, has_backups));
  TRY_ASSIGN(SnapshotKeys after, keys_in(parsed, wanted, 1, has_backups));
  const KeySequence first = std::move(before).sequence();
  const KeySequence second = std::move(after).sequence();
  TRY_ASSIGN(const bool differs, print_key_diff(std::cout, options, first, second));
  if (differs) return refuse(kExitNo, "");
  return {};
}

}  // namespace tools::kvsnap
