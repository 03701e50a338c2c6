#include "tools/kvctl/keys/requests.h"

#include "libkv/client/txn.h"
#include "libraft/base/base64.h"
#include "tools/common/output/escape.h"
#include "tools/common/output/units.h"

namespace tools::kvctl {
namespace {

const std::string kZero(1, '\0');

using etcdserverpb::RangeRequest;

RangeRequest::SortTarget sort_target(std::string_view name) {
  if (name == "CREATE") return RangeRequest::CREATE;
  if (name == "MODIFY") return RangeRequest::MOD;
  if (name == "VALUE") return RangeRequest::VALUE;
  if (name == "VERSION") return RangeRequest::VERSION;
  return RangeRequest::KEY;
}

/// Without a sort order, a server may apply the limit before it sorts. --sort-by alone therefore implies
/// ASCEND.
RangeRequest::SortOrder sort_order(const ParsedOptions& options) {
  if (options.text("order") == "DESCEND") return RangeRequest::DESCEND;
  return options.is_set("order") || options.is_set("sort-by") ? RangeRequest::ASCEND : RangeRequest::NONE;
}

}  // namespace

Outcome<std::int64_t> parse_lease_id(const std::string& text) {
  const std::string_view digits = std::string_view(text).substr(text.starts_with("0x") ? 2 : 0);
  if (const auto id = parse_number<std::int64_t>(digits, 16)) return *id;
  return refuse_usage("invalid lease ID \"" + text +
                      "\": must be hexadecimal, as printed by kvctl lease list");
}

std::string lease_text(std::int64_t lease) {
  return format_hex(static_cast<std::uint64_t>(lease), 16);
}

Outcome<std::chrono::seconds> read_ttl(const std::string& text) {
  const std::int64_t count = raft::parse_integer(text).value_or(0);
  if (count > 0 && count <= 9000000000) return std::chrono::seconds(count);
  const auto duration = parse_duration(text);
  if (!duration || *duration < std::chrono::seconds(1)) {
    return refuse_usage(
        "invalid value \"" + text +
        "\" for --ttl: must be at least 1s, as a number of seconds or a duration such as 1m30s");
  }
  return std::chrono::ceil<std::chrono::seconds>(*duration);
}

bool covers_all_keys(const KeyRange& range) {
  return range.range_end == kZero && (range.key.empty() || range.key == kZero);
}

Outcome<std::string> read_key(const ParsedOptions& options, const std::string& argument) {
  if (!options.exists("key-hex")) return argument;
  const bool hex = options.is_on("key-hex");
  if (hex && options.is_on("key-b64")) return refuse_usage("--key-hex and --key-b64 cannot be used together");
  if (!hex && !options.is_on("key-b64")) return argument;
  auto key = hex ? hex_decode(argument) : raft::base64_decode(argument);
  if (!key)
    return refuse_usage("invalid key \"" + argument + "\": must be " + (hex ? "hexadecimal" : "base64"));
  return std::move(*key);
}

Outcome<KeyRange> key_range(const ParsedOptions& options) {
  return key_range(options, options.arguments());
}

Outcome<KeyRange> key_range(const ParsedOptions& options, const std::vector<std::string>& arguments) {
  const bool prefix = options.is_on("prefix");
  const bool from_key = options.is_on("from-key");
  if (arguments.empty()) return refuse_usage("KEY is missing");
  if (arguments.size() > 2) return refuse_usage("too many arguments");
  if (prefix && from_key) return refuse_usage("--prefix and --from-key cannot be used together");
  if (arguments.size() > 1 && (prefix || from_key)) {
    return refuse_usage("RANGE_END cannot be used with --prefix or --from-key");
  }
  KeyRange range;
  TRY_ASSIGN(range.key, read_key(options, arguments[0]));
  if (arguments.size() > 1) {
    TRY_ASSIGN(range.range_end, read_key(options, arguments[1]));
  } else if (from_key) {
    range.range_end = kZero;
  } else if (prefix) {
    range.range_end = prefix_range(range.key).range_end;
  }
  if (range.key.empty() && (prefix || from_key)) range.key = kZero;
  return range;
}

Outcome<RangeRequest> range_request(const ParsedOptions& options) {
  TRY_ASSIGN(KeyRange range, key_range(options));
  RangeRequest request = get_op(std::move(range)).request_range();
  request.set_limit(options.number("limit"));
  request.set_revision(options.number("rev"));
  request.set_sort_order(sort_order(options));
  request.set_sort_target(sort_target(options.text("sort-by")));
  request.set_serializable(options.exists("consistency") && options.text("consistency") == "s");
  request.set_keys_only(options.is_on("keys-only"));
  request.set_count_only(options.is_on("count-only"));
  request.set_min_create_revision(options.number("min-create-rev"));
  request.set_max_create_revision(options.number("max-create-rev"));
  request.set_min_mod_revision(options.number("min-mod-rev"));
  request.set_max_mod_revision(options.number("max-mod-rev"));
  return request;
}

bool counts_with_filter(const RangeRequest& request) {
  return request.count_only() && (request.min_create_revision() != 0 || request.max_create_revision() != 0 ||
                                  request.min_mod_revision() != 0 || request.max_mod_revision() != 0);
}

Outcome<etcdserverpb::DeleteRangeRequest> delete_request(const ParsedOptions& options) {
  TRY_ASSIGN(KeyRange range, key_range(options));
  if (covers_all_keys(range) && !options.is_on("all"))
    return refuse_usage("this would delete all keys in the store; add --all to confirm");
  auto request = remove_op(std::move(range)).request_delete_range();
  request.set_prev_kv(options.is_on("prev-kv"));
  return request;
}

Outcome<etcdserverpb::PutRequest> put_request(const ParsedOptions& options, std::string value) {
  etcdserverpb::PutRequest request;
  TRY_ASSIGN(std::string key, read_key(options, options.arguments().at(0)));
  request.set_key(std::move(key));
  request.set_value(std::move(value));
  if (options.is_set("lease")) {
    TRY_ASSIGN(const std::int64_t lease, parse_lease_id(options.text("lease")));
    request.set_lease(lease);
  }
  request.set_prev_kv(options.is_on("prev-kv"));
  request.set_ignore_value(options.exists("ignore-value") && options.is_on("ignore-value"));
  request.set_ignore_lease(options.is_on("ignore-lease"));
  return request;
}

}  // namespace tools::kvctl
