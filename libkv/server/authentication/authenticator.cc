#include "libkv/server/authentication/authenticator.h"

#include <openssl/crypto.h>

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

#include "libkv/server/authentication/password_cache.h"
#include "libraft/base/source_address.h"

namespace kv {
namespace {

/// How often an authentication is repeated because users or roles have changed in the meantime.
constexpr int kTriesMax = 16;
/// The interval at which expired tokens are removed.
constexpr std::chrono::seconds kTokenSweepInterval{5};

/// Limits for attempts that share the check of another one: their number, and the size of their user and
/// password. Others get a check of their own.
constexpr std::size_t kJoinedMax = 8192;
constexpr std::size_t kJoinedBytesMax = 512;

void wipe(std::string& secret) {
  OPENSSL_cleanse(secret.data(), secret.size());
}

/// See LoginAttemptLimiter::remember(). The stored hash is also the salt of the digest that is kept.
std::string login_text(std::string_view source, const Credentials& given, std::string_view stored_hash) {
  std::string text;
  for (const std::string_view field : {source, std::string_view(given.user), stored_hash})
    text.append(std::to_string(field.size())).append(1, ' ').append(field);
  text += given.password;
  return text;
}

bool has_left(const Credentials& client) {
  return client.is_abandoned && client.is_abandoned();
}

std::unexpected<AuthRefusal> failure(ServerError error, Stage stage = Stage::kQueued) {
  return std::unexpected(AuthRefusal(RequestFailure{error, stage}));
}

}  // namespace

Authenticator::Authenticator(const AuthenticatorOptions& options, MemberContext& context)
    : options_(options),
      context_(context),
      tokens_(options.tokens),
      verified_(std::make_unique<PasswordCache>()),
      attempts_(options.attempts),
      failures_(context),
      revision_(context.auth()->revision()),
      applied_(context.applied().index.value()),
      passwords_(options.passwords_max) {}

Authenticator::~Authenticator() = default;

void Authenticator::authenticate(Credentials credentials, AuthenticateDone done) {
  std::string source = raft::source_of(credentials.client);
  start_attempt(
      std::make_shared<Attempt>(std::move(credentials), std::move(done), Clock::now(), std::move(source)));
}

/// The linearizable read ensures that all changes of users that any member has acknowledged are taken into
/// account.
void Authenticator::start_attempt(const AttemptPtr& attempt) {
  context_.read([this, attempt](const std::expected<ReadView, RequestFailure>& view) {
    if (!view) return attempt->done(std::unexpected(AuthRefusal(view.error())));
    if (!context_.auth()->enabled()) {
      return attempt->done(std::unexpected(AuthRefusal(KvError::kAuthNotEnabled)));
    }
    enqueue(attempt);
  });
}

void Authenticator::enqueue(const AttemptPtr& attempt) {
  if (!check_attempt_limit(attempt)) return;
  // Sources of failures come last, so that guesses delay nobody else, wherever they come from.
  const auto delay =
      static_cast<std::size_t>(std::ceil(attempts_.failures_from(attempt->source, Clock::now())));
  const auto check = begin_or_join(attempt, delay);
  if (!check) return;
  const auto run = [this, check] {
    const auto attempts = take_attempts(*check);
    const auto table = context_.auth();
    std::optional<bool> is_right;
    for (const AttemptPtr& one : attempts) verify(one, *table, is_right);
  };
  const auto drop = [this, check](ServerError error) {
    for (const AttemptPtr& one : take_attempts(*check)) one->done(failure(error));
  };
  const auto is_abandoned = [this, check] {
    const std::lock_guard lock(mutex_);
    return std::ranges::all_of(check->attempts,
                               [](const AttemptPtr& one) { return has_left(one->credentials); });
  };
  const Credentials& given = attempt->credentials;
  if (!passwords_.add({.run = run,
                       .dropped = drop,
                       .source = attempt->source,
                       .delay = delay,
                       .is_abandoned = is_abandoned,
                       .is_large = given.user.size() + given.password.size() > kJoinedBytesMax}))
    drop(ServerError::kTooManyRequests);
}

/// After a restart, all clients of an application log in at once.
std::shared_ptr<Authenticator::SharedCheck> Authenticator::begin_or_join(const AttemptPtr& attempt,
                                                                         std::size_t delay) {
  const Credentials& given = attempt->credentials;
  std::string text = std::to_string(delay) + ' ' + std::to_string(given.user.size()) + ' ' + given.user;
  text += given.password;
  const TokenDigest key = digest_of_secret(text);
  wipe(text);
  const std::lock_guard lock(mutex_);
  std::shared_ptr<SharedCheck>& check = checks_[key];
  if (!check || joined_ == kJoinedMax || text.size() > kJoinedBytesMax)
    return check = std::make_shared<SharedCheck>(key, std::vector{attempt});
  check->attempts.push_back(attempt);
  ++joined_;
  return nullptr;
}

std::vector<Authenticator::AttemptPtr> Authenticator::take_attempts(SharedCheck& check) {
  const std::lock_guard lock(mutex_);
  if (const auto found = checks_.find(check.key); found != checks_.end() && found->second.get() == &check)
    checks_.erase(found);
  joined_ -= check.attempts.size() - 1;
  return std::exchange(check.attempts, {});
}

bool Authenticator::check_attempt_limit(const AttemptPtr& attempt) {
  const Credentials& given = attempt->credentials;
  const auto now = Clock::now();
  if (attempts_.may_try(given.user, attempt->source, now)) return true;
  failures_.failed(given.user, given.client, "too many failed attempts", now);
  attempt->done(failure(ServerError::kTooManyRequests));
  return false;
}

/// Whether the client has gone, or has waited for others so long that it will be gone when its password is
/// verified. Under load, these checks would otherwise take all the time.
bool Authenticator::is_too_late(const Attempt& attempt, Clock::time_point now) const {
  const Credentials& given = attempt.credentials;
  const Clock::duration waited = now - attempt.since;
  if (waited >= options_.request_timeout || has_left(given)) return true;
  return given.deadline && waited > last_check_ && *given.deadline - now < 2 * last_check_;
}

/// Runs on the password thread. Takes the same time whether or not the user exists, so that the response does
/// not reveal it. `is_right` is the result for all attempts of a check.
void Authenticator::verify(const AttemptPtr& attempt, const AuthTable& table, std::optional<bool>& is_right) {
  const auto now = Clock::now();
  const Credentials& given = attempt->credentials;
  if (is_too_late(*attempt, now)) return attempt->done(failure(ServerError::kTimeout));
  if (!check_attempt_limit(attempt)) return;  // other attempts may have failed in the meantime
  const User* const user = table.find_user(given.user);
  const bool has_no_password = user != nullptr && user->no_password;
  const std::string hash = user == nullptr ? dummy_hash() : user->password_hash;
  std::string login = login_text(attempt->source, given, hash);
  const bool has_failed = attempts_.has_failed(login, now);
  if (has_failed || has_no_password) is_right = false;
  if (!is_right) is_right = matches(given, user);
  if (!*is_right && !has_failed) {
    attempts_.failed(given.user, attempt->source, Clock::now());
    attempts_.remember(login, Clock::now());
  }
  wipe(login);
  if (has_no_password) {
    failures_.failed(given.user, given.client, "the user has no password", now);
    return attempt->done(failure(ServerError::kNoPasswordUser));
  }
  if (!*is_right) return refuse(attempt, KvError::kAuthFailed);
  if (options_.jwt) return issue_jwt(attempt, table.revision());
  register_token(attempt, table.revision());
}

/// The cache is only asked here, where a miss is sure to cost a bcrypt and to count as a failure. If it
/// answered ahead of the queue, a client could cancel each guess that is not accepted at once, and would pay
/// nothing for it.
bool Authenticator::matches(const Credentials& given, const User* user) {
  const std::string hash = user == nullptr ? dummy_hash() : user->password_hash;
  const PasswordCache::Login login{.user = given.user, .password = given.password, .stored_hash = hash};
  // Otherwise, logins in quick succession would displace the tokens of other clients.
  const bool has_room_for_tokens = tokens_.size() < options_.tokens.tokens_max / 2;
  if (has_room_for_tokens && verified_->contains(login, PasswordCache::Clock::now())) return true;
  const auto began = Clock::now();
  const bool is_right = verify_password(given.password, hash) && user != nullptr;
  last_check_ = Clock::now() - began;
  ++full_checks_;
  if (is_right) verified_->add(login, PasswordCache::Clock::now());
  return is_right;
}

std::string Authenticator::dummy_hash() {
  if (dummy_hash_.empty()) dummy_hash_ = kv::hash_password("", options_.bcrypt_cost).value_or("");
  return dummy_hash_;
}

void Authenticator::refuse(const AttemptPtr& attempt, KvError error) {
  const auto now = Clock::now();
  failures_.failed(attempt->credentials.user, attempt->credentials.client, "wrong user or password", now);
  wipe(attempt->credentials.password);
  attempt->done(std::unexpected(AuthRefusal(error)));
}

void Authenticator::issue_jwt(const AttemptPtr& attempt, std::uint64_t revision) {
  wipe(attempt->credentials.password);
  if (!options_.jwt->can_sign()) return attempt->done(failure(ServerError::kNoSigningKey));
  auto token =
      options_.jwt->sign({.user = attempt->credentials.user, .revision = revision}, Jwt::Clock::now());
  if (!token) return attempt->done(failure(ServerError::kNoRandomNumbers));
  attempt->done(std::move(*token));
}

/// Registers the token through the log. The command fails if users or roles have changed since the password
/// was verified.
void Authenticator::register_token(const AttemptPtr& attempt, std::uint64_t revision) {
  auto secret = new_token_secret();
  if (!secret) return attempt->done(failure(ServerError::kNoRandomNumbers));
  AuthenticateOp op{
      .user = attempt->credentials.user, .token_digest = digest_of_secret(*secret), .revision = revision};
  context_.write(std::move(op), [this, attempt, secret = std::move(*secret)](const auto& outcome) {
    on_token_registered(attempt, secret, outcome);
  });
}

void Authenticator::on_token_registered(const AttemptPtr& attempt, const std::string& secret,
                                        const std::expected<Outcome, RequestFailure>& outcome) {
  if (!outcome) return attempt->done(std::unexpected(AuthRefusal(outcome.error())));
  const auto index = outcome->result ? tokens_.index_of(digest_of_secret(secret)) : std::nullopt;
  if (index) {
    wipe(attempt->credentials.password);
    return attempt->done(secret + "." + std::to_string(index->value()));
  }
  // If the token was removed again in the same batch, its user was changed in that batch, too.
  const bool users_changed = outcome->result || outcome->result.error() == KvError::kAuthOldRevision;
  if (users_changed && ++attempt->tries < kTriesMax) return start_attempt(attempt);
  attempt->done(
      std::unexpected(AuthRefusal(outcome->result ? KvError::kAuthOldRevision : outcome->result.error())));
}

void Authenticator::hash_password(std::string password, HashDone done) {
  const auto secret =
      std::make_shared<std::string>(std::move(password));  // shared, so that the password is not copied
  const auto work = [this, secret, done] {
    auto hash = kv::hash_password(*secret, options_.bcrypt_cost);
    wipe(*secret);
    if (!hash) return done(std::unexpected(ServerError::kNoRandomNumbers));
    done(std::move(*hash));
  };
  const bool taken =
      passwords_.add({.run = work, .dropped = [done](ServerError error) { done(std::unexpected(error)); }});
  if (!taken) done(std::unexpected(ServerError::kTooManyRequests));
}

std::optional<Principal> Authenticator::principal_of(std::string_view text) const {
  const auto token = Token::parse(text);
  if (!token) return options_.jwt ? options_.jwt->verify(text, Jwt::Clock::now()) : std::nullopt;
  const std::uint64_t known =
      revision();  // read before the table, so that a change in between makes the principal outdated
  auto user = tokens_.find_user_and_renew(*token, TokenTable::Clock::now());
  if (!user) return std::nullopt;
  return Principal{.user = std::move(*user), .revision = known};
}

/// If the index in a token is not applied yet, either this member lags, or the token is from before the
/// cluster was created again or restored. A linearizable read tells which: after it, the member knows every
/// token that was issued before. If the read fails, the entry may still arrive until the timeout.
void Authenticator::await_principal(std::string_view text, std::string_view client, PrincipalDone done) {
  Waiting request{.token = std::string(text),
                  .client = std::string(client),
                  .done = std::move(done),
                  .until = Clock::now() + options_.request_timeout};
  const auto token = Token::parse(text);
  if (!token || token->index.value() <= applied_.load()) return answer(request);
  const std::uint64_t index = token->index.value();
  std::unique_lock lock(mutex_);
  if (closed_ || waiting_.size() >= options_.tokens_awaited_max) {
    lock.unlock();
    return answer(request);
  }
  waiting_.emplace(index, std::move(request));
  waiting_count_.store(waiting_.size());
  lock.unlock();
  // The entry may have been applied before the request was added to waiting_.
  release(raft::Index(applied_.load()));
  context_.read([this, index, awaited = std::string(text)](const auto& view) {
    if (!view) return;
    std::vector<Waiting> due;
    {
      const std::lock_guard guard(mutex_);
      // Another token with this index may have been issued after the read began.
      for (auto [it, end] = waiting_.equal_range(index); it != end;) {
        const auto one = it++;
        if (one->second.token == awaited) due.push_back(std::move(waiting_.extract(one).mapped()));
      }
      waiting_count_.store(waiting_.size());
    }
    for (const Waiting& one : due) answer(one);
  });
}

void Authenticator::answer(const Waiting& one) {
  auto principal = principal_of(one.token);
  if (!principal) failures_.failed("", one.client, "invalid auth token", Clock::now());
  one.done(std::move(principal));
}

void Authenticator::on_applied(AppliedBatch& batch) {
  const bool concerned = batch.holds<AuthenticateResult>() || batch.holds<AuthResult>();
  process_outcomes(
      concerned ? std::span<const AppliedCommand>(batch.outcomes) : std::span<const AppliedCommand>(),
      batch.entries.back().index);
}

void Authenticator::process_outcomes(std::span<const AppliedCommand> outcomes, raft::Index last) {
  for (const AppliedCommand& one : outcomes) {
    if (!one.outcome.result) continue;
    if (const auto* const made = std::get_if<AuthenticateResult>(&*one.outcome.result)) {
      tokens_.add(made->token_digest, made->user, one.index, TokenTable::Clock::now());
    } else if (const auto* const changed = std::get_if<AuthResult>(&*one.outcome.result)) {
      if (!changed->enabled) {
        tokens_.clear();
        verified_->clear();
      }
      if (!changed->invalidated_user.empty()) {
        tokens_.drop_user(changed->invalidated_user);
        verified_->drop_user(changed->invalidated_user);
      }
      revision_.store(changed->revision, std::memory_order_release);
    }
  }
  applied_.store(last.value());
  if (waiting_count_.load() != 0) release(last);
}

/// The snapshot may contain changes that invalidated tokens, so all tokens are removed.
void Authenticator::on_snapshot_installed() {
  tokens_.clear();
  verified_->clear();
  revision_.store(context_.auth()->revision(), std::memory_order_release);
  process_outcomes({}, context_.applied().index);
}

void Authenticator::release(raft::Index applied) {
  std::vector<Waiting> due;
  {
    const std::lock_guard lock(mutex_);
    const auto end = waiting_.upper_bound(applied.value());
    for (auto it = waiting_.begin(); it != end; ++it) due.push_back(std::move(it->second));
    waiting_.erase(waiting_.begin(), end);
    waiting_count_.store(waiting_.size());
  }
  for (const Waiting& one : due) answer(one);
}

void Authenticator::on_tick(Clock::time_point now) {
  if (now - swept_at_ >= kTokenSweepInterval) {
    swept_at_ = now;
    tokens_.expire(TokenTable::Clock::now());
    verified_->expire(PasswordCache::Clock::now());
  }
  if (waiting_count_.load() == 0) return;
  std::vector<Waiting> late;
  {
    const std::lock_guard lock(mutex_);
    std::erase_if(waiting_, [&](const auto& one) {
      if (one.second.until <= now) late.push_back(one.second);
      return one.second.until <= now;
    });
    waiting_count_.store(waiting_.size());
  }
  for (const Waiting& one : late) answer(one);
}

AuthCounts Authenticator::counts() const {
  return {.failures = failures_.count(), .tokens = tokens_.size()};
}

void Authenticator::stop_threads() {
  passwords_.stop();
}

void Authenticator::fail_requests() {
  std::multimap<std::uint64_t, Waiting> rest;
  {
    const std::lock_guard lock(mutex_);
    closed_ = true;
    rest.swap(waiting_);
    waiting_count_.store(0);
  }
  for (const auto& [index, one] : rest) one.done(std::nullopt);
}

}  // namespace kv
