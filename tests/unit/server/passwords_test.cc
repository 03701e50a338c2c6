#include "libkv/server/authentication/passwords.h"

#include <gtest/gtest.h>

#include <future>
#include <mutex>
#include <string>
#include <thread>

#include "libkv/server/authentication/password_thread.h"

namespace kv {
namespace {

TEST(Passwords, MatchOnlyTheirOwnHash) {
  const auto hash = hash_password("secret", kBcryptCostMin);
  ASSERT_TRUE(hash);
  EXPECT_TRUE(hash->starts_with("$2a$04$")) << *hash;
  EXPECT_TRUE(verify_password("secret", *hash));
  EXPECT_FALSE(verify_password("Secret", *hash));
  EXPECT_FALSE(verify_password("", *hash));
}

TEST(Passwords, HaveDifferentSalts) {
  EXPECT_NE(hash_password("secret", kBcryptCostMin), hash_password("secret", kBcryptCostMin));
}

TEST(Passwords, CanBeEmptyOrContainAnyBytesExceptZero) {
  EXPECT_TRUE(verify_password("", *hash_password("", kBcryptCostMin)));
  const std::string unusual = "\xff\xfe p\xc3\xa4ss\x01";
  EXPECT_TRUE(verify_password(unusual, *hash_password(unusual, kBcryptCostMin)));
}

TEST(Passwords, ThatBcryptWouldTruncateAreNotHashed) {
  EXPECT_TRUE(is_hashable(std::string(kPasswordBytesMax, 'x')));
  EXPECT_FALSE(is_hashable(std::string(kPasswordBytesMax + 1, 'x')));
  EXPECT_FALSE(is_hashable(std::string_view("a\0b", 3)));
  const auto hash = hash_password("a", kBcryptCostMin);
  EXPECT_FALSE(verify_password(std::string_view("a\0b", 3), *hash));
}

// etcd 3.4 accepted such passwords.
TEST(Passwords, ThatAreTooLongMatchTheHashOfTheirBeginning) {
  const std::string beginning(kPasswordBytesMax, 'x');
  const auto hash = hash_password(beginning, kBcryptCostMin);
  EXPECT_TRUE(verify_password(beginning + "y", *hash));
  EXPECT_FALSE(verify_password(beginning.substr(1) + "yy", *hash));
}

TEST(Passwords, DoNotMatchInvalidHashes) {
  EXPECT_FALSE(verify_password("secret", ""));
  EXPECT_FALSE(verify_password("secret", "$2a$10$tooshort"));
  EXPECT_FALSE(verify_password("plain", "plain"));
}

/// One of bcrypt's official test vectors.
TEST(Passwords, MatchATestVectorOfBcrypt) {
  EXPECT_TRUE(verify_password("U*U", "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"));
}

TEST(PasswordThread, RunsWorkInOrder) {
  PasswordThread thread;
  std::promise<void> done;
  int sum = 0;
  for (int i = 1; i <= 10; ++i)
    ASSERT_TRUE(thread.add({.run = [&sum, i] { sum = 2 * sum + i; }, .dropped = {}}));
  ASSERT_TRUE(thread.add({.run = [&done] { done.set_value(); }, .dropped = {}}));
  done.get_future().wait();
  EXPECT_EQ(sum, 2036);
}

/// A thread that is busy until go_on(), and then runs what was added before.
class BusyPasswordThread : public ::testing::Test {
 protected:
  BusyPasswordThread() {
    EXPECT_TRUE(thread_.add({.run =
                                 [this] {
                                   busy_.set_value();
                                   free_.get_future().wait();
                                 },
                             .dropped = {}}));
    busy_.get_future().wait();
  }
  bool add(const std::string& name, const std::string& source, std::size_t delay = 0) {
    return thread_.add({.run = [this, name] { note(name); },
                        .dropped = [this, name](ServerError) { note("-" + name); },
                        .source = source,
                        .delay = delay,
                        .is_abandoned = [this, name] { return name == has_left_; }});
  }
  std::string go_on() {
    std::promise<void> done;
    EXPECT_TRUE(thread_.add(
        {.run = [&done] { done.set_value(); }, .dropped = {}, .source = "the last", .delay = 1000}));
    free_.set_value();
    done.get_future().wait();
    return order();
  }
  std::string order() {
    const std::lock_guard lock(mutex_);
    return order_;
  }

  std::promise<void> free_;
  std::string has_left_;

 private:
  void note(const std::string& name) {
    const std::lock_guard lock(mutex_);
    order_ += name;
  }

  std::promise<void> busy_;
  std::mutex mutex_;   // guards the following member
  std::string order_;  // of the work that was run, or dropped with a minus
  PasswordThread thread_{6};
};

TEST_F(BusyPasswordThread, ServesSourcesInTurn) {
  for (const char* const name : {"a", "b", "c"}) EXPECT_TRUE(add(name, "much"));
  EXPECT_TRUE(add("D", "little"));
  EXPECT_TRUE(add("E", "little"));
  EXPECT_EQ(go_on(), "aDbEc");
}

TEST_F(BusyPasswordThread, ServesSourcesWithFailuresLater) {
  EXPECT_TRUE(add("a", "guesses", 2));
  for (const char* const name : {"B", "C", "D"}) EXPECT_TRUE(add(name, "good"));
  EXPECT_EQ(go_on(), "BCaD");
}

TEST_F(BusyPasswordThread, DropsTheLastWorkOfABusySourceForOthers) {
  for (const char* const name : {"a", "b", "c", "d", "e", "f"}) EXPECT_TRUE(add(name, "much"));
  EXPECT_FALSE(add("g", "much"));
  EXPECT_TRUE(add("H", "little"));
  EXPECT_TRUE(add("I", "other"));
  EXPECT_EQ(order(), "-f-e");
  free_.set_value();
}

TEST_F(BusyPasswordThread, DropsTheWorkOfClientsThatHaveLeftWhenItIsFull) {
  for (const char* const name : {"a", "b", "c", "d", "e", "f"}) EXPECT_TRUE(add(name, "much"));
  has_left_ = "b";
  EXPECT_TRUE(add("g", "much"));
  EXPECT_EQ(order(), "-b");
  free_.set_value();
}

TEST(PasswordThread, LimitsWaitingWorkAndDropsItWhenItStops) {
  PasswordThread thread(2);
  std::promise<void> running;
  std::promise<void> go_on;
  std::promise<void> dropped[2];
  std::size_t drops = 0;
  ASSERT_TRUE(thread.add({.run =
                              [&] {
                                running.set_value();
                                go_on.get_future().wait();
                              },
                          .dropped = {}}));
  running.get_future().wait();
  const PasswordThread::Work waiting{.run = [] { ADD_FAILURE() << "it was stopped"; },
                                     .dropped =
                                         [&](ServerError error) {
                                           EXPECT_EQ(error, ServerError::kStopped);
                                           dropped[drops++].set_value();
                                         }};
  EXPECT_TRUE(thread.add(waiting));
  EXPECT_TRUE(thread.add(waiting));
  EXPECT_FALSE(thread.add(waiting));
  std::thread stopper([&thread] { thread.stop(); });
  for (auto& one : dropped) one.get_future().wait();
  go_on.set_value();
  stopper.join();
  EXPECT_EQ(drops, 2U);
  EXPECT_FALSE(thread.add(waiting));
}

}  // namespace
}  // namespace kv
