// The method RangeStream of etcdserverpb.KV (ETCD_API.md#rangestream): a range in several responses, all from
// the same revision.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "libkv/api/call/errors.h"
#include "libkv/api/call/services.h"
#include "libkv/api/kv/decode.h"
#include "libkv/api/kv/encode.h"
#include "libkv/api/kv/reads.h"
#include "libkv/mvcc/read/range_wire.h"

namespace kv::api {
namespace {

constexpr std::size_t kRangeResponseField = 1;  // of a RangeStreamResponse

// Number of keys in a chunk. It is doubled after small chunks and halved after large ones. The maximum bounds
// the size of a chunk whose values are much larger than the previous ones.
constexpr std::int64_t kChunkKeysFirst = 10;
constexpr std::int64_t kChunkKeysMax = 1000;
constexpr std::size_t kChunkBytesSmall = 786432;   // half of the default request size limit
constexpr std::size_t kChunkBytesLarge = 3145728;  // twice the default request size limit
/// If its revision is compacted, a stream still completes if no more than this is left for the client to
/// read.
constexpr std::size_t kCompactedRestBytesMax = 32U << 20U;
/// The compaction waits no longer than this until there is memory for that.
constexpr std::chrono::seconds kCompactedRestWait{5};

/// A sort target without an order is sorted in ascending order.
bool is_in_key_order(const etcdserverpb::RangeRequest& request) {
  return request.sort_order() != etcdserverpb::RangeRequest::DESCEND &&
         request.sort_target() == etcdserverpb::RangeRequest::KEY;
}

/// Returns the error for options that RangeStream does not support, with etcd's texts.
std::optional<rpc::Status> unsupported_option(const etcdserverpb::RangeRequest& request) {
  if (!is_in_key_order(request)) {
    return rpc::Status{rpc::Code::kUnimplemented, "RangeStream does not support custom sort orders"};
  }
  if (request.min_mod_revision() != 0 || request.max_mod_revision() != 0 ||
      request.min_create_revision() != 0 || request.max_create_revision() != 0) {
    return rpc::Status{rpc::Code::kUnimplemented, "RangeStream does not support revision filters"};
  }
  return std::nullopt;
}

/// Sends one range in chunks. Each chunk is produced by a separately posted task, which waits while the
/// client does not read. Used by one thread at a time, except for the view.
class ChunkedRange : public std::enable_shared_from_this<ChunkedRange> {
 public:
  ChunkedRange(ReadContext context, rpc::CallPtr call, RangeOp op)
      : context_(context), call_(std::move(call)), op_(std::move(op)), limit_(op_.limit) {}

  /// Reads at the revision of `view`, unless the request names one. `all` counts the keys of the range.
  void begin(const ReadView& view, const RangeOp& all) {
    header_ = {context_.state().origin_at(view.revision()), view.revision()};
    if (op_.revision <= 0) op_.revision = view.revision();
    const auto counted = view.range(all);
    if (!counted) return refuse(call_, status_of(counted.error()));
    count_ = counted->count;
    if (op_.count_only) return finish({}, *counted);
    op_.limit = next_limit();
    view_ = view;
    hold_view();
    const bool is_at_once = !call_->is_memory_short() && is_fast(*call_, view, op_);
    is_at_once ? next(view) : post_next(view);
  }

 private:
  using Parts = std::vector<std::shared_ptr<const std::string>>;  // of an encoded RangeResponse

  [[nodiscard]] std::int64_t next_limit() const {
    return limit_ > 0 ? std::min(chunk_keys_, limit_ - sent_keys_) : chunk_keys_;
  }

  void next(const ReadView& view) {
    RangeReader reader(view.context(), op_);
    if (auto opened = reader.open(Counting::kNone); !opened) return refuse(call_, status_of(opened.error()));
    Parts chunk;
    std::string last_key;
    const std::size_t bytes_max = chunk_bytes_max();
    for (std::size_t bytes = 0; bytes < bytes_max && !reader.at_end();) {
      using enum RangeReader::Fields;
      const auto rows = op_.keys_only ? reader.step(kWithoutValue) : reader.step(kAll, bytes_max - bytes);
      if (!rows) return refuse(call_, status_of(rows.error()));
      if (rows->empty()) continue;
      auto part = std::make_shared<std::string>();
      append_rows(*rows, kRangeKvsField, *part);
      bytes += part->size();
      chunk.push_back(std::move(part));
      sent_keys_ += std::ssize(*rows);
      last_key = rows->back().kv.key;
    }
    const bool more = sent_keys_ < count_;
    if (!more || sent_keys_ == limit_ || chunk.empty())
      return finish(std::move(chunk), {.more = more, .count = count_});
    op_.key = last_key + '\0';
    if (!send(std::move(chunk))) return;
    op_.limit = next_limit();
    post_next(view);
  }

  /// A chunk ends with the key that reaches this size.
  [[nodiscard]] std::size_t chunk_bytes_max() const {
    return call_->is_memory_short() ? kFrugalRead.bytes : kChunkBytesLarge;
  }

  /// The memory that the next chunk needs at least: that of its first key.
  [[nodiscard]] std::size_t least_bytes(const ReadView& view) const {
    RangeReader reader(view.context(), op_);
    if (op_.keys_only || !reader.open(Counting::kNone)) return 0;  // next() reports the error
    const auto first = reader.step(RangeReader::Fields::kOfIndex, 1);
    return first && !first->empty() ? first->front().bytes : 0;
  }

  /// Returns the newest view that has the revision of the stream, and whether that was compacted since.
  std::pair<ReadView, bool> refresh_view() {
    const std::lock_guard lock(mutex_);
    const ReadView newest = context_.reads().local_view();
    const bool is_compacted = newest.compacted_revision() > op_.revision;
    if (!is_compacted) view_ = newest;
    return {*view_, is_compacted};
  }

  void hold_view() {
    const auto is_outdated = [weak = weak_from_this()] {
      const auto self = weak.lock();
      return self && self->delays_compaction();
    };
    // The chunk that is queued, and the sizes of JSON and of later keys, may exceed the estimate.
    queued_bytes_max_ = std::min(2 * (rest_bytes_ + kChunkBytesLarge), kCompactedRestBytesMax);
    call_->hold_data(is_outdated, rest_bytes_);
  }

  /// Called until the rest is being read into memory. With the newest view, the next chunk fails.
  bool delays_compaction() {
    if (!refresh_view().second) return false;
    const auto now = std::chrono::steady_clock::now();
    if (!compacted_at_) {
      compacted_at_ = now;
      hold_view();  // with the size of the rest
      return false;
    }
    if (now - *compacted_at_ < kCompactedRestWait) return true;
    const std::lock_guard lock(mutex_);
    view_ = context_.reads().local_view();
    return false;
  }

  void post_next(const ReadView& view) {
    const auto task = [self = shared_from_this()] {
      if (self->call_->cancelled()) return;
      if (self->context_.state().has_diverged()) return refuse(self->call_, status_of(ServerError::kCorrupt));
      const auto [usable, is_compacted] = self->refresh_view();
      if (is_compacted && self->call_->queued_bytes() > self->queued_bytes_max_)
        return refuse(self->call_, status_of(KvError::kCompacted));
      self->next(usable);
    };
    // Another thread reads the chunks of a long stream, while that of the connection sends them.
    const bool is_short = sent_bytes_ < kFastRead.bytes && is_fast(*call_, view, op_);
    is_short ? call_->post(task) : post_with_memory(*call_, least_bytes(view), task);
  }

  /// Only the last chunk has the header, `more` and `count`.
  void finish(Parts chunk, const RangeResult& summary) {
    chunk.push_back(std::make_shared<const std::string>(encode(header_, OpResult{.value = summary})));
    if (send(std::move(chunk))) call_->finish({});
  }

  bool send(Parts chunk) {
    std::size_t bytes = 0;
    for (const auto& part : chunk) bytes += part->size();
    chunk.insert(chunk.begin(),
                 std::make_shared<const std::string>(nested_prefix(kRangeResponseField, bytes)));
    bytes += chunk.front()->size();
    if (bytes > kMessageBytesMax) {
      refuse(call_, status_of(errors::kResponseTooLarge));
      return false;
    }
    if (bytes < kChunkBytesSmall) chunk_keys_ = std::min(2 * chunk_keys_, kChunkKeysMax);
    if (bytes > kChunkBytesLarge) chunk_keys_ = std::max<std::int64_t>(chunk_keys_ / 2, 1);
    sent_bytes_ += bytes;
    const auto keys_left =
        static_cast<std::size_t>((limit_ > 0 ? std::min(limit_, count_) : count_) - sent_keys_);
    const std::size_t key_bytes =
        sent_bytes_ / static_cast<std::size_t>(std::max<std::int64_t>(sent_keys_, 1));
    rest_bytes_ = std::clamp<std::size_t>(keys_left * key_bytes, 1, kCompactedRestBytesMax);
    call_->send_parts(std::move(chunk));
    return true;
  }

  const ReadContext context_;
  const rpc::CallPtr call_;
  RangeOp op_;  // the part of the range that is not sent yet
  const std::int64_t limit_;
  Header header_;
  std::int64_t count_ = 0;
  std::int64_t sent_keys_ = 0;
  std::size_t sent_bytes_ = 0;
  std::atomic<std::size_t> rest_bytes_ = kCompactedRestBytesMax;  // an estimate
  std::atomic<std::size_t> queued_bytes_max_ = 0;                 // once its revision is compacted
  std::int64_t chunk_keys_ = kChunkKeysFirst;
  std::optional<std::chrono::steady_clock::time_point> compacted_at_;  // used on the connection's thread
  std::mutex mutex_;                                                   // guards view_
  std::optional<ReadView> view_;
};

}  // namespace

void serve_stream(ReadContext context, const rpc::CallPtr& call, etcdserverpb::RangeRequest& request,
                  SharedState& /*state*/) {
  if (const auto error = validate(request)) return refuse(call, status_of(*error));
  if (auto refusal = unsupported_option(request)) return refuse(call, std::move(*refusal));
  call->delay_stop();
  const bool serializable = request.serializable();
  RangeOp op = to_op(request);
  RangeOp all = op;
  all.limit = 0;
  all.count_only = true;
  read(context, call, serializable, std::move(all),
       in_one_step([context, call, op = std::move(op)](const ReadView& view, const RangeOp& count) {
         // shared by the tasks that are posted for it
         std::make_shared<ChunkedRange>(context, call, op)->begin(view, count);
       }));
}

}  // namespace kv::api
