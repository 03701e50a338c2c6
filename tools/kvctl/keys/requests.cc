#include "tools/kvctl/keys/requests.h"

#include <fstream>
#include <utility>

#include "libkv/client/txn.h"
#include "libraft/base/base64.h"
#include "tools/common/cluster/id.h"
#include "tools/common/files/line_reader.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/keys/glob.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::RangeRequest;
using etcdserverpb::RequestOp;
using etcdserverpb::ResponseOp;
using etcdserverpb::TxnResponse;

const std::string kZero(1, '\0');

RangeRequest::SortTarget sort_target(std::string_view name) {
  if (name == "CREATE") return RangeRequest::CREATE;
  if (name == "MODIFY") return RangeRequest::MOD;
  if (name == "VALUE") return RangeRequest::VALUE;
  if (name == "VERSION") return RangeRequest::VERSION;
  return RangeRequest::KEY;
}

/// Without a sort order, a server may apply the limit before it sorts. --sort-by with a limit therefore
/// implies ASCEND.
RangeRequest::SortOrder sort_order(const ParsedOptions& options) {
  if (options.text("order") == "DESCEND") return RangeRequest::DESCEND;
  const bool is_implied = options.is_set("sort-by") && options.number("limit") > 0;
  return options.is_set("order") || is_implied ? RangeRequest::ASCEND : RangeRequest::NONE;
}

/// A dry run shows what --all would confirm.
bool may_cover_all(const ParsedOptions& options) {
  return options.is_on("all") || (options.exists("dry-run") && options.is_on("dry-run"));
}

Failure conflict(const std::string& key, const TxnResponse& response) {
  std::string text = "conflict: " + quote(key);
  const bool has_range = response.responses_size() == 1 && response.responses(0).has_response_range();
  if (!has_range || response.responses(0).response_range().kvs_size() == 0) {
    return {kExitConflict, text + " does not exist; nothing was changed"};
  }
  const mvccpb::KeyValue& kv = response.responses(0).response_range().kvs(0);
  text += " has version " + std::to_string(kv.version()) + ", mod revision " +
          std::to_string(kv.mod_revision()) + ", create revision " + std::to_string(kv.create_revision()) +
          "; nothing was changed";
  return {kExitConflict, text};
}

/// `request_in` and `response_in` select the kind of write in a transaction.
template <class Request, class Response>
Outcome<Response> commit_if(Client& client, std::vector<Compare> compares, Request request,
                            Request* (RequestOp::*request_in)(), Response* (ResponseOp::*response_in)()) {
  if (compares.empty()) return outcome_of(client.call(request));
  const std::string key = request.key();
  Txn txn;
  for (Compare& condition : compares) txn.when(std::move(condition));
  *std::invoke(request_in, txn.request.add_success()) = std::move(request);
  txn.otherwise(get_op({key}));
  txn.request.mutable_failure(0)->mutable_request_range()->set_keys_only(true);
  TRY_ASSIGN(TxnResponse result, client.call(txn.request));
  if (!result.succeeded()) return refuse(conflict(key, result));
  if (result.responses_size() != 1) return refuse(kExitProtocol, kInvalidResponse);
  Response response = std::move(*std::invoke(response_in, result.mutable_responses(0)));
  *response.mutable_header() = result.header();
  return response;
}

}  // namespace

Outcome<std::int64_t> parse_lease_id(const std::string& text) {
  if (const auto id = parse_id(text)) return static_cast<std::int64_t>(*id);
  return refuse_usage("invalid lease ID \"" + text +
                      "\": must be hexadecimal, as printed by kvctl lease list, or dec:NUMBER");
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

Outcome<KeyRange> key_range(const ParsedOptions& options, const std::vector<std::string>& arguments) {
  TRY_ASSIGN(const auto glob, read_glob(options, arguments));
  if (glob) return glob->range();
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
  TRY_ASSIGN(KeyRange range, key_range(options, options.arguments()));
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

bool has_revision_filter(const RangeRequest& request) {
  return request.min_create_revision() != 0 || request.max_create_revision() != 0 ||
         request.min_mod_revision() != 0 || request.max_mod_revision() != 0;
}

Outcome<void> check_is_not_root(const KeyRange& range, const ParsedOptions& options) {
  const KeyRange root = prefix_range("/");
  const bool covers_root = range.range_end == kZero || range.range_end >= root.range_end;
  if (range.key != root.key || !covers_root || may_cover_all(options)) return {};
  return refuse_usage(
      "the argument is only a slash, as after an empty variable, and covers all keys that begin with one; "
      "add "
      "--all to confirm");
}

Outcome<etcdserverpb::DeleteRangeRequest> delete_request(const ParsedOptions& options) {
  TRY_ASSIGN(KeyRange range, key_range(options, options.arguments()));
  if (covers_all_keys(range) && !may_cover_all(options)) {
    return refuse_usage(options.exists("glob") && options.is_on("glob")
                            ? "the pattern has no literal beginning, so it applies to all keys in the store; "
                              "add --all to confirm"
                            : "this would delete all keys in the store; add --all to confirm");
  }
  TRY(check_is_not_root(range, options));
  auto request = remove_op(std::move(range)).request_delete_range();
  request.set_prev_kv(options.is_on("prev-kv"));
  return request;
}

Outcome<std::string> read_value(std::istream& in, const std::string& where) {
  // Higher than the limit of any server, so that a value that is too large is normally refused by the server.
  constexpr std::size_t kBytesMax = 64U << 20U;
  std::string value;
  const ReadAll result = read_all(in, kBytesMax, value);
  if (result == ReadAll::kFailed) return refuse(kExitIo, where + ": cannot be read");
  if (result == ReadAll::kDone) return value;
  return refuse(kExitLimit,
                where + ": more than the limit of " + std::to_string(kBytesMax) + " bytes for a value");
}

Outcome<std::string> read_value_file(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  if (!file) return refuse_errno(kExitNoInput, path);
  return read_value(file, path);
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

std::vector<Compare> conditions(const ParsedOptions& options, const std::string& key) {
  std::vector<Compare> all;
  if (options.is_on("if-absent")) all.push_back(version_of(key) == 0);
  if (options.is_on("if-present")) all.push_back(version_of(key) > 0);
  if (options.is_set("if-version")) all.push_back(version_of(key) == options.number("if-version"));
  if (options.is_set("if-mod-rev")) all.push_back(mod_revision_of(key) == options.number("if-mod-rev"));
  if (options.is_set("if-create-rev"))
    all.push_back(create_revision_of(key) == options.number("if-create-rev"));
  if (options.is_set("if-value")) all.push_back(value_of(key) == options.text("if-value"));
  return all;
}

Outcome<etcdserverpb::PutResponse> write_if(Client& client, std::vector<Compare> compares,
                                            etcdserverpb::PutRequest request) {
  return commit_if(client, std::move(compares), std::move(request), &RequestOp::mutable_request_put,
                   &ResponseOp::mutable_response_put);
}

Outcome<etcdserverpb::DeleteRangeResponse> write_if(Client& client, std::vector<Compare> compares,
                                                    etcdserverpb::DeleteRangeRequest request) {
  return commit_if(client, std::move(compares), std::move(request), &RequestOp::mutable_request_delete_range,
                   &ResponseOp::mutable_response_delete_range);
}

Outcome<etcdserverpb::RangeResponse> read_if(Client& client, std::vector<Compare> compares,
                                             RangeRequest request) {
  return commit_if(client, std::move(compares), std::move(request), &RequestOp::mutable_request_range,
                   &ResponseOp::mutable_response_range);
}

}  // namespace tools::kvctl
