#include "tests/sim/cluster/network.h"

#include <algorithm>
#include <utility>

#include "libraft/net/codec.h"

namespace sim {
namespace {

constexpr std::uint64_t kNetworkRandomStream = 1;
constexpr std::uint64_t kStaleReplyRandomStream = 6;
constexpr std::size_t kSamplesMax = 64;
constexpr std::size_t kAcknowledgementsMax = 128;
constexpr Micros kReplayDelayMax = 20 * kSecond;
constexpr Micros kStallTimeout = 10 * kSecond;

}  // namespace

/// Removes forwarded proposals. They are not idempotent, and the real transport uses TCP and delivers each of
/// them at most once. All other messages may arrive twice, and Raft must handle that.
Network::Packet Network::without_proposals(Packet packet) {
  std::erase_if(packet.messages, [](const raft::Message& message) {
    return std::holds_alternative<raft::ForwardProposals>(message);
  });
  return packet;
}

Network::Network(const NetworkOptions& options, std::uint64_t seed, EventQueue& queue, Coverage& coverage,
                 Deliver deliver)
    : options_(options),
      random_(seed, kNetworkRandomStream),
      queue_(queue),
      coverage_(coverage),
      deliver_(std::move(deliver)),
      stale_reply_random_(seed, kStaleReplyRandomStream) {}

void Network::cut_both(raft::NodeId a, raft::NodeId b) {
  cut(a, b);
  cut(b, a);
}

void Network::heal(raft::NodeId a, raft::NodeId b) {
  cut_.erase({a, b});
  cut_.erase({b, a});
}

void Network::heal_all() {
  cut_.clear();
  packet_bytes_.clear();
  for (auto& [link, connections] : connections_) {
    for (auto& [kind, connection] : connections) connection.stalled_at.reset();
  }
}

bool Network::stalls(Connection& connection, const Packet& packet) {
  if (connection.stalled_at && queue_.now() - *connection.stalled_at < kStallTimeout) return true;
  connection.stalled_at.reset();
  for (const auto& [id, bytes] : packet_bytes_) {
    const auto is_large = [bytes](const raft::Message& one) { return raft::encoded_size(one) > bytes; };
    if ((id == packet.link.first || id == packet.link.second) &&
        std::ranges::any_of(packet.messages, is_large))
      connection.stalled_at = queue_.now();
  }
  if (connection.stalled_at) coverage_.hit(CoverageEvent::kConnectionStalled);
  return connection.stalled_at.has_value();
}

Micros Network::stalled_for(raft::NodeId from, raft::NodeId to) const {
  const auto link = connections_.find({from, to});
  if (link == connections_.end()) return 0;
  const auto entries = link->second.find(raft::ConnectionKind::kEntries);
  if (entries == link->second.end()) return 0;
  const Micros lasted = queue_.now() - entries->second.stalled_at.value_or(queue_.now());
  return lasted < kStallTimeout ? lasted : 0;
}

/// Returns the time until which data has been arriving on a slow connection for entries.
std::uint64_t Network::partial_reads(raft::NodeId to) const {
  if (options_.bytes_per_second == 0) return 0;
  Micros until = 0;
  for (const auto& [link, connections] : connections_) {
    const auto entries = connections.find(raft::ConnectionKind::kEntries);
    if (link.second == to && entries != connections.end() && !is_cut(link.first, to))
      until = std::max(until, std::min(entries->second.free_at, queue_.now()));
  }
  return until;
}

void Network::lose_connections(raft::NodeId id) {
  listening_.erase(id);
  for (auto& [link, connections] : connections_) {
    if (link.first != id && link.second != id) continue;
    for (auto& [kind, connection] : connections) {
      ++connection.number;
      connection.stalled_at.reset();
      if (std::exchange(connection.free_at, 0) > queue_.now()) connection.last_arrival = 0;
    }
  }
}

void Network::send(raft::NodeId from, raft::NodeId to, std::vector<raft::Message> messages) {
  messages_sent_ += messages.size();
  if (drops_proposals_) messages = without_proposals({{from, to}, std::move(messages)}).messages;
  if (from.value() == options_.without_hints || to.value() == options_.without_hints) {
    for (raft::Message& message : messages) {
      auto* const reply = std::get_if<raft::AppendReply>(&message);
      if (reply != nullptr && reply->success) reply->hint = {};
    }
  }
  while (!messages.empty()) {
    const raft::ConnectionKind kind = raft::connection_kind(messages.front());
    const auto is_of_kind = [kind](const raft::Message& one) { return raft::connection_kind(one) == kind; };
    if (std::ranges::all_of(messages, is_of_kind)) return send_on(kind, {{from, to}, std::move(messages)});
    Packet packet{{from, to}, {}};
    std::vector<raft::Message> others;
    for (raft::Message& message : messages)
      (is_of_kind(message) ? packet.messages : others).push_back(std::move(message));
    messages = std::move(others);
    send_on(kind, std::move(packet));
  }
}

void Network::send_on(raft::ConnectionKind kind, Packet packet) {
  const Link link = packet.link;
  Connection& connection = connections_[link][kind];
  if (kind != raft::ConnectionKind::kMessages && stalls(connection, packet)) return;
  if (kind == raft::ConnectionKind::kSnapshots && options_.snapshot_bytes_per_second > 0) {
    if (!is_cut(link.first, link.second)) send_slowly(connection, packet, options_.snapshot_bytes_per_second);
    return;
  }
  if (options_.replay_permille > 0) keep_sample(packet);
  keep_acknowledgements(packet);
  if (is_cut(link.first, link.second)) return;
  if (random_.permille(options_.loss_permille)) {
    coverage_.hit(CoverageEvent::kMessageLost);
    return;
  }
  if (random_.permille(options_.duplicate_permille)) {
    coverage_.hit(CoverageEvent::kMessageDuplicated);
    deliver_after(without_proposals(packet), draw_delay(link, connection) + random_.below(kSecond));
  }
  if (options_.bytes_per_second > 0) return send_slowly(connection, packet, options_.bytes_per_second);
  const Micros delay = draw_delay(link, connection);
  deliver_after(std::move(packet), delay);
}

/// Each message waits until the earlier ones of the connection have been sent.
void Network::send_slowly(Connection& connection, const Packet& packet, std::uint64_t bytes_per_second) {
  const Micros now = queue_.now();
  for (const raft::Message& message : packet.messages) {
    connection.free_at = std::max(connection.free_at, now);
    if ((connection.free_at - now) * bytes_per_second / kSecond > options_.queue_bytes_max) {
      coverage_.hit(CoverageEvent::kSendQueueFull);
      continue;
    }
    connection.free_at += raft::encoded_size(message) * kSecond / bytes_per_second;
    queue_.after(draw_delay(packet.link, connection, connection.free_at - now),
                 [this, link = packet.link, message, &connection, number = connection.number] {
                   if (!is_cut(link.first, link.second) && connection.number == number)
                     deliver_(link.first, link.second, {message});
                 });
  }
}

void Network::call(raft::NodeId from, raft::NodeId to, std::function<void()> arrived) {
  if (is_cut(from, to) || random_.permille(options_.loss_permille)) return;
  const Micros delay =
      distances_[from] + distances_[to] + options_.delay_min + random_.long_tailed(options_.delay_typical);
  queue_.after(delay, [this, from, to, arrives = std::move(arrived)] {
    if (!is_cut(from, to)) arrives();
  });
}

/// Keeps some of the messages, and occasionally delivers one of them again.
void Network::keep_sample(const Packet& packet) {
  if (!samples_.empty() && random_.permille(options_.replay_permille)) {
    coverage_.hit(CoverageEvent::kOldMessageReplayed);
    const Micros delay = random_.below(kReplayDelayMax);
    queue_.after(delay, [this, old = without_proposals(random_.pick(samples_))]() mutable {
      const auto [from, to] = old.link;
      if (delivers_replays_ && !is_cut(from, to)) deliver_(from, to, std::move(old.messages));
    });
  }
  if (!random_.percent(10)) return;
  samples_.push_back(packet);
  if (samples_.size() > kSamplesMax) samples_.pop_front();
}

void Network::keep_acknowledgements(const Packet& packet) {
  for (const raft::Message& message : packet.messages) {
    const auto* reply = std::get_if<raft::AppendReply>(&message);
    if (reply == nullptr || !reply->success) continue;
    Acknowledgements& acknowledgements = acknowledgements_[packet.link.second];
    if (reply->term > acknowledgements.term) {
      acknowledgements.earlier = std::exchange(acknowledgements.newest, {});
      acknowledgements.term = reply->term;
    }
    if (acknowledgements.newest.size() < kAcknowledgementsMax) {
      acknowledgements.newest.emplace_back(packet.link.first, *reply);
    } else if (stale_reply_random_.percent(20)) {
      acknowledgements.newest[stale_reply_random_.below(kAcknowledgementsMax)] = {packet.link.first, *reply};
    }
  }
}

bool Network::deliver_stale_reply(raft::NodeId to) {
  const auto found = acknowledgements_.find(to);
  if (found == acknowledgements_.end() || found->second.earlier.empty()) return false;
  const auto& [from, reply] = stale_reply_random_.pick(found->second.earlier);
  std::vector<raft::Message> messages;
  messages.emplace_back(reply);
  deliver_(from, to, std::move(messages));
  return true;
}

/// The time until a message arrives that is sent after `waiting`.
Micros Network::draw_delay(const Link& link, Connection& connection, Micros waiting) {
  const Micros delay = waiting + distances_[link.first] + distances_[link.second] + options_.delay_min +
                       random_.long_tailed(options_.delay_typical);
  connection.last_arrival = std::max(connection.last_arrival, queue_.now() + delay);
  return options_.in_order ? connection.last_arrival - queue_.now() : delay;
}

Micros Network::until_all_arrived(raft::NodeId from, raft::NodeId to) const {
  Micros last = queue_.now();
  if (const auto found = connections_.find({from, to}); found != connections_.end()) {
    for (const auto& [kind, connection] : found->second) last = std::max(last, connection.last_arrival);
  }
  return last - queue_.now();
}

Micros Network::until_all_arrived() const {
  Micros longest = 0;
  for (const auto& [link, unused] : connections_)
    longest = std::max(longest, until_all_arrived(link.first, link.second));
  return longest;
}

void Network::deliver_after(Packet packet, Micros delay) {
  queue_.after(delay, [this, sent = std::move(packet)]() mutable {
    if (is_cut(sent.link.first, sent.link.second)) return;
    deliver_(sent.link.first, sent.link.second, std::move(sent.messages));
  });
}

}  // namespace sim
