#include "libkv/mvcc/read_view.h"

#include "libkv/mvcc/read/view_impl.h"

namespace kv {

std::int64_t ReadView::revision() const {
  return impl_->stats().revision;
}

std::int64_t ReadView::compacted_revision() const {
  return impl_->stats().compacted;
}

std::uint64_t ReadView::keys() const {
  return impl_->context().index.totals().live;
}

const WriteCounts& ReadView::write_counts() const {
  return impl_->stats().writes;
}

std::expected<RangeResult, ReadFault> ReadView::range(const RangeOp& op) const {
  return read_range(impl_->context(), op);
}

std::expected<RangeResult, ReadFault> ReadView::page(const RangeOp& op) const {
  return read_range(impl_->context(), op, Counting::kNone);
}

ReadContext ReadView::context() const {
  return impl_->context();
}

bool ReadView::fits(const RangeOp& op, ReadBudget& budget) const {
  return is_within(impl_->context(), op, budget);
}

}  // namespace kv
