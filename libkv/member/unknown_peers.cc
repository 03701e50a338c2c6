#include "libkv/member/unknown_peers.h"

#include <algorithm>
#include <utility>

namespace kv::member {
namespace {

constexpr std::chrono::seconds kLookupInterval{5};
/// The time for which each poll works on the requests.
constexpr std::chrono::milliseconds kPollTime{5};

}  // namespace

std::optional<UnknownPeers::Members> UnknownPeers::poll(const Members& known, Clock::time_point now) {
  if (!query_) {
    if (now < next_request_ || !must_ask_.exchange(false, std::memory_order_relaxed)) return std::nullopt;
    next_request_ = now + kLookupInterval;
    const std::vector<std::string> own = texts(config_.initial_advertise_peer_urls);
    std::vector<std::string> others;
    for (const kv::MemberInfo& member : known) {
      for (const std::string& url : member.peer_urls) {
        if (std::ranges::find(own, url) == own.end()) others.push_back(url);
      }
    }
    // After an error, those that were asked before it are enough.
    static_cast<void>(query_.emplace(config_).ask(others));
  }
  std::optional<Members> members;
  while (!members && !query_->is_done()) {
    auto response = query_->next(kPollTime);
    if (!response) return std::nullopt;
    if (response->list) members = std::move(response->list->members);
  }
  query_.reset();
  return members;
}

}  // namespace kv::member
