// A KvServer without peers and without a log. Writes are applied immediately to a real state machine in
// memory.
#pragma once

#include <leveldb/env.h>

#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "libkv/server/authentication/authenticator.h"
#include "libkv/server/requests/election_waiters.h"
#include "libkv/server/server.h"
#include "libkv/server/watch_service.h"
#include "tests/support/memory_env.h"
#include "tests/unit/server/fake_member_context.h"

namespace kv::api::testing {

class FakeMember final : public KvServer, public kv::testing::FakeMemberContext {
 public:
  FakeMember() : FakeMemberContext(raft::NodeId(7)), env_(leveldb::NewMemEnv(leveldb::Env::Default())) {
    const MemberInfo self{
        .id = raft::NodeId(7), .name = "a", .peer_urls = {"http://p:1"}, .client_urls = {"http://c:1"}};
    machine_ = *KvStateMachine::open({.env = env_.get(), .path = "/snap", .members = {self}});
    watches_ =
        std::make_unique<WatchService>(HubOptions{.progress_interval = std::chrono::milliseconds(100),
                                                  .election_timeout = std::chrono::milliseconds(100)},
                                       WatchServiceCallbacks{.view = [this] { return machine_->view(); },
                                                             .has_leader = [this] { return leader.load(); },
                                                             .has_diverged = [] { return false; }});
    watches_->start().value();
    AuthenticatorOptions options;
    options.bcrypt_cost = kBcryptCostMin;
    auth_ = std::make_unique<Authenticator>(options, *this);
  }

  ~FakeMember() override {
    auth_->fail_requests();
    auth_->stop_threads();
  }

  std::vector<Condition> conditions() const override { return present_conditions; }
  std::vector<Condition> present_conditions;
  std::optional<ServingOutage> serving_outage() const override { return outage; }
  std::optional<ServingOutage> outage;

  void write(Operation operation, WriteDone done, const WriteOptions& options) override {
    if (failure) return done(std::unexpected(*failure));
    done(apply(operation, options));
  }
  /// Called on the threads of calls and on that of password hashing, so the lock serialises them.
  Outcome apply(const Operation& operation, const WriteOptions& options) {
    const std::lock_guard lock(apply_mutex_);
    raft::Entry entry{machine_->applied().index.next(), raft::Term(3), raft::EntryType::kCommand, nullptr};
    entry.time = entry_time;
    entry.payload = std::make_shared<const std::string>(
        encode_command(raft::NodeId(7), 1, operation, options.session, options.principal));
    machine_->collect(watches_->begin_batch());
    const IsAwaited always = [](raft::NodeId, std::uint64_t) { return true; };
    auto applied = machine_->apply(std::span(&entry, 1), options.accepts_unread ? always : nullptr);
    watches_->end_batch(machine_->view(), machine_->take_changes());
    auth_->process_outcomes(*applied, machine_->applied().index);
    return std::move(applied->front().outcome);
  }
  void change_members(Operation operation, WriteDone done, const WriteOptions& options) override {
    if (change_error) return done(std::unexpected(RequestFailure{*change_error, Stage::kQueued}));
    write(std::move(operation), std::move(done), options);
  }
  void move_leader(raft::NodeId target, TransferDone done) override {
    moved_to = target;
    if (failure) return done(std::unexpected(failure->error));
    done({});
  }
  /// If set, the next read is passed to it instead of being answered.
  std::atomic<std::promise<ReadDone>*> next_read = nullptr;
  void read(ReadDone done) override {
    if (auto* const held = next_read.exchange(nullptr))
      return std::promise(std::move(*held)).set_value(std::move(done));
    if (failure) return done(std::unexpected(*failure));
    done(machine_->view());
  }
  /// Leases never get older: their remaining TTL is always the granted one.
  void keep_alive(std::int64_t lease, LeaseDone done) override {
    {
      const std::lock_guard lock(held_mutex_);
      if (holds_renewals_) return held_renewals_.push_back({lease, std::move(done)});
    }
    answer(lease, 0, std::move(done));
  }
  /// Renewals wait as if the leader hung, until this is called with false.
  void hold_renewals(bool holds) {
    std::unique_lock lock(held_mutex_);
    holds_renewals_ = holds;
    auto released = std::exchange(held_renewals_, {});
    lock.unlock();
    for (auto& [lease, done] : released) answer(lease, 0, std::move(done));
  }
  std::size_t held_renewals() {
    const std::lock_guard lock(held_mutex_);
    return held_renewals_.size();
  }
  void on_leader_lost(const ElectionWaiters::Listener& lost) override { election.add_listener(lost); }
  void time_to_live(std::int64_t lease, LeaseDone done) override { answer(lease, -1, std::move(done)); }
  std::vector<std::int64_t> lease_ids() const override {
    std::vector<std::int64_t> ids;
    for (const LeaseInfo& info : machine_->leases().table().list()) ids.push_back(info.id);
    return ids;
  }
  const SharedLeaseTable& leases() const override { return machine_->leases(); }
  std::int64_t lease_ttl_min() const override { return 2; }
  LeaseCounts lease_counts() const override { return {}; }
  bool auth_enabled() const override { return !auth_enabling_not_applied && machine_->auth_enabled(); }
  std::shared_ptr<const AuthTable> auth() const override { return machine_->auth(); }
  std::uint64_t auth_revision() const override { return auth_->revision(); }
  void authenticate(Credentials credentials, AuthenticateDone done) override {
    auth_->authenticate(std::move(credentials), std::move(done));
  }
  void hash_password(std::string password, HashDone done) override {
    auth_->hash_password(std::move(password), std::move(done));
  }
  std::optional<Principal> principal_of(std::string_view token) override {
    return auth_->principal_of(token);
  }
  void await_principal(std::string_view token, std::string_view client, PrincipalDone done) override {
    auth_->await_principal(token, client, std::move(done));
  }
  AuthCounts auth_counts() const override { return auth_->counts(); }
  Watches& watches() override { return *watches_; }
  ReadView local_view() const override { return machine_->view(); }
  std::unique_ptr<DatabaseSnapshot> open_rows() const override { return machine_->open_rows(); }
  Origin origin() const override { return {0xc1, raft::NodeId(7), raft::Term(3)}; }
  bool has_leader() const override { return leader; }
  bool is_learner() const override { return learner; }
  bool has_diverged() const override { return diverged; }
  ServerStatus status() const override {
    ServerStatus status;
    status.member = raft::NodeId(7);
    if (leader) status.leader = raft::NodeId(7);
    status.term = raft::Term(3);
    status.command_version = command_version;
    status.commit = status.applied = machine_->applied().index;
    return status;
  }
  std::optional<RaiseVersionOp> unconfirmed_upgrade() const override { return upgrade; }
  std::vector<MemberInfo> members() const override {
    std::vector<MemberInfo> all = machine_->members();
    for (MemberInfo& member : all) {
      if (!learner || member.id != origin().member) continue;
      member.learner = true;
      member.promote_when_caught_up = awaits_promotion;
    }
    return all;
  }
  std::vector<Alarm> alarms() const override { return machine_->alarms(); }
  void await_compaction(CompactionDone done) override {
    ++compactions_awaited;
    done(compaction_result);
  }
  void reclaim(std::function<void()> done) override {
    ++reclaims;
    done();
  }
  std::uint64_t bytes_on_disk() const override { return machine_->bytes_on_disk(); }
  std::uint64_t bytes_in_use() const override { return machine_->bytes_in_use(); }

  /// The command version of the state machine. status() returns `command_version` instead.
  [[nodiscard]] std::uint32_t machine_command_version() const { return machine_->command_version(); }

  ElectionWaiters election{std::chrono::seconds(1)};
  std::atomic<bool> leader = true;
  std::atomic<std::uint64_t> entry_time = 0;  ///< the time of the next writes
  bool learner = false;
  bool awaits_promotion = false;
  std::atomic<bool> auth_enabling_not_applied = false;
  std::uint32_t command_version = kSupportedVersion;
  std::optional<RaiseVersionOp> upgrade;
  bool diverged = false;
  int reclaims = 0;
  int compactions_awaited = 0;
  std::expected<void, ServerError> compaction_result;
  std::optional<RequestFailure> failure;
  std::optional<ServerError> change_error;
  std::optional<raft::NodeId> moved_to;

 private:
  // For the authenticator.
  raft::EntryId applied() const override { return machine_->applied(); }
  void log(raft::LogLevel /*level*/, std::string_view /*line*/) const override {}

  void answer(std::int64_t lease, std::int64_t absent, LeaseDone done) {
    if (failure) return done(std::unexpected(failure->error));
    const auto info = machine_->leases().table().find(lease);
    done(info ? LeaseTtl{info->ttl, info->ttl} : LeaseTtl{absent, 0});
  }

  std::unique_ptr<leveldb::Env> env_;
  std::unique_ptr<KvStateMachine> machine_;
  std::unique_ptr<WatchService> watches_;
  std::mutex apply_mutex_;  // guards the state machine during writes
  std::unique_ptr<Authenticator> auth_;
  std::mutex held_mutex_;  // guards the following members
  bool holds_renewals_ = false;
  std::vector<std::pair<std::int64_t, LeaseDone>> held_renewals_;
};

}  // namespace kv::api::testing
