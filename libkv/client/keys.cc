// The short forms of the most common requests.
#include "libkv/client/lease.h"
#include "libkv/client/txn.h"

namespace kv::client {

KeyRange prefix_range(const std::string& prefix) {
  const std::string zero(1, '\0');
  std::string end = prefix.substr(0, prefix.find_last_not_of('\xff') + 1);
  if (!end.empty()) ++end.back();
  return {prefix.empty() ? zero : prefix, end.empty() ? zero : end};
}

etcdserverpb::RequestOp put_op(std::string key, std::string value, std::int64_t lease) {
  etcdserverpb::RequestOp operation;
  operation.mutable_request_put()->set_key(std::move(key));
  operation.mutable_request_put()->set_value(std::move(value));
  operation.mutable_request_put()->set_lease(lease);
  return operation;
}

etcdserverpb::RequestOp get_op(KeyRange range) {
  etcdserverpb::RequestOp operation;
  operation.mutable_request_range()->set_key(std::move(range.key));
  operation.mutable_request_range()->set_range_end(std::move(range.range_end));
  return operation;
}

etcdserverpb::RequestOp remove_op(KeyRange range) {
  etcdserverpb::RequestOp operation;
  operation.mutable_request_delete_range()->set_key(std::move(range.key));
  operation.mutable_request_delete_range()->set_range_end(std::move(range.range_end));
  return operation;
}

Result<TxnOutcome> Txn::commit(Client& client, const Until& until) const {
  ASSIGN_OR_RETURN(const auto response, client.call(request, until));
  TxnOutcome result{.succeeded = response.succeeded(), .revision = response.header().revision()};
  for (const auto& one : response.responses()) {
    result.removed += one.response_delete_range().deleted();
    const auto& kvs = one.response_range().kvs();
    if (one.has_response_range()) result.reads.emplace_back(kvs.begin(), kvs.end());
  }
  return result;
}

Result<std::optional<mvccpb::KeyValue>> Client::get(std::string key, const Until& until) {
  ASSIGN_OR_RETURN(auto response, call(get_op({std::move(key)}).request_range(), until));
  if (response.kvs().empty()) return std::nullopt;
  return std::move(*response.mutable_kvs(0));
}

Result<std::int64_t> Client::put(std::string key, std::string value, const Until& until) {
  ASSIGN_OR_RETURN(const auto response, call(put_op(std::move(key), std::move(value)).request_put(), until));
  return response.header().revision();
}

Result<std::int64_t> Client::put_with_lease(std::string key, std::string value, std::int64_t lease,
                                            const Until& until) {
  if (lease == 0 || lease == Lease::kNotGranted)
    return fail(ErrorCode::kInvalidArgument,
                "the lease has not been granted; call grant() first, or use put()");
  const auto write = put_op(std::move(key), std::move(value), lease);
  ASSIGN_OR_RETURN(const auto response, call(write.request_put(), until));
  return response.header().revision();
}

Result<std::int64_t> Client::remove(KeyRange range, const Until& until) {
  ASSIGN_OR_RETURN(const auto response, call(remove_op(std::move(range)).request_delete_range(), until));
  return response.deleted();
}

Result<bool> Client::compare_and_swap(std::string key, std::int64_t mod_revision, std::string value,
                                      const Until& until) {
  Txn txn;
  txn.when(mod_revision_of(key) == mod_revision);
  txn.then(put_op(std::move(key), std::move(value)));
  ASSIGN_OR_RETURN(const TxnOutcome result, txn.commit(*this, until));
  return result.succeeded;
}

}  // namespace kv::client
