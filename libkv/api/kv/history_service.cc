// The service kvd.History, an extension of the etcd API.
#include <algorithm>
#include <vector>

#include "libkv/api/call/services.h"
#include "libkv/api/kv/reads.h"

namespace kv::api {
namespace {

struct RevisionAtOp {
  std::uint64_t time = 0;
  std::vector<std::int64_t> revisions;
};

/// Every user may know when something was written, but not what.
std::optional<KvError> may_read(ReadContext, const AuthTable&, const Principal&, const RevisionAtOp&) {
  return std::nullopt;
}

std::int64_t revision_named_by(const RevisionAtOp& /*op*/) {
  return 0;
}

/// The search reads from disk.
bool fits(const ReadView& /*view*/, const RevisionAtOp& /*op*/, ReadBudget& /*budget*/) {
  return false;
}

void reply_with_times(const rpc::CallPtr& call, const ReadView& view, const RevisionAtOp& op) {
  const auto times = view.times_of(op.revisions, kFastRead);
  if (!times) return refuse(call, status_of(times.error()));
  kvd::RevisionAtResponse response;
  for (const std::uint64_t time : *times) response.add_times(static_cast<std::int64_t>(time));
  reply(call, response);
}

}  // namespace

void serve(ReadContext context, const rpc::CallPtr& call, kvd::RevisionAtRequest& request) {
  const RevisionAtOp wanted{.time = static_cast<std::uint64_t>(std::max<std::int64_t>(0, request.time())),
                            .revisions = {request.revisions().begin(), request.revisions().end()}};
  read(context, call, request.serializable(), wanted,
       in_one_step([call](const ReadView& view, const RevisionAtOp& op) {
         if (!op.revisions.empty()) return reply_with_times(call, view, op);
         const auto found = view.revisions_around(op.time);
         if (!found) return refuse(call, status_of(found.error()));
         kvd::RevisionAtResponse response;
         if (found->before) {
           response.set_revision(found->before->revision);
           response.set_time(static_cast<std::int64_t>(found->before->time));
         }
         if (found->after) response.set_next_time(static_cast<std::int64_t>(found->after->time));
         reply(call, response);
       }));
}

}  // namespace kv::api
