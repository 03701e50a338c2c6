// With a plain compare-and-swap, only one of many clients succeeds for each sync of the log, and an unlucky
// one never does. So after a conflict, a transaction also covers the values that the counter is about to
// reach: it is a binary search tree of nested transactions, with a compare-and-swap for one value in each
// leaf.
#include "tools/kvctl/keys/counter.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <numeric>
#include <random>
#include <span>
#include <vector>

#include "libkv/client/error_class.h"
#include "libkv/client/txn.h"
#include "tools/common/output/text.h"

namespace tools::kvctl {
namespace {

constexpr std::size_t kGuessesMax = 256;
/// Each conflict multiplies the number of guesses by this.
constexpr std::size_t kGuessesGrowth = 16;
/// Limits the number of guesses times the length of the key.
constexpr std::size_t kGuessedKeyBytesMax = 16384;
constexpr std::chrono::milliseconds kConflictPauseMax{250};

/// A value that the counter may have, and its successor.
struct Guess {
  std::string before;
  std::int64_t after = 0;
};

/// `guesses` are sorted as text, which is how servers compare values.
void build_search(etcdserverpb::TxnRequest& txn, const std::string& key, std::span<const Guess> guesses) {
  const std::size_t half = guesses.size() / 2;
  if (half == 0) {
    *txn.add_compare() = value_of(key) == guesses[0].before;
    auto& write = *txn.add_success() = put_op(key, std::to_string(guesses[0].after));
    write.mutable_request_put()->set_ignore_lease(true);
    return;
  }
  *txn.add_compare() = value_of(key) < guesses[half].before;
  build_search(*txn.add_success()->mutable_request_txn(), key, guesses.first(half));
  build_search(*txn.add_failure()->mutable_request_txn(), key, guesses.subspan(half));
}

/// Returns the value that was written, or nothing if no guess was right.
Result<std::optional<std::int64_t>> follow_search(const etcdserverpb::TxnResponse& response,
                                                  std::span<const Guess> guesses) {
  const std::size_t half = guesses.size() / 2;
  if (half == 0) return response.succeeded() ? std::optional(guesses[0].after) : std::nullopt;
  if (response.responses_size() != 1 || !response.responses(0).has_response_txn())
    return fail(ErrorCode::kProtocol, kInvalidResponse);
  return follow_search(response.responses(0).response_txn(),
                       response.succeeded() ? guesses.first(half) : guesses.subspan(half));
}

/// The attempts of one addition.
class Addition {
 public:
  Addition(Client& client, const std::string& key, std::int64_t increment)
      : client_(client),
        key_(key),
        increment_(increment),
        guesses_max_(std::clamp<std::size_t>(kGuessedKeyBytesMax / (key.size() + 1), 1, kGuessesMax)) {}

  /// Returns nothing if nothing was written.
  Outcome<std::optional<std::int64_t>> attempt() {
    const auto found = client_.get(key_);
    if (!found) return refuse(mark_not_applied(failure_of(found.error())));
    if (!*found) {
      Txn creation;
      creation.when(mod_revision_of(key_) == 0);
      creation.then(put_op(key_, std::to_string(increment_)));
      TRY_ASSIGN(const auto created, client_.call(creation.request));
      if (!created.succeeded()) return std::nullopt;
      return increment_;
    }
    TRY_ASSIGN(const std::vector<Guess> guesses, guess_from((*found)->value()));
    etcdserverpb::TxnRequest txn;
    build_search(txn, key_, guesses);
    const auto response = client_.call(txn);
    const bool is_too_large = !response && response.error().code == ErrorCode::kLimit && guesses.size() > 1;
    if (is_too_large) guesses_max_ = guesses.size() / 2;
    guess_count_ = std::min(guess_count_ * kGuessesGrowth, guesses_max_);
    if (is_too_large) return std::nullopt;
    if (!response) return refuse(response.error());
    return outcome_of(follow_search(*response, guesses));
  }

 private:
  Outcome<std::vector<Guess>> guess_from(const std::string& current) {
    const auto number = parse_counter(current);
    if (!number) return refuse(kExitData, "the value of \"" + key_ + "\" is not a 64-bit integer");
    learn_step(*number);
    std::vector<Guess> guesses;
    std::int64_t after = 0;
    for (std::int64_t before = *number;
         guesses.size() < guess_count_ && !__builtin_add_overflow(before, increment_, &after);) {
      guesses.push_back({guesses.empty() ? current : std::to_string(before), after});
      if (step_ == 0 || __builtin_add_overflow(before, step_, &before)) break;
    }
    if (guesses.empty())
      return refuse(kExitData, "the new value of \"" + key_ + "\" would not fit in 64 bits");
    std::ranges::sort(guesses, {}, &Guess::before);
    return guesses;
  }

  void learn_step(std::int64_t current) {
    std::int64_t change = 0;
    const bool is_known = last_ && !__builtin_sub_overflow(current, *last_, &change) && change != 0;
    if (is_known && change != INT64_MIN && step_ != INT64_MIN)
      step_ = std::gcd(step_, change) * (change < 0 ? -1 : 1);
    last_ = current;
  }

  Client& client_;
  const std::string& key_;
  const std::int64_t increment_;
  std::int64_t step_ = increment_;  // by which the other clients seem to change the counter
  std::optional<std::int64_t> last_;
  std::size_t guess_count_ = 1;
  std::size_t guesses_max_;
};

}  // namespace

std::optional<std::int64_t> parse_counter(std::string_view text) {
  if (text.ends_with('\n')) text.remove_suffix(1);
  return parse_number<std::int64_t>(text);
}

Outcome<std::int64_t> add_to_counter(Client& client, const std::string& key, std::int64_t increment) {
  const auto timeout = client.settings().timeout;
  // Only checked between attempts: a write that is cut short has an unknown outcome.
  const Until until{timeout.count() == 0 ? SteadyTime::max() : SteadyTime::clock::now() + timeout};
  std::minstd_rand random(std::random_device{}());
  Addition addition(client, key, increment);
  for (int conflicts = 0;; ++conflicts) {
    const SteadyTime began = SteadyTime::clock::now();
    TRY_ASSIGN(const auto after, addition.attempt());
    if (after) return *after;
    if (until.is_over()) break;
    const auto longest =
        std::min<SteadyTime::duration>((SteadyTime::clock::now() - began) * conflicts, kConflictPauseMax);
    pause_for(longest * std::uniform_int_distribution(0, 100)(random) / 100, until);
  }
  return refuse(kExitConflict, "gave up after " + format_duration(timeout) +
                                   ": other clients keep changing " + quote(key) +
                                   "; nothing was changed; raise --timeout");
}

}  // namespace tools::kvctl
