// Announces the peer URLs of this member to the cluster when they have changed.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/cluster/context.h"
#include "libraft/export.h"

namespace raft {

inline constexpr std::size_t kReportedUrlsMax = 16;
inline constexpr std::size_t kReportedUrlBytesMax = 512;

/// Includes only the first kReportedUrlsMax URLs.
RAFT_EXPORT std::string encode_peer_urls(const std::vector<std::string>& urls);
/// Returns nothing if `bytes` is malformed.
RAFT_EXPORT std::optional<std::vector<std::string>> decode_peer_urls(std::string_view bytes);

/// The functions of the member that this class uses, besides ClusterContext.
struct PeerUrlAnnouncerCallbacks {
  /// Another member listens at `urls`, and perhaps not at the URLs in the member table.
  std::function<void(NodeId member, const std::vector<std::string>& urls)> urls_reported;
  /// The member table contains this member's new URLs, or others that an administrator has set.
  /// OwnPeerUrls::replaces can be cleared. May be null.
  std::function<void()> updated;
  /// Returns the members, and those that are being removed as far as their URLs are known.
  std::function<std::vector<MemberInfo>()> peers;
  /// Returns whether the member table accepts announced URLs that another member still has. May be null.
  std::function<bool()> may_share_urls = {};
};

/// When the configured peer URLs of this member have changed, updates them in the member table, through the
/// log. This requires a leader, but a member at a new address cannot be reached by the others, and so does
/// not learn of the leader. Therefore every member also sends its URLs to all others once a second. They use
/// them while they have no connection to the sender, or have not yet announced a move of their own. Members
/// that are being removed take part: their votes may still be needed, but the state of an older version has
/// lost their URLs.
/// Thread-safe.
class RAFT_EXPORT PeerUrlAnnouncer {
 public:
  using Clock = std::chrono::steady_clock;

  PeerUrlAnnouncer(OwnPeerUrls own, ClusterContext& context, PeerUrlAnnouncerCallbacks callbacks)
      : own_(std::move(own)),
        context_(context),
        callbacks_(std::move(callbacks)),
        is_update_due_(!own_.replaces.empty()) {}

  void on_urls(NodeId from, std::vector<std::string> urls);
  void on_tick(Clock::time_point now);

 private:
  void send_urls();
  void announce();
  void propose_unless_changed();
  [[nodiscard]] bool is_displaced() const;
  [[nodiscard]] bool has_moved_away(NodeId member) const;
  void finish_update();

  const OwnPeerUrls own_;
  ClusterContext& context_;
  const PeerUrlAnnouncerCallbacks callbacks_;
  Clock::time_point sent_at_;              // only for on_tick()
  std::atomic<bool> is_update_due_;        // the member table must still be updated
  std::atomic<bool> is_updating_ = false;  // an update is in progress
  std::atomic<bool> has_warned_ = false;
  mutable std::mutex mutex_;                                  // guards the following members
  std::map<NodeId, std::vector<std::string>> reported_urls_;  // by the others, up to the last tick
  std::map<NodeId, std::vector<std::string>> new_urls_;       // those since the last tick
};

}  // namespace raft
