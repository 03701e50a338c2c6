// Reads the files of a member of etcd.
#include <algorithm>
#include <boost/json.hpp>
#include <charconv>
#include <filesystem>
#include <set>

#include "libkv/etcd/database_reader.h"
#include "libkv/etcd/format.h"
#include "libkv/move/move.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/units.h"
#include "libraft/directory/file_system.h"
#include "libraft/disk/crc32c.h"

namespace kv::move {
namespace {

using etcd::field_of;
using raft::ErrorCode;
using raft::fail;

/// The type of a raftpb.ConfChange. Adding a learner as a voter promotes it.
enum ChangeType : std::uint8_t { kAddVoter = 0, kRemove = 1, kUpdate = 2, kAddLearner = 3 };

/// The newest file *.snap: the place in the log from which etcd starts, and the members there.
struct RaftSnapshot {
  raft::EntryId last;
  std::set<std::uint64_t> voters;
  std::set<std::uint64_t> learners;
};

raft::Result<RaftSnapshot> read_raft_snapshot(const std::string& states) {
  std::string newest;  // the names consist of the term and the index
  ASSIGN_OR_RETURN(const raft::Paths paths, raft::list_directory(states));
  for (const auto& path : paths) {
    if (path.extension() == ".snap") newest = std::max(newest, path.string());
  }
  if (newest.empty()) return RaftSnapshot();
  ASSIGN_OR_RETURN(const auto file, bbolt::open_file(newest));
  ASSIGN_OR_RETURN(const std::string bytes,
                   file->read(0, std::min(file->size(), bbolt::kLoadedPageBytesMax)));
  const std::string_view data = field_of(bytes, 2).bytes;
  if (data.empty() || raft::crc32c(data) != field_of(bytes, 1).value)
    return fail(ErrorCode::kCorruption, newest, "is damaged");
  const std::string_view metadata = field_of(data, 2).bytes;
  RaftSnapshot snapshot{
      .last = {raft::Index(field_of(metadata, 2).value), raft::Term(field_of(metadata, 3).value)}};
  raft::ByteReader configuration(field_of(metadata, 1).bytes);
  while (const auto field = etcd::next_field(configuration)) {
    if (field->number == 1) snapshot.voters.insert(field->value);
    if (field->number == 2) snapshot.learners.insert(field->value);
  }
  return snapshot;
}

/// Follows the members through the log. The bucket `members` alone is not reliable: up to version 3.5, etcd
/// leaves those of the old cluster in it when it restores a snapshot.
class Membership {
 public:
  explicit Membership(const RaftSnapshot& snapshot)
      : voters_(snapshot.voters), learners_(snapshot.learners) {}

  /// Adds a row of the bucket `members`, or with an empty `json` of `members_removed`. `counts`: neither a
  /// snapshot nor the log says who the members are.
  void add(std::string_view key, std::string_view json, bool counts) {
    std::uint64_t id = 0;
    std::from_chars(key.data(), key.data() + key.size(), id, 16);
    accepted_.insert(id);
    if (json.empty()) return;
    const boost::json::object member = parse_member(json);
    known_[id] = peer_of(member);
    if (counts) (is_set(member, "isLearner") ? learners_ : voters_).insert(id);
  }
  /// Applies a raftpb.ConfChange, unless etcd rejects it. `is_new`: the members do not include it yet.
  /// `is_stored`: the buckets include it.
  void change(std::string_view change, bool is_new, bool is_stored) {
    const std::uint64_t type = field_of(change, 2).value;
    const std::uint64_t id = field_of(change, 3).value;
    const boost::json::object member = parse_member(field_of(change, 4).bytes);
    const EtcdPeer peer = peer_of(member);
    if (type == kRemove && is_new) voters_.erase(id), learners_.erase(id);
    if (type == kRemove || is_url_of_another(id, peer)) return;
    auto& [name, urls] = known_[id];
    if (name.empty()) name = peer.name;
    if (urls.empty()) urls = peer.urls;
    if (!is_new) return;
    const bool exists = voters_.contains(id) || learners_.contains(id);
    if (type == kAddVoter && is_set(member, "isPromote")) {
      if (learners_.erase(id) != 0) voters_.insert(id);
    } else if (!peer.urls.empty() && exists == (type == kUpdate)) {
      urls = peer.urls;
      if (type == kAddVoter) voters_.insert(id);
      // How many learners there may be is a setting of etcd.
      if (type == kAddLearner && (learners_.empty() || !is_stored || accepted_.contains(id)))
        learners_.insert(id);
    }
  }
  /// Whether the buckets have this member, as a present or a removed one.
  [[nodiscard]] bool is_stored(std::uint64_t id) const { return accepted_.contains(id); }
  [[nodiscard]] std::map<std::uint64_t, EtcdPeer> voters() {
    std::map<std::uint64_t, EtcdPeer> voters;
    for (const std::uint64_t id : voters_) voters[id] = known_[id];
    return voters;
  }

 private:
  bool is_url_of_another(std::uint64_t id, const EtcdPeer& peer) {
    const auto has_url = [&](std::uint64_t other) {
      const std::vector<std::string>& used = known_[other].urls;
      return other != id && std::ranges::find_first_of(used, peer.urls) != used.end();
    };
    return std::ranges::any_of(voters_, has_url) || std::ranges::any_of(learners_, has_url);
  }
  static bool is_set(const boost::json::object& member, std::string_view name) {
    const auto* const value = member.if_contains(name);
    return value != nullptr && *value == true;
  }
  static boost::json::object parse_member(std::string_view json) {
    boost::system::error_code ignored;
    const boost::json::value value = boost::json::parse(json, ignored);
    return value.is_object() ? value.get_object() : boost::json::object();
  }
  static EtcdPeer peer_of(const boost::json::object& member) {
    EtcdPeer peer;
    if (const auto* const name = member.if_contains("name"); name != nullptr && name->is_string())
      peer.name = name->get_string();
    const auto* const urls = member.if_contains("peerURLs");
    if (urls == nullptr || !urls->is_array()) return peer;
    for (const boost::json::value& url : urls->get_array()) {
      if (url.is_string()) peer.urls.emplace_back(url.get_string());
    }
    return peer;
  }

  std::map<std::uint64_t, EtcdPeer> known_;
  std::set<std::uint64_t> voters_;
  std::set<std::uint64_t> learners_;
  std::set<std::uint64_t> accepted_;  // members that etcd has or had
};

/// A follower that was stopped while it installed a snapshot of the leader has not renamed its file yet.
raft::Result<std::string> newest_database(const std::string& states, std::uint64_t snapshot) {
  ASSIGN_OR_RETURN(const bbolt::Database database, open_database(states + "/db", bbolt::Access::kBusy));
  ASSIGN_OR_RETURN(const EtcdPosition position, read_etcd_position(database));
  if (position.index >= snapshot) return states + "/db";
  const std::string name = "/" + raft::format_hex(snapshot, 16) + ".snap.db";
  std::error_code ignored;
  if (std::filesystem::exists(states + name, ignored)) return states + name;
  return fail(ErrorCode::kCorruption, states + "/db",
              "is older than entry " + std::to_string(snapshot) + ", from which etcd starts");
}

}  // namespace

raft::Result<EtcdMember> read_etcd_member(const std::string& states, const std::string& log) {
  ASSIGN_OR_RETURN(const RaftSnapshot snapshot, read_raft_snapshot(states));
  EtcdMember member;
  ASSIGN_OR_RETURN(member.path, newest_database(states, snapshot.last.index.value()));
  ASSIGN_OR_RETURN(const bbolt::Database database, open_database(member.path, bbolt::Access::kBusy));
  ASSIGN_OR_RETURN(const EtcdPosition position, read_etcd_position(database));
  // These rows are read before the log, which takes so long that a running etcd reuses their pages.
  std::vector<std::pair<std::string, std::string>> rows;
  for (const std::string_view bucket : {etcd::kMembersBucket, etcd::kRemovedMembersBucket}) {
    RETURN_IF_ERROR(for_each(database, bucket, [&](std::string_view key, std::string_view value) {
      rows.emplace_back(key, bucket == etcd::kMembersBucket ? value : "");
      return raft::Result<void>();
    }));
  }
  // The last entry of the database is read too, because etcd 3.4 stores its term only in the log. A restored
  // member has the URLs only in its first entries, which precede the snapshot.
  const std::uint64_t before = std::max<std::uint64_t>(position.index, 1) - 1;
  ASSIGN_OR_RETURN(EtcdLog found, read_etcd_log(log, before, 0));
  const bool only_in_bucket =
      snapshot.voters.empty() && (found.entries.empty() || found.entries.front().index != 1);
  Membership membership(snapshot);
  for (const auto& [key, json] : rows) membership.add(key, json, only_in_bucket);
  member.cluster = found.cluster;
  member.id = found.member;
  member.last = {raft::Index(position.index), std::max(raft::Term(position.term), snapshot.last.term)};
  bool reaches_database = position.index == snapshot.last.index.value();
  for (EtcdEntry& entry : found.entries) {
    const bool is_new = entry.index > snapshot.last.index.value();
    if (is_new && entry.term < snapshot.last.term.value()) continue;  // replaced by a snapshot of the leader
    const bool is_stored = entry.index <= position.index;
    // Without a snapshot, only the first member of the cluster ties the log to the database.
    if (entry.index == 1 && entry.changes_members && is_stored && snapshot.voters.empty() &&
        !membership.is_stored(field_of(entry.data, 3).value)) {
      return fail(ErrorCode::kMismatch, log,
                  "is the log of another cluster than " + member.path + "; check --wal-dir");
    }
    if (entry.changes_members)
      membership.change(entry.data, is_new && !(only_in_bucket && is_stored), is_stored);
    if (entry.index < position.index || !is_new) continue;
    if (entry.index > member.last.index.value() + 1)
      return fail(ErrorCode::kCorruption, log,
                  "lacks entry " + std::to_string(member.last.index.value() + 1));
    reaches_database = true;
    member.last = {raft::Index(entry.index), raft::Term(entry.term)};
    if (entry.index > position.index && !entry.changes_members)
      member.requests.push_back(std::move(entry.data));
  }
  if (!reaches_database) {
    return fail(ErrorCode::kCorruption, log,
                "ends before entry " + std::to_string(position.index) +
                    ", which the database contains; check --wal-dir");
  }
  member.voters = membership.voters();
  for (const auto& [id, peer] : member.voters) {
    if (peer.urls.empty())
      return fail(ErrorCode::kCorruption, member.path, "lacks the peer URLs of a member");
  }
  return member;
}

raft::Result<bbolt::Database> lock_restored_member(const DataDirectory& directory) {
  const auto mismatch = [&](const std::string& which) {
    return fail(ErrorCode::kMismatch, directory.root(), "contains data of etcd " + which);
  };
  const MoveFiles files(directory);
  if (directory.files().has_file(files.record())) return mismatch("that kvd move --back has put back");
  auto database = bbolt::open_database(files.etcd_states + "/db");
  if (!database && database.error().code == ErrorCode::kUnavailable) return mismatch("that is in use");
  if (!database) return database;
  // No leader has term 1, and each appends an entry before it serves. A bootstrap writes entries of that term
  // too, but no snapshot.
  ASSIGN_OR_RETURN(const RaftSnapshot snapshot, read_raft_snapshot(files.etcd_states));
  if (snapshot.last.term != raft::Term(1)) return mismatch("that was not just restored");
  ASSIGN_OR_RETURN(const EtcdMember member, read_etcd_member(files.etcd_states, files.etcd_log));
  if (member.last != snapshot.last) return mismatch("that was not just restored");
  // The files cannot show whether the others have started, nor whether they have the same snapshot.
  if (member.voters.size() != 1) return mismatch("that was restored for one of several members");
  return database;
}

}  // namespace kv::move
