#include "tools/kvctl/keys/conditions.h"

#include <utility>

#include "tools/common/output/escape.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::TxnResponse;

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

}  // namespace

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

Outcome<TxnResponse> write_if(Client& client, const std::string& key, std::vector<Compare> compares,
                              etcdserverpb::RequestOp write) {
  etcdserverpb::TxnRequest request;
  for (Compare& condition : compares) *request.add_compare() = std::move(condition);
  *request.add_success() = std::move(write);
  auto& read = *request.add_failure()->mutable_request_range();
  read.set_key(key);
  read.set_keys_only(true);
  TRY_ASSIGN(TxnResponse response, client.call(request));
  if (!response.succeeded()) return refuse(conflict(key, response));
  if (response.responses_size() != 1) return refuse(kExitProtocol, kInvalidResponse);
  return response;
}

}  // namespace tools::kvctl
