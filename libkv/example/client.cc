// Takes a lock, appends each word of standard input to the key "story" with compare-and-swap, and prints what
// a watch sees. If the leader fails meanwhile, no word is lost or appended twice.
//
//   echo once upon a time | client 10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379
#include <libkv/client/client.h>
#include <libkv/client/lock.h>
#include <libkv/client/watcher.h>

#include <iostream>

namespace {

using namespace kv::client;
using namespace std::chrono_literals;

Result<void> append(Client& client, const std::string& word, const Until& until) {
  for (;;) {
    ASSIGN_OR_RETURN(const auto found, client.get("story", until));
    const std::string story = found ? found->value() + " " + word : word;
    const std::int64_t revision = found ? found->mod_revision() : 0;
    ASSIGN_OR_RETURN(const bool swapped, client.compare_and_swap("story", revision, story, until));
    if (swapped) return {};
  }
}

Result<void> run(std::string_view addresses) {
  ASSIGN_OR_RETURN(const auto endpoints, parse_endpoints(addresses));
  Client client({.endpoints = endpoints, .timeout = 30s});

  Lock lock(client, {.name = "author", .ttl = 30s});
  RETURN_IF_ERROR(lock.acquire({.deadline = std::chrono::steady_clock::now() + 5min}));
  const Until held{.stop = lock.lease().lost()};    // cancels the calls below if the lock is lost
  RETURN_IF_ERROR(lock.proclaim("writing", held));  // kvctl elect --listen author prints this

  Watcher watcher(client, {.range = {"story"}}, held);  // receives all changes from here on

  for (std::string word; std::cin >> word;) {
    RETURN_IF_ERROR(append(client, word, held));
    ASSIGN_OR_RETURN(const auto changes, watcher.next(held));
    if (!changes) return fail(ErrorCode::kLost, lock.lease().loss_reason());
    for (const auto& event : changes->events()) std::cout << event.kv().value() << std::endl;
  }
  return lock.release();
}

}  // namespace

int main(int argc, char** argv) {
  const auto result = argc == 2 ? run(argv[1]) : fail(ErrorCode::kInvalidArgument, "usage: client ENDPOINTS");
  if (!result) std::cerr << result.error().text << '\n';
  return result ? 0 : 1;
}
