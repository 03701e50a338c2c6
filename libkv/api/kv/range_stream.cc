// The method RangeStream of etcdserverpb.KV (ETCD_API.md#rangestream): a range in several responses, all from
// the same revision.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "libkv/api/call/errors.h"
#include "libkv/api/call/services.h"
#include "libkv/api/kv/convert.h"
#include "libkv/api/kv/encode.h"
#include "libkv/api/kv/reads.h"
#include "libkv/api/kv/validate.h"

namespace kv::api {
namespace {

// Number of keys in a chunk. It is doubled after small chunks and halved after large ones. The maximum bounds
// the size of a chunk whose values are much larger than the previous ones.
constexpr std::int64_t kChunkKeysFirst = 10;
constexpr std::int64_t kChunkKeysMax = 1000;
constexpr std::size_t kChunkBytesSmall = 786432;   // half of the default request size limit
constexpr std::size_t kChunkBytesLarge = 3145728;  // twice the default request size limit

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
/// client does not read. No view is held between chunks, so a compaction may end the stream with an error.
/// Used by one thread at a time.
class ChunkedRange : public std::enable_shared_from_this<ChunkedRange> {
 public:
  ChunkedRange(const Context& context, rpc::CallPtr call, RangeOp op)
      : context_(context), call_(std::move(call)), op_(std::move(op)), limit_(op_.limit) {}

  /// Reads at the revision of `view`, unless the request names one. `all` counts the keys of the range.
  void begin(const ReadView& view, const RangeOp& all) {
    header_ = {context_.server.origin(), view.revision()};
    if (op_.revision <= 0) op_.revision = view.revision();
    const auto counted = view.range(all);
    if (!counted) return refuse(call_, status_of(counted.error()));
    count_ = counted->count;
    if (op_.count_only) return send_chunk(*counted, true);
    next(view);
  }

 private:
  void next(const ReadView& view) {
    op_.limit = limit_ > 0 ? std::min(chunk_keys_, limit_ - sent_keys_) : chunk_keys_;
    auto page = view.page(op_);
    if (!page) return refuse(call_, status_of(page.error()));
    sent_keys_ += static_cast<std::int64_t>(page->kvs.size());
    const bool last = !page->more || sent_keys_ == limit_;
    if (last) {
      page->count = count_;
    } else {
      page->more = false;
      op_.key = page->kvs.back().key + '\0';
    }
    send_chunk(*page, last);
  }

  void send_chunk(const RangeResult& chunk, bool last) {
    std::string bytes = encode_chunk(last ? std::optional(header_) : std::nullopt, chunk);
    if (bytes.empty()) return refuse(call_, status_of(ApiError::kResponseTooLarge));
    if (last) return call_->reply(std::move(bytes));
    if (bytes.size() < kChunkBytesSmall) chunk_keys_ = std::min(2 * chunk_keys_, kChunkKeysMax);
    if (bytes.size() > kChunkBytesLarge) chunk_keys_ = std::max<std::int64_t>(chunk_keys_ / 2, 1);
    call_->send(std::move(bytes));
    call_->post([self = shared_from_this()] {
      if (self->call_->cancelled()) return;
      if (self->context_.server.has_diverged()) return refuse(self->call_, status_of(ServerError::kCorrupt));
      self->next(self->context_.server.local_view());
    });
  }

  const Context& context_;
  const rpc::CallPtr call_;
  RangeOp op_;  // the part of the range that is not sent yet
  const std::int64_t limit_;
  Header header_;
  std::int64_t count_ = 0;
  std::int64_t sent_keys_ = 0;
  std::int64_t chunk_keys_ = kChunkKeysFirst;
};

}  // namespace

void serve_stream(const Context& context, const rpc::CallPtr& call, etcdserverpb::RangeRequest& request,
                  SharedState& /*state*/) {
  if (const auto error = validate(request)) return refuse(call, status_of(*error));
  if (auto refusal = unsupported_option(request)) return refuse(call, std::move(*refusal));
  const bool serializable = request.serializable();
  RangeOp op = to_op(request);
  RangeOp all = op;
  all.limit = 0;
  all.count_only = true;
  read(context, call, serializable, std::move(all),
       [&context, call, op = std::move(op)](const ReadView& view, const RangeOp& count, ReadSpeed) {
         // shared by the tasks that are posted for it
         std::make_shared<ChunkedRange>(context, call, op)->begin(view, count);
       });
}

}  // namespace kv::api
