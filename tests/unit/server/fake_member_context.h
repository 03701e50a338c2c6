// A MemberContext that records the calls of a component, so that tests can check them.
#pragma once

#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "libkv/server/member_context.h"

namespace kv::testing {

/// Several threads may send and log. Nothing else is thread-safe.
class FakeMemberContext : public MemberContext {
 public:
  explicit FakeMemberContext(raft::NodeId self) : self_(self) {}

  raft::NodeId self() const override { return self_; }
  std::vector<MemberInfo> members() const override { return table; }
  std::vector<Alarm> alarms() const override { return {}; }
  std::shared_ptr<const AuthTable> auth() const override { return nullptr; }
  raft::EntryId applied() const override { return {}; }
  bool has_leader() const override { return true; }
  bool is_leader() const override { return leading; }
  bool connected(raft::NodeId /*member*/) const override { return reaches_others; }
  std::vector<raft::NodeId> caught_up_peers() const override { return {}; }
  void write(Operation operation, WriteDone /*done*/, const WriteOptions& /*options*/) override {
    proposed.push_back(std::move(operation));
  }
  void read(ReadDone done) override { reads.push_back(std::move(done)); }
  void propose(const Operation& operation, WriteDone /*done*/) override { proposed.push_back(operation); }
  void send(raft::NodeId to, const ComponentMessage& message) override {
    const std::lock_guard lock(mutex_);
    sent.emplace_back(to, encode_component_message(message));
  }
  void fail(const raft::Error& error) override { failures.push_back(error); }
  void log(raft::LogLevel /*level*/, std::string_view line) const override {
    const std::lock_guard lock(mutex_);
    lines.emplace_back(line);
  }

  std::vector<MemberInfo> table;
  bool leading = false;
  bool reaches_others = true;
  std::vector<ReadDone> reads;                             ///< the test completes them
  std::vector<Operation> proposed;                         ///< never completed
  std::vector<std::pair<raft::NodeId, std::string>> sent;  ///< encoded with their envelopes
  std::vector<raft::Error> failures;
  mutable std::vector<std::string> lines;

 private:
  const raft::NodeId self_;
  mutable std::mutex mutex_;
};

}  // namespace kv::testing
