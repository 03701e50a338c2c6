#include "libraft/membership/identity.h"

#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdio>
#include <string_view>
#include <utility>

#include "libraft/base/bytes.h"
#include "libraft/base/check.h"

namespace raft {
namespace {

// The complete file, with two hexadecimal numbers. Later formats change the first line.
constexpr const char* kIdentityFormat = "kvd data directory, format 1\ncluster %016llx\nmember %016llx\n";

}  // namespace

bool names_later_format(std::string_view text) {
  constexpr std::string_view kHead = "kvd data directory, format ";
  if (!text.starts_with(kHead)) return false;
  unsigned format = 0;
  std::from_chars(text.data() + kHead.size(), text.data() + text.size(), format);
  return format > 1;
}

std::string encode_identity(const Identity& identity) {
  char text[128];
  std::snprintf(text, sizeof(text), kIdentityFormat, static_cast<unsigned long long>(identity.cluster),
                static_cast<unsigned long long>(identity.member));
  return text;
}

Result<Identity> decode_identity(const std::string& path, const std::string& found) {
  unsigned long long cluster = 0;
  unsigned long long member = 0;
  if (std::sscanf(found.c_str(), kIdentityFormat, &cluster, &member) != 2 ||
      found != encode_identity({cluster, member})) {
    const std::string fault = names_later_format(found) ? "has a format that this version does not support"
                                                        : "is damaged: it names no cluster and member";
    return fail(ErrorCode::kMismatch, path, fault + "; the data directory was not changed");
  }
  return Identity{cluster, member};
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
