#include "libkv/rpc/http2/h2_session.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "libkv/rpc/limits.h"
#include "libraft/base/check.h"

namespace kv::rpc {
namespace {

constexpr std::size_t kFrameHeaderBytes = 9;
constexpr std::size_t kDataFrameBytesMax = 16384;
constexpr std::size_t kSettingsPerFrameMax = 32;
constexpr std::size_t kContinuationsMax = 8;
constexpr std::size_t kSendHeaderBytesMax = 1 << 20;  // no practical limit: the peer decides what it accepts
constexpr std::size_t kInlineHeadersMax = 16;         // enough for all calls without metadata

using OptionPtr = std::unique_ptr<nghttp2_option, decltype(&nghttp2_option_del)>;

OptionPtr make_options() {
  nghttp2_option* made = nullptr;
  RAFT_CHECK(nghttp2_option_new(&made) == 0);
  nghttp2_option_set_no_auto_window_update(made, 1);
  // nghttp2 otherwise keeps closed streams for its priority tree, without a limit if the number of streams is
  // unlimited.
  nghttp2_option_set_no_closed_streams(made, 1);
  // H2Server and its streams make these checks instead, in less time.
  nghttp2_option_set_no_http_messaging(made, 1);
  nghttp2_option_set_max_outbound_ack(made, kQueuedAcksMax);
  nghttp2_option_set_max_settings(made, kSettingsPerFrameMax);
  nghttp2_option_set_max_send_header_block_length(made, kSendHeaderBytesMax);
  nghttp2_option_set_max_continuations(made, kContinuationsMax);
  // H2Server limits resets itself, because only some of them count.
  constexpr std::uint64_t kUnlimited = 1U << 30U;
  nghttp2_option_set_stream_reset_rate_limit(made, kUnlimited, kUnlimited);
#if NGHTTP2_VERSION_NUM >= 0x014300
  // It also limits floods itself, in the same way with every version of nghttp2.
  nghttp2_option_set_glitch_rate_limit(made, kUnlimited, kUnlimited);
#endif
  return {made, nghttp2_option_del};
}

/// A GOAWAY frame with ENHANCE_YOUR_CALM (RFC 9113 section 6.8).
std::string goaway_frame(std::int32_t last_stream, std::string_view text) {
  std::string frame;
  const auto append = [&frame](std::uint64_t number, unsigned bytes) {
    while (bytes-- > 0) frame += static_cast<char>(number >> (8 * bytes));
  };
  append(8 + text.size(), 3);
  append(NGHTTP2_GOAWAY, 1);
  append(0, 5);  // flags and stream
  append(static_cast<std::uint32_t>(last_stream), 4);
  append(NGHTTP2_ENHANCE_YOUR_CALM, 4);
  return frame.append(text);
}

std::uint8_t* octets(std::string_view text) {
  // nghttp2 only reads the header fields, although their pointers are not const.
  return const_cast<std::uint8_t*>(reinterpret_cast<const std::uint8_t*>(text.data()));
}

/// Converts headers to nghttp2's format, without heap allocation if there are only a few.
auto fields_of(std::span<const Header> headers) {
  boost::container::small_vector<nghttp2_nv, kInlineHeadersMax> fields;
  for (const Header& header : headers) {
    const int flags = (header.name_outlives_stream ? NGHTTP2_NV_FLAG_NO_COPY_NAME : NGHTTP2_NV_FLAG_NONE) |
                      (header.value_outlives_stream ? NGHTTP2_NV_FLAG_NO_COPY_VALUE : NGHTTP2_NV_FLAG_NONE);
    fields.push_back({octets(header.name), octets(header.value), header.name.size(), header.value.size(),
                      static_cast<std::uint8_t>(flags)});
  }
  return fields;
}

H2Session& session_of(void* user) {
  return *static_cast<H2Session*>(user);
}

std::string_view view(const std::uint8_t* data, std::size_t size) {
  return {reinterpret_cast<const char*>(data), size};
}

bool ends_stream(const nghttp2_frame& frame) {
  return (frame.hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
}

bool opens_stream(const nghttp2_frame& frame) {
  return frame.hd.type == NGHTTP2_HEADERS && frame.headers.cat == NGHTTP2_HCAT_REQUEST;
}

}  // namespace

/// The callbacks, with the signatures that nghttp2 requires. `user` is the H2Session.
struct H2Callbacks {
  static int begin_frame(nghttp2_session* session, const nghttp2_frame_hd* head, void* user) {
    H2Session& self = session_of(user);
    if (head->type != NGHTTP2_HEADERS || self.side_ != H2Side::kServer ||
        self.skipped_.admit(head->stream_id))
      return 0;
    self.events_.on_violation("a request has a lower stream ID than an earlier one");
    nghttp2_session_terminate_session(session, NGHTTP2_PROTOCOL_ERROR);
    return 0;
  }

  static int begin_headers(nghttp2_session*, const nghttp2_frame*, void* user) {
    session_of(user).events_.on_headers_begin();
    return 0;
  }

  static int header(nghttp2_session*, const nghttp2_frame* frame, const std::uint8_t* name,
                    std::size_t name_size, const std::uint8_t* value, std::size_t value_size, std::uint8_t,
                    void* user) {
    H2Session& self = session_of(user);
    self.events_.on_header(self.find(frame->hd.stream_id), view(name, name_size), view(value, value_size));
    return 0;
  }

  static int frame_received(nghttp2_session*, const nghttp2_frame* frame, void* user) {
    H2Session& self = session_of(user);
    const std::int32_t id = frame->hd.stream_id;
    switch (frame->hd.type) {
      case NGHTTP2_HEADERS: {
        const bool trailers = self.side_ == H2Side::kServer ? frame->headers.cat != NGHTTP2_HCAT_REQUEST
                                                            : frame->headers.cat != NGHTTP2_HCAT_RESPONSE;
        if (trailers && self.side_ == H2Side::kServer && !ends_stream(*frame)) {
          if (H2Stream* stream = self.find(id)) self.events_.on_misplaced_headers(*stream);
          return 0;
        }
        self.events_.on_headers_end(id, self.find(id), trailers);
        break;
      }
      case NGHTTP2_DATA:
        if (frame->hd.length == frame->data.padlen && !ends_stream(*frame)) self.events_.on_empty_data();
        break;
      case NGHTTP2_PING:
        self.events_.on_ping((frame->hd.flags & NGHTTP2_FLAG_ACK) != 0);
        return 0;
      case NGHTTP2_SETTINGS:
        if ((frame->hd.flags & NGHTTP2_FLAG_ACK) == 0) self.events_.on_settings();
        return 0;
      case NGHTTP2_GOAWAY:
        self.events_.on_goaway(frame->goaway.error_code,
                               view(frame->goaway.opaque_data, frame->goaway.opaque_data_len));
        return 0;
      default:
        return 0;
    }
    if (!ends_stream(*frame)) return 0;
    if (H2Stream* stream = self.find(id)) stream->on_peer_end();
    return 0;
  }

  static int invalid_frame(nghttp2_session*, const nghttp2_frame* frame, int code, void* user) {
    const std::string what = "frame of type " + std::to_string(frame->hd.type) + " on stream " +
                             std::to_string(frame->hd.stream_id) + ": " + nghttp2_strerror(code);
    session_of(user).events_.on_violation(what);
    return 0;
  }

  /// Input that has to wait keeps the window of its stream closed, but never that of the connection.
  static int data_chunk(nghttp2_session* session, std::uint8_t, std::int32_t id, const std::uint8_t* data,
                        std::size_t size, void* user) {
    H2Session& self = session_of(user);
    nghttp2_session_consume_connection(session, size);
    if (H2Stream* stream = self.find(id)) stream->on_data(view(data, size));
    return 0;
  }

  static int stream_closed(nghttp2_session*, std::int32_t id, std::uint32_t error, void* user) {
    H2Session& self = session_of(user);
    if (error != NGHTTP2_NO_ERROR) self.events_.on_stream_error(self.find(id), error);
    if (H2Stream* stream = self.find(id)) self.events_.on_stream_closed(*stream, error);
    self.found_id_ = 0;
    self.found_ = nullptr;
    return 0;
  }

  static int frame_sent(nghttp2_session* session, const nghttp2_frame* frame, void* user) {
    if (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA) return 0;
    H2Session& self = session_of(user);
    if (self.side_ == H2Side::kClient) {
      H2Stream* stream = opens_stream(*frame) ? self.find(frame->hd.stream_id) : nullptr;
      if (stream != nullptr) stream->on_request_sent();
      return 0;
    }
    self.events_.on_response_sent();
    // The response is complete, but the client is still sending. Tell it to stop (gRPC over HTTP/2,
    // "Responses").
    if (ends_stream(*frame) && nghttp2_session_get_stream_remote_close(session, frame->hd.stream_id) == 0) {
      self.reset(frame->hd.stream_id, H2Error::kNone);
    }
    return 0;
  }

  static int frame_not_sent(nghttp2_session* session, const nghttp2_frame* frame, int code, void* user) {
    const bool stream_gone = code == NGHTTP2_ERR_STREAM_CLOSED || code == NGHTTP2_ERR_STREAM_CLOSING;
    if (frame->hd.type != NGHTTP2_HEADERS || stream_gone) return 0;
    H2Session& self = session_of(user);
    self.events_.on_violation("headers not sent: " + std::string(nghttp2_strerror(code)));
    // The client would otherwise wait for ever for a response that cannot be sent.
    if (self.side_ == H2Side::kServer) {
      nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id, NGHTTP2_INTERNAL_ERROR);
    }
    return 0;
  }

  static ssize_t read_body(nghttp2_session*, std::int32_t, std::uint8_t*, std::size_t size,
                           std::uint32_t* flags, nghttp2_data_source* source, void*) {
    auto& stream = *static_cast<H2Stream*>(source->ptr);
    const std::size_t available = stream.output.size();
    if (available == 0 && !stream.output_ended) return NGHTTP2_ERR_DEFERRED;
    const std::size_t count = std::min({size, available, kDataFrameBytesMax});
    if (count > 0) *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (count == available && stream.output_ended) {
      *flags |= NGHTTP2_DATA_FLAG_EOF;
      if (stream.submit_trailers()) *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
    }
    return static_cast<ssize_t>(count);
  }

  static int send_data(nghttp2_session*, nghttp2_frame* frame, const std::uint8_t* frame_header,
                       std::size_t size, nghttp2_data_source* source, void* user) {
    H2Session& self = session_of(user);
    if (self.out_->size() >= self.out_bytes_max_) return NGHTTP2_ERR_WOULDBLOCK;  // nghttp2 calls again later
    auto& stream = *static_cast<H2Stream*>(source->ptr);
    RAFT_CHECK(frame->data.padlen == 0);  // we never request padding
    self.out_->append(view(frame_header, kFrameHeaderBytes));
    stream.output.take(size, *self.out_);
    stream.on_output_taken(size);
    return 0;
  }
};

namespace {

using CallbacksPtr = std::unique_ptr<nghttp2_session_callbacks, decltype(&nghttp2_session_callbacks_del)>;

CallbacksPtr make_callbacks() {
  nghttp2_session_callbacks* made = nullptr;
  RAFT_CHECK(nghttp2_session_callbacks_new(&made) == 0);
  nghttp2_session_callbacks_set_on_begin_frame_callback(made, H2Callbacks::begin_frame);
  nghttp2_session_callbacks_set_on_begin_headers_callback(made, H2Callbacks::begin_headers);
  nghttp2_session_callbacks_set_on_header_callback(made, H2Callbacks::header);
  nghttp2_session_callbacks_set_on_frame_recv_callback(made, H2Callbacks::frame_received);
  nghttp2_session_callbacks_set_on_invalid_frame_recv_callback(made, H2Callbacks::invalid_frame);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(made, H2Callbacks::data_chunk);
  nghttp2_session_callbacks_set_on_stream_close_callback(made, H2Callbacks::stream_closed);
  nghttp2_session_callbacks_set_on_frame_send_callback(made, H2Callbacks::frame_sent);
  nghttp2_session_callbacks_set_on_frame_not_send_callback(made, H2Callbacks::frame_not_sent);
  nghttp2_session_callbacks_set_send_data_callback(made, H2Callbacks::send_data);
  return {made, nghttp2_session_callbacks_del};
}

/// Lets nghttp2 read a stream's body from its output queue.
nghttp2_data_provider h2_body(H2Stream& stream) {
  return {.source = {.ptr = &stream}, .read_callback = H2Callbacks::read_body};
}

}  // namespace

std::string h2_error_name(std::uint32_t code) {
  return nghttp2_http2_strerror(code);
}

std::string h2_refusal(std::string_view reason) {
  return goaway_frame(0, reason);
}

std::optional<std::string_view> parse_h2_refusal(std::string_view bytes) {
  const std::string_view reason = bytes.substr(std::min(bytes.size(), h2_refusal({}).size()));
  return bytes == h2_refusal(reason) ? std::optional(reason) : std::nullopt;
}

H2Session::H2Session(H2Side side, H2Events& events, std::uint32_t concurrent_streams_max)
    : events_(events), side_(side) {
  static const CallbacksPtr kCallbacks = make_callbacks();
  static const OptionPtr kOptions = make_options();
  const auto create = side_ == H2Side::kServer ? nghttp2_session_server_new2 : nghttp2_session_client_new2;
  RAFT_CHECK(create(&session_, kCallbacks.get(), this, kOptions.get()) == 0);
  std::vector<nghttp2_settings_entry> entries{{NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, kHeaderListBytesMax}};
  if (side_ == H2Side::kClient) {
    entries.push_back({NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kResponseWindowBytes});
    entries.push_back({NGHTTP2_SETTINGS_ENABLE_PUSH, 0});
  } else {
    static_assert(kRequestWindowBytes == NGHTTP2_INITIAL_WINDOW_SIZE);
    entries.push_back(
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, std::min(concurrent_streams_max, kOpenStreamsMax)});
  }
  RAFT_CHECK(nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, entries.data(), entries.size()) == 0);
  RAFT_CHECK(nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, kConnectionWindowBytes) ==
             0);
}

H2Session::~H2Session() {
  nghttp2_session_del(session_);
}

bool H2Session::receive(std::string_view bytes) {
  if (broken_) return false;
  const auto used = nghttp2_session_mem_recv(session_, octets(bytes), bytes.size());
  if (used >= 0) return true;
  broken_ = true;
  if (used == NGHTTP2_ERR_TOO_MANY_CONTINUATIONS) {
    // nghttp2 cannot send anything after this error.
    last_frame_ = goaway_frame(nghttp2_session_get_last_proc_stream_id(session_), "header_size");
    events_.on_headers_too_large();
  }
  events_.on_violation(nghttp2_strerror(static_cast<int>(used)));
  return false;
}

void H2Session::produce(std::string& out, std::size_t bytes_max) {
  out_ = &out;
  out_bytes_max_ = bytes_max;
  while (out.size() < bytes_max) {
    const std::uint8_t* data = nullptr;
    const std::size_t before = out.size();
    const auto count = nghttp2_session_mem_send(session_, &data);
    if (count < 0) broken_ = true;
    if (count > 0) out.append(reinterpret_cast<const char*>(data), static_cast<std::size_t>(count));
    // send_data() appends bodies to `out` directly; they are not included in `count`.
    if (count < 0 || out.size() == before) break;
  }
  out_ = nullptr;
  out += std::exchange(last_frame_, {});
}

bool H2Session::wants_write() const {
  return !broken_ && nghttp2_session_want_write(session_) != 0;
}

std::size_t H2Session::queued_frames() const {
  return nghttp2_session_get_outbound_queue_size(session_);
}

bool H2Session::finished() const {
  return broken_ || (nghttp2_session_want_read(session_) == 0 && nghttp2_session_want_write(session_) == 0);
}

void H2Session::attach(std::int32_t id, H2Stream& stream) {
  stream.id = id;
  nghttp2_session_set_stream_user_data(session_, id, &stream);
  found_id_ = id;
  found_ = &stream;
}

/// Returns null if no object is attached to the stream, or if the stream is closed.
H2Stream* H2Session::find(std::int32_t id) {
  if (id != found_id_) {
    found_id_ = id;
    found_ = static_cast<H2Stream*>(nghttp2_session_get_stream_user_data(session_, id));
  }
  return found_;
}

bool H2Session::request(H2Stream& stream, std::span<const Header> headers) {
  if (nghttp2_session_check_request_allowed(session_) == 0) return false;
  const auto fields = fields_of(headers);
  const nghttp2_data_provider body = h2_body(stream);
  const std::int32_t id =
      nghttp2_submit_request(session_, nullptr, fields.data(), fields.size(), &body, &stream);
  if (id < 0) return false;
  stream.id = id;
  return true;
}

void H2Session::respond(H2Stream& stream, std::span<const Header> headers) {
  const auto fields = fields_of(headers);
  const nghttp2_data_provider body = h2_body(stream);
  nghttp2_submit_response(session_, stream.id, fields.data(), fields.size(), &body);
}

void H2Session::respond_without_body(std::int32_t id, std::span<const Header> headers) {
  const auto fields = fields_of(headers);
  nghttp2_submit_response(session_, id, fields.data(), fields.size(), nullptr);
}

void H2Session::trailers(std::int32_t id, std::span<const Header> headers) {
  const auto fields = fields_of(headers);
  nghttp2_submit_trailer(session_, id, fields.data(), fields.size());
}

void H2Session::resume(H2Stream& stream) {
  // This fails if the body is not waiting for data, which is fine.
  static_cast<void>(nghttp2_session_resume_data(session_, stream.id));
}

void H2Session::reset(std::int32_t id, H2Error error) {
  nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, id, static_cast<std::uint32_t>(error));
}

void H2Session::drop_output(H2Stream& stream) {
  std::string kept;
  stream.output.take(std::min(stream.output.size(), kDataFrameBytesMax), kept);
  stream.output.clear();
  stream.output.push_raw(std::move(kept));
  stream.output_ended = false;  // it must not look complete
}

bool H2Session::is_held_back(const H2Stream& stream) const {
  return nghttp2_session_get_stream_remote_window_size(session_, stream.id) <= 0 &&
         nghttp2_session_get_remote_window_size(session_) > 0;
}

void H2Session::consume(H2Stream& stream, std::size_t count) {
  nghttp2_session_consume_stream(session_, stream.id, count);
}

/// Up to half of the window can be taken by padding for which nghttp2 has not sent an update yet.
void H2Session::open_window(H2Stream& stream, std::size_t bytes) {
  const auto size = static_cast<std::int32_t>(std::min<std::size_t>(2 * bytes, NGHTTP2_MAX_WINDOW_SIZE));
  nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, stream.id, size);
}

void H2Session::ping() {
  nghttp2_submit_ping(session_, NGHTTP2_FLAG_NONE, nullptr);
}

void H2Session::allow_no_streams() {
  const nghttp2_settings_entry none{NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, 0};
  nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, &none, 1);
}

void H2Session::shutdown_notice() {
  nghttp2_submit_shutdown_notice(session_);
}

void H2Session::goaway(H2Error error, std::string_view text) {
  nghttp2_submit_goaway(session_, NGHTTP2_FLAG_NONE, nghttp2_session_get_last_proc_stream_id(session_),
                        static_cast<std::uint32_t>(error), octets(text), text.size());
}

}  // namespace kv::rpc
