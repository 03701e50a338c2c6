#include "libkv/member/recovery.h"

#include <leveldb/env.h>

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <utility>

#include "libkv/backup/catalog.h"
#include "libkv/directory/link_tree.h"
#include "libkv/machine/state_machine.h"
#include "libkv/machine/states/complete_state.h"
#include "libkv/machine/states/state_directory.h"
#include "libkv/machine/tables/member_table.h"
#include "libkv/member/advice.h"
#include "libkv/member/cluster_config.h"
#include "libkv/member/last_start.h"
#include "libkv/mvcc/storage/database.h"
#include "libkv/snapshot/state_sink.h"
#include "libraft/base/escape.h"
#include "libraft/base/units.h"
#include "libraft/cluster/peer_poll.h"
#include "libraft/cluster/peer_requests.h"
#include "libraft/cluster/peer_schemes.h"
#include "libraft/core/describe.h"
#include "libraft/disk/fail_stop_env.h"
#include "libraft/lifecycle/bootstrap_file.h"
#include "libraft/log/log_store.h"
#include "libraft/membership/reconfiguration.h"

namespace kv::member {
namespace {

using raft::ErrorCode;
using raft::fail;

/// How much of the log and of the state is read at once.
constexpr std::size_t kBatchBytes = 4U << 20U;

/// Everything that is needed only until the recovery is complete.
std::string work_directory(const DataDirectory& directory) {
  return directory.home() + "/" + kRecoveryWorkFolder;
}
std::string unfinished_copy(const DataDirectory& directory) {
  return work_directory(directory) + "/copy";
}

/// Removes the work directory when the result is destroyed.
std::shared_ptr<void> remove_work_later(const DataDirectory& directory) {
  return {nullptr,
          [directory](void*) { static_cast<void>(directory.files().remove_all(work_directory(directory))); }};
}

/// Keeps members and other recoveries from opening the log. A database allows only one process at a time.
raft::Result<std::shared_ptr<void>> lock_log(const DataDirectory& directory) {
  if (directory.has_log()) return directory.lock_log();
  return fail(ErrorCode::kNotFound, directory.log(), "contains no Raft log; check --data-dir and --wal-dir");
}

/// Applies all entries of the log in `directory` to the state beside it.
raft::Result<kv::CompleteState> apply_log(const RecoveryOptions& options, leveldb::Env& env,
                                          const DataDirectory& directory, const Identity& identity) {
  options.progress("reading the log and the database");
  ASSIGN_OR_RETURN(auto initial_members, raft::members_of_first_state(MemberFiles(directory), identity));
  raft::DamagedPart part = raft::DamagedPart::kState;
  const auto check_parts = [&](raft::EntryId applied, const raft::LogState& log) -> raft::Result<void> {
    ASSIGN_OR_RETURN(Survey survey,
                     MemberFiles({options.data_dir, options.wal_dir, options.disk}).survey(identity));
    survey.parts.opened = raft::OpenedParts::of(applied, log);
    const auto refusal = judge_parts(survey);
    if (refusal) part = raft::DamagedPart::kLog;
    return refusal ? fail(refusal->fault) : raft::Result<void>();
  };
  auto state = kv::open_complete_state({.env = &env,
                                        .paths = {.states = directory.states(), .log = directory.log()},
                                        .cluster_id = identity.cluster,
                                        .self = raft::NodeId(identity.member),
                                        .initial_members = std::move(initial_members),
                                        .uncommitted = true,
                                        .progress =
                                            [&options](raft::Index applied, raft::Index last) {
                                              options.progress("applying the log: entry " +
                                                               std::to_string(applied.value()) + " of " +
                                                               std::to_string(last.value()));
                                            },
                                        .check_parts = check_parts,
                                        .sessions = options.sessions});
  return with_repair_advice(std::move(state), {options.data_dir, options.wal_dir, options.disk}, part);
}

/// Writes the state to `path` as that of a new cluster with one member.
raft::Result<kv::SnapshotHeader> write_new_state(const RecoveryOptions& options, leveldb::Env& env,
                                                 const kv::KvStateMachine& machine, raft::EntryId base,
                                                 std::uint64_t cluster, const kv::MemberInfo& self,
                                                 const std::string& path) {
  ASSIGN_OR_RETURN(const auto source, machine.open_snapshot());
  // Clients may have seen revisions that this member does not have, also from an earlier recovery. As after
  // kvsnap restore, the new cluster must not use them again.
  const auto by_clock = backup::increase_by_clock(machine.view().revision(), backup::Time(options.now));
  const kv::SnapshotRewriter rewriter{
      .first = base,
      .configuration = {.index = base.index,
                        .members = {.voters = {self.id}, .outgoing = {}, .learners = {}}},
      .members = {kv::member_row(self)},
      .bump = by_clock.value_or(backup::kFixedIncrease)};
  kv::StateSink sink({.env = &env, .path = path, .cluster_id = cluster, .rewriter = rewriter});
  std::uint64_t done = 0;
  for (;;) {
    ASSIGN_OR_RETURN(const std::string bytes, source->read(kBatchBytes));
    if (bytes.empty()) break;
    RETURN_IF_ERROR(sink.write(bytes));
    done += bytes.size();
    options.progress("writing the database of the new cluster: " + raft::format_bytes(done));
  }
  ASSIGN_OR_RETURN(kv::SnapshotHeader header, sink.finish());
  sink.take().reset();
  return header;
}

/// Links everything that the recovery changes.
raft::Result<void> copy_old_data(const RecoveryOptions& options, const DataDirectory& old) {
  options.progress("copying the old data");
  raft::FileSystem& files = old.files();
  const std::string copy = unfinished_copy(old);
  RETURN_IF_ERROR(files.remove_all(work_directory(old)));
  RETURN_IF_ERROR(files.create_directory(work_directory(old), raft::Owner::kOfDirectory));
  RETURN_IF_ERROR(files.create_directory(copy, raft::Owner::kOfDirectory));
  for (const std::string& part :
       {old.identity_file(), old.founding_file(), old.last_start_file(), old.states()}) {
    if (files.exists(part)) RETURN_IF_ERROR(link_tree(files, part, copy + part.substr(old.home().size())));
  }
  RETURN_IF_ERROR(link_tree(files, old.log(), DataDirectory(copy, "", options.disk).log()));
  return files.sync(copy);
}

/// Returns a name that does not exist yet. The old cluster can have been recovered before, from this copy.
std::string name_of_copy(const DataDirectory& directory, std::uint64_t cluster) {
  const std::string name = std::string(raft::kRecoveryCopyPrefix) + raft::describe(raft::NodeId(cluster));
  std::string unused = name;
  for (int i = 2; directory.files().exists(directory.home() + "/" + unused); ++i)
    unused = name + "-" + std::to_string(i);
  return unused;
}

bool is_only_member(const kv::KvStateMachine& machine, raft::NodeId self) {
  const raft::Membership alone{.voters = {self}, .outgoing = {}, .learners = {}};
  return machine.members().size() == 1 && machine.configuration().members == alone;
}

/// The members of the old cluster. They include this one until its removal has taken effect, which needs a
/// committed configuration without it. The table of members loses its name and its URLs before that.
raft::Result<std::vector<kv::MemberInfo>> old_members(const kv::CompleteState& state,
                                                      const DataDirectory& directory, raft::NodeId self) {
  std::vector<kv::MemberInfo> members = state.machine->members();
  const raft::Configuration configuration = state.machine->configuration();
  const bool has_left = !configuration.members.has(self) && configuration.index <= state.committed;
  if (has_left || !raft::is_in(state.machine->removed_members(), self)) return members;
  ASSIGN_OR_RETURN(const auto last, read_last_start(directory));
  if (last) members.push_back({.id = self, .name = last->name, .peer_urls = last->peer_urls.urls});
  return members;
}

/// Returns this member as the new cluster will know it, and removes it from `members`.
raft::Result<kv::MemberInfo> take_self(std::vector<kv::MemberInfo>& members, const Identity& identity,
                                       const std::string& data_dir) {
  const auto found = std::ranges::find(members, raft::NodeId(identity.member), &kv::MemberInfo::id);
  if (found == members.end()) {
    return fail(ErrorCode::kMismatch, data_dir,
                members.empty() ? "contains no data: this member was still joining its cluster"
                                : "belongs to a member that was removed from its cluster; kvsnap restore can "
                                  "create a new cluster from its data");
  }
  kv::MemberInfo self = std::move(*found);
  members.erase(found);
  self.learner = false;
  self.promote_when_caught_up = false;
  self.replaces.reset();
  return self;
}

/// Asks a member for a read that its leader confirms, for long enough that an election can end.
bool confirms_a_read(const Config& config, const kv::MemberInfo& member) {
  const raft::ClusterConfig cluster = make_cluster_config(config);
  raft::PeerPoll query(cluster, encode_request(raft::PeerRequest::kJoin, config.environment.random()));
  const auto urls = raft::urls_to_dial(cluster, member.peer_urls);
  if (!urls) return false;
  // The time counts from the first attempt, and again from the first list, whose request only begins the
  // read.
  std::optional<decltype(config.environment.now())> deadline;
  bool has_list = false;
  while ((!deadline || config.environment.now() < *deadline) && query.ask(texts(*urls))) {
    auto response = query.next(request_timeout(cluster));
    while (response && !response->list && !query.is_done()) response = query.next(request_timeout(cluster));
    const bool is_list = response && response->list;
    if (is_list && response->list->is_current) return true;
    if (!deadline || (is_list && !has_list))
      deadline = config.environment.now() + 3 * config.election_timeout;
    has_list = has_list || is_list;
    config.environment.sleep(config.heartbeat_interval);
  }
  return false;
}

/// Asks all at once, because lost machines are silent, and each takes the whole time limit.
std::set<raft::NodeId> find_running(const Config& config, std::uint64_t cluster_id,
                                    const std::vector<kv::MemberInfo>& members) {
  const raft::ClusterConfig cluster = make_cluster_config(config);
  std::multimap<std::string, raft::NodeId> asked;  // a successor has the URLs of the member that it replaces
  std::vector<std::string> urls;
  for (const kv::MemberInfo& member : members) {
    for (const std::string& url : urls_to_ask(cluster, member.peer_urls)) {
      asked.emplace(url, member.id);
      urls.push_back(url);
    }
  }
  std::set<raft::NodeId> running;
  ask_peers(cluster, urls, encode_request(raft::PeerRequest::kMembers), [&](const auto& response) {
    if (!response.list || response.list->cluster != cluster_id) return false;
    for (auto [one, end] = asked.equal_range(response.peer); one != end; ++one) running.insert(one->second);
    return running.size() == members.size();
  });
  return running;
}

/// Members that run without a quorum are no obstacle: they cannot commit anything. Counting them is not
/// enough, because `members` may be outdated, and they may reach members that this one cannot.
raft::Result<void> check_quorum_lost(const RecoveryOptions& options, const Identity& identity,
                                     const std::vector<kv::MemberInfo>& members) {
  const auto is_self = [&](const kv::MemberInfo& member) { return member.id.value() == identity.member; };
  std::vector<kv::MemberInfo> others = members;
  std::erase_if(others, is_self);
  for (const kv::MemberInfo& member : others)
    options.progress("checking whether member " + raft::describe(member.id) + " is running");
  const std::set<raft::NodeId> found = options.find_running(identity.cluster, others);
  std::erase_if(others, [&](const kv::MemberInfo& member) { return !found.contains(member.id); });
  std::string running;
  for (const kv::MemberInfo& member : others) {
    running += (running.empty() ? "member " : " and member ") + raft::describe(member.id) + " (" +
               member.name + ") is running at " + raft::comma_list(member.peer_urls);
  }
  const auto votes =
      static_cast<std::size_t>(std::ranges::count_if(members, [&](const kv::MemberInfo& member) {
        return !member.learner && (is_self(member) || found.contains(member.id));
      }));
  const bool has_majority = votes > count_voters(members) / 2 ||
                            (options.has_quorum && std::ranges::any_of(others, options.has_quorum));
  if (others.empty() || !has_majority) return {};
  return fail(ErrorCode::kUnavailable, options.data_dir,
              "was not recovered, because " + running +
                  ", so the cluster has a majority if you start this member without --force-new-cluster; to "
                  "recover it anyway, stop the others first; to clone a running cluster, use kvsnap restore");
}

/// The data is often recovered on another machine, so the next start decides the name and the peer URLs.
raft::Result<void> forget_name(const DataDirectory& directory) {
  ASSIGN_OR_RETURN(auto last, read_last_start(directory));
  if (!last) return {};
  last->name.clear();
  return write_last_start(directory, *last);
}

raft::Result<bool> carry_out_order(const DataDirectory& directory, const RecoveryProgress& progress,
                                   leveldb::Env& env) {
  const MemberFiles member(directory);
  ASSIGN_OR_RETURN(const auto order, member.pending_procedure());
  if (!order || order->kind != raft::Procedure::Kind::kRecovery) return false;
  RETURN_IF_ERROR(lock_log(directory));
  RETURN_IF_ERROR(member.check_log(order->new_owner(), std::nullopt));
  progress("replacing the old data by that of the new cluster");
  const auto work = remove_work_later(directory);
  RETURN_IF_ERROR(member.files().rename_if_exists(unfinished_copy(directory), member.path(order->aside)));
  progress("replacing the log");
  ASSIGN_OR_RETURN(const auto log, raft::open_log_store({.env = &env, .path = directory.log()}));
  const std::string states = directory.states();
  ASSIGN_OR_RETURN(const auto installed, kv::state_directories(env, states));
  // Otherwise the next step would discard the only copy of the newest writes.
  if (std::ranges::count(installed, order->base.index) == 0) {
    return fail(ErrorCode::kMismatch, states,
                "lacks the result of an interrupted recovery; put back the database that was here");
  }
  RETURN_IF_ERROR(log->truncate_prefix(order->base));
  if (log->initial_state().stored != raft::StoredProgress())  // it was about the old cluster
    RETURN_IF_ERROR(
        log->append({.commit = order->base.index, .commit_alone = true, .stored = raft::StoredProgress()}));
  // With an old state beside it, a start with a copy of the old log would delete the new one.
  for (const raft::Index index : installed) {
    if (index < order->base.index) RETURN_IF_ERROR(kv::remove_database(env, kv::state_path(states, index)));
  }
  RETURN_IF_ERROR(member.record_start(order->new_cluster, order->base.index));
  progress("replacing the identity");
  RETURN_IF_ERROR(directory.replace_identity(order->new_owner()));
  RETURN_IF_ERROR(member.record_log_and_place(order->new_owner()));
  progress("completing the recovery");
  RETURN_IF_ERROR(forget_name(directory));
  RETURN_IF_ERROR(directory.write(directory.last_recovery_file(), raft::encode_older_recovery(*order)));
  RETURN_IF_ERROR(member.end_procedure());
  return true;
}

raft::Result<std::optional<Recovery>> replace_cluster(const RecoveryOptions& options) {
  const std::string& data_dir = options.data_dir;
  const DataDirectory directory(data_dir, options.wal_dir, options.disk);
  ASSIGN_OR_RETURN(const Identity old, directory.identity());
  ASSIGN_OR_RETURN(const auto pending, MemberFiles(directory).pending_procedure());
  if (pending && pending->kind == raft::Procedure::Kind::kResync) {
    return fail(
        ErrorCode::kMismatch, data_dir,
        "was not recovered, because the data of this member had diverged from that of the majority; recover "
        "another member, or restore a backup with kvsnap restore");
  }
  ASSIGN_OR_RETURN(auto lock, lock_log(directory));
  RETURN_IF_ERROR(MemberFiles(directory).check_log(old, std::nullopt));
  ASSIGN_OR_RETURN(const auto last_start, read_last_start(directory));
  const auto work = remove_work_later(directory);
  RETURN_IF_ERROR(copy_old_data(options, directory));
  // The log is applied to a second copy, because entries that are not committed must not get into the old
  // state: the other members may come back before the recovery is complete.
  const std::string applied = work_directory(directory) + "/applied";
  RETURN_IF_ERROR(link_tree(directory.files(), unfinished_copy(directory), applied));

  const auto env = directory.files().member_env({directory.states(), directory.log()}, nullptr);
  ASSIGN_OR_RETURN(kv::CompleteState state, apply_log(options, *env, {applied, "", options.disk}, old));
  // A reverted member only seems to be alone, and needs a new cluster to serve again.
  if (is_only_member(*state.machine, raft::NodeId(old.member)) && !state.log.stored.forgotten) {
    RETURN_IF_ERROR(forget_name(directory));
    return std::optional<Recovery>();
  }
  Recovery recovery{.identity = {options.cluster, old.member}};
  ASSIGN_OR_RETURN(const auto members, old_members(state, directory, raft::NodeId(old.member)));
  recovery.others = members;
  ASSIGN_OR_RETURN(const kv::MemberInfo self, take_self(recovery.others, old, data_dir));
  if (!options.may_be_unstarted && !last_start && self.name.empty()) {
    return fail(ErrorCode::kMismatch, data_dir,
                "was restored as one of several members, which --force-new-cluster would split; remove the "
                "option; to run this member alone, run: kvd recover --data-dir " +
                    raft::shell_word(data_dir));
  }
  RETURN_IF_ERROR(check_quorum_lost(options, old, members));
  recovery.name = self.name;
  recovery.last = state.machine->applied().index;
  recovery.uncertain = state.uncertain;
  recovery.old_revision = state.machine->view().revision();
  // The new log begins behind all old entries, in the current term.
  const raft::EntryId base{recovery.last.next(), state.log.hard_state.term};
  // Without an older state, even an empty one, an interrupted recovery would make the log look outdated.
  ASSIGN_OR_RETURN(const auto installed, kv::state_directories(*env, directory.states()));
  if (installed.empty())
    RETURN_IF_ERROR(directory.files().create_directory(
        kv::state_path(directory.states(), state.log.base.index), raft::Owner::kOfDirectory));
  // Like a snapshot from a leader, the new state is not used before the log accepts it
  // (libkv/machine/FORMAT.md).
  ASSIGN_OR_RETURN(const kv::SnapshotHeader header,
                   write_new_state(options, *env, *state.machine, base, recovery.identity.cluster, self,
                                   kv::state_path(directory.states(), base.index)));
  recovery.revision = header.revision;
  state.machine.reset();

  const std::string copy = name_of_copy(directory, old.cluster);
  recovery.copy = directory.home() + "/" + copy;
  RETURN_IF_ERROR(MemberFiles(directory).begin_procedure({.kind = raft::Procedure::Kind::kRecovery,
                                                          .aside = copy,
                                                          .new_cluster = options.cluster,
                                                          .base = base}));
  lock.reset();
  RETURN_IF_ERROR(carry_out_order(directory, options.progress, *env));
  return std::optional(std::move(recovery));
}

void log_recovery(const Recovery& recovery, const raft::LogSink& log) {
  std::vector<std::string> others;
  for (const kv::MemberInfo& member : recovery.others)
    others.push_back(member.name.empty() ? raft::describe(member.id) : member.name);
  log_event(log, raft::LogLevel::kWarning, "cluster-recovered",
            {{"cluster", raft::describe(raft::NodeId(recovery.identity.cluster))},
             {"revision", std::to_string(recovery.revision)},
             {"uncertain_commands", std::to_string(recovery.uncertain)},
             {"removed_members", raft::comma_list(others)},
             {"old_data", recovery.copy},
             {"action",
              "restart without --force-new-cluster, delete the data directories of the removed members, and "
              "add them again with kvctl member add"}});
}

}  // namespace

RecoveryOptions recovery_options(const Config& config, RecoveryProgress progress) {
  return {.data_dir = config.data_dir,
          .wal_dir = config.directory().log(),
          .find_running = std::bind_front(find_running, std::cref(config)),
          .progress = std::move(progress),
          .disk = config.environment.disk,
          .has_quorum = [&config](const kv::MemberInfo& member) { return confirms_a_read(config, member); }};
}

raft::Result<void> recover_if_forced(const Config& config, const raft::LogSink& log,
                                     const RecoveryProgress& progress,
                                     const std::function<raft::Result<void>()>& check_ports) {
  const DataDirectory directory = config.directory();
  if (!config.force_new_cluster || MemberFiles(directory).is_first_start()) return {};
  const auto identity = directory.identity();
  // Damage may be a read error that does not recur, and the member would then start without its recovery.
  if (!identity)
    return identity.error().code == ErrorCode::kNotFound ? raft::Result<void>() : fail(identity.error());
  const auto no_effect = [&log](const std::string& reason) {
    log_event(log, raft::LogLevel::kWarning, "configuration-warning",
              {{"msg", "--force-new-cluster has no effect, as " + reason}});
    return raft::Result<void>();
  };
  // Settings with another name and other URLs are not those in which the option was left.
  ASSIGN_OR_RETURN(const auto last, read_last_start(directory));
  ASSIGN_OR_RETURN(const bool was_used, was_recovered(directory));
  if (was_used && (!last || check_owner(last->name, last->peer_urls.urls, config))) {
    return no_effect(
        "this member has not been started without it since its last use; remove the option; if the "
        "majority is lost again, stop this member and run: kvd recover --data-dir " +
        raft::shell_word(config.data_dir));
  }
  RETURN_IF_ERROR(check_join_token(config, *identity));
  RETURN_IF_ERROR(check_ports());
  RecoveryOptions options = recovery_options(config, progress);
  options.may_be_unstarted = false;
  ASSIGN_OR_RETURN(const auto recovery, recover_member(options));
  if (!recovery) return no_effect("this cluster has no other member; remove the option");
  log_recovery(*recovery, log);
  return {};
}

raft::Result<void> record_force_option(const Config& config, const Identity& identity) {
  if (!config.force_new_cluster) return {};
  const DataDirectory directory = config.directory();
  ASSIGN_OR_RETURN(const bool is_recorded, was_recovered(directory, /*if_unreadable=*/false));
  if (is_recorded) return {};
  auto written =
      directory.write(directory.last_recovery_file(),
                      raft::encode_older_recovery({.owner = identity, .new_cluster = identity.cluster}));
  if (!written)
    written.error() =
        written.error().with_remedy("a start without --force-new-cluster does not need this file");
  return written;
}

void rearm_force_option(const Config& config, const raft::LogSink& log) {
  if (config.force_new_cluster || !was_recovered(config.directory()).value_or(true)) return;
  const DataDirectory directory = config.directory();
  // A member must be able to start with a full disk.
  if (const auto emptied = directory.write(directory.last_recovery_file(), ""); !emptied)
    log_event(log, raft::LogLevel::kError, "marker-write-failed", {{"error", emptied.error().text()}});
}

raft::Result<std::optional<Recovery>> recover_member(const RecoveryOptions& options) {
  auto recovery = replace_cluster(options);
  if (!recovery && recovery.error().code == ErrorCode::kNoSpace)
    recovery.error() =
        recovery.error().with_remedy("a recovery needs as much free space as the database takes");
  return recovery;
}

raft::Result<bool> finish_recovery(const std::string& data_dir, const std::string& wal_dir,
                                   const RecoveryProgress& progress, leveldb::Env* disk) {
  const DataDirectory directory(data_dir, wal_dir, disk);
  return carry_out_order(directory, progress,
                         *directory.files().member_env({directory.states(), directory.log()}, nullptr));
}

raft::Result<bool> was_recovered(const DataDirectory& directory, bool if_unreadable) {
  ASSIGN_OR_RETURN(const auto text, directory.files().read(directory.last_recovery_file()));
  if (!text) return false;
  if (*text == raft::kUnreadableContent) return if_unreadable;
  const auto last = raft::decode_procedure(*text);
  ASSIGN_OR_RETURN(const Identity identity, directory.identity());
  return last && identity == last->new_owner();
}

std::string describe(const Recovery& recovery) {
  std::string text = "Member " + raft::describe(raft::NodeId(recovery.identity.member)) + " (" +
                     raft::printable(recovery.name) + ") is now the only member of the new cluster " +
                     raft::describe(raft::NodeId(recovery.identity.cluster)) +
                     ".\nIt has everything that its log held, up to revision " +
                     std::to_string(recovery.old_revision) + ". Revisions continue from " +
                     std::to_string(recovery.revision) +
                     ".\nWrites that had reached only the other members are lost.\n";
  if (recovery.uncertain > 0) {
    text += "The last " +
            (recovery.uncertain == 1 ? "command" : std::to_string(recovery.uncertain) + " commands") +
            ", up to entry " + std::to_string(recovery.last.value()) + " of the log, " +
            (recovery.uncertain == 1 ? "is included, but was" : "are included, but were") +
            " not known to be committed: clients may have\nreceived an error.\n";
  }
  text += "The old data is in " + recovery.copy + ". Delete it when you no longer need it.\n\nNext:\n" +
          "- Move the data directories of the other members away. They must not be started with their old "
          "data.\n- Start kvd on this machine with its usual settings.\n- Add the other members again, and "
          "start each one before you add the next:\n";
  for (const kv::MemberInfo& member : recovery.others) {
    text += "    kvctl member add " +
            (member.name.empty() ? raft::describe(member.id) : raft::shell_word(member.name)) +
            " --peer-urls=" + raft::shell_word(raft::comma_list(member.peer_urls)) +
            " --expect-cluster=" + raft::describe(raft::NodeId(recovery.identity.cluster)) + "\n";
  }
  return text;
}

}  // namespace kv::member
