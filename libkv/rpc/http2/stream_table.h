// The open streams of a connection.
#pragma once

#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "libkv/rpc/http2/h2_stream.h"

namespace kv::rpc {

/// Owns the streams. Adding and removing takes constant time. S must derive from H2Stream. Used on the event
/// loop's thread only.
template <class S>
class StreamTable {
 public:
  void add(std::shared_ptr<S> stream) {
    stream->index = streams_.size();
    streams_.push_back(std::move(stream));
  }

  /// Removes a stream and returns it.
  std::shared_ptr<S> remove(S& stream) {
    std::shared_ptr<S> removed = std::move(streams_[stream.index]);
    if (removed->index + 1 != streams_.size()) {
      streams_.back()->index = removed->index;
      streams_[removed->index] = std::move(streams_.back());
    }
    streams_.pop_back();
    removed->index = H2Stream::kNoIndex;
    return removed;
  }

  /// Requires that `stream` is in the table.
  [[nodiscard]] const std::shared_ptr<S>& shared(const S& stream) const { return streams_[stream.index]; }

  /// A copy, for loops during which streams are added or removed.
  [[nodiscard]] std::vector<std::shared_ptr<S>> snapshot() const { return streams_; }
  [[nodiscard]] std::size_t size() const { return streams_.size(); }

 private:
  std::vector<std::shared_ptr<S>> streams_;  // shared with the code that answers the calls
};

}  // namespace kv::rpc
