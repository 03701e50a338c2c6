#include "libkv/rpc/http2/h2_session.h"

#include <algorithm>
#include <array>
#include <memory>
#include <utility>
#include <vector>

#include "libkv/rpc/http2/h2_callbacks.h"
#include "libkv/rpc/limits.h"
#include "libraft/base/check.h"

namespace kv::rpc {
namespace {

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
  // RequestHead::malformed makes these checks instead, in less time.
  nghttp2_option_set_no_http_messaging(made, 1);
  nghttp2_option_set_max_outbound_ack(made, kQueuedAcksMax);
  nghttp2_option_set_max_settings(made, kSettingsPerFrameMax);
  nghttp2_option_set_max_send_header_block_length(made, kSendHeaderBytesMax);
  nghttp2_option_set_max_continuations(made, kContinuationsMax);
  // H2Server limits resets itself, because only some of them count.
  constexpr std::uint64_t kUnlimited = 1U << 30U;
  nghttp2_option_set_stream_reset_rate_limit(made, kUnlimited, kUnlimited);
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
class Fields {
 public:
  explicit Fields(std::span<const Header> headers) : size_(headers.size()) {
    if (size_ > kInlineHeadersMax) many_.resize(size_);
    nghttp2_nv* field = data();
    for (const Header& header : headers) {
      const int flags = (header.name_outlives_stream ? NGHTTP2_NV_FLAG_NO_COPY_NAME : NGHTTP2_NV_FLAG_NONE) |
                        (header.value_outlives_stream ? NGHTTP2_NV_FLAG_NO_COPY_VALUE : NGHTTP2_NV_FLAG_NONE);
      *field++ = {octets(header.name), octets(header.value), header.name.size(), header.value.size(),
                  static_cast<std::uint8_t>(flags)};
    }
  }
  nghttp2_nv* data() { return many_.empty() ? few_.data() : many_.data(); }
  [[nodiscard]] std::size_t size() const { return size_; }

 private:
  std::size_t size_;
  std::array<nghttp2_nv, kInlineHeadersMax> few_;
  std::vector<nghttp2_nv> many_;
};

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

H2Session::H2Session(const H2Options& options, H2Events& events) : events_(events), side_(options.side) {
  static const OptionPtr kOptions = make_options();
  const auto create = side_ == H2Side::kServer ? nghttp2_session_server_new2 : nghttp2_session_client_new2;
  RAFT_CHECK(create(&session_, h2_callbacks(), this, kOptions.get()) == 0);
  submit_preface(options);
}

H2Session::~H2Session() {
  nghttp2_session_del(session_);
}

void H2Session::submit_preface(const H2Options& options) {
  std::vector<nghttp2_settings_entry> entries{{NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, kHeaderListBytesMax}};
  if (side_ == H2Side::kClient) {
    entries.push_back({NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kResponseWindowBytes});
    entries.push_back({NGHTTP2_SETTINGS_ENABLE_PUSH, 0});
  } else {
    static_assert(kRequestWindowBytes == NGHTTP2_INITIAL_WINDOW_SIZE);
    entries.push_back(
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, std::min(options.concurrent_streams_max, kOpenStreamsMax)});
  }
  RAFT_CHECK(nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, entries.data(), entries.size()) == 0);
  RAFT_CHECK(nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, kConnectionWindowBytes) ==
             0);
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
  Fields fields(headers);
  const nghttp2_data_provider body = h2_body(stream);
  const std::int32_t id =
      nghttp2_submit_request(session_, nullptr, fields.data(), fields.size(), &body, &stream);
  if (id < 0) return false;
  stream.id = id;
  return true;
}

void H2Session::respond(H2Stream& stream, std::span<const Header> headers) {
  Fields fields(headers);
  const nghttp2_data_provider body = h2_body(stream);
  nghttp2_submit_response(session_, stream.id, fields.data(), fields.size(), &body);
}

void H2Session::respond_without_body(std::int32_t id, std::span<const Header> headers) {
  Fields fields(headers);
  nghttp2_submit_response(session_, id, fields.data(), fields.size(), nullptr);
}

void H2Session::trailers(std::int32_t id, std::span<const Header> headers) {
  Fields fields(headers);
  nghttp2_submit_trailer(session_, id, fields.data(), fields.size());
}

void H2Session::resume(H2Stream& stream) {
  // This fails if the body is not waiting for data, which is fine.
  static_cast<void>(nghttp2_session_resume_data(session_, stream.id));
}

void H2Session::reset(std::int32_t id, H2Error error) {
  nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, id, static_cast<std::uint32_t>(error));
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

void H2Session::shutdown_notice() {
  nghttp2_submit_shutdown_notice(session_);
}

void H2Session::goaway(H2Error error, std::string_view text) {
  nghttp2_submit_goaway(session_, NGHTTP2_FLAG_NONE, nghttp2_session_get_last_proc_stream_id(session_),
                        static_cast<std::uint32_t>(error), octets(text), text.size());
}

}  // namespace kv::rpc
