// A program for the headers that release fead8ac adds. It must build and run with every later one, so do not
// adapt it. It embeds a member, and uses it through the client.
//   program DIRECTORY PEER_URL CLIENT_URL
#include <libkv/client/client.h>
#include <libkv/client/lock.h>
#include <libkv/client/pages.h>
#include <libkv/client/snapshot.h>
#include <libkv/client/watcher.h>
#include <libkv/member/member.h>

#include <future>
#include <iostream>

namespace {

namespace client = kv::client;
using namespace std::chrono_literals;

client::Result<void> use_keys(client::Client& cluster) {
  client::Watcher watcher(cluster, {.range = client::prefix_range("k/")});
  RETURN_IF_ERROR(watcher.open());
  ASSIGN_OR_RETURN(const std::int64_t revision, cluster.put("k/a", "1"));
  ASSIGN_OR_RETURN(const bool swapped, cluster.compare_and_swap("k/a", revision, "2"));
  ASSIGN_OR_RETURN(const auto found, cluster.get("k/a"));
  if (swapped && found) std::cout << "swapped to " << found->value() << '\n';
  ASSIGN_OR_RETURN(const auto changes, watcher.next());
  if (changes) std::cout << "watched " << changes->events(0).kv().value() << '\n';
  RETURN_IF_ERROR(
      client::for_each_key(cluster, {.range = client::prefix_range("k/")},
                           [](const mvccpb::KeyValue& row) { std::cout << "listed " << row.key() << '\n'; }));
  ASSIGN_OR_RETURN(const std::int64_t removed, cluster.remove({.key = "k/a"}));
  std::cout << "removed " << removed << '\n';
  return {};
}

client::Result<void> use_lock(client::Client& cluster) {
  client::Lock lock(cluster, {.name = "lock", .value = "me", .ttl = 600s});
  RETURN_IF_ERROR(lock.acquire());
  ASSIGN_OR_RETURN(const auto holder, client::read_holder(cluster, "lock"));
  for (const auto& row : holder.kvs()) std::cout << "held by " << row.value() << '\n';
  return lock.release();
}

client::Result<void> use_client(const std::string& url) {
  ASSIGN_OR_RETURN(const auto endpoints, client::parse_endpoints(url));
  client::Client cluster({.endpoints = endpoints, .timeout = 120s});
  RETURN_IF_ERROR(use_keys(cluster));
  RETURN_IF_ERROR(use_lock(cluster));
  ASSIGN_OR_RETURN(const auto members, cluster.call(etcdserverpb::MemberListRequest()));
  std::cout << members.members_size() << " member\n";
  client::SnapshotDownload download(cluster);
  ASSIGN_OR_RETURN(const auto part, download.next());
  if (part && !part->blob().empty()) std::cout << "downloaded\n";
  return {};
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) return 64;
  kv::member::Config config;
  config.data_dir = argv[1];
  config.listen_peer_urls = raft::parse_urls(argv[2]).value();
  config.listen_client_urls = raft::parse_urls(argv[3]).value();
  const auto member = kv::member::Member::start(config).value();
  if (!member->run_until([&] { return member->ready(); })) return 1;
  auto work = std::async(std::launch::async, use_client, std::string(argv[3]));
  const auto ran = member->run_until([&] { return work.wait_for(0s) == std::future_status::ready; });
  const auto used = work.get();
  if (!used) std::cerr << used.error().text << '\n';
  std::cout << "revision " << member->server().local_view().revision() << '\n';
  member->stop(5s);
  return ran && used ? 0 : 1;
}
