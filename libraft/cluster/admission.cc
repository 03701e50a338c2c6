#include "libraft/cluster/admission.h"

#include <algorithm>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/base/format.h"
#include "libraft/base/url_spelling.h"
#include "libraft/core/describe.h"
#include "libraft/membership/reconfiguration.h"

namespace raft {
namespace {

bool has_only_local_urls(const MemberInfo& member) {
  return std::ranges::all_of(member.peer_urls, [](const std::string& text) {
    const auto url = parse_url(text);
    return url && is_local_url(*url);
  });
}

std::string key_in(const std::map<NodeId, std::string>& keys, NodeId id) {
  const auto found = keys.find(id);
  return found == keys.end() ? "" : found->second;
}

}  // namespace

Admission::Admission(AdmissionRules rules, AdmissionFacts facts)
    : rules_(std::move(rules)), facts_(std::move(facts)) {
  RAFT_CHECK(rules_.trusts_network || rules_.replace_command);
}

/// Requires the lock. Former members stay in the map until it is full. Current ones are never dropped,
/// because the map may have the only record of a member's first key.
template <class Value>
void Admission::set_within_limit(std::map<NodeId, Value>& map, NodeId id, Value value) const {
  if (map.size() >= kMembersMax && !map.contains(id)) {
    const std::vector<MemberInfo> members = facts_.members();
    const Membership configuration = facts_.configuration();
    std::erase_if(map, [&](const auto& entry) {
      return find_member(members, entry.first) == nullptr && !configuration.has(entry.first);
    });
    if (map.size() >= kMembersMax) return;
  }
  map[id] = std::move(value);
}

bool Admission::would_check() const {
  if (rules_.trusts_network) return false;
  return !rules_.listens_locally || !std::ranges::all_of(facts_.members(), has_only_local_urls);
}

bool Admission::is_closed() const {
  return (rules_.needs_certificate || facts_.needs_login()) && would_check();
}

bool Admission::checks_handshakes() const {
  if (facts_.stores_keys()) return is_closed();
  return was_told_closed_ && would_check() && facts_.members().empty();
}

std::optional<Refusal> Admission::check_peer(const PeerProof& peer, Time now) {
  const bool is_checked = !peer.has_certificate && checks_handshakes();
  const std::vector<MemberInfo> members = is_checked ? facts_.members() : std::vector<MemberInfo>();
  const std::lock_guard lock(mutex_);
  std::optional<Refusal> refusal = is_checked ? judge(peer, members) : std::nullopt;
  if (refusal && refusal->code == RefusalCode::kUnknownKey && peer.is_at_address)
    set_within_limit(refused_at_, peer.member, now);
  if (refusal || !peer.is_at_address) return refusal;
  // Also while nothing is checked, so that the existing connections pass when that begins.
  if (!peer.key.empty()) set_within_limit(answered_, peer.member, peer.key);
  refused_at_.erase(peer.member);
  return std::nullopt;
}

/// Requires the lock.
std::optional<Refusal> Admission::judge(const PeerProof& peer, const std::vector<MemberInfo>& members) {
  const MemberInfo* const row = find_member(members, peer.member);
  const bool is_learned = learned_.contains(peer.member) && !is_in(facts_.removed_members(), peer.member);
  // A removed member has no row, but its vote may be needed until the configuration has changed.
  const bool is_leaving = row == nullptr && facts_.configuration().has(peer.member);
  if (row == nullptr && !is_learned && !is_leaving) {
    return Refusal{
        RefusalCode::kUnknownMember,
        formatted(
            "member {} is missing from the member list of its peer. If that peer was down while the member "
            "was added, start a member that knows both, or start the peer once with {}. If the peer runs on "
            "an old copy of its data, move that away",
            describe(peer.member), rules_.trust_option)};
  }
  const std::string answered = key_in(answered_, peer.member);
  // A member that has run keeps its first key, also while the table lacks it.
  const bool keeps_first_key = is_leaving || (row != nullptr && !row->name.empty());
  std::string stored = row != nullptr ? row->key : "";
  if (stored.empty() && keeps_first_key) stored = answered;
  const std::string learned = is_learned ? key_in(learned_, peer.member) : "";
  const bool has_no_key = stored.empty() && learned.empty();
  if (!peer.key.empty()) {
    if (peer.key == stored || peer.key == learned) return std::nullopt;
    if (has_no_key && (peer.is_at_address || peer.key == answered)) return std::nullopt;
    if (has_no_key) {
      return Refusal{RefusalCode::kAddress,
                     formatted("member {} has not answered at its peer URLs yet", describe(peer.member))};
    }
  }
  std::string reason = formatted("the server that runs as member {} does not have the key of that member",
                                 describe(peer.member));
  if (row != nullptr) {
    reason += formatted(
        "; to admit it, start the others once with {}, or restart it with an empty data directory and run: "
        "{}",
        rules_.trust_option, rules_.replace_command(*row));
  }
  return Refusal{RefusalCode::kUnknownKey, std::move(reason)};
}

/// A member that has neither a name nor a key has never run, so the server at its address is that member.
/// Anybody can send the request, so the nonce in it must be the one that answers there.
std::string Admission::check_replacement(const MemberInfo& lost, const PeerProof& server, std::uint64_t nonce,
                                         Time now) {
  const bool has_its_key = !lost.key.empty() && server.key == lost.key;
  if (has_its_key || server.has_certificate || !is_closed()) return "";
  const std::lock_guard lock(mutex_);
  if (lost.key.empty() && lost.name.empty()) {
    if (const auto found = nonces_.find(lost.id); found != nonces_.end() && found->second == nonce) return "";
    if (to_ask_.size() < kMembersMax) to_ask_.insert(lost.id);
    return "the leader has yet to reach this server at the peer URLs of that member";
  }
  set_within_limit(refused_at_, lost.id, now);
  return formatted(
      "clients need a login or a certificate, and this server does not have the key of that member; to admit "
      "it, run: {}",
      rules_.replace_command(lost));
}

std::set<NodeId> Admission::take_members_to_ask() {
  const std::lock_guard lock(mutex_);
  return std::exchange(to_ask_, {});
}

void Admission::found_at_address(NodeId member, std::uint64_t nonce) {
  const std::lock_guard lock(mutex_);
  set_within_limit(nonces_, member, nonce);
}

void Admission::remember(const std::vector<MemberInfo>& members) {
  const std::lock_guard lock(mutex_);
  for (const MemberInfo& member : members) {
    if (member.key.empty()) continue;
    set_within_limit(answered_, member.id, member.key);
    if (key_in(learned_, member.id) == member.key) learned_.erase(member.id);
  }
}

bool Admission::learn(const PeerProof& sender, const std::string& url, const std::vector<MemberInfo>& listed,
                      bool says_closed) {
  const std::vector<MemberInfo> members = facts_.members();
  const std::vector<NodeId> removed = facts_.removed_members();
  const bool is_checked = checks_handshakes();
  const std::lock_guard lock(mutex_);
  const auto is_sender = [&](const MemberInfo& one) {
    if (!one.key.empty()) return one.key == sender.key;
    return key_in(learned_, one.id).empty() && share_url(one.peer_urls, {url});
  };
  const auto is_learned_sender = [&](const auto& one) {
    return one.second == sender.key && !is_in(removed, one.first);
  };
  const bool is_member =
      sender.has_certificate || (!sender.key.empty() && (std::ranges::any_of(members, is_sender) ||
                                                         std::ranges::any_of(learned_, is_learned_sender)));
  const bool is_first = members.empty() && says_closed && !was_told_closed_.exchange(true);
  if (!is_member && !is_first) {
    for (const MemberInfo& member : listed) {
      if (is_checked && !was_member(member.id)) unknown_ = member.id;
    }
    return !is_checked;
  }
  for (const MemberInfo& member : listed) {
    const MemberInfo* const row = find_member(members, member.id);
    // The sender may be behind, so a missing key must not replace one that is known.
    if (member.key.empty() && (row != nullptr || learned_.contains(member.id))) continue;
    if (row == nullptr || row->key != member.key) set_within_limit(learned_, member.id, member.key);
  }
  return true;
}

bool Admission::was_member(NodeId id) const {
  return std::ranges::contains(facts_.members(), id, &MemberInfo::id) || is_in(facts_.removed_members(), id);
}

void Admission::note_claim(NodeId id) {
  const std::lock_guard lock(mutex_);
  if (!was_member(id)) unknown_ = id;
}

std::optional<NodeId> Admission::unknown_member() const {
  const std::lock_guard lock(mutex_);
  return unknown_ && !was_member(*unknown_) ? unknown_ : std::nullopt;
}

std::vector<NodeId> Admission::waiting(Time now) const {
  const std::lock_guard lock(mutex_);
  std::vector<NodeId> ids;
  for (const auto& [id, time] : refused_at_) {
    if (now - time < kWaitingTime) ids.push_back(id);
  }
  return ids;
}

}  // namespace raft
