#include "libkv/api/call/request_log.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "libraft/base/escape.h"
#include "libraft/base/units.h"

namespace kv::api {

void RequestLog::Totals::add(const Totals& more) {
  requests += more.requests;
  bytes += more.bytes;
  time += more.time;
}

void RequestLog::add(const EndedRequest& request, Clock::time_point now) {
  const std::size_t bytes = request.request_bytes + request.response_bytes;
  if (is_notable(request.took, bytes)) write_line(request, now);
  if (!counts_) return;
  const std::size_t slash = request.key.rfind('/');
  Source source = {request.client.starts_with("unix:") ? request.client
                                                       : request.client.substr(0, request.client.rfind(':')),
                   request.user.substr(0, kKeyBytesMax), std::string(request.method),
                   std::string(request.key.substr(0, slash == std::string_view::npos ? slash : slash + 1))};
  const std::lock_guard lock(mutex_);
  if (now - asked_ > kCountingTime) {
    counts_ = false;
    return shares_.clear();
  }
  shares_[std::move(source)].add({1, bytes, request.took});
  if (shares_.size() >= kSharesMax) merge_small_shares();
}

void RequestLog::write_line(const EndedRequest& request, Clock::time_point now) {
  std::unique_lock lock(mutex_);
  if (!lines_.try_emplace(std::string(request.method), 20, 1).first->second.allow(now)) {
    ++skipped_;
    return;
  }
  const std::uint64_t skipped = std::exchange(skipped_, 0);
  lock.unlock();
  raft::LogFields fields = {{"method", std::string(request.method)},
                            {"key", raft::printable(request.key), true}};
  if (!request.range_end.empty()) fields.push_back({"range_end", raft::printable(request.range_end), true});
  fields.insert(fields.end(),
                {{"took", raft::format_duration(std::chrono::ceil<std::chrono::milliseconds>(request.took))},
                 {"request_bytes", std::to_string(request.request_bytes)},
                 {"response_bytes", std::to_string(request.response_bytes)},
                 {"client", request.client},
                 {"user", raft::printable(request.user.substr(0, kKeyBytesMax)), true},
                 {"outcome", std::string(request.outcome)}});
  if (skipped != 0) fields.push_back({"skipped", std::to_string(skipped)});
  log_event(log_, raft::LogLevel::kWarning, is_notable(request.took, 0) ? "slow-request" : "large-request",
            fields);
}

/// Keeps the half that has taken most time.
void RequestLog::merge_small_shares() {
  std::vector<decltype(shares_)::iterator> all;
  for (auto share = shares_.begin(); share != shares_.end(); ++share) all.push_back(share);
  const auto middle = all.begin() + std::ssize(all) / 2;
  std::ranges::nth_element(all, middle, {}, [](const auto& share) { return share->second.time; });
  Totals merged;
  for (auto small = all.begin(); small != middle; ++small) {
    merged.add((*small)->second);
    shares_.erase(*small);
  }
  shares_[Source()].add(merged);
}

kvd::RecentLoadResponse RequestLog::take_load(Clock::time_point now) {
  const auto microseconds = [](Clock::duration time) {
    return static_cast<std::uint64_t>(time / std::chrono::microseconds(1));
  };
  kvd::RecentLoadResponse response;
  std::unique_lock lock(mutex_);
  const Clock::time_point began = std::exchange(asked_, now);
  const auto shares = std::exchange(shares_, {});
  if (!counts_.exchange(true) || now < began) return response;
  lock.unlock();
  response.set_microseconds(microseconds(now - began));
  for (const auto& [source, totals] : shares) {
    kvd::LoadShare& share = *response.add_shares();
    share.set_client(source[0]);
    share.set_user(source[1]);
    share.set_method(source[2]);
    share.set_prefix(source[3]);
    share.set_requests(totals.requests);
    share.set_bytes(totals.bytes);
    share.set_microseconds(microseconds(totals.time));
  }
  return response;
}

}  // namespace kv::api
