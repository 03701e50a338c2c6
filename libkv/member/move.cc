#include "libkv/member/move.h"

#include <algorithm>
#include <set>

#include "libkv/machine/states/state_directory.h"
#include "libkv/machine/tables/ids.h"
#include "libkv/member/cluster_config.h"
#include "libkv/member/last_start.h"
#include "libkv/member/restored_start.h"
#include "libkv/move/move.h"
#include "libkv/snapshot/snapshot_rewriter.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/wall_clock.h"
#include "libraft/core/describe.h"
#include "libraft/directory/file_system.h"
#include "libraft/disk/member_env.h"
#include "libraft/lifecycle/bootstrap.h"

namespace kv::member {
namespace {

using move::MoveFiles;
using raft::BootstrapFile;

/// How often the files of a running etcd are read before an error counts.
constexpr int kLiveReadsMax = 5;

/// etcdutl writes the entries of term 1.
bool has_run(const move::EtcdMember& etcd) {
  return etcd.last.term > raft::Term(1);
}

/// Nothing shows whether the option is meant or was left in the settings of etcd.
raft::Result<void> check_not_forced(const Config& config, std::size_t voters) {
  if (!config.force_new_cluster || voters == 1) return {};
  return raft::fail(
      raft::ErrorCode::kMismatch, "--force-new-cluster",
      "cannot be used while several members move from etcd; remove the option; if the others are lost, " +
          std::string(config.directory().has_etcd_database() ? "" : "run kvd move --back, ") +
          "start etcd once with the option, and then run kvd move");
}

/// Returns the peer URLs that this member has after the move. A single member that was restored, or is
/// forced, has no peers that know it, so its options decide.
raft::Result<std::vector<std::string>> urls_after_move(const move::EtcdMember& etcd, const Config& config) {
  const move::EtcdPeer& self = etcd.voters.at(etcd.id);
  if (etcd.voters.size() == 1 && (!has_run(etcd) || are_default_urls(self.urls) || config.force_new_cluster))
    return config.sets_peer_urls ? texts(config.initial_advertise_peer_urls) : self.urls;
  RETURN_IF_ERROR(check_owner(self.name, self.urls, config));
  return self.urls;
}

/// Returns the initial members of the new cluster, and this one among them.
raft::Result<BootstrapFile> members_of(const move::EtcdMember& etcd, const Config& config) {
  if (!etcd.voters.contains(etcd.id)) {
    return raft::fail(raft::ErrorCode::kMismatch, config.data_dir,
                      "belongs to a learner or a removed member of etcd; move the voters, and then add this "
                      "one as a new member" +
                          std::string(config.wal_dir.empty() ? "" : "; if it is a voter, check --wal-dir"));
  }
  RETURN_IF_ERROR(check_not_forced(config, etcd.voters.size()));
  auto voters = etcd.voters;
  ASSIGN_OR_RETURN(voters[etcd.id].urls, urls_after_move(etcd, config));
  BootstrapFile file;
  for (const auto& [id, peer] : voters) {
    file.members.push_back(
        {.id = raft::NodeId(member_id(peer.urls, kMovedToken)), .peer_urls = raft::sorted(peer.urls)});
    if (id == etcd.id) file.state.self.member = file.members.back().id;
  }
  std::ranges::sort(file.members, {}, &MemberInfo::id);
  return file;
}

/// Finds what the conversion would refuse. etcd reuses pages while they are read, which looks like damage,
/// but each time in another place. So an error only counts if every read ends with it.
raft::Result<DataCheck> check_running_member(const Config& config, const MoveFiles& files) {
  bool is_voter = false;
  const auto check = [&]() -> raft::Result<void> {
    ASSIGN_OR_RETURN(const move::EtcdMember etcd, move::read_etcd_member(files.etcd_states, files.etcd_log));
    RETURN_IF_ERROR(members_of(etcd, config));
    is_voter = true;
    return move::check_convertible(etcd);
  };
  std::set<std::string> errors;
  raft::Result<void> checked;
  for (int attempt = 1; attempt <= kLiveReadsMax; ++attempt) {
    checked = check();
    if (checked) return DataCheck::kPassed;
    errors.insert(checked.error().text());
  }
  // So busy a database cannot be checked from outside. etcd can continue if the conversion refuses it.
  if (is_voter && errors.size() > 1) return DataCheck::kTooBusy;
  return raft::fail(checked.error());
}

/// What etcdutl has restored is older than what clients have seen, so its revision jumps as after any
/// restore. The cluster starts from the state of one member, so the members need not agree on it.
raft::Result<move::Converted> convert_state(const move::EtcdMember& etcd, const BootstrapFile& file,
                                            const MoveFiles& files) {
  const auto env = raft::make_member_env({files.directory.top()});
  ASSIGN_OR_RETURN(move::Converted converted, move::convert(etcd, file.members, *env, files.converted()));
  if (has_run(etcd) || converted.ends_with_bump) return converted;
  converted.revision += increase_for_restore(converted.revision, raft::wall_clock_now());
  RETURN_IF_ERROR(
      raise_revision(*env, state_path(files.converted(), kBootstrapEntry.index), converted.revision));
  return converted;
}

/// Begins anew until the last step has locked etcd out, because etcd may have run in between.
raft::Result<move::Converted> convert_member(const Config& config, const MoveFiles& files) {
  const DataDirectory& directory = files.directory;
  ASSIGN_OR_RETURN(const auto etcd_cannot_start, bbolt::open_database(files.etcd_states + "/db"));
  ASSIGN_OR_RETURN(const move::EtcdMember etcd, move::read_etcd_member(files.etcd_states, files.etcd_log));
  ASSIGN_OR_RETURN(BootstrapFile file, members_of(etcd, config));
  RETURN_IF_ERROR(remove_converted(files));
  RETURN_IF_ERROR(raft::create_directories_durably(directory.home(), raft::Owner::kOfDirectory));
  auto converted = convert_state(etcd, file, files);
  if (!converted) {
    RETURN_IF_ERROR(remove_converted(files));
    return converted;
  }
  RETURN_IF_ERROR(directory.write(directory.move_file(), move::describe_conversion(files, etcd, *converted)));
  // The data of an earlier move, after which the cluster went back to etcd.
  if (directory.files().has_file(directory.identity_file()))
    RETURN_IF_ERROR(MemberFiles(directory).order_set_aside());
  RETURN_IF_ERROR(MemberFiles(directory).set_aside_if_ordered());
  RETURN_IF_ERROR(directory.files().remove(MemberFiles(directory).path(kFormerPeersFile)));
  file.imported = {.cluster = etcd.cluster, .last = etcd.last, .converted = converted->applied.index};
  RETURN_IF_ERROR(write_bootstrap_file(MemberFiles(directory), file));
  RETURN_IF_ERROR(directory.lock_out_etcd());
  return converted;
}

/// Returns the configuration with which the members of etcd bootstrap their cluster.
raft::Result<Config> bootstrap_config(Config config, const BootstrapFile& file) {
  config.joins = false;
  config.join_token.reset();
  config.initial_cluster_token = kMovedToken;
  config.bootstrap_expect = file.members.size() / 2 + 1;
  config.initial_cluster.clear();
  for (const MemberInfo& member : file.members) {
    config.initial_cluster[raft::describe(member.id)] = member.peer_urls;
    if (member.id != file.state.self.member) continue;
    config.name = raft::describe(member.id);
    config.initial_advertise_peer_urls.clear();
    for (const std::string& text : member.peer_urls) {
      ASSIGN_OR_RETURN(Url url, raft::parse_url(text));
      config.initial_advertise_peer_urls.push_back(std::move(url));
    }
  }
  return config;
}

raft::Result<BootstrapFile> read_bootstrap_of_move(const DataDirectory& directory) {
  ASSIGN_OR_RETURN(auto file, read_bootstrap_file(MemberFiles(directory)));
  if (file && file->imported) return std::move(*file);
  return raft::fail(raft::ErrorCode::kCorruption, directory.founding_file(),
                    "is missing or damaged; go back to etcd with kvd move --back, and move again");
}

}  // namespace

raft::Result<DataCheck> order_move(const Config& config) {
  ASSIGN_OR_RETURN(const auto lock, move::lock_move(config.data_dir));
  const MoveFiles files(config.directory());
  if (!files.directory.has_etcd_database()) {
    ASSIGN_OR_RETURN(const auto conversion, move::describe_conversion(files.directory));
    if (!conversion)
      return raft::fail(raft::ErrorCode::kNotFound, config.data_dir,
                        "contains no data of etcd; check --data-dir");
    RETURN_IF_ERROR(files.directory.lock_out_etcd());
    return DataCheck::kPassed;
  }
  RETURN_IF_ERROR(remove_converted(files));  // an interrupted conversion must not count as used space
  RETURN_IF_ERROR(check_etcd_files(files));
  const auto converted = convert_member(config, files);
  if (converted) return DataCheck::kPassed;
  if (converted.error().code != raft::ErrorCode::kUnavailable) return raft::fail(converted.error());
  ASSIGN_OR_RETURN(const DataCheck check, check_running_member(config, files));
  RETURN_IF_ERROR(raft::create_directories_durably(files.directory.home()));
  RETURN_IF_ERROR(files.directory.write(files.directory.move_file(), ""));
  return check;
}

raft::Result<void> finish_move(const Config& config, const raft::LogSink& log, const StartProgress& progress,
                               const std::stop_token& stop) {
  const MoveFiles files(config.directory());
  const DataDirectory& directory = files.directory;
  std::shared_ptr<void> waiting;
  {
    progress.step("converting the data of etcd");
    ASSIGN_OR_RETURN(const auto lock, move::lock_move(config.data_dir));
    if (!directory.is_moving())
      return raft::fail(raft::ErrorCode::kMismatch, config.data_dir, "has just gone back to etcd");
    if (directory.has_etcd_database()) {
      ASSIGN_OR_RETURN(const move::Converted converted, convert_member(config, files));
      log_event(log, raft::LogLevel::kInfo, "etcd-data-converted",
                {{"revision", std::to_string(converted.revision)},
                 {"hash", std::to_string(converted.hash)},
                 {"hash_revision", std::to_string(converted.stored_revision)}});
    }
    RETURN_IF_ERROR(directory.lock_out_etcd());
    ASSIGN_OR_RETURN(waiting, move::lock_waiting(directory));
  }
  ASSIGN_OR_RETURN(BootstrapFile file, read_bootstrap_of_move(directory));
  if (!directory.files().has_file(directory.identity_file())) {
    RETURN_IF_ERROR(check_not_forced(config, file.members.size()));
    ASSIGN_OR_RETURN(const Config of_etcd, bootstrap_config(config, file));
    const raft::ClusterConfig cluster = make_cluster_config(of_etcd);
    raft::Bootstrap bootstrap(cluster, log, progress.waiting, file.imported);
    RETURN_IF_ERROR(bootstrap.run(stop));
    ASSIGN_OR_RETURN(file, read_bootstrap_of_move(directory));
  }
  ASSIGN_OR_RETURN(const Identity identity, directory.identity());
  const raft::Bootstrappers& bootstrappers = file.state.bootstrappers;
  const bool is_newest =
      file.imported && identity.member == file.state.self.member.value() &&
      std::ranges::find_first_of(bootstrappers, file.imported->newer) == bootstrappers.end();
  RETURN_IF_ERROR(is_newest ? adopt_state(files, file.imported->converted) : remove_converted(files));
  RETURN_IF_ERROR(MemberFiles(directory).write(kKeepsHistoryFile, ""));
  log_event(log, raft::LogLevel::kInfo, "moved-from-etcd",
            {{"msg", is_newest ? "the cluster starts from the data of this member"
                               : "the data comes from another member"},
             {"way_back", files.record()}});
  return raft::rename_durably(directory.move_file(), files.record());
}

}  // namespace kv::member
