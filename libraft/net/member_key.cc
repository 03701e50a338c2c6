#include "libraft/net/member_key.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

namespace raft {
namespace {

using SigningContext = std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)>;

const unsigned char* octets(std::string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

unsigned char* writable_octets(std::string& bytes) {
  return reinterpret_cast<unsigned char*>(bytes.data());
}

/// Empties OpenSSL's queue of errors after a failure. A TLS connection on this thread would take them for its
/// own.
bool without_queued_errors(bool has_succeeded) {
  if (!has_succeeded) ERR_clear_error();
  return has_succeeded;
}

}  // namespace

Result<MemberKey> MemberKey::from_secret(std::string_view secret) {
  if (secret.size() != kMemberKeyBytes)
    return fail(ErrorCode::kInvalidArgument, "the private key", "has the wrong size");
  MemberKey made;
  made.key_ = {EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, nullptr, octets(secret), secret.size()),
               EVP_PKEY_free};
  made.public_key_.resize(kMemberKeyBytes);
  std::size_t size = kMemberKeyBytes;
  if (without_queued_errors(made.key_ && EVP_PKEY_get_raw_public_key(
                                             made.key_.get(), writable_octets(made.public_key_), &size) == 1))
    return made;
  return fail(ErrorCode::kInvalidArgument, "OpenSSL", "cannot create an Ed25519 key");
}

std::string MemberKey::sign(std::string_view text) const {
  const SigningContext context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  std::string signature(kSignatureBytes, '\0');
  std::size_t size = kSignatureBytes;
  const bool is_signed = without_queued_errors(
      context && EVP_DigestSignInit(context.get(), nullptr, nullptr, nullptr, key_.get()) == 1 &&
      EVP_DigestSign(context.get(), writable_octets(signature), &size, octets(text), text.size()) == 1);
  return is_signed ? signature : "";
}

bool is_signed_by(std::string_view public_key, std::string_view text, std::string_view signature) {
  if (public_key.size() != kMemberKeyBytes || signature.size() != kSignatureBytes) return false;
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(
      EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, nullptr, octets(public_key), public_key.size()),
      EVP_PKEY_free);
  const SigningContext context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  return without_queued_errors(
      key && context && EVP_DigestVerifyInit(context.get(), nullptr, nullptr, nullptr, key.get()) == 1 &&
      EVP_DigestVerify(context.get(), octets(signature), signature.size(), octets(text), text.size()) == 1);
}

std::string draw_challenge() {
  std::string challenge(kMemberKeyBytes, '\0');
  const bool is_drawn = RAND_bytes(writable_octets(challenge), static_cast<int>(challenge.size())) == 1;
  return without_queued_errors(is_drawn) ? challenge : "";
}

}  // namespace raft
