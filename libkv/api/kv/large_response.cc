#include "libkv/api/kv/large_response.h"

#include <algorithm>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "libkv/api/call/errors.h"
#include "libkv/api/kv/reads.h"
#include "libkv/mvcc/read/range_reader.h"
#include "libkv/mvcc/read/range_wire.h"
#include "libraft/base/check.h"

namespace kv::api {
namespace {

// Field numbers (ETCD_API.md#messages).
constexpr std::uint32_t kDeletePreviousField = 3;
constexpr std::uint32_t kTxnResponsesField = 3;

/// A view keeps the nodes of the index in memory that later writes have replaced.
constexpr std::int64_t kViewRevisionsMax = 100000;
/// A piece ends after so many steps of its reader, however little they have returned.
constexpr int kStepsPerPiece = 16;
/// The parts of larger pieces have the size in which they are read fastest.
constexpr std::size_t kSmallPieceBytes = 256U << 10U;

/// For each operation of a result, in the order of their steps: the field that takes its keys and values.
void list_fields(const OpResult& result, std::vector<std::uint32_t>& fields) {
  if (const auto* txn = std::get_if<TxnResult>(&result.value)) {
    for (const OpResult& response : txn->responses) list_fields(response, fields);
  } else {
    const bool is_delete = std::holds_alternative<DeleteRangeResult>(result.value);
    fields.push_back(is_delete ? kDeletePreviousField : kRangeKvsField);
  }
}

/// A response as a list of segments: bytes that are ready, and rests of ranges of which only the size is
/// known.
class LargeResponse final : public rpc::ResponsePieces {
 public:
  LargeResponse(OpResult result, std::shared_ptr<const UnreadResults> unread)
      : result_(std::move(result)), unread_(std::move(unread)) {
    list_fields(result_, fields_);
  }

  /// Must be called until is_measured(). Finds the size of a few more rows, and keeps them if there is room.
  std::expected<void, ReadFault> measure_some(bool is_memory_short) {
    if (!measuring_) {
      const UnreadRange& range = unread_->ranges[measured_.size()];
      measured_.push_back({.ready = {}, .rest = {.range = &range, .field = fields_.at(range.step)}});
      ASSIGN_OR_RETURN(measuring_, open(range));
    }
    Rows& rows = measured_.back();
    RETURN_IF_ERROR(measure_part(rows, is_memory_short));
    measuring_->release_part();
    if (!measuring_->at_end()) return {};
    rows.summary = measuring_->summary();
    if (rows.rest.bytes > 0 && !reader_) {
      measuring_->seek(rows.rest.from);
      reader_.swap(measuring_);  // so that its keys need not be sorted again
    }
    measuring_.reset();
    return {};
  }
  [[nodiscard]] bool is_measured() const { return !measuring_ && measured_.size() == unread_->ranges.size(); }
  /// Must be called next.
  void assemble(const Header& header) { size_ = add_response(header, std::exchange(result_, {})); }
  [[nodiscard]] bool is_whole() const { return !reader_; }
  /// Requires is_whole().
  std::vector<std::shared_ptr<const std::string>> take_parts() {
    if (size_ < kSmallPieceBytes) return {std::make_shared<const std::string>(*next(size_))};
    std::vector<std::shared_ptr<const std::string>> parts;
    for (Segment& segment : std::exchange(segments_, {})) {
      std::string& part = segment.ready;
      if (part.size() < part.capacity() / 4 * 3) part.shrink_to_fit();  // only its size is counted
      parts.push_back(std::make_shared<const std::string>(std::move(part)));
    }
    return parts;
  }
  [[nodiscard]] const UnreadResults& unread() const { return *unread_; }

  [[nodiscard]] std::size_t size() const override { return size_; }
  [[nodiscard]] std::size_t memory_bytes() const override {
    return ready_bytes_ + largest_row_bytes_ + (reader_ ? reader_->sorted_bytes() : 0) +
           (measuring_ ? measuring_->sorted_bytes() : 0);
  }
  std::expected<std::string, rpc::Status> next(std::size_t bytes) override {
    largest_row_bytes_ = 0;
    std::string piece;
    piece.reserve(std::min(size_, bytes + bytes / 2));
    for (int steps = 0; piece.size() < bytes && !segments_.empty() && steps < kStepsPerPiece;) {
      Segment& segment = segments_.front();
      if (segment.rest != nullptr) {
        ++steps;
        const std::size_t part_bytes = bytes < kSmallPieceBytes ? bytes - piece.size() : SIZE_MAX;
        if (auto read = read_part(*segment.rest, part_bytes, piece); !read)
          return std::unexpected(status_of(read.error()));
        if (segment.rest->bytes > 0) continue;
        reader_.reset();
      }
      piece += segment.ready;
      ready_bytes_ -= segment.ready.size();
      segments_.pop_front();
    }
    if (piece.size() < piece.capacity() / 4) piece.shrink_to_fit();  // only its size is counted
    return piece;
  }

 private:
  using enum RangeReader::Fields;

  struct Rest {
    const UnreadRange* range = nullptr;
    std::uint32_t field = 0;
    RangeReader::Position from = {};
    std::size_t bytes = 0;
    std::size_t exact_rows = 0;  // those after them are padded
  };
  /// The keys and values of one range.
  struct Rows {
    std::vector<std::string> ready;
    Rest rest;
    RangeResult summary = {};
  };
  struct Segment {
    std::string ready;
    Rest* rest = nullptr;  // instead of `ready`
  };

  [[nodiscard]] std::expected<std::unique_ptr<RangeReader>, ReadFault> open(const UnreadRange& range) const {
    auto reader = std::make_unique<RangeReader>(unread_->context(), range.op, range.before);
    RETURN_IF_ERROR(reader->open());
    return reader;
  }

  /// The response has the same bytes whether or not memory is short: rows that are not kept are read again.
  std::expected<void, ReadFault> measure_part(Rows& rows, bool is_memory_short) {
    Rest& rest = rows.rest;
    if (rest.bytes == 0) rest.from = measuring_->position();
    const bool keys_only = rest.range->op.keys_only;
    const bool is_early = measured_bytes_ <= kWholeResponseBytesMax;
    const bool is_exact = is_early || keys_only;
    ASSIGN_OR_RETURN(const auto part, measuring_->step(keys_only  ? kWithoutValue
                                                       : is_early ? kAll
                                                                  : kOfIndex));
    if (part.empty()) return {};
    std::size_t bytes = 0;
    std::size_t largest = 0;
    for (const RangeRow& row : part) {
      const std::size_t size = is_exact ? encoded_size(row) : padded_size(row);
      bytes += size;
      largest = std::max(largest, size);
    }
    measured_bytes_ += bytes;
    if (is_early && rest.bytes == 0 && (!is_memory_short || measured_bytes_ <= kFrugalRead.bytes)) {
      append_rows(part, rest.field, rows.ready.emplace_back());
      ready_bytes_ += bytes;
      return {};
    }
    rest.bytes += bytes;
    if (is_exact) rest.exact_rows += part.size();
    largest_row_bytes_ = std::max(largest_row_bytes_, largest);
    return {};
  }

  /// Each of these functions returns the number of bytes that it has added to the response.
  std::size_t add_ready(std::string bytes) {
    ready_bytes_ += bytes.size();
    return segments_.emplace_back(Segment{.ready = std::move(bytes)}).ready.size();
  }

  std::size_t add_response(const Header& header, const OpResult& result) {
    if (const auto* txn = std::get_if<TxnResult>(&result.value)) return add_txn(header, *txn);
    std::size_t size = add_ready(encode(header, result));
    const std::size_t step = step_++;
    if (next_range_ == unread_->ranges.size() || unread_->ranges[next_range_].step != step) return size;
    Rows& rows = measured_[next_range_++];
    for (std::string& ready : rows.ready)
      size += segments_.emplace_back(Segment{.ready = std::move(ready)}).ready.size();
    if (rows.rest.bytes > 0) segments_.push_back({.ready = {}, .rest = &rows.rest});
    const bool is_range = std::holds_alternative<RangeResult>(result.value);
    return size + rows.rest.bytes + (is_range ? add_ready(encode_range_end(rows.summary)) : 0);
  }

  std::size_t add_txn(const Header& header, const TxnResult& txn) {
    std::size_t size = add_ready(encode(header, TxnResult{.succeeded = txn.succeeded, .responses = {}}));
    for (const OpResult& response : txn.responses) {
      std::string& prefix = segments_.emplace_back().ready;
      const std::size_t inner = add_response({.origin = {}, .revision = response.revision}, response);
      // The field numbers of ResponseOp follow the order of the alternatives.
      const std::string alternative = nested_prefix(response.value.index() + 1, inner);
      prefix = nested_prefix(kTxnResponsesField, alternative.size() + inner) + alternative;
      ready_bytes_ += prefix.size();
      size += prefix.size() + inner;
    }
    return size;
  }

  std::expected<void, ReadFault> read_part(Rest& rest, std::size_t bytes_max, std::string& out) {
    if (!reader_) {
      ASSIGN_OR_RETURN(reader_, open(*rest.range));
      reader_->seek(rest.from);
    }
    RAFT_CHECK(!reader_->at_end());
    const bool keys_only = rest.range->op.keys_only;
    ASSIGN_OR_RETURN(const auto rows,
                     keys_only ? reader_->step(kWithoutValue) : reader_->step(kAll, bytes_max));
    const std::size_t before = out.size();
    const std::size_t exact = std::min(rest.exact_rows, rows.size());
    rest.exact_rows -= exact;
    append_rows(rows.first(exact), rest.field, out);
    if (!append_padded_rows(rows.subspan(exact), rest.field, out)) {
      return storage_error(
          raft::fail(raft::ErrorCode::kCorruption, "index", "has a wrong size of a record").error());
    }
    reader_->release_part();
    RAFT_CHECK(out.size() - before <= rest.bytes);
    rest.bytes -= out.size() - before;
    return {};
  }

  OpResult result_;                                    // until assemble()
  const std::shared_ptr<const UnreadResults> unread_;  // shared with the outcome
  std::vector<std::uint32_t> fields_;                  // see list_fields()
  std::vector<Rows> measured_;                         // for each of unread_->ranges
  std::unique_ptr<RangeReader> measuring_;             // of the last of them, until it is complete
  std::deque<Segment> segments_;                       // that were not returned yet
  std::unique_ptr<RangeReader> reader_;                // of the first rest
  std::size_t size_ = 0;
  std::size_t measured_bytes_ = 0;
  std::size_t ready_bytes_ = 0;
  std::size_t largest_row_bytes_ = 0;  // the least that a piece may need; counts until the first one does
  std::size_t step_ = 0;               // the next one that assemble() visits
  std::size_t next_range_ = 0;         // index in unread_->ranges
};

}  // namespace

void hold_records(ReadContext context, rpc::ServerCall& call, const UnreadResults& unread) {
  const auto is_outdated = [context, compacted = unread.context().compacted,
                            revision = unread.view.revision()] {
    const ReadView newest = context.reads().local_view();
    return newest.compacted_revision() > compacted || newest.revision() - revision > kViewRevisionsMax;
  };
  call.hold_data(is_outdated, 0);
}

rpc::Steps reply_with_unread(ReadContext context, const rpc::CallPtr& call, const Header& header,
                             OpResult result, std::shared_ptr<const UnreadResults> unread) {
  const auto response = std::make_shared<LargeResponse>(std::move(result), std::move(unread));
  return [context, call, header, response]() -> std::optional<std::size_t> {
    if (!response->is_measured()) {
      const auto measured = response->measure_some(call->is_memory_short());
      if (measured) return response->memory_bytes();
      call->finish(status_of(measured.error()));
      return std::nullopt;
    }
    response->assemble(header);
    if (response->size() > kMessageBytesMax) {
      call->finish(status_of(errors::kResponseTooLarge));
    } else if (response->is_whole()) {
      call->reply_parts(response->take_parts());
    } else {
      hold_records(context, *call, response->unread());
      call->reply_in_pieces(response);
    }
    return std::nullopt;
  };
}

}  // namespace kv::api
