#include "libkv/rpc/http2/send_queue.h"

#include <algorithm>
#include <utility>

#include "libkv/rpc/grpc/grpc_frame.h"
#include "libraft/base/check.h"

namespace kv::rpc {
namespace {

constexpr std::size_t kTakenItemsMax = 64;  // sent items are erased when there are more than this

}  // namespace

void SendQueue::push_message(std::string message) {
  push_raw(frame_prefix(message.size()));
  push_raw(std::move(message));
}

void SendQueue::push_message(std::vector<std::shared_ptr<const std::string>> parts) {
  std::size_t bytes = 0;
  for (const auto& part : parts) bytes += part->size();
  push_raw(frame_prefix(bytes));
  size_ += bytes;
  for (auto& part : parts) items_.push_back({{}, std::move(part)});
}

void SendQueue::push_raw(std::string bytes) {
  size_ += bytes.size();
  items_.push_back({std::move(bytes), nullptr});
}

void SendQueue::take(std::size_t count, std::string& out) {
  RAFT_CHECK(count <= size_);
  size_ -= count;
  for (; first_ < items_.size(); ++first_, offset_ = 0) {
    Item& item = items_[first_];
    const std::string& bytes = item.shared ? *item.shared : item.bytes;
    const std::size_t taken = std::min(count, bytes.size() - offset_);
    out.append(bytes, offset_, taken);
    offset_ += taken;
    count -= taken;
    if (offset_ < bytes.size()) break;
    std::string().swap(item.bytes);
    item.shared.reset();
  }
  drop_taken();
}

void SendQueue::drop_taken() {
  if (first_ == items_.size()) {
    items_.clear();
    first_ = 0;
  } else if (first_ > kTakenItemsMax && first_ * 2 > items_.size()) {
    items_.erase(items_.begin(), items_.begin() + static_cast<std::ptrdiff_t>(first_));
    first_ = 0;
  }
}

void SendQueue::clear() {
  items_.clear();
  first_ = offset_ = size_ = 0;
}

}  // namespace kv::rpc
