// Authentication tokens in the format of JSON Web Tokens (RFC 7519), as etcd issues them. They are signed and
// contain the name of the user, so that every member with the key can verify them.
#pragma once

#include <openssl/evp.h>

#include <chrono>
#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <shared_mutex>
#include <string>
#include <string_view>

#include "libkv/auth/principal.h"
#include "libkv/export.h"
#include "libkv/machine/auth_command.h"
#include "libraft/base/result.h"

namespace kv {

struct JwtOptions {
  std::string method;  ///< how tokens are signed: one of jwt_methods()
  /// A public key or a certificate, in PEM format. Only needed to verify tokens without the private key.
  std::string public_key_file;
  /// A private key in PEM format. For HS256, HS384 and HS512, the whole file is the key.
  std::string private_key_file;
  std::chrono::nanoseconds ttl = std::chrono::minutes(5);
};

/// The names of all methods, separated by commas.
KV_EXPORT std::string jwt_methods();

struct JwtMethod;

/// Issues and verifies tokens. Thread-safe.
class KV_EXPORT Jwt {
 public:
  using Clock = std::chrono::system_clock;  // tokens contain the time at which they expire

  /// For load(). The object has no key yet.
  Jwt(const JwtMethod& method, std::chrono::nanoseconds ttl) : method_(method), ttl_(ttl) {}
  /// Returns kInvalidArgument if a file cannot be read or its key cannot be used with the method.
  static raft::Result<std::shared_ptr<const Jwt>> load(const JwtOptions& options);

  /// False if there is only a public key.
  [[nodiscard]] bool can_sign() const { return can_sign_; }
  /// Requires can_sign(). Returns nullopt if the system provides no random numbers.
  [[nodiscard]] std::optional<std::string> sign(const Principal& principal, Clock::time_point now) const;
  /// Returns the user of a token and the auth revision at which it was issued. Returns nullopt if the token
  /// is invalid or has expired.
  [[nodiscard]] std::optional<Principal> verify(std::string_view token, Clock::time_point now) const;

 private:
  struct FreeKey {
    void operator()(EVP_PKEY* key) const { EVP_PKEY_free(key); }
  };
  using Key = std::unique_ptr<EVP_PKEY, FreeKey>;
  /// The content of a token. The times are in seconds since 1970.
  struct Claims {
    Principal principal;
    double not_before = 0;
    double expires = 0;
  };

  raft::Result<void> load_keys(const JwtOptions& options);
  static std::optional<Claims> parse_claims(std::string_view json);
  [[nodiscard]] std::string signature_of(std::string_view text) const;
  [[nodiscard]] bool is_valid_signature(std::string_view text, std::string_view signature) const;
  [[nodiscard]] std::optional<Claims> find_verified(const TokenDigest& digest) const;

  const JwtMethod& method_;
  const std::chrono::nanoseconds ttl_;
  Key key_;             // null for HS256, HS384 and HS512
  std::string secret_;  // for these methods
  bool can_sign_ = false;
  mutable std::shared_mutex mutex_;                 // guards the following member
  mutable std::map<TokenDigest, Claims> verified_;  // because verifying a signature again takes long
};

}  // namespace kv
