// The table of valid authentication tokens (ETCD_API.md#tokens). It only contains their SHA-256 digests,
// because only these are in the log.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <shared_mutex>
#include <string>
#include <string_view>
#include <unordered_map>

#include "libkv/export.h"
#include "libkv/machine/auth_command.h"
#include "libraft/base/boot_clock.h"
#include "libraft/core/types.h"

namespace kv {

/// A token has the form "<letters>.<index>". The letters are random and secret. The index is that of the log
/// entry that made the token valid.
struct KV_EXPORT Token {
  std::string_view secret;
  raft::Index index;

  /// Returns nullopt if the text is not a token.
  static std::optional<Token> parse(std::string_view text);
  [[nodiscard]] TokenDigest digest() const;
};

/// Generates the random letters of a new token. Returns nullopt if the system provides no random numbers.
KV_EXPORT std::optional<std::string> new_token_secret();
/// Returns the digest of a token with these letters.
KV_EXPORT TokenDigest digest_of_secret(std::string_view secret);

struct TokenOptions {
  std::chrono::seconds ttl{300};  ///< since the token was last used
  std::size_t tokens_max = 65536;
};

/// Filled by applied commands, so every member knows every token. Empty after a restart. Thread-safe: lookups
/// take a shared lock.
class KV_EXPORT TokenTable {
 public:
  using Clock = raft::BootClock;

  explicit TokenTable(const TokenOptions& options) : options_(options) {}

  /// Removes the oldest token if there are more than tokens_max.
  void add(const TokenDigest& digest, const std::string& user, raft::Index index, Clock::time_point now);
  /// Returns the user of a valid token and extends its lifetime.
  [[nodiscard]] std::optional<std::string> find_user_and_renew(const Token& token,
                                                               Clock::time_point now) const;
  /// The index of the entry that made the token valid. Returns nullopt if it is not valid.
  [[nodiscard]] std::optional<raft::Index> index_of(const TokenDigest& digest) const;
  void drop_user(std::string_view user);
  void clear();
  /// Removes expired tokens.
  void expire(Clock::time_point now);
  [[nodiscard]] std::size_t size() const;

 private:
  struct Entry {
    std::string user;
    raft::Index index;
    std::uint64_t number = 0;  // its key in by_age_
    mutable std::atomic<Clock::rep> deadline;

    Entry(std::string of, raft::Index at, std::uint64_t in_order, Clock::rep until)
        : user(std::move(of)), index(at), number(in_order), deadline(until) {}
  };

  /// Uses the first bytes of the digest, which are uniformly distributed.
  struct Hash {
    std::size_t operator()(const TokenDigest& digest) const;
  };

  void erase(const TokenDigest& digest);
  [[nodiscard]] Clock::rep deadline_from(Clock::time_point now) const {
    return (now + options_.ttl).time_since_epoch().count();
  }

  const TokenOptions options_;
  mutable std::shared_mutex mutex_;  // guards the following members
  std::unordered_map<TokenDigest, Entry, Hash> tokens_;
  std::map<std::uint64_t, TokenDigest> by_age_;  // in the order in which they were added
  std::uint64_t next_ = 0;
};

}  // namespace kv
