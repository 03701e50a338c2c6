// The short forms of the most common requests.
#include "libkv/client/client.h"

namespace kv::client {

KeyRange prefix_range(const std::string& prefix) {
  const std::string zero(1, '\0');
  std::string end = prefix.substr(0, prefix.find_last_not_of('\xff') + 1);
  if (!end.empty()) ++end.back();
  return {prefix.empty() ? zero : prefix, end.empty() ? zero : end};
}

Result<std::optional<mvccpb::KeyValue>> Client::get(std::string key, const Until& until) {
  etcdserverpb::RangeRequest request;
  request.set_key(std::move(key));
  ASSIGN_OR_RETURN(auto response, call(request, until));
  if (response.kvs().empty()) return std::nullopt;
  return std::move(*response.mutable_kvs(0));
}

Result<std::int64_t> Client::put(std::string key, std::string value, const Until& until) {
  etcdserverpb::PutRequest request;
  request.set_key(std::move(key));
  request.set_value(std::move(value));
  ASSIGN_OR_RETURN(const auto response, call(request, until));
  return response.header().revision();
}

Result<std::int64_t> Client::remove(KeyRange range, const Until& until) {
  etcdserverpb::DeleteRangeRequest request;
  request.set_key(std::move(range.key));
  request.set_range_end(std::move(range.range_end));
  ASSIGN_OR_RETURN(const auto response, call(request, until));
  return response.deleted();
}

Result<bool> Client::compare_and_swap(std::string key, std::int64_t mod_revision, std::string value,
                                      const Until& until) {
  etcdserverpb::TxnRequest request;
  auto& unchanged = *request.add_compare();
  unchanged.set_key(key);
  unchanged.set_target(etcdserverpb::Compare::MOD);
  unchanged.set_mod_revision(mod_revision);
  auto& write = *request.add_success()->mutable_request_put();
  write.set_key(std::move(key));
  write.set_value(std::move(value));
  ASSIGN_OR_RETURN(const auto response, call(request, until));
  return response.succeeded();
}

}  // namespace kv::client
