#include "libkv/client/watcher.h"

#include <algorithm>
#include <utility>

#include "libkv/client/background.h"

namespace kv::client {

using etcdserverpb::WatchResponse;

Watcher::Watcher(Client& client, WatchOptions options, const Until& until)
    : Watcher({Background::of(client), &Background::of(client)->watches}, std::move(options)) {
  if (watch_->options.revision == 0) hub_->begin(*watch_, until);
}

Watcher::Watcher(std::shared_ptr<WatchHub> hub, WatchOptions options)
    : hub_(std::move(hub)), watch_(std::make_unique<HubWatch>(std::move(options))) {}

Watcher::~Watcher() {
  if (delivery_) delivery_->cancel();
  hub_->remove(*watch_);
}

Result<void> Watcher::subscribe(Handler handler, const Executor& executor) {
  if (delivery_) return fail(ErrorCode::kInvalidArgument, "the watch has a handler already");
  if (!handler) return fail(ErrorCode::kInvalidArgument, "the handler of the watch is empty");
  TaskThread& thread = hub_->handlers();
  if (Delivery::is_default(executor)) RETURN_IF_ERROR(thread.start());
  // The handler may destroy this object, so nothing follows its call.
  auto step = [this, handler = std::move(handler), has_failed = false] mutable {
    if (has_failed) return Delivery::Next::kEnd;
    auto response = receive({SteadyTime::min()});
    if (response && !*response) return Delivery::Next::kWait;
    has_failed = !response;
    handler(response ? Result<WatchResponse>(std::move(**response)) : std::unexpected(response.error()));
    return Delivery::Next::kAgain;
  };
  const auto post = [&thread](std::function<void()> task) { thread.post(std::move(task)); };
  delivery_ = std::make_shared<Delivery>(executor, post, std::move(step));
  hub_->subscribe(*watch_, delivery_);
  return {};
}

Result<bool> Watcher::open(const Until& until) {
  if (delivery_) return fail(ErrorCode::kInvalidArgument, "the watch has a handler, which gets its errors");
  auto created = hub_->open(*watch_, until);
  if (!created) cancellation_ = watch_->cancellation;
  return created;
}

Result<std::optional<WatchResponse>> Watcher::next(const Until& until) {
  if (delivery_)
    return fail(ErrorCode::kInvalidArgument, "the watch has a handler, which gets its responses");
  return receive(until);
}

// The response is parsed here, so that the thread that serves all watches does not have to.
Result<std::optional<WatchResponse>> Watcher::receive(const Until& until) {
  const auto received = hub_->next(*watch_, until);
  if (!received) {
    cancellation_ = watch_->cancellation;
    return std::unexpected(received.error());
  }
  if (!*received) return std::nullopt;
  WatchResponse response;
  if (!response.ParseFromString((*received)->bytes)) return fail(ErrorCode::kProtocol, kInvalidResponse);
  auto& events = *response.mutable_events();
  events.erase(events.begin(), std::ranges::find_if(events, [&](const mvccpb::Event& event) {
                 return event.kv().mod_revision() >= (*received)->first;
               }));
  if (response.watch_id() > 0) response.set_watch_id(0);  // the server's ID changes whenever it continues
  return response;
}

std::int64_t Watcher::next_revision() const {
  return hub_->next_revision(*watch_);
}

void Watcher::request_progress() {
  hub_->request_progress(*watch_);
}

}  // namespace kv::client
