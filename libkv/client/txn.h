// Transactions, like If, Then and Else in etcd's client:
//   Txn().when(version_of("a") == 0).then(put_op("a", "1")).otherwise(get_op({"a"})).commit(client)
#pragma once

#include "libkv/client/client.h"

namespace kv::client {

/// A property of a key. Comparing it with a value makes a condition for Txn::when().
template <class Value>
struct KeyProperty {
  using Compare = etcdserverpb::Compare;

  Compare operator==(const Value& value) const { return is(Compare::EQUAL, value); }
  Compare operator!=(const Value& value) const { return is(Compare::NOT_EQUAL, value); }
  Compare operator<(const Value& value) const { return is(Compare::LESS, value); }
  Compare operator>(const Value& value) const { return is(Compare::GREATER, value); }

  std::string key;
  Compare::CompareTarget target;
  void (*set_operand)(Compare&, const Value&);

 private:
  Compare is(Compare::CompareResult relation, const Value& value) const {
    Compare condition;
    condition.set_key(key);
    condition.set_target(target);
    condition.set_result(relation);
    set_operand(condition, value);
    return condition;
  }
};

/// If the key does not exist, every comparison of its value is false, and its numbers are 0.
inline KeyProperty<std::string> value_of(std::string key) {
  return {std::move(key), etcdserverpb::Compare::VALUE, [](auto& to, auto& v) { to.set_value(v); }};
}
inline KeyProperty<std::int64_t> version_of(std::string key) {
  return {std::move(key), etcdserverpb::Compare::VERSION, [](auto& to, auto& v) { to.set_version(v); }};
}
inline KeyProperty<std::int64_t> create_revision_of(std::string key) {
  return {std::move(key), etcdserverpb::Compare::CREATE,
          [](auto& to, auto& v) { to.set_create_revision(v); }};
}
inline KeyProperty<std::int64_t> mod_revision_of(std::string key) {
  return {std::move(key), etcdserverpb::Compare::MOD, [](auto& to, auto& v) { to.set_mod_revision(v); }};
}
inline KeyProperty<std::int64_t> lease_of(std::string key) {
  return {std::move(key), etcdserverpb::Compare::LEASE, [](auto& to, auto& v) { to.set_lease(v); }};
}

/// Operations for Txn::then() and Txn::otherwise(). A `lease` of 0 means none, as in etcd.
KV_EXPORT etcdserverpb::RequestOp put_op(std::string key, std::string value, std::int64_t lease = 0);
KV_EXPORT etcdserverpb::RequestOp get_op(KeyRange range);
KV_EXPORT etcdserverpb::RequestOp remove_op(KeyRange range);

struct TxnOutcome {
  bool succeeded = false;                            ///< all conditions were true
  std::int64_t revision = 0;                         ///< of the store after the transaction
  std::int64_t removed = 0;                          ///< the number of deleted keys
  std::vector<std::vector<mvccpb::KeyValue>> reads;  ///< for each get_op() that ran
};

/// Atomically runs the operations of then() if all conditions are true, and those of otherwise() if not. Each
/// of the three can be called any number of times.
struct KV_EXPORT Txn {
  Txn& when(etcdserverpb::Compare condition) {
    *request.add_compare() = std::move(condition);
    return *this;
  }
  Txn& then(etcdserverpb::RequestOp operation) {
    *request.add_success() = std::move(operation);
    return *this;
  }
  Txn& otherwise(etcdserverpb::RequestOp operation) {
    *request.add_failure() = std::move(operation);
    return *this;
  }
  /// Fails like Client::call(). A false condition is not an error.
  Result<TxnOutcome> commit(Client& client, const Until& until = {}) const;

  etcdserverpb::TxnRequest request;
};

}  // namespace kv::client
