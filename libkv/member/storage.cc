#include "libkv/member/storage.h"

#include <leveldb/env.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "libkv/machine/states/state_directory.h"
#include "libkv/member/advice.h"
#include "libkv/member/recovery.h"
#include "libraft/disk/fail_stop_env.h"
#include "libraft/disk/member_env.h"
#include "libraft/disk/tables.h"
#include "libraft/lifecycle/participant.h"
#include "libraft/log/recover.h"
#include "libraft/repair/check.h"

namespace kv::member {
namespace {

/// An error is only logged, so that a full disk does not prevent the start. Beside other files, the guard is
/// always written, because it tells them from the flat data of an old release.
void lock_out_etcd(const Config& config, const DataDirectory& directory, const raft::LogSink& log) {
  const auto has_only_member = [&directory] {
    const auto entries = directory.files().list(directory.root());
    return entries && entries->size() == 1;
  };
  const auto renamed =
      config.follows_etcd && has_only_member() ? directory.take_places_of_etcd() : directory.lock_out_etcd();
  if (!renamed) {
    log_event(log, raft::LogLevel::kWarning, "etcd-not-locked-out", {{"error", renamed.error().text()}});
  } else if (!renamed->empty()) {
    log_event(log, raft::LogLevel::kWarning, "etcd-data-set-aside",
              {{"msg", "etcd has run in this data directory; what clients wrote to it is not in kvd"},
               {"path", *renamed}});
  }
}

/// Returns a different part of `bytes` for each member: 70, 100 and 130 % if there are three. All members
/// store the same data, so with write buffers of equal size they would write their tables at the same time,
/// and clients would have to wait for all of them.
std::size_t spread(std::size_t bytes, const MemberList& list) {
  const auto before_self = std::ranges::count_if(
      list.members, [&](const kv::MemberInfo& member) { return member.id < list.self; });
  return bytes * (40 + 120 * (static_cast<std::size_t>(before_self) + 1) / (list.members.size() + 1)) / 100;
}

raft::Result<std::unique_ptr<KvStateMachine>> open_machine(KvStateMachineOptions options,
                                                           raft::Repairs& repair) {
  auto machine = KvStateMachine::open(options);
  if (machine || machine.error().code != raft::ErrorCode::kCorruption) return machine;
  if (repair.fetches_state()) {
    // An empty one, until a snapshot replaces it.
    options.members.clear();
    options.log_base = {};
    options.first = {};
    return KvStateMachine::open(options);
  }
  // A state that is ahead of its log is not what is damaged.
  const auto states = state_directories(*options.env, options.path);
  if (states && !states->empty() && states->front() > options.log_base)
    static_cast<void>(repair.opened({.index = states->front(), .term = {}}));
  return machine;
}

}  // namespace

raft::Result<std::unique_ptr<Storage>> Storage::open(const Config& config, const MemberList& list,
                                                     const Adjustments& adjust, const raft::LogSink& log,
                                                     const std::function<void(const std::string&)>& step,
                                                     raft::Repairs* repairs,
                                                     std::shared_ptr<const raft::DescriptorWait> wait) {
  raft::Repairs none;
  raft::Repairs& repair = repairs != nullptr ? *repairs : none;
  const MemberFiles member(config.directory());
  const DataDirectory& directory = member.directory();
  const Identity identity{.cluster = list.cluster, .member = list.self.value()};
  RETURN_IF_ERROR(raft::claim_directory(member, identity));
  auto storage = std::make_unique<Storage>();
  Storage& self = *storage;
  self.disk_ = config.environment.disk;
  self.env_ =
      directory.files().member_env({directory.log(), directory.states(), directory.top()}, std::move(wait));
  const raft::EntryId first = list.is_initial_member ? kBootstrapEntry : raft::EntryId();

  step("opening the log");
  raft::LogOptions log_options{.env = self.env_.get(),
                               .path = directory.log(),
                               .first_base = first,
                               .has_segment_thread = config.environment.disk == nullptr,
                               .failed = [&self] { self.has_log_failed_ = true; }};
  adjust.log(log_options);
  repair.opening_log();
  ASSIGN_OR_RETURN(self.log_,
                   with_repair_advice(raft::open_log_store(log_options), directory, raft::DamagedPart::kLog));
  RETURN_IF_ERROR(record_force_option(config, identity));
  // Later starts record the log only when it has turned out to fit the database.
  if (member.is_first_start()) RETURN_IF_ERROR(member.record_log_and_place(identity));
  RETURN_IF_ERROR(member.end_first_start());
  lock_out_etcd(config, directory, log);

  step("opening the database");
  RETURN_IF_ERROR(repair.opening_state(identity, raft::OpenedParts::of({}, self.log_->initial_state())));
  KvStateMachineOptions state{.env = self.env_.get(),
                              .path = directory.states(),
                              .members = list.is_initial_member ? list.members : std::vector<MemberInfo>(),
                              .write_buffer_bytes = spread(KvStateMachineOptions().write_buffer_bytes, list),
                              .use_saved_index = true,
                              .cluster_id = list.cluster,
                              .log_base = self.log_->initial_state().base.index,
                              .first = first,
                              .applies_early = config.environment.disk == nullptr};
  state.observer.receiving = [&self](std::uint64_t bytes) {
    self.received_bytes_.store(bytes, std::memory_order_relaxed);
  };
  adjust.state(state);
  ASSIGN_OR_RETURN(self.machine_,
                   with_repair_advice(open_machine(state, repair), directory, raft::DamagedPart::kState));
  const raft::OpenedParts opened = repair.opened(self.machine_->applied());
  RETURN_IF_ERROR(raft::accept_parts(member, identity, opened, config.environment.random()));
  return storage;
}

/// Not the Env of the member, in which every error is final.
std::unique_ptr<leveldb::Env> Storage::checking_env() const {
  if (disk_ == nullptr) return raft::make_checking_env();
  return std::make_unique<leveldb::EnvWrapper>(disk_);
}

raft::Result<void> Storage::verify_log(const MemberFiles& member, raft::Index applied) {
  const auto env = checking_env();
  auto of_log = raft::verify_changing_files(member.log(), [&]() -> raft::Result<void> {
    ASSIGN_OR_RETURN(const Identity identity, member.identity());
    RETURN_IF_ERROR(member.check_log(identity, std::nullopt));
    return raft::verify_log_reaches(*env, member.log(), applied);
  });
  // Other errors, such as a check that was given up, say nothing about the log.
  using enum raft::ErrorCode;
  if (of_log || std::ranges::count(std::array{kCorruption, kNotFound, kMismatch}, of_log.error().code) > 0)
    is_log_damaged_ = !of_log;
  return of_log;
}

raft::Result<void> Storage::verify_files(const MemberFiles& member, const std::vector<std::string>& state,
                                         raft::Index applied) {
  RETURN_IF_ERROR(verify_log(member, applied));
  const auto env = checking_env();
  for (const std::string& database : state)
    RETURN_IF_ERROR(
        raft::verify_changing_files(database, [&] { return raft::check_database_files(*env, database); }));
  return {};
}

}  // namespace kv::member
