// The queued body of a stream: messages are added, and removed in pieces that fit into DATA frames.
#pragma once

#include <boost/container/small_vector.hpp>
#include <cstddef>
#include <memory>
#include <string>
#include <vector>

namespace kv::rpc {

/// A queue of messages that is read as one byte stream. The queue has no limit itself; its users check
/// ServerCall::queued_bytes. Used on the event loop's thread only.
class SendQueue {
 public:
  /// Appends a message with gRPC's prefix. Requires message.size() < 2^32.
  void push_message(std::string message);
  /// The same for a message in parts, which are not copied.
  void push_message(std::vector<std::shared_ptr<const std::string>> parts);
  /// Appends bytes without a prefix.
  void push_raw(std::string bytes);
  /// Moves the first `count` bytes to the end of `out`. Requires count <= size().
  void take(std::size_t count, std::string& out);
  void clear();

  /// The number of queued bytes, including prefixes.
  [[nodiscard]] std::size_t size() const { return size_; }

 private:
  struct Item {
    std::string bytes;
    std::shared_ptr<const std::string> shared;  // instead of `bytes`
  };
  void drop_taken();

  boost::container::small_vector<Item, 2> items_;  // one message and its prefix need no allocation
  std::size_t first_ = 0;                          // index of the first item that is not completely sent
  std::size_t offset_ = 0;                         // number of its bytes that were sent
  std::size_t size_ = 0;
};

}  // namespace kv::rpc
