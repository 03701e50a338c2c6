// Chooses the number of keys for each page, so that pages are large enough to be fast, and small enough for
// memory.
//
// A Range can only be limited by its number of keys, and nothing tells the size of the next values. So the
// number is a guess: as many keys as would fill kPageBytesUsual if they were like those of the previous page,
// but at most twice as many as before. The bound in bytes is enforced where the response arrives: gRPC
// announces the size of a message before its content, and a call whose response is too large is cancelled at
// that point. This works with every version of etcd and kvd, and each page is an ordinary call, with its
// retries and its own timeout. RangeStream would not replace it: etcd limits the messages of that method by
// their number of keys too.
//
// The announced size tells how many bytes the requested keys have together, but not which of them are large.
// Until they have been read, each page takes only as many of the remaining ones as would fill
// kPageBytesCautious if all were equally large. The pages therefore get shorter while they pass small keys,
// and are short enough when they reach the large ones. Otherwise they would grow again, and be cancelled
// again.
//
// Two invariants hold: all pages are read at the revision of the first, and no page exceeds kPageBytesMax
// unless it is a single key.
//
// For example, a request for 1,000 keys is announced with 40 MiB, and is cancelled. The next one asks for 100
// keys. If those are tiny, the other 900 still have 40 MiB, so the page after it has 90 keys.
#include "libkv/client/pages.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

#include "libkv/client/error_class.h"
#include "libkv/client/outline.h"
#include "libraft/base/thread.h"

namespace kv::client {
namespace {

constexpr std::int64_t kPageKeysFirst = 32;
constexpr std::int64_t kPageKeysMax = 5000;
constexpr std::int64_t kPageBytesUsual = 2 << 20;
/// At 100 Mbit/s, this arrives before the client takes the endpoint for silent.
constexpr std::int64_t kPageBytesMax = 8 << 20;
/// The size to aim at among keys that are known to be large. It leaves room for an uneven distribution.
constexpr std::int64_t kPageBytesCautious = kPageBytesMax / 2;
constexpr std::int64_t kPageGrowthMax = 2;
/// The size that is assumed for a page that has timed out.
constexpr std::int64_t kBytesAfterTimeout = 256 << 20;
/// A list reserves memory for at most this many keys before they have arrived.
constexpr std::uint64_t kReservedKeysMax = 1U << 20U;

}  // namespace

Pages::Pages(Client& client, PagesOptions options)
    : client_(client),
      keys_left_max_(options.range.range_end.empty() ? 1 : std::numeric_limits<std::int64_t>::max()) {
  request_.set_key(std::move(options.range.key));
  request_.set_range_end(std::move(options.range.range_end));
  request_.set_limit(kPageKeysFirst);
  request_.set_revision(options.revision);
  request_.set_keys_only(options.keys_only);
  request_.set_serializable(options.serializable);
}

void Pages::set_limit(std::int64_t keys) {
  if (ahead_.count > 0 && ahead_.bytes > kPageBytesCautious)
    keys = std::min(keys, ahead_.count * kPageBytesCautious / ahead_.bytes);
  request_.set_limit(std::clamp<std::int64_t>(keys, 1, kPageKeysMax));
}

Result<std::string> Pages::fetch(const Until& until) {
  const auto method = method_of(request_);
  for (bool has_timed_out = false;;) {
    const std::int64_t keys = std::min(request_.limit(), keys_left_max_);
    auto response =
        client_.call_with_limit(method, method.idempotency, request_.SerializeAsString(), until,
                                keys > 1 ? std::optional<std::size_t>(kPageBytesMax) : std::nullopt);
    if (response || keys <= 1) return response;
    auto bytes = refused_bytes(response.error());
    // The server reads all requested keys before it announces their size, and may not get that far in time.
    // So a page of many keys that times out is requested once more, with fewer keys.
    if (response.error().code == ErrorCode::kTimeout && keys > kPageKeysFirst && !until.is_over() &&
        !std::exchange(has_timed_out, true))
      bytes = kBytesAfterTimeout;
    if (!bytes) return response;
    ahead_ = {.count = keys, .bytes = *bytes};
    set_limit(keys / 2);  // Settings::response_bytes_max, or the limit of a proxy, may be lower than ours
  }
}

Result<etcdserverpb::RangeResponse> Pages::next(const Until& until) {
  etcdserverpb::RangeResponse page;
  if (!more_) return page;
  ASSIGN_OR_RETURN(const std::string bytes, next_serialized(until));
  if (!page.ParseFromString(bytes)) return fail(ErrorCode::kProtocol, kInvalidResponse);
  return page;
}

Result<std::string> Pages::next_serialized(const Until& until) {
  auto response = fetch(until);
  if (!response && begun_ && response.error().code == ErrorCode::kCompacted) {
    response.error().text += " (the history was compacted while it was read; run it again)";
  }
  if (!response) return std::unexpected(std::move(response.error()));
  etcdserverpb::RangeResponse page;
  const auto count = parse_outline(*response, etcdserverpb::RangeResponse::kKvsFieldNumber, page);
  if (!count) return fail(ErrorCode::kProtocol, kInvalidResponse);
  // All pages are read at the revision of the first response.
  if (request_.revision() == 0) request_.set_revision(page.header().revision());
  if (!begun_) total_ = static_cast<std::uint64_t>(page.count());
  begun_ = true;
  const std::int64_t keys = *count;
  more_ = page.more() && keys > 0;
  if (!more_) return response;
  request_.set_key(page.kvs(0).key() + '\0');
  if (page.count() > keys) keys_left_max_ = page.count() - keys;
  const std::int64_t bytes = std::ssize(*response);
  ahead_ = {.count = ahead_.count - keys, .bytes = ahead_.bytes - bytes};
  set_limit(std::min(kPageGrowthMax * request_.limit(), keys * kPageBytesUsual / bytes));
  return response;
}

void Pages::skip_prefix(const std::string& prefix) {
  const std::string end = prefix_range(prefix).range_end;
  const bool to_the_end = end == std::string(1, '\0');
  const std::string& range_end = request_.range_end();
  if (to_the_end || (range_end != std::string(1, '\0') && end >= range_end)) {
    more_ = false;
  } else if (end > request_.key()) {
    request_.set_key(end);
    ahead_ = {};
  }
}

/// Requests each page as soon as the one before it has arrived, so that the server reads it while the caller
/// parses and uses that one. If no thread can be started, a page is read when it is needed.
class PagesAhead {
 public:
  PagesAhead(Client& client, PagesOptions options, const Until& until)
      : pages_(client, std::move(options)), until_(until) {}

  /// Calls `parse` with each serialized key, and the number of keys in the range. It returns whether the key
  /// is valid. Returns the revision that was read.
  template <class Parse>
  Result<std::int64_t> read(const Parse& parse) {
    while (ahead_ || pages_.more()) {
      if (ahead_ && until_.stop.stop_requested()) return fail(ErrorCode::kCancelled, "cancelled");
      ASSIGN_OR_RETURN(const std::string page,
                       ahead_ ? *std::exchange(ahead_, std::nullopt) : pages_.next_serialized(until_));
      const std::uint64_t total = pages_.total();
      if (pages_.more()) {
        auto thread =
            raft::start_thread("kv-pages", [this](const std::stop_token& stop) { read_ahead(stop); });
        if (thread) thread_ = std::move(*thread);
      }
      const auto parse_key = [&](int number, std::string_view, std::optional<std::string_view> content) {
        return number != etcdserverpb::RangeResponse::kKvsFieldNumber || !content || parse(*content, total);
      };
      if (!for_each_field(page, parse_key)) return fail(ErrorCode::kProtocol, kInvalidResponse);
      if (thread_.joinable()) thread_.join();
    }
    return pages_.revision();
  }

 private:
  void read_ahead(const std::stop_token& destroyed) {
    std::stop_source either;
    const std::stop_callback on_destruction(destroyed, [&either] { either.request_stop(); });
    const std::stop_callback on_stop(until_.stop, [&either] { either.request_stop(); });
    ahead_ = pages_.next_serialized({until_.deadline, either.get_token()});
  }

  Pages pages_;
  const Until& until_;
  std::optional<Result<std::string>> ahead_;
  std::jthread thread_;  // until it is joined, the only user of the members above
};

Result<std::int64_t> for_each_key(Client& client, PagesOptions options,
                                  const std::function<void(const mvccpb::KeyValue&)>& visit,
                                  const Until& until) {
  mvccpb::KeyValue kv;
  return PagesAhead(client, std::move(options), until).read([&](std::string_view bytes, std::uint64_t) {
    if (!kv.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return false;
    visit(kv);
    return true;
  });
}

Result<std::vector<mvccpb::KeyValue>> Client::list(KeyRange range, const Until& until) {
  std::vector<mvccpb::KeyValue> all;
  const auto append = [&](std::string_view bytes, std::uint64_t total) {
    if (all.empty()) all.reserve(std::min(total, kReservedKeysMax));
    return all.emplace_back().ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
  };
  RETURN_IF_ERROR(PagesAhead(*this, {std::move(range)}, until).read(append));
  return all;
}

}  // namespace kv::client
