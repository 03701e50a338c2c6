#include "libkv/server/authentication/token_table.h"

#include <openssl/rand.h>
#include <openssl/sha.h>

#include <array>
#include <cstring>
#include <mutex>
#include <vector>

#include "libraft/base/units.h"

namespace kv {
namespace {

constexpr std::size_t kTokenSecretLength = 16;
/// Longer texts are rejected without parsing them.
constexpr std::size_t kTokenBytesMax = 64;
constexpr std::string_view kAlphabet = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
static_assert(kAlphabet.size() == 52);

}  // namespace

std::optional<Token> Token::parse(std::string_view text) {
  if (text.size() > kTokenBytesMax) return std::nullopt;
  const std::size_t dot = text.find('.');
  if (dot != kTokenSecretLength) return std::nullopt;
  const auto index = raft::parse_number<std::uint64_t>(text.substr(dot + 1));
  if (!index) return std::nullopt;
  return Token{.secret = text.substr(0, dot), .index = raft::Index(*index)};
}

TokenDigest Token::digest() const {
  return digest_of_secret(secret);
}

TokenDigest digest_of_secret(std::string_view secret) {
  TokenDigest digest;
  static_assert(digest.size() == SHA256_DIGEST_LENGTH);
  SHA256(reinterpret_cast<const unsigned char*>(secret.data()), secret.size(), digest.data());
  return digest;
}

std::size_t TokenTable::Hash::operator()(const TokenDigest& digest) const {
  std::size_t hash = 0;
  std::memcpy(&hash, digest.data(), sizeof(hash));
  return hash;
}

/// Ignores the highest byte values, so that all letters have the same probability.
std::optional<std::string> new_token_secret() {
  constexpr std::size_t kFair = 256 - 256 % kAlphabet.size();
  std::string secret;
  while (secret.size() < kTokenSecretLength) {
    std::array<unsigned char, 2 * kTokenSecretLength> random_bytes{};
    if (RAND_bytes(random_bytes.data(), random_bytes.size()) != 1) return std::nullopt;
    for (const unsigned char byte : random_bytes) {
      if (byte < kFair && secret.size() < kTokenSecretLength) secret += kAlphabet[byte % kAlphabet.size()];
    }
  }
  return secret;
}

void TokenTable::add(const TokenDigest& digest, const std::string& user, raft::Index index,
                     Clock::time_point now) {
  const std::lock_guard lock(mutex_);
  erase(digest);
  if (by_age_.size() >= options_.tokens_max) erase(TokenDigest(by_age_.begin()->second));
  const std::uint64_t number = next_++;
  tokens_.try_emplace(digest, user, index, number, deadline_from(now));
  by_age_.emplace(number, digest);
}

std::optional<std::string> TokenTable::find_user_and_renew(const Token& token, Clock::time_point now) const {
  const TokenDigest digest = token.digest();
  const std::shared_lock lock(mutex_);
  const auto found = tokens_.find(digest);
  if (found == tokens_.end() || found->second.index != token.index) return std::nullopt;
  const Entry& entry = found->second;
  if (entry.deadline.load(std::memory_order_relaxed) <= now.time_since_epoch().count()) return std::nullopt;
  entry.deadline.store(deadline_from(now), std::memory_order_relaxed);
  return entry.user;
}

std::optional<raft::Index> TokenTable::index_of(const TokenDigest& digest) const {
  const std::shared_lock lock(mutex_);
  const auto found = tokens_.find(digest);
  if (found == tokens_.end()) return std::nullopt;
  return found->second.index;
}

void TokenTable::drop_user(std::string_view user) {
  const std::lock_guard lock(mutex_);
  std::vector<TokenDigest> removed;
  for (const auto& [digest, entry] : tokens_) {
    if (entry.user == user) removed.push_back(digest);
  }
  for (const TokenDigest& digest : removed) erase(digest);
}

void TokenTable::clear() {
  const std::lock_guard lock(mutex_);
  tokens_.clear();
  by_age_.clear();
}

void TokenTable::expire(Clock::time_point now) {
  const std::lock_guard lock(mutex_);
  std::vector<TokenDigest> removed;
  for (const auto& [digest, entry] : tokens_) {
    if (entry.deadline.load(std::memory_order_relaxed) <= now.time_since_epoch().count())
      removed.push_back(digest);
  }
  for (const TokenDigest& digest : removed) erase(digest);
}

std::size_t TokenTable::size() const {
  const std::shared_lock lock(mutex_);
  return tokens_.size();
}

void TokenTable::erase(const TokenDigest& digest) {
  const auto found = tokens_.find(digest);
  if (found == tokens_.end()) return;
  by_age_.erase(found->second.number);
  tokens_.erase(found);
}

}  // namespace kv
