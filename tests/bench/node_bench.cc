// One raft::Node of three, with its load, for the table `node` of `tools/dev bench`. peers/raft does the same
// with other libraries. libraries.py describes the requests on standard input, and the replies.
// usage: node_bench ID DIRECTORY STATE_BYTES SNAPSHOT_ENTRIES PORT PORT PORT
#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <cstring>
#include <iostream>
#include <mutex>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "libraft/node/node.h"

namespace {

using Clock = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;
using Answer = raft::Result<std::string>;

constexpr std::size_t kWord = sizeof(std::uint64_t);
constexpr std::size_t kHeader = 2 * kWord;
constexpr std::size_t kCommandsBytes = 8U << 20U;

std::uint64_t first_word(std::string_view bytes) {
  std::uint64_t word = 0;
  std::memcpy(&word, bytes.data(), kWord);
  return word;
}

std::string random_bytes(std::size_t size) {
  std::string bytes(size, '\0');
  std::mt19937_64 random(1);
  for (std::size_t at = 0; at + kWord <= size; at += kWord) {
    const std::uint64_t word = random();
    std::memcpy(&bytes[at], &word, kWord);
  }
  return bytes;
}

/// The number of applied commands, a digest of them in their order, and a ring to which they are copied.
class RingState final : public raft::MemoryState {
 public:
  explicit RingState(std::size_t size) : bytes_(random_bytes(size)) {
    bytes_.replace(0, kHeader, kHeader, '\0');
  }

  std::string apply(std::string_view command) override {
    const std::uint64_t header[] = {count + 1, digest * 31 + first_word(command)};
    std::memcpy(bytes_.data(), header, kHeader);
    const std::size_t room = bytes_.size() - kHeader - command.size();
    command.copy(&bytes_[kHeader + header[0] * command.size() % room], command.size());
    publish();
    return encoded_count();
  }
  [[nodiscard]] std::string save() const override {
    ++snapshots;
    return bytes_;
  }
  raft::Result<void> load(std::string_view saved) override {
    bytes_ = saved;
    publish();
    return {};
  }
  [[nodiscard]] std::string encoded_count() const { return bytes_.substr(0, kWord); }

  // The main thread reads these.
  std::atomic<std::uint64_t> count = 0;
  std::atomic<std::uint64_t> digest = 0;
  mutable std::atomic<int> snapshots = 0;

 private:
  void publish() {
    count.store(first_word(bytes_), std::memory_order_relaxed);
    digest.store(first_word(std::string_view(bytes_).substr(kWord)), std::memory_order_relaxed);
  }

  std::string bytes_;
};

/// Counts the answers to the calls of one request. Thread-safe.
class Answers {
 public:
  /// An answer is wrong if it shows fewer commands than `count_min`.
  explicit Answers(std::uint64_t count_min) : count_min_(count_min) {}

  void add(const Answer& answer) {
    const std::lock_guard lock(mutex_);
    if (answer && first_word(*answer) >= count_min_) {
      const auto now = Clock::now();
      pause_ = std::max(pause_, now - std::exchange(last_, now));
      ++succeeded_;
    } else if (failed_++ == 0) {
      std::cerr << "node_bench: " << (answer ? "a stale answer" : answer.error().text()) << '\n';
    }
    changed_.notify_one();
  }
  void wait_for(std::int64_t number) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return succeeded_ + failed_ >= number; });
  }
  void print() {
    const std::lock_guard lock(mutex_);
    std::cout << "calls=" << succeeded_ << " failed=" << failed_
              << " seconds=" << Seconds(last_ - began_).count() << " pause=" << Seconds(pause_).count();
  }

 private:
  const std::uint64_t count_min_;
  const Clock::time_point began_ = Clock::now();
  std::mutex mutex_;  // guards all below
  std::condition_variable changed_;
  Clock::time_point last_ = began_;
  Clock::duration pause_{};
  std::int64_t succeeded_ = 0;
  std::int64_t failed_ = 0;
};

struct Request {
  std::string operation;
  std::size_t size = 0;
  std::int64_t callers = 0;
  std::int64_t milliseconds = 0;
  std::int64_t calls_max = 0;
};

/// Returns when all calls have been answered. A single caller blocks; more of them use callbacks.
void run(raft::Node& node, const RingState& state, std::string_view commands, const Request& request,
         Answers& answers) {
  const auto done = [&answers](const Answer& answer) { answers.add(answer); };
  const auto began = Clock::now();
  const auto end = began + std::chrono::milliseconds(request.milliseconds);
  std::int64_t calls = 0;
  for (; calls < request.calls_max && (calls == 0 || Clock::now() < end); ++calls) {
    const std::size_t offset =
        static_cast<std::size_t>(calls) * request.size % (commands.size() - request.size);
    const std::string_view command = commands.substr(offset, request.size);
    if (request.operation == "pace") {
      std::this_thread::sleep_until(began + std::chrono::microseconds(calls * 1'000'000 / request.callers));
    } else {
      answers.wait_for(calls + 1 - request.callers);
    }
    if (request.operation == "read" && request.callers > 1) {
      node.read([&state] { return state.encoded_count(); }, done);
    } else if (request.operation == "read") {
      std::string count;
      const auto read = node.read([&] { count = state.encoded_count(); });
      done(read ? Answer(count) : raft::fail(read.error()));
    } else if (request.callers == 1) {
      done(node.propose(command));
    } else {
      node.propose(command, done);
    }
  }
  answers.wait_for(calls);
}

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> arguments(argv + 1, argv + argc);
  if (arguments.size() != 7) {
    std::cerr << "usage: node_bench ID DIRECTORY STATE_BYTES SNAPSHOT_ENTRIES PORT PORT PORT\n";
    return 64;
  }
  const raft::NodeId self(std::stoul(arguments[0]));
  raft::NodeOptions options;
  options.self = self;
  options.directory = arguments[1];
  options.replica.compaction.entries = std::stoul(arguments[3]);
  for (std::size_t id = 1; id <= 3; ++id) {
    const auto port = static_cast<std::uint16_t>(std::stoul(arguments[3 + id]));
    options.members.push_back({raft::NodeId(id), {{"127.0.0.1", port}}});
  }
  RingState state(std::stoul(arguments[2]));
  const auto node = raft::Node::start(std::move(options), state);
  if (!node) {
    std::cerr << "node_bench: " << node.error().text() << '\n';
    return 1;
  }
  const std::string commands = random_bytes(kCommandsBytes);
  Request request;
  while (std::cin >> request.operation >> request.size >> request.callers >> request.milliseconds >>
         request.calls_max) {
    Answers answers(state.count);
    run(**node, state, commands, request, answers);
    answers.print();
    std::cout << " leads=" << ((*node)->leader() == self) << " count=" << state.count
              << " digest=" << state.digest % 1'000'000'007 << " snapshots=" << state.snapshots << std::endl;
  }
}
