#include "libkv/api/kv/large_response.h"

#include <algorithm>
#include <deque>
#include <string>
#include <utility>

#include "libkv/api/call/errors.h"
#include "libkv/mvcc/read/range_reader.h"
#include "libkv/mvcc/read/range_wire.h"
#include "libraft/base/check.h"

namespace kv::api {
namespace {

// Field numbers (ETCD_API.md#messages).
constexpr std::uint32_t kDeletePreviousField = 3;
constexpr std::uint32_t kTxnResponsesField = 3;

/// A response as a list of segments: bytes that are ready, and rests of ranges of which only the size is
/// known.
class LargeResponse final : public rpc::ResponsePieces {
 public:
  using Size = std::expected<std::size_t, ReadFault>;

  explicit LargeResponse(std::shared_ptr<const UnreadResults> unread) : unread_(std::move(unread)) {}

  /// Must be called first, and returns size().
  Size plan(const Header& header, const OpResult& result) {
    Size planned = add_response(header, result);
    size_ = planned.value_or(0);
    return planned;
  }
  [[nodiscard]] bool is_whole() const { return !has_rests_; }

  [[nodiscard]] std::size_t size() const override { return size_; }
  [[nodiscard]] std::size_t memory_bytes() const override {
    return ready_bytes_ + (reader_ ? reader_->sorted_bytes() : 0);
  }
  std::expected<std::string, rpc::Status> next(std::size_t bytes) override {
    std::string piece;
    piece.reserve(std::min(size_, bytes + bytes / 2));
    while (piece.size() < bytes && !segments_.empty()) {
      Segment& segment = segments_.front();
      if (segment.rest) {
        if (auto read = read_part(*segment.rest, piece); !read)
          return std::unexpected(status_of(read.error()));
        if (segment.rest->bytes > 0) continue;
        reader_.reset();
      }
      piece += segment.ready;
      ready_bytes_ -= segment.ready.size();
      segments_.pop_front();
    }
    return piece;
  }

 private:
  struct Rest {
    const UnreadRange* range = nullptr;
    std::uint32_t field = 0;
    RangeReader::Position from;
    std::size_t bytes = 0;
  };
  struct Segment {
    std::string ready;
    std::unique_ptr<Rest> rest;  // instead of `ready`
  };

  std::size_t add_ready(std::string bytes) {
    ready_bytes_ += bytes.size();
    return segments_.emplace_back(Segment{.ready = std::move(bytes), .rest = nullptr}).ready.size();
  }

  /// Each of these functions returns the number of bytes that it has added to the response.
  Size add_response(const Header& header, const OpResult& result) {
    if (const auto* txn = std::get_if<TxnResult>(&result.value)) return add_txn(header, *txn);
    const std::size_t known = add_ready(encode(header, result));
    const std::size_t step = step_++;
    if (next_range_ == unread_->ranges.size() || unread_->ranges[next_range_].step != step) return known;
    const bool is_delete = std::holds_alternative<DeleteRangeResult>(result.value);
    RangeResult summary;
    const Size rows =
        add_rows(unread_->ranges[next_range_++], is_delete ? kDeletePreviousField : kRangeKvsField, summary);
    if (!rows) return rows;
    const bool is_range = std::holds_alternative<RangeResult>(result.value);
    return known + *rows + (is_range ? add_ready(encode_range_end(summary)) : 0);
  }

  Size add_txn(const Header& header, const TxnResult& txn) {
    std::size_t size = add_ready(encode(header, TxnResult{.succeeded = txn.succeeded, .responses = {}}));
    for (const OpResult& response : txn.responses) {
      std::string& prefix = segments_.emplace_back().ready;
      const Size inner = add_response({.origin = {}, .revision = response.revision}, response);
      if (!inner) return inner;
      // The field numbers of ResponseOp follow the order of the alternatives.
      const std::string alternative = nested_prefix(response.value.index() + 1, *inner);
      prefix = nested_prefix(kTxnResponsesField, alternative.size() + *inner) + alternative;
      ready_bytes_ += prefix.size();
      size += prefix.size() + *inner;
    }
    return size;
  }

  Size add_rows(const UnreadRange& range, std::uint32_t field, RangeResult& summary) {
    auto reader = std::make_unique<RangeReader>(unread_->context(), range.op, range.before);
    if (auto opened = reader->open(); !opened) return std::unexpected(std::move(opened.error()));
    std::size_t size = 0;
    while (ready_bytes_ <= kWholeResponseBytesMax) {
      const auto rows = reader->next();
      if (!rows) return std::unexpected(rows.error());
      if (rows->empty()) break;
      std::string bytes;
      append_rows(*rows, field, bytes);
      size += add_ready(std::move(bytes));
    }
    Rest rest{.range = &range, .field = field, .from = reader->position()};
    for (;;) {
      using enum RangeReader::Fields;
      const auto rows = reader->next(range.op.keys_only ? kWithoutValue : kOfIndex);
      if (!rows) return std::unexpected(rows.error());
      if (rows->empty()) break;
      for (const RangeRow& row : *rows)
        rest.bytes += range.op.keys_only ? encoded_size(row) : padded_size(row);
    }
    summary = reader->summary();
    if (rest.bytes == 0) return size;
    segments_.push_back({.ready = {}, .rest = std::make_unique<Rest>(rest)});
    if (!std::exchange(has_rests_, true)) {
      reader->seek(rest.from);
      reader_ = std::move(reader);  // so that its keys need not be sorted again
    }
    return size + rest.bytes;
  }

  std::expected<void, ReadFault> read_part(Rest& rest, std::string& out) {
    if (!reader_) {
      reader_ = std::make_unique<RangeReader>(unread_->context(), rest.range->op, rest.range->before);
      if (auto opened = reader_->open(); !opened) return opened;
      reader_->seek(rest.from);
    }
    const auto rows = reader_->next();
    if (!rows) return std::unexpected(rows.error());
    const std::size_t before = out.size();
    if (rest.range->op.keys_only) {
      append_rows(*rows, rest.field, out);
    } else if (!append_padded_rows(*rows, rest.field, out)) {
      return storage_error(
          raft::fail(raft::ErrorCode::kCorruption, "index", "has a wrong size of a record").error());
    }
    RAFT_CHECK(out.size() > before && out.size() - before <= rest.bytes);
    rest.bytes -= out.size() - before;
    return {};
  }

  const std::shared_ptr<const UnreadResults> unread_;  // shared with the outcome
  std::deque<Segment> segments_;                       // that were not returned yet
  std::unique_ptr<RangeReader> reader_;                // of the first rest among them
  std::size_t size_ = 0;
  std::size_t ready_bytes_ = 0;
  bool has_rests_ = false;
  std::size_t step_ = 0;        // the next one that plan() visits
  std::size_t next_range_ = 0;  // index in unread_->ranges
};

}  // namespace

void reply_with_unread(const rpc::CallPtr& call, const Header& header, const OpResult& result,
                       std::shared_ptr<const UnreadResults> unread) {
  const auto response = std::make_shared<LargeResponse>(std::move(unread));
  const auto size = response->plan(header, result);
  if (!size) return call->finish(status_of(size.error()));
  if (*size > kMessageBytesMax) return call->finish(status_of(errors::kResponseTooLarge));
  if (!response->is_whole()) return call->reply_in_pieces(response);
  call->reply(*response->next(*size));
}

}  // namespace kv::api
