// The load of the table `client` of `tools/dev bench`, with libkv's client. peers/etcd does the same with
// etcd's. libraries.py describes the requests on standard input, and the replies. usage: client_bench
// ENDPOINT, or with an embedded member: client_bench DIRECTORY PEER_URL
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <deque>
#include <functional>
#include <iostream>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "libkv/client/lock.h"
#include "libkv/client/watcher.h"
#include "libkv/member/embed.h"

namespace {

namespace client = kv::client;
using Clock = std::chrono::steady_clock;

void require(bool holds, std::string_view otherwise) {
  if (holds) return;
  std::cerr << "client_bench: " << otherwise << std::endl;
  std::_Exit(1);
}

template <class T>
T must(client::Result<T> result) {
  if (!result) require(false, result.error().text);
  return *std::move(result);
}

/// One thread of the load. Each public method repeats an operation until the time is over.
class Caller {
 public:
  Caller(client::Client& store, int number, std::size_t size, Clock::time_point end)
      : store_(store), key_("/caller/" + std::to_string(number)), size_(size), end_(end) {}

  void puts() {
    for (std::int64_t last = 0; goes_on();) {
      const std::int64_t revision = put();
      require(revision > std::exchange(last, revision), "a put has returned an old revision");
    }
  }
  void gets() {
    put();
    while (goes_on()) {
      const auto found = must(store_.get(key_));
      require(found && found->value() == value_, "a get has returned another value");
    }
  }
  void lists() {
    while (goes_on())
      require(must(store_.list(client::prefix_range("/data/"))).size() == size_, "a list is incomplete");
  }
  void events() {
    client::Watcher watcher(store_, {.range = {key_}});
    must(watcher.open());
    while (goes_on()) expect_event(watcher, put());
  }
  void watches() {
    while (goes_on()) {
      std::deque<client::Watcher> watchers;
      while (watchers.size() < size_)
        must(watchers.emplace_back(store_, client::WatchOptions{.range = {key_}}).open());
      const std::int64_t revision = put();
      for (auto& watcher : watchers) expect_event(watcher, revision);
    }
  }
  void locks() {
    static std::atomic<int> holders = 0;
    client::Lease lease(store_);
    must(lease.grant(std::chrono::seconds(60)));
    while (goes_on()) {
      client::Lock lock(store_, lease, {.name = "lock"});
      must(lock.acquire());
      require(++holders == 1, "a lock has two holders");
      std::this_thread::yield();
      --holders;
      must(lock.release());
    }
  }

  [[nodiscard]] std::int64_t calls() const { return calls_; }

 private:
  bool goes_on() {
    if (calls_ > 0 && Clock::now() >= end_) return false;
    ++calls_;
    return true;
  }
  std::int64_t put() { return must(store_.put(key_, value_)); }
  static void expect_event(client::Watcher& watcher, std::int64_t revision) {
    const auto response = must(watcher.next());
    require(response && response->events(0).kv().mod_revision() == revision, "a watch has another event");
  }

  client::Client& store_;
  const std::string key_;
  const std::string value_ = std::string(256, 'v');
  const std::size_t size_;
  const Clock::time_point end_;
  std::int64_t calls_ = 0;
};

std::unique_ptr<client::Client> open_store(const std::vector<std::string>& arguments) {
  if (arguments.size() == 1) {
    return std::make_unique<client::Client>(client::Settings{
        .endpoints = client::parse_endpoints(arguments[0]).value(), .timeout = std::chrono::seconds(60)});
  }
  require(arguments.size() == 2, "usage: client_bench ENDPOINT | DIRECTORY PEER_URL");
  auto started = kv::member::embed(
      {.data_dir = arguments[0], .listen_peer_urls = raft::parse_urls(arguments[1]).value()});
  if (!started) require(false, started.error().text());
  return *std::move(started);
}

}  // namespace

int main(int argc, char** argv) {
  const std::map<std::string, void (Caller::*)()> operations = {
      {"put", &Caller::puts},     {"get", &Caller::gets},        {"list", &Caller::lists},
      {"event", &Caller::events}, {"watches", &Caller::watches}, {"lock", &Caller::locks}};
  const auto store = open_store({argv + 1, argv + argc});
  std::string operation;
  std::size_t size = 0;
  int callers = 0;
  int milliseconds = 0;
  while (std::cin >> operation >> size >> callers >> milliseconds) {
    const auto began = Clock::now();
    std::atomic<std::int64_t> calls = 0;
    std::vector<std::jthread> threads(static_cast<std::size_t>(callers));
    for (int number = 0; auto& thread : threads) {
      thread = std::jthread([&, own = number++] {
        Caller caller(*store, own, size, began + std::chrono::milliseconds(milliseconds));
        std::invoke(operations.at(operation), caller);
        calls += caller.calls();
      });
    }
    threads.clear();
    std::cout << "calls=" << calls
              << " seconds=" << std::chrono::duration<double>(Clock::now() - began).count() << std::endl;
  }
}
