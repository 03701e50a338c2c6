#include "libkv/member/unknown_peers.h"

#include <algorithm>
#include <utility>

#include "libkv/member/member_list.h"
#include "libraft/base/thread_name.h"

namespace kv::member {
namespace {

constexpr std::chrono::seconds kLookupInterval{5};

/// Returns the first answer.
std::optional<UnknownPeers::Members> ask(const Config& config, const UnknownPeers::Members& known) {
  const std::vector<std::string> own = texts(config.initial_advertise_peer_urls);
  std::vector<std::string> others;
  for (const kv::MemberInfo& member : known) {
    for (const std::string& url : member.peer_urls) {
      if (std::ranges::find(own, url) == own.end()) others.push_back(url);
    }
  }
  auto answer = fetch_first_member_list(config, others);
  return answer ? std::optional(std::move(answer->members)) : std::nullopt;
}

}  // namespace

std::optional<UnknownPeers::Members> UnknownPeers::poll(const Members& known, Clock::time_point now) {
  if (answer_.valid()) {
    if (answer_.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return std::nullopt;
    return answer_.get();
  }
  if (now < next_request_ || !must_ask_.exchange(false, std::memory_order_relaxed)) return std::nullopt;
  next_request_ = now + kLookupInterval;
  answer_ = std::async(std::launch::async, [&config = config_, known] {
    raft::set_thread_name("member-list");
    return ask(config, known);
  });
  return std::nullopt;
}

}  // namespace kv::member
