// The service kvd.History, an extension of the etcd API.
#include <algorithm>

#include "libkv/api/call/services.h"
#include "libkv/api/kv/reads.h"

namespace kv::api {
namespace {

struct RevisionAtOp {
  std::uint64_t time = 0;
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

}  // namespace

void serve(ReadContext context, const rpc::CallPtr& call, kvd::RevisionAtRequest& request) {
  const RevisionAtOp wanted{.time = static_cast<std::uint64_t>(std::max<std::int64_t>(0, request.time()))};
  read(context, call, request.serializable(), wanted,
       in_one_step([call](const ReadView& view, const RevisionAtOp& op) {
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
