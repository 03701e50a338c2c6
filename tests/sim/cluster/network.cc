#include "tests/sim/cluster/network.h"

#include <algorithm>
#include <memory>

#include "libraft/net/codec.h"

namespace sim {
namespace {

constexpr std::uint64_t kNetworkRandomStream = 1;
constexpr std::uint64_t kStaleReplyRandomStream = 6;
constexpr std::size_t kSamplesMax = 64;
constexpr std::size_t kAcknowledgementsMax = 128;
constexpr Micros kReplayDelayMax = 20 * kSecond;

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

void Network::lose_connections(raft::NodeId id) {
  listening_.erase(id);
  for (auto& [link, connection] : snapshot_connections_) {
    if (link.first == id || link.second == id) connection = {.number = connection.number + 1};
  }
}

/// Sends the chunks of snapshots on their own connection, and removes them from `messages`.
void Network::send_chunks(const Link& link, std::vector<raft::Message>& messages) {
  SnapshotConnection& connection = snapshot_connections_[link];
  std::erase_if(messages, [&](const raft::Message& message) {
    if (!std::holds_alternative<raft::SnapshotChunk>(message)) return false;
    if (is_cut(link.first, link.second)) return true;
    const Micros duration = raft::encoded_size(message) * kSecond / options_.snapshot_bytes_per_second;
    connection.free_at = std::max(connection.free_at, queue_.now()) + duration;
    queue_.after(connection.free_at - queue_.now(), [this, link, message, number = connection.number] {
      const bool lost = is_cut(link.first, link.second) || snapshot_connections_[link].number != number;
      if (!lost) deliver_(link.first, link.second, {message});
    });
    return true;
  });
}

void Network::send(raft::NodeId from, raft::NodeId to, std::vector<raft::Message> messages) {
  messages_sent_ += messages.size();
  if (options_.snapshot_bytes_per_second > 0) send_chunks({from, to}, messages);
  if (messages.empty()) return;
  Packet packet{{from, to}, std::move(messages)};
  if (options_.replay_permille > 0) keep_sample(packet);
  keep_acknowledgements(packet);
  if (is_cut(from, to)) return;
  if (random_.permille(options_.loss_permille)) {
    coverage_.hit(CoverageEvent::kMessageLost);
    return;
  }
  if (random_.permille(options_.duplicate_permille)) {
    coverage_.hit(CoverageEvent::kMessageDuplicated);
    deliver_after(without_proposals(packet), draw_delay(packet.link) + random_.below(kSecond));
  }
  const Micros delay = draw_delay(packet.link);
  deliver_after(std::move(packet), delay);
}

void Network::call(raft::NodeId from, raft::NodeId to, std::function<void()> arrived) {
  if (is_cut(from, to) || random_.permille(options_.loss_permille)) return;
  const Micros delay = options_.delay_min + random_.long_tailed(options_.delay_typical);
  queue_.after(delay, [this, from, to, arrives = std::move(arrived)] {
    if (!is_cut(from, to)) arrives();
  });
}

/// Keeps some of the messages, and occasionally delivers one of them again.
void Network::keep_sample(const Packet& packet) {
  if (!samples_.empty() && random_.permille(options_.replay_permille)) {
    coverage_.hit(CoverageEvent::kOldMessageReplayed);
    deliver_after(without_proposals(random_.pick(samples_)), random_.below(kReplayDelayMax));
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

Micros Network::draw_delay(const Link& link) {
  const Micros delay = options_.delay_min + random_.long_tailed(options_.delay_typical);
  Micros& last = last_arrival_[link];
  last = std::max(last, queue_.now() + delay);
  return options_.in_order ? last - queue_.now() : delay;
}

Micros Network::until_all_arrived(raft::NodeId from, raft::NodeId to) const {
  const auto last = last_arrival_.find({from, to});
  return last == last_arrival_.end() ? 0 : std::max(last->second, queue_.now()) - queue_.now();
}

void Network::deliver_after(Packet packet, Micros delay) {
  auto shared =
      std::make_shared<Packet>(std::move(packet));  // shared, because std::function must be copyable
  queue_.after(delay, [this, shared] {
    if (is_cut(shared->link.first, shared->link.second)) return;
    deliver_(shared->link.first, shared->link.second, std::move(shared->messages));
  });
}

}  // namespace sim
