#include "tools/kvctl/keys/streamed_range.h"

#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "libkv/client/pages.h"
#include "tools/common/files/spool.h"

namespace tools::kvctl {
namespace {

constexpr std::size_t kPageBytesHeld = 16U << 20U;

/// Pages that have been read, and wait to be printed.
class WaitingPages {
 public:
  void add(const etcdserverpb::RangeResponse& page) {
    spool_.append(page.SerializeAsString());
    ends_.push_back(spool_.size());
  }

  Outcome<void> pass_on(const Context& context, const std::function<void(RangePart)>& print) {
    std::uint64_t begin = 0;
    for (const std::uint64_t end : ends_) {
      RangePart part{.response = {}, .is_first = begin == 0, .is_last = false};
      TRY_ASSIGN(const std::string bytes, spool_.read(begin, end - begin));
      if (!part.response.ParseFromString(bytes)) return refuse(kExitIo, "the temporary file is damaged");
      print(std::move(part));
      if (!context.io.out) return refuse(kExitIo, "");
      begin = end;
    }
    return {};
  }

 private:
  Spool spool_{kPageBytesHeld};
  std::vector<std::uint64_t> ends_;  // of each page in `spool_`
};

}  // namespace

Outcome<RangePart> stream_range(const Context& context, const etcdserverpb::RangeRequest& request,
                                const std::optional<Glob>& glob,
                                const std::function<void(RangePart)>& print) {
  Pages pages(context.client, {.range = {.key = request.key(), .range_end = request.range_end()},
                               .revision = request.revision(),
                               .keys_only = request.keys_only() || request.count_only(),
                               .serializable = request.serializable()});
  const std::int64_t limit = request.limit() > 0 ? request.limit() : std::numeric_limits<std::int64_t>::max();
  WaitingPages earlier;
  for (std::int64_t keys = 0, found = 0;;) {
    RangePart part{.response = {}, .is_first = keys == 0};
    TRY_ASSIGN(part.response, pages.next());
    if (glob) glob->filter(part.response);
    found += part.response.kvs_size();
    if (request.count_only()) part.response.clear_kvs();
    // The first page that is printed need not be the first one that was read.
    if (request.revision() == 0) part.response.mutable_header()->set_revision(pages.revision());
    for (keys += part.response.kvs_size(); keys > limit; --keys) part.response.mutable_kvs()->RemoveLast();
    part.is_last = !pages.more() || (keys == limit && !glob);
    if (part.is_last) {
      part.response.set_count(glob ? found : static_cast<std::int64_t>(pages.total()));
      part.response.set_more(!request.count_only() && keys < part.response.count());
      TRY(earlier.pass_on(context, print));
      return part;
    }
    if (part.response.kvs_size() > 0) earlier.add(part.response);
  }
}

}  // namespace tools::kvctl
