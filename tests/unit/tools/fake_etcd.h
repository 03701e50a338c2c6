// A fake etcd server with the part of the API that kvctl uses.
#pragma once

#include <atomic>
#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "libkv/api/proto/rpc.pb.h"
#include "libkv/rpc/server.h"

namespace tools::kvctl {

/// The ID of the initial member, which is the one that responds.
inline constexpr std::uint64_t kFakeMember = 0xabc;

/// Thread-safe.
class FakeEtcd {
 public:
  FakeEtcd();

  [[nodiscard]] std::string endpoint() const { return "127.0.0.1:" + std::to_string(port_); }
  /// From now on, every put fails with this status.
  void fail_puts(kv::rpc::Status status);
  /// From now on, a Range with a higher limit than `keys` times out.
  void time_out_ranges_above(std::int64_t keys) { range_keys_max_ = keys; }
  [[nodiscard]] std::size_t size() const;
  /// From now on, the server ignores kvd's additional fields, like etcd: learners are not promoted
  /// automatically, and do not replace members.
  void ignore_kvd_extensions();
  /// Simulates the start of a member that was added, and now publishes its name.
  void start_member(std::uint64_t id, const std::string& name, const std::string& client_url = {});
  /// Sets the leader that the server reports; 0: none.
  void report_leader(std::uint64_t member);

 private:
  template <class Request, class Response>
  void add(const std::string& path, Response (FakeEtcd::*answer)(const Request&));

  etcdserverpb::RangeResponse range(const etcdserverpb::RangeRequest& request);
  etcdserverpb::PutResponse put(const etcdserverpb::PutRequest& request);
  etcdserverpb::DeleteRangeResponse remove(const etcdserverpb::DeleteRangeRequest& request);
  etcdserverpb::TxnResponse txn(const etcdserverpb::TxnRequest& request);
  etcdserverpb::StatusResponse status(const etcdserverpb::StatusRequest& request);
  etcdserverpb::AlarmResponse alarms(const etcdserverpb::AlarmRequest& request);
  template <class Response>
  [[nodiscard]] Response all() const;
  etcdserverpb::MemberListResponse members(const etcdserverpb::MemberListRequest& request);
  etcdserverpb::MemberAddResponse add_member(const etcdserverpb::MemberAddRequest& request);
  etcdserverpb::MemberRemoveResponse remove_member(const etcdserverpb::MemberRemoveRequest& request);
  etcdserverpb::MemberUpdateResponse update_member(const etcdserverpb::MemberUpdateRequest& request);
  etcdserverpb::MemberPromoteResponse promote_member(const etcdserverpb::MemberPromoteRequest& request);
  etcdserverpb::MoveLeaderResponse move_leader(const etcdserverpb::MoveLeaderRequest& request);
  etcdserverpb::CompactionResponse compact(const etcdserverpb::CompactionRequest& request);
  [[nodiscard]] bool holds(const etcdserverpb::Compare& compare) const;
  void run(const etcdserverpb::RequestOp& op, etcdserverpb::ResponseOp& answer);

  std::atomic<std::int64_t> range_keys_max_ = std::numeric_limits<std::int64_t>::max();
  mutable std::mutex mutex_;  // guards the members below
  std::map<std::string, mvccpb::KeyValue> data_;
  std::int64_t revision_ = 1;
  kv::rpc::Status put_status_{};
  std::map<std::uint64_t, etcdserverpb::Member> members_;
  std::uint64_t next_member_ = 0xdef0;
  std::uint64_t leader_ = kFakeMember;
  bool supports_kvd_extensions_ = true;

  std::uint16_t port_ = 0;
  std::unique_ptr<kv::rpc::Server> server_;  // last: the server stops before the other members are destroyed
};

}  // namespace tools::kvctl
