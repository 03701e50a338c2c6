#include "libkv/machine/apply/result_reader.h"

#include <utility>

namespace kv {
namespace {

/// A stored KeyValue has four numbers, and the sizes of its key and its value.
constexpr std::size_t kStoredOverheadMin = 6;

}  // namespace

std::expected<RangeResult, ReadFault> ResultReader::read(const RangeOp& op) {
  if (!is_awaited_) return store_.range(op);
  if (stored_bytes_left_ && !is_too_large_to_store_) {
    auto storable = read_if_storable(op);
    if (!storable) return std::unexpected(std::move(storable.error()));
    if (*storable) return std::move(**storable);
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
  if (auto opened = reader.open(); !opened) return std::unexpected(std::move(opened.error()));
  std::vector<KeyValue> kvs;
  for (;;) {
    auto rows = reader.next();
    if (!rows) return std::unexpected(std::move(rows.error()));
    if (rows->empty()) break;
    for (const RangeRow& row : *rows) {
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
