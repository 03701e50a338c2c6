#include "libraft/cluster/peer_url_announcer.h"

#include <algorithm>
#include <utility>

#include "libraft/base/bytes.h"
#include "libraft/base/url.h"
#include "libraft/base/url_spelling.h"
#include "libraft/core/describe.h"
#include "libraft/core/membership.h"
#include "libraft/membership/reconfiguration.h"

namespace raft {
namespace {

constexpr std::chrono::milliseconds kPeerUrlsInterval{1000};

using Urls = std::vector<std::string>;

/// Returns another member that already uses one of these URLs, or null.
const MemberInfo* find_owner(const std::vector<MemberInfo>& members, NodeId self, const Urls& urls) {
  const auto holds = [&](const MemberInfo& member) {
    return member.id != self && share_url(member.peer_urls, urls);
  };
  const auto found = std::ranges::find_if(members, holds);
  return found == members.end() ? nullptr : &*found;
}

/// Whether the text can be a URL. Received URLs are written to the log and must not contain line breaks.
bool is_url(std::string_view text) {
  const auto visible = [](unsigned char c) { return c > 0x20 && c != 0x7f; };
  return !text.empty() && text.size() <= kReportedUrlBytesMax && std::ranges::all_of(text, visible);
}

}  // namespace

std::string encode_peer_urls(const std::vector<std::string>& urls) {
  std::string bytes;
  ByteWriter writer(bytes);
  const std::size_t count = std::min(urls.size(), kReportedUrlsMax);
  writer.varint(count);
  for (std::size_t i = 0; i < count; ++i) writer.bytes(urls[i]);
  return bytes;
}

std::optional<std::vector<std::string>> decode_peer_urls(std::string_view bytes) {
  ByteReader reader(bytes);
  const std::uint64_t count = reader.varint();
  if (count == 0 || count > kReportedUrlsMax) return std::nullopt;
  std::vector<std::string> urls;
  for (std::uint64_t i = 0; i < count; ++i) {
    const std::string_view url = reader.bytes();
    if (!is_url(url)) return std::nullopt;
    urls.emplace_back(url);
  }
  if (!reader.done()) return std::nullopt;
  return urls;
}

/// The transport must not be called while it delivers a message, so the URLs are used at the next tick.
void PeerUrlAnnouncer::on_urls(NodeId from, std::vector<std::string> urls) {
  const std::lock_guard lock(mutex_);
  if (new_urls_.size() < kMembersMax) new_urls_[from] = std::move(urls);
}

void PeerUrlAnnouncer::on_tick(Clock::time_point now) {
  if (now - sent_at_ < kPeerUrlsInterval) return;
  sent_at_ = now;
  std::unique_lock lock(mutex_);
  const auto received = std::exchange(new_urls_, {});
  lock.unlock();
  for (const auto& [member, urls] : received) {
    // After a swap of addresses, this member reaches the other one at the URL that it is about to replace.
    if (is_update_due_ || !context_.connected(member)) callbacks_.urls_reported(member, urls);
    const std::lock_guard relock(mutex_);
    if (reported_urls_.size() >= kMembersMax) reported_urls_.clear();
    reported_urls_[member] = urls;
  }
  send_urls();
  if ((is_update_due_ || is_displaced()) && context_.has_leader() && !is_updating_.exchange(true)) announce();
}

/// Reports the configured URLs until the member table was updated. After that it reports those in the table
/// first, because an administrator may have changed them. They may be wrong, so the configured ones follow.
void PeerUrlAnnouncer::send_urls() {
  const std::vector<MemberInfo> members = callbacks_.peers();
  const MemberInfo* const self = find_member(members, context_.self());
  Urls urls = is_update_due_ || self == nullptr ? Urls() : self->peer_urls;
  for (const std::string& url : own_.urls) {
    if (std::ranges::count(urls, url) == 0) urls.push_back(url);
  }
  if (urls.empty()) return;
  for (const MemberInfo& member : members) {
    if (member.id != context_.self()) context_.send_urls(member.id, urls);
  }
}

/// After a linearizable read, the local member table contains all earlier changes.
void PeerUrlAnnouncer::announce() {
  context_.read([this](bool succeeded) {
    if (succeeded) propose_unless_changed();
    is_updating_ = false;
  });
}

void PeerUrlAnnouncer::propose_unless_changed() {
  const std::vector<MemberInfo> members = context_.members();
  const MemberInfo* const self = find_member(members, context_.self());
  if (self == nullptr) return;
  const Urls known = sorted(self->peer_urls);
  if (same_urls(known, own_.urls)) return finish_update();
  if (!self->has_announced_urls && std::ranges::none_of(own_.replaces, std::bind_front(same_urls, known))) {
    context_.report(LogLevel::kWarning, "peer-urls-ignored",
                    {{"urls", comma_list(own_.urls)},
                     {"current", comma_list(known)},
                     {"reason", "the cluster has newer peer URLs for this member"}});
    return finish_update();
  }
  const MemberInfo* const owner = find_owner(members, self->id, own_.urls);
  if (owner != nullptr && !has_moved_away(owner->id)) {
    if (has_warned_.exchange(true)) return;
    return context_.report(LogLevel::kWarning, "peer-urls-in-use",
                           {{"urls", comma_list(own_.urls)},
                            {"member", describe(owner->id)},
                            {"action", "announcing them once that member has other URLs"}});
  }
  // The next tick checks whether the member table has changed.
  context_.report(LogLevel::kInfo, "peer-urls-announced",
                  {{"urls", comma_list(own_.urls)}, {"replaces", comma_list(known)}});
  context_.propose({.kind = MemberChange::Kind::kUpdate, .member = {.id = self->id, .peer_urls = own_.urls}},
                   [] {});
}

/// Whether a copy of this member has run elsewhere, and has announced its URLs.
bool PeerUrlAnnouncer::is_displaced() const {
  return !own_.urls.empty() && std::ranges::any_of(context_.members(), [this](const MemberInfo& member) {
    return member.id == context_.self() && member.has_announced_urls &&
           !same_urls(member.peer_urls, own_.urls);
  });
}

/// Members that have swapped their addresses would otherwise wait for each other.
bool PeerUrlAnnouncer::has_moved_away(NodeId member) const {
  if (!callbacks_.may_share_urls || !callbacks_.may_share_urls()) return false;
  const std::lock_guard lock(mutex_);
  const auto reported = reported_urls_.find(member);
  return reported != reported_urls_.end() && !share_url(reported->second, own_.urls);
}

void PeerUrlAnnouncer::finish_update() {
  if (is_update_due_.exchange(false) && callbacks_.updated) callbacks_.updated();
}

}  // namespace raft
