#include "libkv/client/snapshot.h"

#include <condition_variable>
#include <mutex>
#include <optional>

#include "libkv/client/error_class.h"
#include "libkv/client/stream_connection.h"
#include "tools/common/units.h"

namespace tools::kvctl {
namespace {

/// Connects to the first endpoint that can be reached.
Outcome<std::shared_ptr<kv::rpc::Channel>> connect_to_any(StreamConnection& connection,
                                                          std::size_t endpoint_count) {
  std::string errors;
  for (std::size_t i = 0; i < endpoint_count; ++i) {
    auto channel = connection.connect();
    if (channel) return std::move(*channel);
    errors += (errors.empty() ? "" : "; ") + connection.endpoint().text + ": " + channel.error().what;
    connection.next_endpoint();
  }
  return refuse(kExitUnavailable, "no endpoint could be reached: " + errors);
}

/// The state of a download. The loop's thread receives the messages, while another thread waits for the end
/// of the call.
class DownloadState {
 public:
  explicit DownloadState(const std::function<Outcome<void>(std::string)>& on_message)
      : on_message_(on_message) {}

  void message(std::string bytes) {
    if (handler_failure_) return;
    auto handled = on_message_(std::move(bytes));
    const std::lock_guard lock(mutex_);
    ++messages_;
    if (!handled) handler_failure_ = handled.error();
    changed_.notify_all();
  }
  void done(kv::rpc::Status status) {
    const std::lock_guard lock(mutex_);
    status_ = std::move(status);
    changed_.notify_all();
  }

  /// Whether a message was received. Valid after wait() has returned.
  [[nodiscard]] bool any() const { return messages_ > 0; }

  /// Waits until the call has ended. Cancels it if a message cannot be processed, or if no data arrives for
  /// kIdleTimeMax.
  Outcome<void> wait(kv::rpc::ClientStream& stream) {
    std::unique_lock lock(mutex_);
    bool is_idle = false;
    while (!status_ && !handler_failure_ && !is_idle) {
      const std::uint64_t before = messages_;
      const bool received = changed_.wait_for(
          lock, kIdleTimeMax, [&] { return status_ || handler_failure_ || messages_ != before; });
      is_idle = !received;
    }
    if (!status_) {
      stream.cancel();
      changed_.wait(lock, [&] { return status_.has_value(); });
    }
    if (handler_failure_) return refuse(*handler_failure_);
    if (is_idle)
      return refuse(kExitTimeout, "received no data from the server for " + format_duration(kIdleTimeMax));
    if (!status_->ok())
      return refuse(classify(*status_, true, Idempotency::kIdempotent).exit, status_->message);
    return {};
  }

 private:
  const std::function<Outcome<void>(std::string)>& on_message_;
  std::mutex mutex_;  // guards the members below; handler_failure_ is written only by the loop's thread
  std::condition_variable changed_;
  std::uint64_t messages_ = 0;
  std::optional<Failure> handler_failure_;
  std::optional<kv::rpc::Status> status_;
};

}  // namespace

Outcome<void> download(Context& context, std::string_view path, std::string request,
                       const kv::rpc::Metadata& metadata,
                       const std::function<Outcome<void>(std::string message)>& on_message) {
  StreamConnection connection(context.client);
  TRY_ASSIGN(const auto channel, connect_to_any(connection, context.settings.endpoints.size()));
  for (bool again = false;; again = true) {
    TRY_ASSIGN(kv::rpc::CallOptions options, connection.call_options());
    options.metadata.insert(options.metadata.end(), metadata.begin(), metadata.end());
    DownloadState reception(on_message);
    const auto stream =
        channel->stream(path, std::move(options),
                        {.on_message = [&](std::string bytes) { reception.message(std::move(bytes)); },
                         .on_done = [&](kv::rpc::Status status) { reception.done(std::move(status)); }});
    stream->send(request);
    stream->half_close();
    auto outcome = reception.wait(*stream);
    if (outcome || again || reception.any() || !connection.discard_refused_token(outcome.error().text)) {
      return outcome;
    }
  }
}

}  // namespace tools::kvctl
