#include "libkv/api/audit_log.h"

#include <gtest/gtest.h>

#include <vector>

namespace kv::api {
namespace {

struct FakeCall final : rpc::ServerCall {
  [[nodiscard]] std::string_view path() const override { return "/etcdserverpb.Cluster/MemberAdd"; }
  [[nodiscard]] const rpc::Metadata& metadata() const override { return none; }
  [[nodiscard]] std::optional<Clock::time_point> deadline() const override { return std::nullopt; }
  [[nodiscard]] std::string_view peer() const override { return "10.0.0.1:4000"; }
  [[nodiscard]] std::string_view certificate_name() const override { return {}; }
  [[nodiscard]] bool cancelled() const override { return false; }
  void send(std::string /*message*/) override {}
  void finish(rpc::Status /*status*/) override {}
  void reply(std::string /*message*/) override {}
  void post(std::function<void()> work) override { work(); }
  void post_slow(std::function<void()> work) override { work(); }
  [[nodiscard]] std::size_t queued_bytes() const override { return 0; }

  rpc::Metadata none;
};

class AuditLogTest : public ::testing::Test {
 protected:
  AuditLog make(AuditScope scope) {
    return {scope, [this](raft::LogLevel, std::string_view line) { lines_.emplace_back(line); }};
  }
  void change(AuditLog& log, const Operation& operation, std::optional<KvError> error = std::nullopt) {
    int answers = 0;
    const WriteDone done = log.record(call_, root_, operation, [&answers](const auto&) { ++answers; });
    Outcome outcome{.revision = 1, .result = AuthResult()};
    if (error) outcome.result = std::unexpected(*error);
    done(outcome);
    EXPECT_EQ(answers, 1);
  }

  const FakeCall call_;
  const Principal root_{.user = "ro\"ot", .revision = 1};
  std::vector<std::string> lines_;
};

TEST_F(AuditLogTest, HasNamesAndOutcomesButNoSecrets) {
  AuditLog log = make(AuditScope::kAdministration);
  change(log, UserAddOp{.name = "o'neil\" x=\"1", .password_hash = "hash"});
  change(log, RoleAddOp{.name = "r"}, KvError::kRoleExists);
  change(log, PutOp{.key = "k", .value = "v"});
  ASSERT_EQ(lines_.size(), 2U) << "keys are not recorded";
  EXPECT_EQ(lines_[0],
            "event=audit client=10.0.0.1:4000 user=\"ro'ot\" "
            "operation=\"user_add user='o\\x27neil\\x22 x=\\x221'\" outcome=\"OK\"");
  EXPECT_TRUE(
      lines_[1].ends_with("operation=\"role_add role='r'\" outcome=\"etcdserver: role name already "
                          "exists\""))
      << lines_[1];
}

TEST_F(AuditLogTest, HasKeysIfWantedButNoValues) {
  AuditLog log = make(AuditScope::kKeys);
  change(log, PutOp{.key = "k", .value = "secret"});
  change(log, DeleteRangeOp{.key = "a", .range_end = "b"});
  ASSERT_EQ(lines_.size(), 2U);
  EXPECT_TRUE(lines_[0].contains("put key='k' value_bytes=6")) << lines_[0];
  EXPECT_TRUE(lines_[1].contains("delete_range key='a' range_end='b'")) << lines_[1];
}

TEST_F(AuditLogTest, IsLimitedInNumberAndLength) {
  AuditLog log = make(AuditScope::kKeys);
  TxnOp large;
  for (int i = 0; i < 100; ++i) large.success.push_back({PutOp{.key = std::string(5000, '\0')}});
  change(log, large);
  ASSERT_EQ(lines_.size(), 1U);
  EXPECT_LT(lines_[0].size(), 10000U);
  for (int i = 0; i < 5000; ++i) change(log, PutOp{.key = "k"});
  EXPECT_LT(lines_.size(), 4000U);
  const std::size_t before = lines_.size();
  log.record_refusal(call_, root_, {rpc::Code::kPermissionDenied, "no"});
  ASSERT_EQ(lines_.size(), before + 1) << "keys do not displace other lines";
  EXPECT_TRUE(lines_.back().ends_with("operation=\"/etcdserverpb.Cluster/MemberAdd\" outcome=\"no\""));
}

TEST_F(AuditLogTest, RefusalsAndSnapshotsDoNotDisplaceChanges) {
  AuditLog log = make(AuditScope::kKeys);
  for (int i = 0; i < 1500; ++i) {
    log.record_refusal(call_, std::nullopt, {rpc::Code::kPermissionDenied, "no"});
    log.record_snapshot(call_, root_, {});
    change(log, RoleAddOp{.name = "r"}, KvError::kRoleExists);
    change(log, PutOp{.key = "k"}, KvError::kPermissionDenied);
  }
  lines_.clear();
  for (int i = 0; i < 100; ++i) {
    change(log, RoleAddOp{.name = "r"});
    change(log, PutOp{.key = "k"});
  }
  EXPECT_EQ(lines_.size(), 200U);
}

}  // namespace
}  // namespace kv::api
