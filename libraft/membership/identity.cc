#include "libraft/membership/identity.h"

#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <string_view>
#include <utility>

#include "libraft/base/bytes.h"
#include "libraft/base/check.h"
#include "libraft/base/format.h"
#include "libraft/base/text_record.h"

namespace raft {

bool names_later_format(std::string_view text) {
  constexpr std::string_view kHead = "kvd data directory, format ";
  if (!text.starts_with(kHead)) return false;
  unsigned format = 0;
  std::from_chars(text.data() + kHead.size(), text.data() + text.size(), format);
  return format > 1;
}

std::string encode_identity(const Identity& identity) {
  return formatted("kvd data directory, format 1\ncluster {:016x}\nmember {:016x}\n", identity.cluster,
                   identity.member);
}

Result<Identity> decode_identity(const std::string& path, const std::string& found) {
  const TextRecord record(found);
  const Identity identity{.cluster = record.first("cluster").hex(1), .member = record.first("member").hex(1)};
  if (found == encode_identity(identity)) return identity;
  const std::string fault = names_later_format(found) ? "has a format that this version does not support"
                                                      : "is damaged: it names no cluster and member";
  return fail(ErrorCode::kMismatch, path, fault + "; the data directory was not changed");
}

std::uint64_t hashed_id(const std::string& text) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned int size = 0;
  RAFT_CHECK(EVP_Digest(text.data(), text.size(), digest.data(), &size, EVP_sha1(), nullptr) == 1);
  return read_big_endian({reinterpret_cast<const char*>(digest.data()), size});
}

std::uint64_t id_at(std::vector<std::string> peer_urls, const std::string& salt) {
  std::ranges::sort(peer_urls);
  std::string text;
  for (const std::string& url : peer_urls) text += url;
  return hashed_id(text + salt);
}

std::uint64_t successor_id(std::vector<std::string> peer_urls, std::uint64_t nonce) {
  return id_at(std::move(peer_urls), "replacement " + std::to_string(nonce));
}

}  // namespace raft
