#include "libkv/server/authentication/jwt.h"

#include <gtest/gtest.h>
#include <openssl/pem.h>

#include <fstream>
#include <string>

#include "libraft/base/base64.h"
#include "tests/support/temporary_directory.h"

namespace kv {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;

class JwtTest : public ::testing::Test {
 protected:
  struct Files {
    std::string private_key;
    std::string public_key;
  };

  std::string path(const std::string& name) const { return directory_.path() + "/" + name; }
  std::string write(const std::string& name, const std::string& text) const {
    std::ofstream(path(name)) << text;
    return path(name);
  }
  Files write_keys(const std::string& name, EVP_PKEY* key) const {
    const Files files{.private_key = path(name + ".key"), .public_key = path(name + ".pub")};
    BIO* const secret = BIO_new_file(files.private_key.c_str(), "w");
    EXPECT_EQ(PEM_write_bio_PrivateKey(secret, key, nullptr, nullptr, 0, nullptr, nullptr), 1);
    BIO_free(secret);
    BIO* const open = BIO_new_file(files.public_key.c_str(), "w");
    EXPECT_EQ(PEM_write_bio_PUBKEY(open, key), 1);
    BIO_free(open);
    EVP_PKEY_free(key);
    return files;
  }
  Files keys_for(const std::string& method) const {
    if (method.starts_with("HS")) return {.private_key = write(method, "a secret\n"), .public_key = {}};
    if (method == "EdDSA") return write_keys(method, EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"));
    if (method == "ES256") return write_keys(method, EVP_EC_gen("P-256"));
    if (method == "ES384") return write_keys(method, EVP_EC_gen("P-384"));
    if (method == "ES512") return write_keys(method, EVP_EC_gen("P-521"));
    return write_keys(method, EVP_RSA_gen(2048));
  }
  static std::shared_ptr<const Jwt> load(const JwtOptions& options) {
    auto loaded = Jwt::load(options);
    EXPECT_TRUE(loaded) << loaded.error().text();
    return loaded ? *loaded : nullptr;
  }
  static std::string error_of(const JwtOptions& options) {
    const auto loaded = Jwt::load(options);
    return loaded ? "" : loaded.error().text();
  }

  const Jwt::Clock::time_point now_ = Jwt::Clock::time_point(seconds(1700000000));
  const Principal alice_{.user = "alice \"\xC3\xA4\"", .revision = 7};

 private:
  raft::testing::TemporaryDirectory directory_;
};

TEST_F(JwtTest, EveryMethodSignsAndVerifies) {
  for (const std::string method : {"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384",
                                   "ES512", "HS256", "HS384", "HS512", "EdDSA"}) {
    SCOPED_TRACE(method);
    EXPECT_TRUE(jwt_methods().contains(method));
    const Files files = keys_for(method);
    const auto jwt = load({.method = method, .public_key_file = {}, .private_key_file = files.private_key});
    ASSERT_TRUE(jwt);
    const auto token = jwt->sign(alice_, now_);
    ASSERT_TRUE(token);
    EXPECT_EQ(jwt->verify(*token, now_), alice_);
    EXPECT_EQ(jwt->verify(*token, now_), alice_) << "the second time";

    std::string changed = *token;
    const std::size_t at = changed.rfind('.') + 5;
    changed[at] = changed[at] == 'A' ? 'B' : 'A';
    EXPECT_EQ(jwt->verify(changed, now_), std::nullopt);
    if (files.public_key.empty()) continue;
    const auto verifier =
        load({.method = method, .public_key_file = files.public_key, .private_key_file = {}});
    ASSERT_TRUE(verifier);
    EXPECT_FALSE(verifier->can_sign());
    EXPECT_EQ(verifier->verify(*token, now_), alice_);
  }
}

TEST_F(JwtTest, TokensExpire) {
  const auto jwt = load({.method = "HS256", .private_key_file = write("key", "secret"), .ttl = minutes(10)});
  const std::string token = jwt->sign(alice_, now_).value_or("");
  EXPECT_TRUE(jwt->verify(token, now_ + seconds(599)));
  EXPECT_FALSE(jwt->verify(token, now_ + seconds(600)));
}

TEST_F(JwtTest, TokensHaveTheClaimsOfEtcd) {
  const auto jwt = load({.method = "HS256", .private_key_file = write("key", "secret")});
  const std::string token = jwt->sign({.user = "alice", .revision = 7}, now_).value_or("");
  const std::size_t dot = token.find('.');
  EXPECT_EQ(raft::base64_decode(token.substr(0, dot), raft::Base64::kUrl), R"({"alg":"HS256","typ":"JWT"})");
  EXPECT_EQ(raft::base64_decode(token.substr(dot + 1, token.rfind('.') - dot - 1), raft::Base64::kUrl),
            R"({"exp":1700000300,"revision":7,"username":"alice"})");
}

TEST_F(JwtTest, RejectsInvalidTokens) {
  const auto jwt = load({.method = "RS256", .private_key_file = keys_for("RS256").private_key});
  const std::string token = jwt->sign(alice_, now_).value_or("");
  const std::string claims = token.substr(token.find('.') + 1, token.rfind('.') - token.find('.') - 1);
  const std::string none = raft::base64_encode(R"({"alg":"none"})", raft::Base64::kUrl);
  for (const std::string& text : {std::string(), std::string("."), std::string(".."), std::string("a.b.c"),
                                  token.substr(1), token + "A", token.substr(0, token.rfind('.')),
                                  none + "." + claims + ".", "." + claims + ".", std::string(1 << 20, '.')}) {
    EXPECT_EQ(jwt->verify(text, now_), std::nullopt) << text.substr(0, 60);
  }
  const auto other = load({.method = "RS256", .private_key_file = keys_for("RS384").private_key});
  EXPECT_EQ(other->verify(token, now_), std::nullopt) << "signed with another key";
}

/// The public key is known to everybody, so it must not be accepted as the secret of an HMAC.
TEST_F(JwtTest, TheTokenDoesNotChooseTheMethod) {
  const Files files = keys_for("RS256");
  const auto jwt = load({.method = "RS256", .public_key_file = files.public_key, .private_key_file = {}});
  const auto forger = load({.method = "HS256", .private_key_file = files.public_key});
  EXPECT_EQ(jwt->verify(forger->sign(alice_, now_).value_or(""), now_), std::nullopt);
}

TEST_F(JwtTest, KeysMustFitTheMethod) {
  const Files rsa = keys_for("RS256");
  const Files curve = keys_for("ES256");
  EXPECT_TRUE(error_of({.method = "none"}).contains("must be one of: RS256"));
  EXPECT_TRUE(error_of({.method = "RS256"}).contains("must be set for RS256"));
  EXPECT_TRUE(error_of({.method = "HS256", .public_key_file = rsa.public_key}).contains("must be set"));
  EXPECT_TRUE(error_of({.method = "RS256", .private_key_file = path("no")}).contains("cannot be read"));
  EXPECT_TRUE(error_of({.method = "RS256", .private_key_file = curve.private_key}).contains("for RS256"));
  EXPECT_TRUE(error_of({.method = "ES384", .private_key_file = curve.private_key}).contains("for ES384"));
  EXPECT_TRUE(error_of({.method = "EdDSA", .private_key_file = write("x", "nonsense")}).contains("PEM"));
  EXPECT_TRUE(error_of({.method = "RS256",
                        .public_key_file = keys_for("RS384").public_key,
                        .private_key_file = rsa.private_key})
                  .contains("does not belong to the private key"));
  const Files weak = write_keys("weak", EVP_RSA_gen(1024));
  EXPECT_TRUE(error_of({.method = "PS512", .private_key_file = weak.private_key}).contains("cannot sign"));
}

}  // namespace
}  // namespace kv
