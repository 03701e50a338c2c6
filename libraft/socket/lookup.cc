#include "libraft/socket/lookup.h"

#include <algorithm>
#include <boost/asio/error.hpp>
#include <boost/asio/io_context.hpp>

#include "libraft/base/detached.h"
#include "libraft/base/system_error.h"
#include "libraft/socket/endpoint.h"

namespace raft {
namespace {

LookupResult ask_system(const Endpoint& endpoint) try {
  using boost::asio::ip::tcp;
  boost::asio::io_context io;
  LookupResult result;
  const auto found = tcp::resolver(io).resolve(endpoint.host, std::to_string(endpoint.port),
                                               tcp::resolver::numeric_service, result.error);
  for (const auto& entry : found) {
    // /etc/hosts may contain the same line twice.
    if (std::ranges::count(result.addresses, entry.endpoint()) == 0)
      result.addresses.push_back(entry.endpoint());
  }
  if (!result.error && result.addresses.empty()) result.error = boost::asio::error::host_not_found;
  return result;
} catch (const boost::system::system_error& error) {
  return {.addresses = {}, .error = error.code()};
}

/// A URL has "%25" in front of the zone of an IPv6 address (RFC 6874).
std::string with_plain_zone(std::string host) {
  const auto at = host.find("%25");
  if (at != std::string::npos && at + 3 < host.size()) host.erase(at + 1, 2);
  return host;
}

}  // namespace

std::string describe(const Endpoint& endpoint) {
  const bool v6 = endpoint.host.find(':') != std::string::npos;
  return (v6 ? "[" + endpoint.host + "]" : endpoint.host) + ":" + std::to_string(endpoint.port);
}

Lookups& Lookups::of_process() {
  static Lookups lookups(ask_system);
  return lookups;
}

Lookup Lookups::begin(const Endpoint& endpoint) {
  boost::system::error_code not_an_address;
  const auto address = boost::asio::ip::make_address(with_plain_zone(endpoint.host), not_an_address);
  if (!not_an_address) {
    std::promise<LookupResult> known;
    known.set_value({.addresses = {boost::asio::ip::tcp::endpoint(address, endpoint.port)}, .error = {}});
    return known.get_future();
  }
  const std::lock_guard lock(mutex_);
  std::erase_if(running_, [](const auto& one) { return is_ready(one.second); });
  const std::string key = describe(endpoint);
  if (const auto found = running_.find(key); found != running_.end()) return found->second;
  const Lookup lookup =
      run_detached("lookup", [resolver = resolver_, endpoint] { return resolver(endpoint); });
  return running_[key] = lookup;
}

Result<Addresses> Lookups::resolve(const Endpoint& endpoint, std::chrono::steady_clock::time_point limit) {
  const Lookup lookup = begin(endpoint);
  const bool has_ended = lookup.wait_until(limit) == std::future_status::ready;
  const boost::system::error_code error = has_ended ? lookup.get().error : boost::asio::error::timed_out;
  if (error)
    return fail(ErrorCode::kUnavailable, describe(endpoint), describe_lookup_error(error), cause_of(error));
  return lookup.get().addresses;
}

Result<Addresses> resolve(const Endpoint& endpoint) {
  return Lookups::of_process().resolve(endpoint, std::chrono::steady_clock::time_point::max());
}

std::chrono::steady_clock::time_point next_attempt_deadline(std::chrono::steady_clock::time_point limit,
                                                            std::size_t left) {
  const auto now = std::chrono::steady_clock::now();
  return now + (limit - now) / static_cast<std::int64_t>(left);
}

std::string describe_lookup_error(const boost::system::error_code& error) {
  return "cannot resolve the host name: " +
         (error == boost::asio::error::timed_out ? "the name server does not respond" : error.message());
}

}  // namespace raft
