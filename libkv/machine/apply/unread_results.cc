#include "libkv/machine/apply/unread_results.h"

#include <algorithm>
#include <utility>

#include "libkv/mvcc/store.h"

namespace kv {
namespace {

/// Visits the results of a request in the order of their steps.
class UnreadFiller {
 public:
  explicit UnreadFiller(const UnreadResults& unread) : unread_(unread) {}

  void operator()(RangeResult& result) {
    if (auto found = read_step()) result = std::move(*found);
  }
  void operator()(PutResult& result) {
    if (auto found = read_step(); found && !found->kvs.empty()) result.previous = std::move(found->kvs[0]);
  }
  void operator()(DeleteRangeResult& result) {
    if (auto found = read_step()) result.previous = std::move(found->kvs);
  }
  void operator()(TxnResult& result) {
    for (OpResult& response : result.responses) std::visit(*this, response.value);
  }
  template <class WithoutKeys>
  void operator()(WithoutKeys& /*result*/) {}

  [[nodiscard]] const std::expected<void, ReadFault>& status() const { return status_; }

 private:
  std::optional<RangeResult> read_step() {
    const std::size_t step = step_++;
    if (!status_ || next_ == unread_.ranges.size() || unread_.ranges[next_].step != step) return std::nullopt;
    const UnreadRange& range = unread_.ranges[next_++];
    auto found = read_range(unread_.context(), range.op, Counting::kAll, range.before);
    if (found) return std::move(*found);
    status_ = std::unexpected(std::move(found.error()));
    return std::nullopt;
  }

  const UnreadResults& unread_;
  std::size_t step_ = 0;
  std::size_t next_ = 0;  // index in unread_.ranges
  std::expected<void, ReadFault> status_;
};

/// A stored KeyValue has four numbers, and the sizes of its key and its value.
constexpr std::size_t kStoredOverheadMin = 6;

}  // namespace

ReadContext UnreadResults::context() const {
  ReadContext all = view.context();
  if (earlier) all.compacted = earlier->compacted_revision();
  return all;
}

bool UnreadResults::fits(ReadBudget budget) const {
  return std::ranges::all_of(ranges, [&](const UnreadRange& range) {
    if (range.op.revision > 0 || !range.before) return view.fits(range.op, budget);
    // The state in the middle of the request has keys from the one before it and from the one after it.
    RangeOp op = range.op;
    op.revision = range.before->main - 1;
    if (!view.fits(op, budget)) return false;
    ++op.revision;
    return range.before->sub == 0 || view.fits(op, budget);
  });
}

std::expected<void, ReadFault> read_unread(Outcome& outcome) {
  const auto unread = std::exchange(outcome.unread, nullptr);
  if (!unread) return {};
  UnreadFiller filler(*unread);
  std::visit(filler, *outcome.result);
  return filler.status();
}

std::expected<RangeResult, ReadFault> ResultReader::read(const RangeOp& op) {
  if (!is_awaited_) return store_.range(op);
  if (stored_bytes_left_ && !is_too_large_to_store_) {
    ASSIGN_OR_RETURN(auto storable, read_if_storable(op));
    if (storable) return std::move(*storable);
    is_too_large_to_store_ = true;
  }
  if (!is_awaited_(command_.origin, command_.sequence)) return RangeResult();
  if (is_within(store_.context(), op, budget_)) return store_.range(op);
  unread_.push_back({.step = steps_ - 1, .op = op, .before = store_.next_change()});
  return RangeResult();
}

/// Returns nothing only if the result is certainly too large for a session.
std::expected<std::optional<RangeResult>, ReadFault> ResultReader::read_if_storable(RangeOp op) {
  std::size_t& left = *stored_bytes_left_;
  // So many keys are too large in any case. The limit bounds the memory for sorting them.
  const auto too_many = static_cast<std::int64_t>(left / kStoredOverheadMin + 1);
  if (op.limit <= 0 || op.limit > too_many) op.limit = too_many;
  RangeReader reader(store_.context(), op);
  RETURN_IF_ERROR(reader.open());
  std::vector<KeyValue> kvs;
  for (;;) {
    ASSIGN_OR_RETURN(const auto rows, reader.next());
    if (rows.empty()) break;
    for (const RangeRow& row : rows) {
      const std::size_t bytes = kStoredOverheadMin + row.kv.key.size() + row.kv.value.size();
      if (bytes > left) return std::nullopt;
      left -= bytes;
      kvs.push_back(row.kv.copy());
    }
  }
  RangeResult result = reader.summary();
  result.kvs = std::move(kvs);
  return result;
}

}  // namespace kv
