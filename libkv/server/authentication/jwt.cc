#include "libkv/server/authentication/jwt.h"

#include <openssl/crypto.h>
#include <openssl/ecdsa.h>
#include <openssl/err.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>

#include <algorithm>
#include <array>
#include <boost/json/object.hpp>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <cerrno>
#include <cmath>
#include <cstdint>
#include <cstring>
#include <fstream>
#include <limits>
#include <mutex>
#include <utility>

#include "libkv/server/authentication/token_table.h"
#include "libraft/base/base64.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/file_text.h"
#include "libraft/base/system_error.h"
#include "libraft/base/text.h"

namespace kv {

enum class JwtFamily : std::uint8_t { kHmac, kRsa, kRsaPss, kEcdsa, kEd25519 };

/// RFC 7518 section 3.1 and RFC 8037 section 3.1.
struct JwtMethod {
  std::string_view name;
  JwtFamily family;
  const EVP_MD* (*digest)();    ///< null for Ed25519, which has its own
  std::string_view curve = {};  ///< for ECDSA
  int number_bytes = 0;         ///< for ECDSA: the size of each of the two numbers in a signature
};

namespace {

using std::chrono::duration;

constexpr std::array kMethods{
    JwtMethod{.name = "RS256", .family = JwtFamily::kRsa, .digest = EVP_sha256},
    JwtMethod{.name = "RS384", .family = JwtFamily::kRsa, .digest = EVP_sha384},
    JwtMethod{.name = "RS512", .family = JwtFamily::kRsa, .digest = EVP_sha512},
    JwtMethod{.name = "PS256", .family = JwtFamily::kRsaPss, .digest = EVP_sha256},
    JwtMethod{.name = "PS384", .family = JwtFamily::kRsaPss, .digest = EVP_sha384},
    JwtMethod{.name = "PS512", .family = JwtFamily::kRsaPss, .digest = EVP_sha512},
    JwtMethod{"ES256", JwtFamily::kEcdsa, EVP_sha256, "prime256v1", 32},
    JwtMethod{"ES384", JwtFamily::kEcdsa, EVP_sha384, "secp384r1", 48},
    JwtMethod{"ES512", JwtFamily::kEcdsa, EVP_sha512, "secp521r1", 66},
    JwtMethod{.name = "HS256", .family = JwtFamily::kHmac, .digest = EVP_sha256},
    JwtMethod{.name = "HS384", .family = JwtFamily::kHmac, .digest = EVP_sha384},
    JwtMethod{.name = "HS512", .family = JwtFamily::kHmac, .digest = EVP_sha512},
    JwtMethod{.name = "EdDSA", .family = JwtFamily::kEd25519, .digest = nullptr},
};

constexpr std::size_t kKeyFileBytesMax = 65536;
/// Longer tokens are rejected without parsing them.
constexpr std::size_t kJwtBytesMax = 16384;
constexpr std::size_t kVerifiedMax = 4096;

using DigestContext = std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)>;
using Buffer = std::unique_ptr<BIO, decltype(&BIO_free)>;
using Signature = std::unique_ptr<ECDSA_SIG, decltype(&ECDSA_SIG_free)>;

const unsigned char* data_of(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}
unsigned char* data_of(std::string& text) {
  return reinterpret_cast<unsigned char*>(text.data());
}

std::string encode(std::string_view bytes) {
  return raft::base64_encode(bytes, raft::Base64::kUrl);
}

double seconds_of(Jwt::Clock::time_point time) {
  return duration<double>(time.time_since_epoch()).count();
}

raft::Result<std::string> read_key_file(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  if (!in) {
    const raft::Error error = raft::system_error(path, errno);
    return raft::fail(raft::ErrorCode::kInvalidArgument, path, "cannot be read: " + error.what, error.cause);
  }
  std::string text = raft::read_up_to(in, kKeyFileBytesMax + 1);
  if (text.empty()) return raft::fail(raft::ErrorCode::kInvalidArgument, path, "is empty or cannot be read");
  if (text.size() > kKeyFileBytesMax)
    return raft::fail(raft::ErrorCode::kInvalidArgument, path, "is larger than 64 KiB");
  return text;
}

Buffer open_buffer(const std::string& text) {
  return {BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), BIO_free};
}

/// Makes OpenSSL fail for encrypted keys, instead of asking for a password on the terminal.
int refuse_password(char* /*buffer*/, int /*size*/, int /*writes*/, void* /*data*/) {
  return -1;
}

EVP_PKEY* parse_private_key(const std::string& text) {
  return PEM_read_bio_PrivateKey(open_buffer(text).get(), nullptr, refuse_password, nullptr);
}

EVP_PKEY* parse_public_key(const std::string& text) {
  EVP_PKEY* const key = PEM_read_bio_PUBKEY(open_buffer(text).get(), nullptr, refuse_password, nullptr);
  if (key != nullptr) return key;
  const std::unique_ptr<X509, decltype(&X509_free)> certificate(
      PEM_read_bio_X509(open_buffer(text).get(), nullptr, refuse_password, nullptr), X509_free);
  return certificate ? X509_get_pubkey(certificate.get()) : nullptr;
}

bool fits(const EVP_PKEY* key, const JwtMethod& method) {
  if (method.family == JwtFamily::kEd25519) return EVP_PKEY_is_a(key, "ED25519") == 1;
  if (method.family != JwtFamily::kEcdsa) return EVP_PKEY_is_a(key, "RSA") == 1;
  std::array<char, 64> curve{};
  std::size_t size = 0;
  return EVP_PKEY_is_a(key, "EC") == 1 &&
         EVP_PKEY_get_group_name(key, curve.data(), curve.size(), &size) == 1 &&
         std::string_view(curve.data(), size) == method.curve;
}

/// RSA-PSS signatures have a salt with the length of the digest (RFC 7518 section 3.5). Others are accepted.
bool use_padding(EVP_PKEY_CTX* key, const JwtMethod& method, int salt_length) {
  return method.family != JwtFamily::kRsaPss ||
         (EVP_PKEY_CTX_set_rsa_padding(key, RSA_PKCS1_PSS_PADDING) == 1 &&
          EVP_PKEY_CTX_set_rsa_pss_saltlen(key, salt_length) == 1);
}

/// JWT has the two numbers of an ECDSA signature one after the other (RFC 7518 section 3.4), OpenSSL in DER.
/// Returns an empty text on error.
std::string from_der(const std::string& der, int number_bytes) {
  const unsigned char* next = data_of(std::string_view(der));
  const Signature signature(d2i_ECDSA_SIG(nullptr, &next, static_cast<long>(der.size())), ECDSA_SIG_free);
  if (!signature) return {};
  std::string raw(2 * static_cast<std::size_t>(number_bytes), '\0');
  const bool done =
      BN_bn2binpad(ECDSA_SIG_get0_r(signature.get()), data_of(raw), number_bytes) == number_bytes &&
      BN_bn2binpad(ECDSA_SIG_get0_s(signature.get()), data_of(raw) + number_bytes, number_bytes) ==
          number_bytes;
  return done ? raw : std::string();
}

std::string to_der(std::string_view raw, int number_bytes) {
  if (raw.size() != 2 * static_cast<std::size_t>(number_bytes)) return {};
  const Signature signature(ECDSA_SIG_new(), ECDSA_SIG_free);
  BIGNUM* const r = BN_bin2bn(data_of(raw), number_bytes, nullptr);
  BIGNUM* const s = BN_bin2bn(data_of(raw) + number_bytes, number_bytes, nullptr);
  if (!signature || ECDSA_SIG_set0(signature.get(), r, s) != 1) {
    BN_free(r);
    BN_free(s);
    return {};
  }
  std::string der(static_cast<std::size_t>(std::max(0, i2d_ECDSA_SIG(signature.get(), nullptr))), '\0');
  unsigned char* next = data_of(der);
  i2d_ECDSA_SIG(signature.get(), &next);
  return der;
}

/// Returns `missing` if there is no such claim, and NaN if it is not a number.
double number_of(const boost::json::object& claims, std::string_view name, double missing) {
  const boost::json::value* const found = claims.if_contains(name);
  if (found == nullptr) return missing;
  boost::system::error_code error;
  const auto number = found->to_number<double>(error);
  return error ? std::numeric_limits<double>::quiet_NaN() : number;
}

}  // namespace

std::string jwt_methods() {
  return raft::joined(kMethods, ", ", std::mem_fn(&JwtMethod::name));
}

raft::Result<std::shared_ptr<const Jwt>> Jwt::load(const JwtOptions& options) {
  const auto* const method = std::ranges::find(kMethods, options.method, &JwtMethod::name);
  if (method == kMethods.end()) {
    return raft::fail(raft::ErrorCode::kInvalidArgument, "sign-method",
                      "must be one of: " + jwt_methods() + "; it is '" + options.method + "'");
  }
  const auto jwt = std::make_shared<Jwt>(*method, options.ttl);
  RETURN_IF_ERROR(jwt->load_keys(options));
  ERR_clear_error();
  // The key may still be unusable: an RSA key can be too short for the digest.
  const auto now = Clock::time_point() + std::chrono::hours(1);
  if (jwt->can_sign_ && !jwt->sign({}, now)) {
    return raft::fail(raft::ErrorCode::kInvalidArgument, options.private_key_file,
                      "cannot sign tokens with " + options.method);
  }
  return std::shared_ptr<const Jwt>(jwt);
}

raft::Result<void> Jwt::load_keys(const JwtOptions& options) {
  const bool hmac = method_.family == JwtFamily::kHmac;
  if (options.private_key_file.empty() && (hmac || options.public_key_file.empty())) {
    return raft::fail(raft::ErrorCode::kInvalidArgument, "priv-key", "must be set for " + options.method);
  }
  const auto load = [&](const std::string& path, const auto& parse) -> raft::Result<Key> {
    ASSIGN_OR_RETURN(std::string bytes, read_key_file(path));
    std::string text = raft::text_of_file(bytes).value_or("");
    Key key(parse(text));
    for (std::string* const copy : {&bytes, &text}) OPENSSL_cleanse(copy->data(), copy->size());
    if (key && fits(key.get(), method_)) return key;
    ERR_clear_error();
    return raft::fail(raft::ErrorCode::kInvalidArgument, path,
                      "has no unencrypted key for " + options.method + " in PEM format");
  };
  if (hmac) {
    ASSIGN_OR_RETURN(secret_, read_key_file(options.private_key_file));
    can_sign_ = true;
    return {};
  }
  if (!options.public_key_file.empty()) {
    ASSIGN_OR_RETURN(key_, load(options.public_key_file, parse_public_key));
  }
  if (options.private_key_file.empty()) return {};
  ASSIGN_OR_RETURN(Key key, load(options.private_key_file, parse_private_key));
  if (key_ && EVP_PKEY_eq(key_.get(), key.get()) != 1) {
    return raft::fail(raft::ErrorCode::kInvalidArgument, options.public_key_file,
                      "does not belong to the private key in " + options.private_key_file);
  }
  key_ = std::move(key);
  can_sign_ = true;
  return {};
}

std::optional<std::string> Jwt::sign(const Principal& principal, Clock::time_point now) const {
  const boost::json::object header{{"alg", method_.name}, {"typ", "JWT"}};
  const boost::json::object claims{
      {"exp", static_cast<std::int64_t>(seconds_of(now + std::chrono::duration_cast<Clock::duration>(ttl_)))},
      {"revision", principal.revision},
      {"username", principal.user}};
  const std::string text =
      encode(boost::json::serialize(header)) + "." + encode(boost::json::serialize(claims));
  const std::string signature = signature_of(text);
  if (signature.empty()) return std::nullopt;
  return text + "." + encode(signature);
}

std::string Jwt::signature_of(std::string_view text) const {
  if (method_.family == JwtFamily::kHmac) {
    std::string code(EVP_MAX_MD_SIZE, '\0');
    unsigned size = 0;
    HMAC(method_.digest(), secret_.data(), static_cast<int>(secret_.size()), data_of(text), text.size(),
         data_of(code), &size);
    code.resize(size);
    return code;
  }
  const DigestContext context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  EVP_PKEY_CTX* parameters = nullptr;
  const EVP_MD* const digest = method_.digest == nullptr ? nullptr : method_.digest();
  std::size_t size = 0;
  std::string signature;
  bool done = EVP_DigestSignInit(context.get(), &parameters, digest, nullptr, key_.get()) == 1 &&
              use_padding(parameters, method_, RSA_PSS_SALTLEN_DIGEST) &&
              EVP_DigestSign(context.get(), nullptr, &size, data_of(text), text.size()) == 1;
  if (done) {
    signature.resize(size);
    done = EVP_DigestSign(context.get(), data_of(signature), &size, data_of(text), text.size()) == 1;
  }
  ERR_clear_error();
  if (!done) return {};
  signature.resize(size);
  return method_.family == JwtFamily::kEcdsa ? from_der(signature, method_.number_bytes) : signature;
}

bool Jwt::is_valid_signature(std::string_view text, std::string_view signature) const {
  if (method_.family == JwtFamily::kHmac) {
    const std::string code = signature_of(text);
    return code.size() == signature.size() && CRYPTO_memcmp(code.data(), signature.data(), code.size()) == 0;
  }
  std::string der;
  if (method_.family == JwtFamily::kEcdsa) signature = der = to_der(signature, method_.number_bytes);
  if (signature.empty()) return false;
  const DigestContext context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  EVP_PKEY_CTX* parameters = nullptr;
  const EVP_MD* const digest = method_.digest == nullptr ? nullptr : method_.digest();
  const bool valid =
      EVP_DigestVerifyInit(context.get(), &parameters, digest, nullptr, key_.get()) == 1 &&
      use_padding(parameters, method_, RSA_PSS_SALTLEN_AUTO) &&
      EVP_DigestVerify(context.get(), data_of(signature), signature.size(), data_of(text), text.size()) == 1;
  ERR_clear_error();
  return valid;
}

/// The header of the token is not read: a signature is only valid if it was made with the configured method,
/// whatever the header says.
std::optional<Principal> Jwt::verify(std::string_view token, Clock::time_point now) const {
  if (token.size() > kJwtBytesMax) return std::nullopt;
  const std::size_t first = token.find('.');
  const std::size_t last = token.rfind('.');
  if (first == last) return std::nullopt;
  const TokenDigest digest = digest_of_secret(token);
  std::optional<Claims> claims = find_verified(digest);
  if (!claims) {
    const auto signature = raft::base64_decode(token.substr(last + 1), raft::Base64::kUrl);
    const auto json = raft::base64_decode(token.substr(first + 1, last - first - 1), raft::Base64::kUrl);
    if (!signature || !json || !is_valid_signature(token.substr(0, last), *signature)) return std::nullopt;
    claims = parse_claims(*json);
    if (!claims) return std::nullopt;
    const std::lock_guard lock(mutex_);
    if (verified_.size() >= kVerifiedMax) verified_.clear();
    verified_.insert_or_assign(digest, *claims);
  }
  const double time = seconds_of(now);
  if (time < claims->not_before || time >= claims->expires) return std::nullopt;
  return std::move(claims->principal);
}

std::optional<Jwt::Claims> Jwt::find_verified(const TokenDigest& digest) const {
  const std::shared_lock lock(mutex_);
  const auto found = verified_.find(digest);
  if (found == verified_.end()) return std::nullopt;
  return found->second;
}

std::optional<Jwt::Claims> Jwt::parse_claims(std::string_view json) {
  boost::system::error_code error;
  const boost::json::value value = boost::json::parse(json, error);
  const boost::json::object* const object = error ? nullptr : value.if_object();
  if (object == nullptr) return std::nullopt;
  const boost::json::value* const user = object->if_contains("username");
  const boost::json::value* const revision = object->if_contains("revision");
  if (user == nullptr || !user->is_string() || revision == nullptr) return std::nullopt;
  const auto number = revision->to_number<std::uint64_t>(error);
  const Claims claims{.principal = {.user = std::string(user->get_string().data(), user->get_string().size()),
                                    .revision = number},
                      .not_before = number_of(*object, "nbf", 0),
                      .expires = number_of(*object, "exp", std::numeric_limits<double>::infinity())};
  if (error || std::isnan(claims.not_before) || std::isnan(claims.expires)) return std::nullopt;
  return claims;
}

}  // namespace kv
