#include "libkv/gateway/result_lines.h"

#include <utility>

#include "libraft/base/check.h"

namespace kv::gateway {

void ResultLines::add(MessageParts message) {
  const std::lock_guard lock(mutex_);
  bytes_ += size_of(message);
  messages_.push_back(std::move(message));
}

bool ResultLines::write_to(Framing& framing, std::size_t bytes_max) {
  std::size_t budget = bytes_max;
  while (MessageParts* const parts = first_message()) {
    std::string text;
    if (!json_) {
      const std::size_t size = size_of(*parts);
      if (size > budget && budget < bytes_max) break;  // it may fit into the next call
      if (size > budget) {
        const auto measured = json_size(type_, *parts);
        if (!measured) return false;
        announced_bytes_ = kResultBegin.size() + *measured + kResultEnd.size();
        framing.announce(announced_bytes_);
      }
      json_.emplace(type_, size);
      part_ = 0;
      text = kResultBegin;
    }
    const bool is_converted = convert(*parts, budget, text);
    const bool is_complete = part_ == parts->size();
    if (is_complete) text += kResultEnd;
    if (announced_bytes_ > 0) {
      RAFT_CHECK(is_converted &&
                 (is_complete ? text.size() == announced_bytes_ : text.size() < announced_bytes_));
      announced_bytes_ -= text.size();
    }
    if (!is_converted) return false;
    framing.write(std::move(text));
    if (!is_complete) break;
    json_.reset();
    const std::lock_guard lock(mutex_);
    messages_.pop_front();
  }
  return true;
}

bool ResultLines::convert(MessageParts& parts, std::size_t& budget, std::string& text) {
  for (; part_ < parts.size(); ++part_, offset_ = 0) {
    auto& part = parts[part_];
    const std::string_view bytes = std::string_view(*part).substr(offset_, budget);
    const auto converted = json_->convert(bytes);
    if (!converted) return false;
    text += *converted;
    budget -= bytes.size();
    offset_ += bytes.size();

    const std::lock_guard lock(mutex_);
    bytes_ -= bytes.size();
    if (offset_ < part->size()) break;
    part.reset();
  }
  return true;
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
