#include "libraft/lifecycle/bootstrap_protocol.h"

#include <algorithm>
#include <string>
#include <utility>

#include "libraft/base/bytes.h"
#include "libraft/base/checksum.h"

namespace raft {
namespace {

/// Adds a member to the list, or replaces its nonce.
void set(Bootstrappers& bootstrappers, const Bootstrapper& bootstrapper) {
  const auto place = std::ranges::lower_bound(bootstrappers, bootstrapper.member, {}, &Bootstrapper::member);
  if (place != bootstrappers.end() && place->member == bootstrapper.member) {
    *place = bootstrapper;
  } else {
    bootstrappers.insert(place, bootstrapper);
  }
}

}  // namespace

std::uint64_t cluster_id_of(const Bootstrappers& bootstrappers) {
  std::string bytes;
  ByteWriter writer(bytes);
  for (const Bootstrapper& bootstrapper : bootstrappers) {
    writer.u64(bootstrapper.member.value());
    writer.u64(bootstrapper.nonce);
  }
  return std::max<std::uint64_t>(checksum(bytes), 1);
}

BootstrapProtocol::BootstrapProtocol(const std::vector<NodeId>& members, BootstrapState stored)
    : state_(std::move(stored)), required_(members.size()) {
  for (const NodeId member : members) {
    if (member != state_.self.member) others_[member];
  }
  advance();
}

void BootstrapProtocol::accept(std::size_t count) {
  required_ = count;
  advance();
}

void BootstrapProtocol::on_report(NodeId from, const BootstrapReport& report) {
  const auto other = others_.find(from);
  if (is_complete_ || other == others_.end()) return;
  other->second = report;
  // The nonce proves that this directory has not been part of the cluster before. So this member can still
  // take its place there, although it may have become ready for another list since.
  if (report.cluster == cluster_id_of(report.bootstrappers) &&
      std::ranges::binary_search(report.bootstrappers, state_.self)) {
    state_.bootstrappers = report.bootstrappers;
    is_complete_ = true;
  }
  advance();
}

/// A member that belongs to a cluster remains in it while it is down.
void BootstrapProtocol::on_silence(NodeId from) {
  const auto other = others_.find(from);
  if (other != others_.end() && other->second && !other->second->cluster) other->second.reset();
}

/// A member that is on the list stays there. It may have bootstrapped the cluster, so it must be asked.
void BootstrapProtocol::advance() {
  if (is_complete_ || excluded()) return;
  Bootstrappers bootstrappers = state_.bootstrappers;
  set(bootstrappers, state_.self);
  for (const auto& [member, report] : others_) {
    if (report) set(bootstrappers, report->sender);
  }
  if (bootstrappers.size() < required_) return;
  state_.bootstrappers = std::move(bootstrappers);
  is_complete_ =
      std::ranges::all_of(state_.bootstrappers, [this](const Bootstrapper& one) { return is_ready(one); });
}

bool BootstrapProtocol::is_ready(const Bootstrapper& bootstrapper) const {
  if (bootstrapper == state_.self) return true;
  const auto other = others_.find(bootstrapper.member);
  return other != others_.end() && other->second && other->second->bootstrappers == state_.bootstrappers;
}

std::optional<std::uint64_t> BootstrapProtocol::cluster() const {
  return is_complete_ ? std::optional(cluster_id_of(state_.bootstrappers)) : std::nullopt;
}

bool BootstrapProtocol::excluded() const {
  return !is_complete_ && std::ranges::any_of(others_, [](const auto& other) {
    return other.second && other.second->cluster;
  });
}

std::vector<NodeId> BootstrapProtocol::awaited() const {
  std::vector<NodeId> members;
  if (is_complete_) return members;
  for (const auto& [member, report] : others_) {
    const bool listed =
        std::ranges::find(state_.bootstrappers, member, &Bootstrapper::member) != state_.bootstrappers.end();
    const bool missing = state_.bootstrappers.size() < required_ && (!report || report->cluster);
    if (missing || (listed && !is_ready({.member = member}))) members.push_back(member);
  }
  return members;
}

}  // namespace raft
