#include "libkv/server/space/shared_quota.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "libraft/base/bytes.h"

namespace kv {
namespace {

constexpr std::chrono::seconds kQuotaRequestInterval{1};

}  // namespace

SharedQuota::SharedQuota(std::optional<std::uint64_t> own, std::chrono::milliseconds election_timeout,
                         MemberContext& context)
    : own_(own.value_or(kUnlimited)),
      answer_time_(2 * (kQuotaRequestInterval + election_timeout)),
      context_(context),
      quota_(own_) {}

std::optional<std::uint64_t> SharedQuota::get() const {
  const std::uint64_t quota = quota_.load(std::memory_order_relaxed);
  return quota == kUnlimited ? std::nullopt : std::optional(quota);
}

/// A voter that has had no time to answer may allow anything. One that does not answer, because it is down,
/// is taken to have the same setting.
bool SharedQuota::update(Clock::time_point now) {
  const std::vector<MemberInfo> members = context_.members();
  const std::lock_guard lock(mutex_);
  std::map<raft::NodeId, Setting> known;
  std::vector<std::uint64_t> of_voters;
  bool is_final = true;
  for (const MemberInfo& member : members) {
    std::uint64_t quota = own_;
    if (member.id != context_.self()) {
      const Setting first{.quota = std::nullopt, .awaited_until = now + answer_time_};
      const Setting& setting = known[member.id] = settings_.try_emplace(member.id, first).first->second;
      const bool is_awaited = !setting.quota && now < setting.awaited_until;
      quota = is_awaited ? kUnlimited : setting.quota.value_or(own_);
      is_final = is_final && !is_awaited;
    }
    if (!member.learner) of_voters.push_back(quota);
  }
  settings_ = std::move(known);
  std::ranges::sort(of_voters);
  quota_ = of_voters.empty() ? own_ : std::max(own_, of_voters[of_voters.size() / 2]);
  return is_final;
}

void SharedQuota::on_tick(Clock::time_point now) {
  const bool is_due = now >= next_request_;
  if (!is_asked_.exchange(false) && !is_due) return;
  if (is_due) next_request_ = now + kQuotaRequestInterval;
  update(now);
  std::vector<std::pair<raft::NodeId, bool>> messages;
  {
    const std::lock_guard lock(mutex_);
    for (auto& [id, setting] : settings_) {
      if (std::exchange(setting.has_asked, false)) messages.emplace_back(id, true);
      if (is_due && !setting.quota) messages.emplace_back(id, false);
    }
  }
  for (const auto& [id, is_response] : messages) send(id, is_response);
}

void SharedQuota::on_message(raft::NodeId from, const ComponentMessage& message) {
  raft::ByteReader reader(message.body);
  const std::uint64_t quota = reader.u64();
  if (!reader.done()) return;
  {
    const std::lock_guard lock(mutex_);
    settings_[from].quota = quota;
    settings_[from].has_asked |= !message.is_response;
  }
  update(Clock::now());
  if (!message.is_response) is_asked_ = true;
}

void SharedQuota::send(raft::NodeId to, bool is_response) {
  std::string body;
  raft::ByteWriter(body).u64(own_);
  context_.send(to, {.kind = ComponentMessageKind::kQuota, .is_response = is_response, .body = body});
}

}  // namespace kv
