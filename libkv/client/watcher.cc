#include "libkv/client/watcher.h"

#include <algorithm>
#include <utility>

#include "libkv/client/watch_hub.h"

namespace kv::client {

using etcdserverpb::WatchResponse;

Watcher::Watcher(Client& client, WatchOptions options)
    : hub_(client.watches_), watch_(std::make_unique<HubWatch>(std::move(options))) {}

Watcher::~Watcher() {
  hub_->remove(*watch_);
}

Result<bool> Watcher::open(const Until& until) {
  auto created = hub_->open(*watch_, until);
  if (!created) cancellation_ = watch_->cancellation;
  return created;
}

// The response is parsed here, so that the thread that serves all watches does not have to.
Result<std::optional<WatchResponse>> Watcher::next(const Until& until) {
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
