// Keeps a copy of all keys below a prefix in memory, and prints the value of each key on standard input.
// The copy follows the cluster through failed members and compactions, and a lookup needs no request.
//
//   echo app/color | cache 10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379 app/
#include <libkv/client/pages.h>
#include <libkv/client/watcher.h>

#include <iostream>
#include <map>
#include <mutex>
#include <thread>

namespace {

using namespace kv::client;

class Cache {
 public:
  Cache(Client& client, const std::string& prefix) : client_(client), range_(prefix_range(prefix)) {}

  std::optional<std::string> find(const std::string& key) {
    const std::lock_guard lock(mutex_);
    const auto found = values_.find(key);
    return found == values_.end() ? std::nullopt : std::optional(found->second);
  }

  /// Replaces the whole copy, so that keys which were deleted meanwhile are gone too.
  Result<void> load(const Until& until) {
    std::map<std::string, std::string> values;
    const auto add = [&values](const mvccpb::KeyValue& kv) { values[kv.key()] = kv.value(); };
    ASSIGN_OR_RETURN(loaded_revision_, for_each_key(client_, {.range = range_}, add, until));
    const std::lock_guard lock(mutex_);
    values_ = std::move(values);
    return {};
  }

  /// Applies the changes since load(), until `until` is over or the watch fails.
  Result<void> follow(const Until& until) {
    Watcher watcher(client_, {.range = range_, .revision = loaded_revision_ + 1});
    for (;;) {
      ASSIGN_OR_RETURN(const auto response, watcher.next(until));
      if (!response) return {};
      const std::lock_guard lock(mutex_);  // a response never has only a part of a transaction
      for (const mvccpb::Event& event : response->events()) {
        values_[event.kv().key()] = event.kv().value();
        if (event.type() == mvccpb::Event::DELETE) values_.erase(event.kv().key());
      }
    }
  }

 private:
  Client& client_;
  const KeyRange range_;
  std::int64_t loaded_revision_ = 0;
  std::mutex mutex_;  // guards values_
  std::map<std::string, std::string> values_;
};

/// After a compaction, the missed changes are no longer in the history, so the keys are listed again.
void keep_current(const std::stop_token& stop, Cache& cache) {
  const Until until{.stop = stop};
  for (Result<void> result = cache.follow(until); !result && !until.is_over();) {
    std::cerr << "listing the keys again: " << result.error().text << '\n';
    if (result.error().code != ErrorCode::kCompacted) std::this_thread::sleep_for(std::chrono::seconds(1));
    result = cache.load(until);
    if (result) result = cache.follow(until);
  }
}

Result<void> run(std::string_view addresses, const std::string& prefix) {
  ASSIGN_OR_RETURN(const auto endpoints, parse_endpoints(addresses));
  Client client({.endpoints = endpoints});
  Cache cache(client, prefix);
  RETURN_IF_ERROR(cache.load({}));
  const std::jthread follower(keep_current, std::ref(cache));
  for (std::string key; std::getline(std::cin, key);)
    std::cout << cache.find(key).value_or("(none)") << std::endl;
  return {};
}

}  // namespace

int main(int argc, char** argv) {
  const auto result =
      argc == 3 ? run(argv[1], argv[2]) : fail(ErrorCode::kInvalidArgument, "usage: cache ENDPOINTS PREFIX");
  if (!result) std::cerr << result.error().text << '\n';
  return result ? 0 : 1;
}
