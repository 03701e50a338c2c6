#include "libkv/server/authentication/passwords.h"

#include <crypt.h>
#include <openssl/crypto.h>
#include <openssl/rand.h>

#include <array>
#include <memory>

#include "libraft/base/check.h"

namespace kv {
namespace {

constexpr std::size_t kSaltBytes = 16;

/// Calls crypt(5) and clears the memory that it has used (32 KiB). Returns an empty string if `setting` is
/// not valid.
std::string run_crypt(std::string_view password, const char* setting) {
  const auto scratch = std::make_unique<crypt_data>();
  std::string text(password);  // crypt_rn requires a terminating zero
  const char* const hash = crypt_rn(text.c_str(), setting, scratch.get(), sizeof(crypt_data));
  std::string result = hash == nullptr ? std::string() : std::string(hash);
  OPENSSL_cleanse(text.data(), text.size());
  OPENSSL_cleanse(scratch.get(), sizeof(crypt_data));
  return result;
}

}  // namespace

bool is_hashable(std::string_view password) {
  return password.size() <= kPasswordBytesMax && password.find('\0') == std::string_view::npos;
}

std::optional<std::string> hash_password(std::string_view password, int cost) {
  RAFT_CHECK(is_hashable(password));
  RAFT_CHECK(cost >= kBcryptCostMin && cost <= kBcryptCostMax);
  std::array<unsigned char, kSaltBytes> random_bytes{};
  if (RAND_bytes(random_bytes.data(), random_bytes.size()) != 1) return std::nullopt;
  char setting[CRYPT_GENSALT_OUTPUT_SIZE];
  if (crypt_gensalt_rn("$2a$", static_cast<unsigned long>(cost),
                       reinterpret_cast<const char*>(random_bytes.data()), random_bytes.size(), setting,
                       sizeof(setting)) == nullptr) {
    return std::nullopt;
  }
  std::string hash = run_crypt(password, setting);
  if (hash.empty()) return std::nullopt;
  return hash;
}

bool verify_password(std::string_view password, const std::string& hash) {
  password = password.substr(0, kPasswordBytesMax);  // etcd 3.4 hashed the beginning of longer ones
  if (hash.empty() || !is_hashable(password)) return false;
  const std::string found = run_crypt(password, hash.c_str());
  return found.size() == hash.size() && CRYPTO_memcmp(found.data(), hash.data(), hash.size()) == 0;
}

}  // namespace kv
