#include "libkv/server/membership/key_publisher.h"

#include <chrono>
#include <vector>

#include "libkv/machine/command_version.h"
#include "libraft/membership/reconfiguration.h"

namespace kv {
namespace {

/// A proposal is lost if the connection to the leader breaks.
constexpr std::chrono::seconds kKeyProposalInterval{1};

}  // namespace

void KeyPublisher::on_applied(AppliedBatch& batch) {
  if (batch.holds<PublishMemberResult>() || batch.holds<MembersResult>() || batch.holds<RaiseVersionResult>())
    must_check_ = true;
}

/// The key follows the name. A member without a name gets its ID again if it loses its disk, and would then
/// be refused because of its old key.
void KeyPublisher::on_tick(Clock::time_point now) {
  if (key_.empty() || now < next_proposal_ || !context_.has_leader() || !must_check_.exchange(false)) return;
  if (machine_.command_version() < kMemberKeysVersion) return;
  const std::vector<MemberInfo> members = context_.members();
  const MemberInfo* const self = raft::find_member(members, context_.self());
  if (self == nullptr || !raft::is_named(*self) || self->key == key_) return;
  must_check_ = true;
  next_proposal_ = now + kKeyProposalInterval;
  context_.propose(PublishKeyOp{.member = self->id, .key = key_}, [](const auto& /*outcome*/) {});
}

}  // namespace kv
