// An HTTP/2 session without a socket, implemented with nghttp2: it is given received bytes, reports events,
// and produces the bytes to send.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libkv/rpc/http2/send_queue.h"
#include "libkv/rpc/http2/skipped_streams.h"

struct nghttp2_session;

namespace kv::rpc {

/// The base class of streams. A StreamTable owns them while the session may refer to them. Used on the event
/// loop's thread only.
class H2Stream {
 public:
  static constexpr std::size_t kNoIndex = std::numeric_limits<std::size_t>::max();

  H2Stream() = default;
  H2Stream(const H2Stream&) = delete;
  H2Stream& operator=(const H2Stream&) = delete;
  virtual ~H2Stream() = default;

  /// Receives a part of the body. The stream must call H2Session::consume() when it has processed it,
  /// or H2Server::expect_request().
  virtual void on_data(std::string_view bytes) = 0;
  /// The peer has finished sending on this stream.
  virtual void on_peer_end() = 0;
  /// Client: the HEADERS frame that opens the stream was written to the output.
  virtual void on_request_sent() {}
  /// Called when the rest of `output` is being sent and output_ended is set. Returns true if the stream has
  /// trailers, which it submits in this function.
  virtual bool submit_trailers() { return false; }
  /// `count` bytes of `output` were sent.
  virtual void on_output_taken(std::size_t count) = 0;

  std::int32_t id = 0;
  std::size_t index = kNoIndex;  ///< position in the StreamTable
  SendQueue output;
  bool output_ended = false;  ///< no more data will be added to `output`
};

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

  [[nodiscard]] std::span<const std::shared_ptr<S>> all() const { return streams_; }
  /// A copy, for loops during which streams are added or removed.
  [[nodiscard]] std::vector<std::shared_ptr<S>> snapshot() const { return streams_; }
  [[nodiscard]] std::size_t size() const { return streams_.size(); }

 private:
  std::vector<std::shared_ptr<S>> streams_;  // shared with the code that answers the calls
};

/// The HTTP/2 error codes that are used by name.
enum class H2Error : std::uint32_t {
  kNone = 0,
  kProtocol = 1,
  kInternal = 2,
  kRefusedStream = 7,
  kCancel = 8,
  kEnhanceYourCalm = 11,
  kInadequateSecurity = 12,
};

/// The name of a code in RFC 9113.
std::string h2_error_name(std::uint32_t code);

/// What a server sends before it closes a connection that it does not serve: a GOAWAY frame. No SETTINGS
/// precede it, or gRPC's clients would take the connection for established, and try again without a pause.
std::string h2_refusal(std::string_view reason);
/// Returns the reason if these first bytes from a server are h2_refusal().
std::optional<std::string_view> parse_h2_refusal(std::string_view bytes);

struct Header {
  std::string_view name;
  std::string_view value;
  bool value_outlives_stream = false;  ///< the value is not copied
  bool name_outlives_stream = true;    ///< the name is not copied; usually it is a literal
};

/// Receives the events of a session. `stream` is null if no object is attached to the stream any more. The
/// methods must not call receive() or produce().
class H2Events {
 public:
  virtual ~H2Events() = default;
  /// The beginning of a header block. Its headers follow immediately.
  virtual void on_headers_begin() {}
  virtual void on_header(H2Stream* stream, std::string_view name, std::string_view value) = 0;
  virtual void on_headers_end(std::int32_t id, H2Stream* stream, bool trailers) = 0;
  /// Server: called instead for a second header block that does not end its stream.
  virtual void on_misplaced_headers(H2Stream& /*stream*/) {}
  /// An empty DATA frame that does not end the stream.
  virtual void on_empty_data() {}
  /// The last event of a stream. `error` is an HTTP/2 error code.
  virtual void on_stream_closed(H2Stream& stream, std::uint32_t error) = 0;
  /// A stream ended with an error or a reset. Also called if no object is attached to it.
  virtual void on_stream_error(H2Stream* /*stream*/, std::uint32_t /*error*/) {}
  virtual void on_ping(bool /*acknowledgement*/) {}
  virtual void on_settings() = 0;
  virtual void on_goaway(std::uint32_t error, std::string_view text) = 0;
  /// A HEADERS or DATA frame was written to the output. PingGuard needs this.
  virtual void on_response_sent() {}
  /// A header block is so large that the session ends.
  virtual void on_headers_too_large() {}
  /// The peer violated the protocol. The session handles that itself; this is for the debug log.
  virtual void on_violation(std::string_view what) = 0;
};

enum class H2Side { kServer, kClient };

/// Used on the event loop's thread only.
class H2Session {
 public:
  /// `concurrent_streams_max`: how many streams a server lets its client open.
  H2Session(H2Side side, H2Events& events, std::uint32_t concurrent_streams_max = 0);
  ~H2Session();
  H2Session(const H2Session&) = delete;
  H2Session& operator=(const H2Session&) = delete;

  /// Returns false if the session cannot continue. The remaining output should still be sent before the
  /// connection is closed.
  bool receive(std::string_view bytes);
  /// Appends output until `out` contains `bytes_max` or slightly more.
  void produce(std::string& out, std::size_t bytes_max);
  [[nodiscard]] bool wants_write() const;
  /// The number of frames that wait to be sent, other than DATA.
  [[nodiscard]] std::size_t queued_frames() const;
  /// Whether there is nothing more to send or receive.
  [[nodiscard]] bool finished() const;

  /// Server: attaches `stream` to the HTTP/2 stream `id`.
  void attach(std::int32_t id, H2Stream& stream);

  /// Client: opens a stream with the body stream.output. Returns false if no more requests can be sent.
  bool request(H2Stream& stream, std::span<const Header> headers);
  /// Server: sends response headers, followed by the body stream.output.
  void respond(H2Stream& stream, std::span<const Header> headers);
  /// Server: sends headers that end the stream. No object needs to be attached to it.
  void respond_without_body(std::int32_t id, std::span<const Header> headers);
  void trailers(std::int32_t id, std::span<const Header> headers);
  /// Must be called after data was added to stream.output or output_ended was set.
  void resume(H2Stream& stream);
  void reset(std::int32_t id, H2Error error);
  /// Frees the output of a stream that was reset, except what a frame needs that has been begun.
  static void drop_output(H2Stream& stream);
  /// Whether the peer accepts data on the connection, but not on this stream.
  [[nodiscard]] bool is_held_back(const H2Stream& stream) const;

  /// Returns flow control credit of a stream to the peer. Window updates are sent in large steps.
  void consume(H2Stream& stream, std::size_t count);
  /// Lets the peer send `bytes` on this stream in total, of which none have to be consumed.
  void open_window(H2Stream& stream, std::size_t bytes);

  void ping();
  /// Server: the client has to wait with further streams.
  void allow_no_streams();
  /// Server: announces a shutdown. The client should open no more streams; goaway() follows after a round
  /// trip.
  void shutdown_notice();
  void goaway(H2Error error, std::string_view text);

 private:
  friend struct H2Callbacks;  // the functions that nghttp2 calls

  H2Stream* find(std::int32_t id);

  H2Events& events_;
  H2Side side_;
  nghttp2_session* session_ = nullptr;  // owned; freed by the destructor
  std::string* out_ = nullptr;          // the output of produce()
  std::size_t out_bytes_max_ = 0;
  // The result of the last look-up. Consecutive callbacks often refer to the same stream.
  std::int32_t found_id_ = 0;
  H2Stream* found_ = nullptr;
  SkippedStreams skipped_;
  bool broken_ = false;
  std::string last_frame_;  // tells the peer why the session is broken
};

}  // namespace kv::rpc
