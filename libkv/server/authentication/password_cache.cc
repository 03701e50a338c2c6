#include "libkv/server/authentication/password_cache.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include <algorithm>

namespace kv {

PasswordCache::Entry::~Entry() {
  OPENSSL_cleanse(mac.data(), mac.size());
}

PasswordCache::PasswordCache() {
  Bytes key{};
  if (RAND_priv_bytes(key.data(), key.size()) == 1) key_ = key;
}

/// The HMAC of the stored hash is the key for that of the password.
std::optional<PasswordCache::Bytes> PasswordCache::mac_of(const Login& login) const {
  if (!key_) return std::nullopt;
  Bytes mac = *key_;
  for (const std::string_view text : {login.stored_hash, login.password}) {
    const Bytes key = mac;
    const auto* const bytes = reinterpret_cast<const unsigned char*>(text.data());
    if (HMAC(EVP_sha256(), key.data(), key.size(), bytes, text.size(), mac.data(), nullptr) == nullptr)
      return std::nullopt;
  }
  return mac;
}

bool PasswordCache::contains(const Login& login, Clock::time_point now) const {
  const auto mac = mac_of(login);  // first, so that the time does not reveal who has an entry
  const std::lock_guard lock(mutex_);
  const auto found = entries_.find(login.user);
  return mac && found != entries_.end() && now < found->second.until &&
         CRYPTO_memcmp(mac->data(), found->second.mac.data(), mac->size()) == 0;
}

void PasswordCache::add(const Login& login, Clock::time_point now) {
  const auto mac = mac_of(login);
  if (!mac) return;
  const std::lock_guard lock(mutex_);
  if (entries_.size() == kUsersMax && !entries_.contains(login.user))
    entries_.erase(std::ranges::min_element(entries_, {}, [](const auto& one) { return one.second.until; }));
  Entry& entry = entries_[std::string(login.user)];
  entry.mac = *mac;
  entry.until = now + kLifetime;
}

void PasswordCache::drop_user(const std::string& user) {
  const std::lock_guard lock(mutex_);
  entries_.erase(user);
}

void PasswordCache::clear() {
  const std::lock_guard lock(mutex_);
  entries_.clear();
}

void PasswordCache::expire(Clock::time_point now) {
  const std::lock_guard lock(mutex_);
  std::erase_if(entries_, [now](const auto& one) { return one.second.until <= now; });
}

std::size_t PasswordCache::size() const {
  const std::lock_guard lock(mutex_);
  return entries_.size();
}

}  // namespace kv
