// Authenticates users: issues tokens for passwords, and finds the user of a token
// (ETCD_API.md#users-and-roles and #tokens).
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/auth/auth_table.h"
#include "libkv/machine/state_machine.h"
#include "libkv/server/authentication/auth_failure_log.h"
#include "libkv/server/authentication/jwt.h"
#include "libkv/server/authentication/login_attempt_limiter.h"
#include "libkv/server/authentication/password_thread.h"
#include "libkv/server/authentication/passwords.h"
#include "libkv/server/authentication/token_table.h"
#include "libkv/server/member_component.h"
#include "libkv/server/member_context.h"
#include "libkv/server/server.h"

namespace kv {

class PasswordCache;

struct AuthenticatorOptions {
  TokenOptions tokens;
  /// Issues the tokens of clients, if they are to be JWTs. Shared, because it is the same after a restart of
  /// the replica.
  std::shared_ptr<const Jwt> jwt = nullptr;
  int bcrypt_cost = kBcryptCostDefault;
  LoginAttemptOptions attempts;
  std::chrono::milliseconds request_timeout{7000};
  std::size_t passwords_max = kPasswordsMax;  ///< passwords that wait to be hashed
  std::size_t tokens_awaited_max = 4096;  ///< requests that wait until the entry of their token is applied
};

/// Thread-safe, except where noted. Callbacks run on other threads and without a lock.
class KV_EXPORT Authenticator final : public MemberComponent {
 public:
  Authenticator(const AuthenticatorOptions& options, MemberContext& context);
  ~Authenticator() override;

  /// See KvServer.
  void authenticate(Credentials credentials, AuthenticateDone done);
  void hash_password(std::string password, HashDone done);
  [[nodiscard]] std::optional<Principal> principal_of(std::string_view token) const;
  void await_principal(std::string_view token, std::string_view client, PrincipalDone done);
  [[nodiscard]] std::uint64_t revision() const { return revision_.load(std::memory_order_acquire); }
  [[nodiscard]] AuthCounts counts() const;
  /// The number of passwords that were verified with bcrypt, and not found in the cache.
  [[nodiscard]] std::uint64_t full_checks() const { return full_checks_.load(); }

  /// Processes the outcomes of a batch whose last entry is `last`. Called on the apply thread.
  void process_outcomes(std::span<const AppliedCommand> outcomes, raft::Index last);

  // MemberComponent
  void on_applied(AppliedBatch& batch) override;
  void on_snapshot_installed() override;
  void on_tick(Clock::time_point now) override;
  void fail_requests() override;
  void stop_threads() override;

 private:
  struct Attempt {
    Credentials credentials;
    AuthenticateDone done;
    Clock::time_point since;
    std::string source;  // see raft::source_of()
    int tries = 0;
  };
  using AttemptPtr = std::shared_ptr<Attempt>;  // shared by the callbacks of its steps
  /// Attempts with the same user and password that wait for the password thread, which verifies it once.
  struct SharedCheck {
    TokenDigest key;
    std::vector<AttemptPtr> attempts;
  };
  struct Waiting {
    std::string token;
    std::string client;
    PrincipalDone done;
    Clock::time_point until;
  };

  void start_attempt(const AttemptPtr& attempt);
  void enqueue(const AttemptPtr& attempt);
  /// Returns null if the attempt has joined a check that waits already.
  [[nodiscard]] std::shared_ptr<SharedCheck> begin_or_join(const AttemptPtr& attempt, std::size_t delay);
  [[nodiscard]] std::vector<AttemptPtr> take_attempts(SharedCheck& check);
  [[nodiscard]] bool check_attempt_limit(const AttemptPtr& attempt);
  [[nodiscard]] bool is_too_late(const Attempt& attempt, Clock::time_point now) const;
  void verify(const AttemptPtr& attempt, const AuthTable& table, std::optional<bool>& is_right);
  [[nodiscard]] bool matches(const Credentials& given, const User* user);
  void issue_jwt(const AttemptPtr& attempt, std::uint64_t revision);
  void register_token(const AttemptPtr& attempt, std::uint64_t revision);
  void on_token_registered(const AttemptPtr& attempt, const std::string& secret,
                           const std::expected<Outcome, RequestFailure>& outcome);
  void refuse(const AttemptPtr& attempt, KvError error);
  [[nodiscard]] std::string dummy_hash();
  void release(raft::Index applied);
  void answer(const Waiting& one);

  const AuthenticatorOptions options_;
  MemberContext& context_;
  TokenTable tokens_;
  const std::unique_ptr<PasswordCache> verified_;  // a pointer, because its header is not installed
  LoginAttemptLimiter attempts_;
  AuthFailureLog failures_;
  std::string dummy_hash_;  // a hash for users that do not exist, which takes as long to verify; only for the
                            // password thread
  Clock::duration last_check_{};  // how long the last password took to verify; only for the password thread
  Clock::time_point swept_at_;    // only for on_tick()

  /// The revision of the auth table. Updated after the tokens that a change invalidates were removed, so that
  /// no such token is ever used with the new revision.
  std::atomic<std::uint64_t> revision_;
  std::atomic<std::uint64_t> applied_;
  std::atomic<std::uint64_t> full_checks_ = 0;
  std::atomic<std::size_t> waiting_count_ = 0;     // the size of waiting_
  std::mutex mutex_;                               // guards the following members
  std::multimap<std::uint64_t, Waiting> waiting_;  // by the log index in the token
  bool closed_ = false;
  std::map<TokenDigest, std::shared_ptr<SharedCheck>> checks_;  // that further attempts may join
  std::size_t joined_ = 0;                                      // attempts that have joined a check

  PasswordThread passwords_;  // last, because its work uses all other members
};

}  // namespace kv
