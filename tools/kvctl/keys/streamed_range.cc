#include "tools/kvctl/keys/streamed_range.h"

#include <cstdint>
#include <limits>
#include <utility>

#include "libkv/client/pages.h"

namespace tools::kvctl {

Outcome<RangePart> stream_range(const Context& context, const etcdserverpb::RangeRequest& request,
                                const std::function<void(RangePart)>& print) {
  Pages pages(context.client, {.range = {.key = request.key(), .range_end = request.range_end()},
                               .revision = request.revision(),
                               .keys_only = request.keys_only(),
                               .serializable = request.serializable()});
  const std::int64_t limit = request.limit() > 0 ? request.limit() : std::numeric_limits<std::int64_t>::max();
  for (std::int64_t keys = 0;;) {
    RangePart part{.response = {}, .is_first = keys == 0};
    TRY_ASSIGN(part.response, pages.next());
    for (keys += part.response.kvs_size(); keys > limit; --keys) part.response.mutable_kvs()->RemoveLast();
    part.is_last = !pages.more() || keys == limit;
    if (part.is_last) {
      part.response.set_count(static_cast<std::int64_t>(pages.total()));
      part.response.set_more(keys < part.response.count());
      return part;
    }
    print(std::move(part));
    if (!context.io.out) return refuse(kExitIo, "");
  }
}

}  // namespace tools::kvctl
