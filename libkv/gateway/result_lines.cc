#include "libkv/gateway/result_lines.h"

#include <utility>

namespace kv::gateway {

std::size_t size_of(const MessageParts& parts) {
  std::size_t bytes = 0;
  for (const auto& part : parts) bytes += part->size();
  return bytes;
}

void ResultLines::add(MessageParts message) {
  const std::lock_guard lock(mutex_);
  bytes_ += size_of(message);
  messages_.push_back(std::move(message));
}

std::optional<std::string> ResultLines::convert(std::size_t bytes_max) {
  std::string text;
  for (MessageParts* parts = first_message(); parts != nullptr && bytes_max > 0; parts = first_message()) {
    if (!json_) {
      json_.emplace(type_, size_of(*parts));
      part_ = 0;
      text += kResultBegin;
    }
    auto& part = (*parts)[part_];
    const std::string_view chunk = std::string_view(*part).substr(offset_, bytes_max);
    const auto converted = json_->convert(chunk);
    if (!converted) return std::nullopt;
    text += *converted;
    bytes_max -= chunk.size();
    offset_ += chunk.size();

    const std::lock_guard lock(mutex_);
    bytes_ -= chunk.size();
    if (offset_ < part->size()) break;
    part.reset();
    offset_ = 0;
    if (++part_ < parts->size()) continue;
    text += kResultEnd;
    json_.reset();
    messages_.pop_front();
  }
  return text;
}

bool ResultLines::empty() const {
  const std::lock_guard lock(mutex_);
  return messages_.empty();
}

std::size_t ResultLines::bytes() const {
  const std::lock_guard lock(mutex_);
  return bytes_;
}

MessageParts* ResultLines::first_message() {
  const std::lock_guard lock(mutex_);
  return messages_.empty() ? nullptr : &messages_.front();
}

}  // namespace kv::gateway
