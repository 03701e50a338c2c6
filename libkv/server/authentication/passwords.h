// Hashes and verifies passwords with bcrypt, as etcd does (ETCD_API.md#tokens). This is slow by design, so it
// must not be done on a thread that serves requests.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "libkv/export.h"

namespace kv {

/// The cost is the logarithm of the number of rounds. With a cost of 10, hashing takes about 50 ms.
inline constexpr int kBcryptCostMin = 4;
inline constexpr int kBcryptCostMax = 31;
inline constexpr int kBcryptCostDefault = 10;

/// bcrypt ignores all bytes after this length.
inline constexpr std::size_t kPasswordBytesMax = 72;

/// Whether bcrypt uses the whole password. It would ignore everything after a zero byte or after
/// kPasswordBytesMax bytes.
KV_EXPORT bool is_hashable(std::string_view password);

/// Returns "$2a$10$..." with a random salt. Requires is_hashable(password) and a permitted cost. Returns
/// nullopt if the system provides no random bytes.
KV_EXPORT std::optional<std::string> hash_password(std::string_view password, int cost);

/// Whether the password matches the hash. Returns false for a hash whose format crypt(5) does not know.
KV_EXPORT bool verify_password(std::string_view password, const std::string& hash);

}  // namespace kv
