#include "libkv/api/watch/watch_response.h"

#include <span>

#include "libkv/api/kv/convert.h"
#include "libkv/api/proto/rpc.pb.h"
#include "libkv/mvcc/read/wire_sink.h"

namespace kv::api {
namespace {

/// WatchResponse.events: field 11, length-delimited.
constexpr char kEventTag = 11 << 3 | 2;
/// All watchers share one copy of an event of this size.
constexpr std::size_t kSharedBytesMin = 4096;

std::string reason_of(WatchRefusal refusal) {
  switch (refusal) {
    case WatchRefusal::kDuplicateId:
      return "mvcc: duplicate watch ID provided on the WatchStream";
    case WatchRefusal::kEmptyRange:
      return "mvcc: watcher range is empty";
    case WatchRefusal::kBadRevision:
      return "etcdserver: mvcc: required revision has been compacted";
    case WatchRefusal::kTooManyWatches:
      return "kvd: too many watches on the stream";
    case WatchRefusal::kNotAllowed:
      break;  // the text is in WatchCreated::reason
  }
  return {};
}

etcdserverpb::WatchResponse response_of(const Header& header, std::int64_t watch_id) {
  etcdserverpb::WatchResponse response;
  fill_header(header.origin, header.revision, *response.mutable_header());
  response.set_watch_id(watch_id);
  return response;
}

std::size_t size_of(std::string_view event) {
  return 1 + varint_size(event.size()) + event.size();
}

void append_length(std::uint64_t size, std::string& out) {
  out += kEventTag;
  for (; size >= 0x80; size >>= 7U) out += static_cast<char>(size | 0x80U);
  out += static_cast<char>(size);
}

/// Appends the encoded events to the other fields. Protobuf accepts fields in any order.
void send_response(etcdserverpb::WatchResponse& head, bool fragment, std::span<const Event* const> events,
                   bool with_previous, rpc::ServerCall& call) {
  head.set_fragment(fragment);
  std::string bytes = head.SerializeAsString();
  std::size_t size = bytes.size();
  for (const Event* event : events) {
    if (const auto message = event->message(with_previous); message.size() < kSharedBytesMin)
      size += size_of(message);
  }
  bytes.reserve(size);
  std::vector<std::shared_ptr<const std::string>> parts;
  const auto end_part = [&] {
    parts.push_back(std::make_shared<const std::string>(std::exchange(bytes, {})));
  };
  for (const Event* event : events) {
    const std::string_view message = event->message(with_previous);
    append_length(message.size(), bytes);
    if (message.size() < kSharedBytesMin) {
      bytes += message;
    } else {
      end_part();
      parts.push_back(event->shared_message(with_previous));
    }
  }
  if (parts.empty()) return call.send(std::move(bytes));
  if (!bytes.empty()) end_part();
  call.send_parts(std::move(parts));
}

/// Returns how many of `events` fit into one fragment; at least one.
std::size_t fragment_of(std::span<const Event* const> events, bool with_previous, std::size_t head_bytes,
                        std::size_t limit) {
  std::size_t bytes = head_bytes;
  for (std::size_t count = 0; count < events.size(); ++count) {
    bytes += size_of(events[count]->message(with_previous));
    if (count > 0 && bytes >= limit) return count;
  }
  return events.size();
}

}  // namespace

std::string encode(const Header& header, const WatchCreated& created) {
  etcdserverpb::WatchResponse response = response_of(header, created.watch_id);
  response.set_created(true);
  if (created.refused) {
    response.set_canceled(true);
    response.set_cancel_reason(*created.refused == WatchRefusal::kNotAllowed ? created.reason
                                                                             : reason_of(*created.refused));
  }
  return response.SerializeAsString();
}

std::string encode(const Header& header, const WatchCanceled& canceled) {
  etcdserverpb::WatchResponse response = response_of(header, canceled.watch_id);
  response.set_canceled(true);
  response.set_compact_revision(canceled.compacted);
  response.set_cancel_reason(canceled.reason);
  return response.SerializeAsString();
}

std::string encode_progress(const Header& header, std::int64_t watch_id) {
  return response_of(header, watch_id).SerializeAsString();
}

void send_events(const Header& header, const WatchEvents& events, std::size_t fragment_bytes,
                 rpc::ServerCall& call) {
  const bool with_previous = events.request->prev_kv;
  etcdserverpb::WatchResponse head = response_of(header, events.watch_id);
  const std::size_t head_bytes = head.ByteSizeLong();
  std::span<const Event* const> left = events.events;
  if (!events.request->fragment ||
      fragment_of(left, with_previous, head_bytes, fragment_bytes) == left.size())
    return send_response(head, false, left, with_previous, call);
  constexpr std::size_t kFragmentFlagBytes = 2;
  while (!left.empty()) {
    const std::size_t count =
        fragment_of(left, with_previous, head_bytes + kFragmentFlagBytes, fragment_bytes);
    send_response(head, count < left.size(), left.first(count), with_previous, call);
    left = left.subspan(count);
  }
}

}  // namespace kv::api
