#include "libkv/watch/backlog.h"

#include <utility>

namespace kv {
namespace {

constexpr std::size_t kBacklogEntryBytes = sizeof(std::shared_ptr<const Event>);

struct CountedEvent {
  CountedEvent(Event copy, std::size_t& total) : event(std::move(copy)), total_bytes(total) {
    total_bytes += event.bytes();
  }
  CountedEvent(const CountedEvent&) = delete;
  CountedEvent& operator=(const CountedEvent&) = delete;
  ~CountedEvent() { total_bytes -= event.bytes(); }

  const Event event;
  std::size_t& total_bytes;
};

}  // namespace

Backlog::~Backlog() {
  total_bytes_ -= events_.size() * kBacklogEntryBytes;
}

void Backlog::append(const Event& event, bool with_previous, Copies& copies) {
  const std::size_t size = event.message(with_previous).size();
  std::shared_ptr<const Event>& copy = copies[&event][size > event.plain_bytes ? 1 : 0];
  if (copy == nullptr) {
    Event needed = event;
    needed.encoded.resize(size);
    needed.encoded.shrink_to_fit();
    const auto counted = std::make_shared<const CountedEvent>(std::move(needed), total_bytes_);
    copy = {counted, &counted->event};
  }
  events_.push_back(copy);
  bytes_ += copy->bytes();
  total_bytes_ += kBacklogEntryBytes;
}

Backlog::Events Backlog::take(std::size_t bytes_max) {
  Events taken;
  const std::size_t before = bytes_;
  while (!empty() &&
         (taken.empty() || before - bytes_ < bytes_max || first_revision() == taken.back()->revision.main)) {
    bytes_ -= taken.emplace_back(std::move(events_.front()))->bytes();
    events_.pop_front();
  }
  total_bytes_ -= taken.size() * kBacklogEntryBytes;
  return taken;
}

}  // namespace kv
