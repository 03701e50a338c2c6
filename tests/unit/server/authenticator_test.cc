#include "libkv/server/authentication/authenticator.h"

#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <fstream>
#include <future>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "tests/support/temporary_directory.h"
#include "tests/unit/server/fake_member_context.h"

namespace kv {
namespace {

using raft::Index;
using std::chrono::milliseconds;
using std::chrono::seconds;

using TokenAnswer = std::expected<std::string, AuthRefusal>;

/// The member of this component applies every command immediately.
class AuthenticatorTest : public ::testing::Test, public testing::FakeMemberContext {
 protected:
  AuthenticatorTest() : FakeMemberContext(raft::NodeId(1)) {
    AuthTable table;
    EXPECT_TRUE(table.add_user(
        {.name = "root", .password_hash = *hash_password("secret", kBcryptCostMin), .roles = {}}));
    EXPECT_TRUE(table.grant_role("root", "root"));
    EXPECT_TRUE(table.add_user(
        {.name = "alice", .password_hash = *hash_password("wonder", kBcryptCostMin), .roles = {}}));
    EXPECT_TRUE(table.add_user({.name = "machine", .password_hash = {}, .no_password = true, .roles = {}}));
    EXPECT_TRUE(table.enable());
    publish(std::move(table));
  }
  ~AuthenticatorTest() override {
    if (!authenticator_) return;
    authenticator_->fail_requests();
    authenticator_->stop_threads();
  }

  Authenticator& authenticator() {
    if (!authenticator_) authenticator_ = std::make_unique<Authenticator>(options_, *this);
    return *authenticator_;
  }
  std::shared_ptr<const AuthTable> table() const {
    const std::lock_guard lock(mutex_);
    return table_;
  }
  void publish(AuthTable table) {
    const std::lock_guard lock(mutex_);
    table_ = std::make_shared<const AuthTable>(std::move(table));
  }

  // MemberContext
  std::shared_ptr<const AuthTable> auth() const override { return table(); }
  raft::EntryId applied() const override { return {.index = installed_, .term = {}}; }
  void read(ReadDone done) override {
    if (is_lagging_) return FakeMemberContext::read(std::move(done));
    if (unreachable_) return done(std::unexpected(RequestFailure{ServerError::kNoLeader}));
    done(ReadView(nullptr));  // the view is not used
  }
  void write(Operation operation, WriteDone done, const WriteOptions& /*options*/) override {
    if (!diverged_) return propose(operation, std::move(done));
    done(std::unexpected(RequestFailure{ServerError::kCorrupt}));
  }
  void log(raft::LogLevel /*level*/, std::string_view line) const override {
    const std::lock_guard lock(mutex_);
    lines_.emplace_back(line);
  }
  /// Applies a command as the state machine does.
  void propose(const Operation& operation, WriteDone done) override {
    const auto& op = std::get<AuthenticateOp>(operation);
    ++written_;
    if (before_write_) before_write_();
    Outcome outcome{.revision = 1, .result = AuthenticateResult{op.user, op.token_digest, op.revision}};
    if (op.revision != table()->revision()) outcome.result = std::unexpected(KvError::kAuthOldRevision);
    apply(++index_, outcome);
    done(std::move(outcome));
  }
  void apply(std::uint64_t index, Outcome outcome) {
    const std::vector<AppliedCommand> batch{
        {.index = Index(index), .origin = raft::NodeId(1), .outcome = std::move(outcome)}};
    authenticator().process_outcomes(batch, Index(index));
  }
  void apply_change(std::uint64_t index, AuthResult result) {
    apply(index, {.revision = 1, .result = std::move(result)});
  }
  void apply_token(std::uint64_t index, std::string_view secret, const std::string& user) {
    apply(index, {.revision = 1, .result = AuthenticateResult{user, digest_of_secret(secret), 1}});
  }

  TokenAnswer authenticate(const std::string& user, const std::string& password,
                           const std::string& client = "test") {
    std::promise<TokenAnswer> answer;
    authenticator().authenticate({.user = user, .password = password, .client = client},
                                 [&answer](TokenAnswer got) { answer.set_value(std::move(got)); });
    return answer.get_future().get();
  }
  /// The principal for a token, when it is known.
  std::shared_future<std::optional<Principal>> await(const std::string& token) {
    auto answer = std::make_shared<std::promise<std::optional<Principal>>>();
    authenticator().await_principal(
        token, "test", [answer](std::optional<Principal> got) { answer->set_value(std::move(got)); });
    return answer->get_future().share();
  }
  static bool is_answered(const std::shared_future<std::optional<Principal>>& future) {
    return future.wait_for(seconds(0)) == std::future_status::ready;
  }

  bool is_lagging_ = false;  // the test completes the reads
  bool diverged_ = false;    // whether the state of the member has diverged
  AuthenticatorOptions options_{.tokens = {}, .bcrypt_cost = kBcryptCostMin, .attempts = {}};
  mutable std::mutex mutex_;  // guards the next two members
  std::shared_ptr<const AuthTable> table_;
  mutable std::vector<std::string> lines_;
  Index installed_{10};
  std::uint64_t index_ = 10;
  std::atomic<int> written_ = 0;
  std::atomic<bool> unreachable_ = false;
  std::function<void()> before_write_;
  std::unique_ptr<Authenticator> authenticator_;
};

TEST_F(AuthenticatorTest, ADivergedMemberIssuesNoToken) {
  diverged_ = true;
  EXPECT_FALSE(authenticate("root", "secret"));
}

TEST_F(AuthenticatorTest, ARightPasswordCostsOneBcryptAndEachWrongOneAnother) {
  for (std::uint64_t round = 1; round <= 3; ++round) {
    EXPECT_TRUE(authenticate("alice", "wonder"));
    EXPECT_FALSE(authenticate("alice", "wrong " + std::to_string(round)));
    EXPECT_FALSE(authenticate("nobody " + std::to_string(round), ""));  // the password of the dummy hash
    EXPECT_EQ(authenticator().full_checks(), 1 + 2 * round);
  }
}

TEST_F(AuthenticatorTest, ARememberedPasswordIsVoidAsSoonAsTheTableChanges) {
  EXPECT_TRUE(authenticate("alice", "wonder"));
  AuthTable changed = *table();
  EXPECT_TRUE(changed.change_password("alice", *hash_password("land", kBcryptCostMin)));
  publish(changed);
  EXPECT_FALSE(authenticate("alice", "wonder"));
  EXPECT_TRUE(authenticate("alice", "land"));
  EXPECT_TRUE(changed.delete_user("alice"));
  publish(changed);
  EXPECT_FALSE(authenticate("alice", "land"));
}

TEST_F(AuthenticatorTest, ForgetsPasswordsWhenItInvalidatesTokens) {
  EXPECT_TRUE(authenticate("alice", "wonder"));
  apply_change(++index_, {.enabled = true, .invalidated_user = "alice"});
  EXPECT_TRUE(authenticate("alice", "wonder"));
  apply_change(++index_, {.enabled = false});
  EXPECT_TRUE(authenticate("alice", "wonder"));
  authenticator().on_snapshot_installed();
  EXPECT_TRUE(authenticate("alice", "wonder"));
  EXPECT_EQ(authenticator().full_checks(), 4U);
}

TEST_F(AuthenticatorTest, ARememberedPasswordDoesNotPassTheLimitOfAttempts) {
  options_.attempts = {.burst = 1, .per_second = 0};
  EXPECT_TRUE(authenticate("alice", "wonder"));
  EXPECT_FALSE(authenticate("alice", "wrong"));
  EXPECT_FALSE(authenticate("alice", "wonder"));
}

TEST_F(AuthenticatorTest, RememberedPasswordsFillOnlyHalfOfTheTokenTable) {
  options_.tokens.tokens_max = 8;
  for (int i = 0; i < 6; ++i) EXPECT_TRUE(authenticate("alice", "wonder"));
  EXPECT_EQ(authenticator().full_checks(), 3U);
}

TEST_F(AuthenticatorTest, IssuesATokenWithTheIndexOfItsEntry) {
  const TokenAnswer token = authenticate("alice", "wonder");
  ASSERT_TRUE(token);
  EXPECT_TRUE(token->ends_with(".11")) << *token;
  const auto principal = authenticator().principal_of(*token);
  ASSERT_TRUE(principal);
  EXPECT_EQ(principal->user, "alice");
  EXPECT_EQ(principal->revision, table()->revision());
}

TEST_F(AuthenticatorTest, RejectsInvalidCredentials) {
  EXPECT_EQ(authenticate("alice", "secret").error(), AuthRefusal(KvError::kAuthFailed));
  EXPECT_EQ(authenticate("nobody", "").error(), AuthRefusal(KvError::kAuthFailed));
  EXPECT_EQ(std::get<RequestFailure>(authenticate("machine", "").error()).error,
            ServerError::kNoPasswordUser);
  unreachable_ = true;
  EXPECT_EQ(std::get<RequestFailure>(authenticate("alice", "wonder").error()).error, ServerError::kNoLeader);
  unreachable_ = false;
  AuthTable off = *table();
  off.disable();
  publish(off);
  EXPECT_EQ(authenticate("alice", "wonder").error(), AuthRefusal(KvError::kAuthNotEnabled));
  EXPECT_EQ(written_, 0);
}

TEST_F(AuthenticatorTest, VerifiesThePasswordAgainIfUsersHaveChanged) {
  before_write_ = [this] {
    if (written_ != 1) return;
    AuthTable changed = *table();
    EXPECT_TRUE(changed.change_password("alice", *hash_password("land", kBcryptCostMin)));
    publish(std::move(changed));
  };
  EXPECT_EQ(authenticate("alice", "wonder").error(), AuthRefusal(KvError::kAuthFailed));
  EXPECT_EQ(written_, 1);
}

TEST_F(AuthenticatorTest, FailsIfUsersChangeContinuously) {
  before_write_ = [this] {
    AuthTable changed = *table();
    EXPECT_TRUE(changed.add_role("r" + std::to_string(written_)));
    publish(std::move(changed));
  };
  EXPECT_EQ(authenticate("alice", "wonder").error(), AuthRefusal(KvError::kAuthOldRevision));
  EXPECT_GT(written_, 1);
}

TEST_F(AuthenticatorTest, LimitsFailedAttempts) {
  options_.attempts = {.burst = 2, .per_second = 0.001};
  EXPECT_EQ(authenticate("alice", "1").error(), AuthRefusal(KvError::kAuthFailed));
  EXPECT_EQ(authenticate("alice", "2").error(), AuthRefusal(KvError::kAuthFailed));
  EXPECT_EQ(std::get<RequestFailure>(authenticate("alice", "wonder").error()).error,
            ServerError::kTooManyRequests);
  EXPECT_TRUE(authenticate("root", "secret"));
  EXPECT_TRUE(authenticate("alice", "wonder", "10.0.0.1:1")) << "the guesses came from another address";
  EXPECT_EQ(authenticator().counts().failures, 3U);
}

TEST_F(AuthenticatorTest, OutdatedPasswordsCountOnceAndAreVerifiedOnceUntilThePasswordChanges) {
  options_.attempts = {.burst = 3, .per_second = 0.001};
  for (int i = 0; i < 20; ++i)
    EXPECT_EQ(authenticate("alice", i % 2 == 0 ? "old" : "older").error(), AuthRefusal(KvError::kAuthFailed));
  EXPECT_EQ(authenticator().full_checks(), 2U);
  EXPECT_TRUE(authenticate("alice", "wonder"));

  AuthTable changed = *table();
  EXPECT_TRUE(changed.change_password("alice", *hash_password("old", kBcryptCostMin)));
  publish(std::move(changed));
  EXPECT_TRUE(authenticate("alice", "old"));
}

TEST_F(AuthenticatorTest, IssuesJwtsWithoutTheLog) {
  const raft::testing::TemporaryDirectory directory;
  const std::string key = directory.path() + "/key";
  std::ofstream(key) << "secret";
  options_.jwt = Jwt::load({.method = "HS256", .private_key_file = key}).value_or(nullptr);
  ASSERT_TRUE(options_.jwt);
  const TokenAnswer token = authenticate("alice", "wonder");
  ASSERT_TRUE(token);
  EXPECT_EQ(written_, 0);
  const Principal alice{.user = "alice", .revision = table()->revision()};
  EXPECT_EQ(authenticator().principal_of(*token), alice);
  apply_change(11, {.enabled = true, .revision = 99, .invalidated_user = "alice"});
  EXPECT_EQ(authenticator().principal_of(*token), alice)
      << "with the old revision, which requests are refused for";
  EXPECT_EQ(authenticate("alice", "wrong").error(), AuthRefusal(KvError::kAuthFailed));
}

TEST_F(AuthenticatorTest, RejectsPasswordsWhenTheQueueIsFull) {
  options_.passwords_max = 1;
  std::promise<void> busy;
  std::promise<void> go_on;
  before_write_ = [&] {
    busy.set_value();
    go_on.get_future().wait();
  };
  std::promise<TokenAnswer> first;
  authenticator().authenticate({.user = "alice", .password = "wonder", .client = "test"},
                               [&first](TokenAnswer got) { first.set_value(std::move(got)); });
  busy.get_future().wait();
  std::promise<std::expected<std::string, ServerError>> second;
  authenticator().hash_password("p", [&second](auto hash) { second.set_value(std::move(hash)); });
  std::promise<std::expected<std::string, ServerError>> third;
  authenticator().hash_password("p", [&third](auto hash) { third.set_value(std::move(hash)); });
  EXPECT_EQ(third.get_future().get().error(), ServerError::kTooManyRequests);
  go_on.set_value();
  EXPECT_TRUE(first.get_future().get());
  EXPECT_TRUE(verify_password("p", *second.get_future().get()));
}

TEST_F(AuthenticatorTest, LoginsWithTheSameUserAndPasswordShareOnePlaceInTheQueue) {
  options_.passwords_max = 4;
  std::promise<void> busy;
  std::promise<void> go_on;
  authenticator().hash_password("p", [&](const auto&) {
    busy.set_value();
    go_on.get_future().wait();
  });
  busy.get_future().wait();
  const auto begin = [this](const char* user, const char* password, bool has_left = false) {
    const auto answer = std::make_shared<std::promise<TokenAnswer>>();
    authenticator().authenticate({.user = user,
                                  .password = password,
                                  .client = "test",
                                  .is_abandoned = [has_left] { return has_left; }},
                                 [answer](TokenAnswer got) { answer->set_value(std::move(got)); });
    return answer->get_future();
  };
  auto gone = begin("alice", "wonder", true);
  std::vector<std::future<TokenAnswer>> crowd;
  for (int i = 0; i < 300; ++i) crowd.push_back(begin("alice", "wonder"));
  std::array wrong{begin("alice", "wonde"), begin("alice", "wonde"), begin("root", "wonder"),
                   begin("alic", "ewonder")};
  auto refused = begin("root", "secret");
  go_on.set_value();
  EXPECT_EQ(std::get<RequestFailure>(refused.get().error()).error, ServerError::kTooManyRequests);
  EXPECT_FALSE(gone.get());
  std::set<std::string> tokens;
  for (auto& one : crowd) tokens.insert(one.get().value());
  for (auto& one : wrong) EXPECT_EQ(one.get().error(), AuthRefusal(KvError::kAuthFailed));
  EXPECT_EQ(tokens.size(), crowd.size());
  EXPECT_EQ(written_, 300);
  EXPECT_TRUE(authenticate("root", "secret"));
}

TEST_F(AuthenticatorTest, TheLoginsOfManyUsersWaitUnlessTheyAreLarge) {
  std::promise<void> busy;
  std::promise<void> go_on;
  authenticator().hash_password("p", [&](const auto&) {
    busy.set_value();
    go_on.get_future().wait();
  });
  busy.get_future().wait();
  std::atomic<int> answered = 0;
  const auto log_in = [&](std::string user) {
    authenticator().authenticate(
        {.user = std::move(user), .password = "p", .client = "test", .is_abandoned = [] { return true; }},
        [&answered](const TokenAnswer&) { ++answered; });
  };
  for (int i = 0; i < 2000; ++i) log_in("user" + std::to_string(i));
  EXPECT_EQ(answered, 0);
  log_in(std::string(100'000, 'u'));
  EXPECT_EQ(answered, 1);
  go_on.set_value();
  authenticator().stop_threads();
}

TEST_F(AuthenticatorTest, DoesNotVerifyThePasswordsOfClientsThatHaveLeft) {
  std::promise<TokenAnswer> answer;
  authenticator().authenticate(
      {.user = "alice", .password = "wonder", .client = "test", .is_abandoned = [] { return true; }},
      [&answer](TokenAnswer got) { answer.set_value(std::move(got)); });
  EXPECT_FALSE(answer.get_future().get());
  EXPECT_EQ(written_, 0);
}

TEST_F(AuthenticatorTest, WaitsUntilTheEntryOfATokenIsApplied) {
  is_lagging_ = true;
  const auto early = await("abcdefghijklmnop.50");
  const auto other = await("bbcdefghijklmnop.50");
  apply_change(49, {.enabled = true, .revision = 9, .invalidated_user = {}});
  EXPECT_FALSE(is_answered(early));
  apply_token(50, "abcdefghijklmnop", "alice");
  ASSERT_TRUE(is_answered(early));
  EXPECT_EQ(early.get(), (Principal{.user = "alice", .revision = 9}));
  ASSERT_TRUE(is_answered(other));
  EXPECT_EQ(other.get(), std::nullopt);
}

TEST_F(AuthenticatorTest, RejectsATokenFromTheFutureOnceItHasCaughtUp) {
  is_lagging_ = true;
  const auto stale = await("abcdefghijklmnop.50");
  const auto issued_later = await("bbcdefghijklmnop.50");
  ASSERT_EQ(reads.size(), 2U);
  EXPECT_FALSE(is_answered(stale));
  reads[0](ReadView(nullptr));
  ASSERT_TRUE(is_answered(stale));
  EXPECT_EQ(stale.get(), std::nullopt);
  EXPECT_FALSE(is_answered(issued_later));
  apply_token(50, "bbcdefghijklmnop", "alice");
  reads[1](ReadView(nullptr));
  ASSERT_TRUE(is_answered(issued_later));
  EXPECT_TRUE(issued_later.get());
}

TEST_F(AuthenticatorTest, StopsWaitingAfterTheRequestTimeout) {
  unreachable_ = true;
  const auto future = await("abcdefghijklmnop.18446744073709551615");
  authenticator().on_tick(Authenticator::Clock::now());
  EXPECT_FALSE(is_answered(future));
  authenticator().on_tick(Authenticator::Clock::now() + seconds(8));
  ASSERT_TRUE(is_answered(future));
  EXPECT_EQ(future.get(), std::nullopt);
}

TEST_F(AuthenticatorTest, LimitsTheNumberOfWaitingRequests) {
  is_lagging_ = true;
  options_.tokens_awaited_max = 2;
  const auto first = await("abcdefghijklmnop.99");
  const auto second = await("abcdefghijklmnop.99");
  const auto third = await("abcdefghijklmnop.99");
  EXPECT_FALSE(is_answered(first));
  EXPECT_FALSE(is_answered(second));
  ASSERT_TRUE(is_answered(third));
  EXPECT_EQ(third.get(), std::nullopt);
  authenticator().fail_requests();
  EXPECT_TRUE(is_answered(first));
  EXPECT_TRUE(is_answered(await("abcdefghijklmnop.99"))) << "it has stopped";
}

TEST_F(AuthenticatorTest, RejectsInvalidTokensImmediately) {
  EXPECT_TRUE(is_answered(await("abcdefghijklmnop.10")));
  EXPECT_TRUE(is_answered(await("no token")));
  EXPECT_TRUE(is_answered(await(std::string(1 << 20, '1'))));
}

TEST_F(AuthenticatorTest, InvalidatesTokensWhenTheirUserChanges) {
  apply_token(11, "aaaaaaaaaaaaaaaa", "alice");
  apply_token(12, "bbbbbbbbbbbbbbbb", "root");
  apply_change(13, {.enabled = true, .revision = 20, .invalidated_user = "alice"});
  EXPECT_EQ(authenticator().principal_of("aaaaaaaaaaaaaaaa.11"), std::nullopt);
  EXPECT_EQ(authenticator().principal_of("bbbbbbbbbbbbbbbb.12"), (Principal{.user = "root", .revision = 20}));
  apply_change(14, {.enabled = false, .revision = 21, .invalidated_user = {}});
  EXPECT_EQ(authenticator().principal_of("bbbbbbbbbbbbbbbb.12"), std::nullopt);
}

TEST_F(AuthenticatorTest, InvalidatesAllTokensWhenASnapshotIsInstalled) {
  is_lagging_ = true;
  apply_token(11, "aaaaaaaaaaaaaaaa", "alice");
  const auto awaited = await("cccccccccccccccc.30");
  installed_ = Index(40);
  authenticator().on_snapshot_installed();
  EXPECT_EQ(authenticator().principal_of("aaaaaaaaaaaaaaaa.11"), std::nullopt);
  EXPECT_EQ(authenticator().revision(), table()->revision());
  EXPECT_TRUE(is_answered(awaited));
}

TEST_F(AuthenticatorTest, NeverLogsASecret) {
  EXPECT_FALSE(authenticate("alice\n\"", "hunter2"));
  EXPECT_FALSE(authenticate(std::string(5000, 'a'), "hunter2"));
  await("abcdefghijklmnop.1").wait();
  const std::lock_guard lock(mutex_);
  ASSERT_EQ(lines_.size(), 1U) << "once a second at most";
  EXPECT_EQ(
      lines_[0],
      "event=authentication-failed user=\"alice\\x0a\\x22\" client=test reason=\"wrong user or password\" "
      "failures=1");
}

TEST_F(AuthenticatorTest, IsThreadSafe) {
  std::atomic<bool> over = false;
  authenticator();
  std::vector<std::jthread> threads;
  for (int reader = 0; reader < 3; ++reader) {
    threads.emplace_back([this, &over] {
      for (std::uint64_t i = 0; !over; ++i) {
        const auto principal =
            authenticator().principal_of("aaaaaaaaaaaaaaaa." + std::to_string(11 + i % 3000));
        EXPECT_TRUE(!principal || principal->user == "alice");
        await("aaaaaaaaaaaaaaaa." + std::to_string(11 + i % 3000)).wait_for(milliseconds(0));
        EXPECT_LE(authenticator().counts().tokens, 1U);
      }
    });
  }
  for (std::uint64_t index = 11; index < 1500; ++index) {
    unreachable_ = index % 3 != 0;
    apply_token(index, "aaaaaaaaaaaaaaaa", "alice");
    authenticator().on_tick(Authenticator::Clock::now());
    if (index % 7 != 0) continue;
    ++index;
    apply_change(index, {.enabled = true, .revision = index, .invalidated_user = "alice"});
  }
  over = true;
}

}  // namespace
}  // namespace kv
