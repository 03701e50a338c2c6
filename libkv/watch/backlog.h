// The events that are kept in memory for a watcher, because a compaction removes them from the disk.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <unordered_map>
#include <vector>

#include "libkv/watch/event.h"

namespace kv {

class Backlog {
 public:
  using Events = std::vector<std::shared_ptr<const Event>>;
  /// The copies that were made of the events of a slice of history, without and with previous values.
  /// Backlogs share them.
  using Copies = std::unordered_map<const Event*, std::array<std::shared_ptr<const Event>, 2>>;

  /// `total_bytes` counts the memory of all backlogs, with each shared event once.
  explicit Backlog(std::size_t& total_bytes) : total_bytes_(total_bytes) {}
  Backlog(const Backlog&) = delete;
  Backlog& operator=(const Backlog&) = delete;
  ~Backlog();

  /// The memory that append() needs for an event that no other backlog has.
  [[nodiscard]] static std::size_t bytes_of(const Event& event, bool with_previous) {
    return event.bytes() - event.encoded.size() + event.message(with_previous).size();
  }
  void append(const Event& event, bool with_previous, Copies& copies);
  /// Removes the oldest events, up to the end of the revision that reaches `bytes_max`.
  [[nodiscard]] Events take(std::size_t bytes_max);

  [[nodiscard]] bool empty() const { return events_.empty(); }
  [[nodiscard]] std::int64_t first_revision() const { return events_.front()->revision.main; }
  /// Includes the shared events.
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
  std::size_t& total_bytes_;
  std::deque<std::shared_ptr<const Event>> events_;
  std::size_t bytes_ = 0;
};

}  // namespace kv
