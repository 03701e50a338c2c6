// The key pair with which a member proves to the others who it is: Ed25519 (RFC 8032), from OpenSSL.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "libraft/base/result.h"
#include "libraft/export.h"

struct evp_pkey_st;

namespace raft {

/// The size of a private key, and also that of a public key.
inline constexpr std::size_t kMemberKeyBytes = 32;
inline constexpr std::size_t kSignatureBytes = 64;

/// Thread-safe. Copies share the key.
class RAFT_EXPORT MemberKey {
 public:
  /// `secret` is the private key: kMemberKeyBytes random bytes. Fails with kInvalidArgument if it has another
  /// size, or if OpenSSL is configured without Ed25519.
  static Result<MemberKey> from_secret(std::string_view secret);

  [[nodiscard]] const std::string& public_key() const { return public_key_; }
  /// Each kind of signed text must begin with words of its own, so that no signature is valid for another
  /// purpose. Returns an empty string, which no peer accepts, if OpenSSL fails.
  [[nodiscard]] std::string sign(std::string_view text) const;

 private:
  MemberKey() = default;

  std::shared_ptr<evp_pkey_st> key_;
  std::string public_key_;
};

/// The arguments may come from anybody, and have any size.
[[nodiscard]] RAFT_EXPORT bool is_signed_by(std::string_view public_key, std::string_view text,
                                            std::string_view signature);

/// Returns kMemberKeyBytes bytes that nobody can predict, or an empty string if OpenSSL fails.
[[nodiscard]] std::string draw_challenge();

}  // namespace raft
