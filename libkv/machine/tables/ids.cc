#include "libkv/machine/tables/ids.h"

#include <algorithm>
#include <utility>

#include "libraft/base/bytes.h"
#include "libraft/membership/identity.h"

namespace kv {
std::uint64_t member_id(std::vector<std::string> peer_urls, const std::string& token) {
  return raft::id_at(std::move(peer_urls), token);
}

std::uint64_t member_id(std::vector<std::string> peer_urls, std::int64_t unix_seconds) {
  return member_id(std::move(peer_urls), std::to_string(unix_seconds));
}

std::uint64_t cluster_id(std::vector<std::uint64_t> member_ids) {
  std::sort(member_ids.begin(), member_ids.end());
  std::string text;
  for (std::uint64_t id : member_ids) raft::append_big_endian(text, id);
  return raft::hashed_id(text);
}

}  // namespace kv
