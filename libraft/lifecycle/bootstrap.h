// The first start of an initial member. It bootstraps the cluster together with the others
// (bootstrap_protocol.h). If they have done so without it, because its data is lost or it is late, it asks
// the cluster to replace it, and joins with another ID. So does a member that was added to the cluster and
// has lost its data.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libraft/base/log_event.h"
#include "libraft/base/result.h"
#include "libraft/cluster/config.h"
#include "libraft/cluster/member_list.h"
#include "libraft/cluster/peer_poll.h"
#include "libraft/export.h"
#include "libraft/lifecycle/bootstrap_file.h"
#include "libraft/lifecycle/bootstrap_messages.h"
#include "libraft/lifecycle/bootstrap_protocol.h"
#include "libraft/net/asio_transport.h"

namespace raft {

/// Whether no other machine can reach any of these URLs.
RAFT_EXPORT bool are_on_loopback(const std::vector<Url>& urls);

/// Says that members of `cluster` look for a peer at the address of a member that is alone, and what to do.
std::string describe_former_cluster(const ClusterConfig& config, std::uint64_t cluster);

/// The peer URLs of the members of other clusters that have called this one. Thread-safe.
class RAFT_EXPORT Callers {
 public:
  /// Anybody can call, so there are no more than this.
  static constexpr std::size_t kUrlsMax = 64;

  void add(std::uint64_t cluster, const std::vector<Url>& urls);
  [[nodiscard]] std::vector<std::string> of(std::uint64_t cluster) const;

 private:
  mutable std::mutex mutex_;  // guards urls_
  std::set<std::pair<std::uint64_t, std::string>> urls_;
};

/// As long as this object exists, it listens on the peer port and answers the other members.
class RAFT_EXPORT Bootstrap {
 public:
  /// `waiting` is called with a description of what this member waits for. `config` must exist longer than
  /// this object. With `imported`, only members that have data of the same cluster bootstrap the cluster.
  Bootstrap(const ClusterConfig& config, LogSink log, WaitingSink waiting,
            std::optional<ImportedLog> imported = {});
  /// Opens the peer port and the data directory, unless that was done already.
  Result<void> open();
  /// Calls open(), waits for the other members as long as necessary, and returns the member that the data
  /// directory belongs to from now on. Returns nothing if the cluster lists this member as one that was added
  /// and has never run, so that it has to join (join.h). Errors: kUnavailable (the port is in use), kMismatch
  /// (the data directory is not empty), kInvalidArgument (certificates), kCancelled (`stop`), and those of
  /// the disk.
  Result<std::optional<MemberList>> run(const std::stop_token& stop);
  /// If run() has failed because this member lists only itself, but is called by the members of a cluster:
  /// their peer URLs.
  [[nodiscard]] std::vector<std::string> former_peers() const {
    return is_alone() ? callers_.of(former_cluster_) : std::vector<std::string>();
  }
  /// After run(): returns the cluster whose members have called this one, which lists only itself, or 0.
  /// Waits until those on this machine have had time to call.
  [[nodiscard]] std::uint64_t await_former_cluster() const;

 private:
  using Clock = std::chrono::steady_clock;

  /// Another member that is asked regularly.
  struct Peer {
    std::string key;  // in the poll
    std::string name;
    std::vector<std::string> urls;  // sorted
    std::optional<NodeId> member;   // its ID, if it is an initial member
    Clock::time_point asked_at;
    bool was_asked = false;       // it has responded, or failed to do so
    BootstrapReport report = {};  // its last response
    std::string problem;          // why it has not responded as expected
    std::string replacement;      // what it said about the replacement of this member
  };

  [[nodiscard]] bool may_bootstrap() const {
    return !config_.joins && config_.objection_to_bootstrap.empty();
  }
  void add_peer(const std::string& name, const std::vector<std::string>& urls, std::optional<NodeId> member);
  [[nodiscard]] bool is_alone() const { return initial_.members.size() == 1 && !config_.joins && !imported_; }
  void await_former_peers() const;
  Result<bool> advance();
  void ask_changed_peers();
  Peer& peer_with_key(const std::string& key);
  std::string request_for(const std::string& key);
  void on_response(Peer& peer, const Result<std::string>& bytes);
  std::string on_cluster(const BootstrapReport& report, const std::string& member_list);
  [[nodiscard]] std::string find_difference(const BootstrapResponse& response) const;
  void compare_imported_logs(const BootstrapResponse& response);
  Result<void> store();
  void publish_state();
  void publish(const BootstrapResponse& response);
  std::string respond(std::string_view request);
  [[nodiscard]] std::string waits_for() const;

  const ClusterConfig& config_;
  const LogSink log_;
  const WaitingSink waiting_;
  const MemberList initial_;
  const std::optional<ImportedLog> imported_;
  const std::string token_;  // which all bootstrappers have
  const Clock::time_point started_ = config_.now();
  Clock::time_point listens_since_;
  BootstrapFile file_;
  std::optional<BootstrapProtocol> protocol_;
  std::list<Peer> peers_;  // on_response() adds others while it refers to one
  /// The cluster that exists without this member, its bootstrappers as far as they are known, and the member
  /// in it that has the peer URLs of this one.
  std::optional<std::uint64_t> cluster_;
  Bootstrappers bootstrappers_;
  std::optional<NodeId> replaces_;
  std::optional<MemberKey> key_;      // from before the data was set aside
  bool has_key_of_lost_ = false;      // the cluster knows it as that of replaces_
  std::optional<MemberList> joined_;  // the replacement is complete
  bool was_added_ = false;            // the cluster lists this member without a name

  std::atomic<std::uint64_t> former_cluster_ = 0;  // whose members have connected
  Callers callers_;

  std::mutex mutex_;  // guards the following members
  BootstrapResponse response_;
  std::map<NodeId, BootstrapRequest>
      requests_;  // of initial members, since the last call of ask_changed_peers()

  PeerPoll poll_{config_, [this](const std::string& key) { return request_for(key); }};
  std::unique_ptr<PeerTransport> transport_;  // last, because its thread uses the other members
};

}  // namespace raft
