// The documented interface of libkv.
#include <atomic>
#include <future>
#include <memory>
#include <string>
#include <utility>

#include "libkv/client/lock.h"
#include "libkv/client/pages.h"
#include "libkv/client/snapshot.h"
#include "libkv/client/txn.h"
#include "libkv/client/watcher.h"
#include "libkv/member/embed.h"
#include "libkv/server/server.h"
#include "libraft/base/check.h"
#include "libraft/base/descriptors.h"
#include "libraft/base/detached.h"
#include "tests/shortage/trial.h"

namespace shortage {
namespace {

using kv::client::Client;
using Used = kv::client::Result<void>;

template <class T>
raft::Result<void> translated(const kv::client::Result<T>& result) {
  if (result) return {};
  using enum kv::client::ErrorCode;
  const kv::client::Error& error = result.error();
  const bool is_disk_error =
      error.text.starts_with("kvd: not defragmented") || error.text.ends_with("the store cannot be read");
  const bool passes = error.is_temporary() || error.code == kOutcomeUnknown || error.code == kLost ||
                      error.code == kLimit || is_disk_error;
  return raft::fail(passes ? raft::ErrorCode::kUnavailable : raft::ErrorCode::kInvalidArgument,
                    "client error " + std::to_string(static_cast<int>(error.code)),
                    is_disk_error ? "an error of the server" : error.text, error.cause);
}

Used write_and_read(Client& client, const std::string& key, std::int64_t& acknowledged) {
  ASSIGN_OR_RETURN(const auto before, client.list(kv::client::prefix_range(key)));
  RAFT_CHECK(acknowledged == 0 || (!before.empty() && before.front().mod_revision() >= acknowledged));
  ASSIGN_OR_RETURN(acknowledged, client.put(key, "value"));
  return {};
}

Used change_and_remove(Client& client, const std::string& key) {
  ASSIGN_OR_RETURN(const auto written, kv::client::Txn().then(kv::client::put_op(key, "old")).commit(client));
  RETURN_IF_ERROR(client.compare_and_swap(key, written.revision, "new"));
  RETURN_IF_ERROR(client.get(key));
  RETURN_IF_ERROR(for_each_key(client, {.range = {key}}, [](const auto&) {}));
  kv::client::Lease lease(client);
  RETURN_IF_ERROR(lease.grant(std::chrono::minutes(2)));
  RETURN_IF_ERROR(client.put_with_lease(key, "leased", lease.id()));
  RETURN_IF_ERROR(client.remove({key}));
  return lease.revoke();
}

Used watch(Client& client, const std::string& key, std::int64_t revision) {
  kv::client::Watcher watcher(client, {.range = {key}, .revision = revision});
  ASSIGN_OR_RETURN(const auto response,
                   watcher.next({std::chrono::steady_clock::now() + client.settings().timeout}));
  if (!response) return fail(kv::client::ErrorCode::kTimeout, "no event");
  RAFT_CHECK(response->events(0).kv().mod_revision() == revision);
  watcher.request_progress();
  return {};
}

Used download(Client& client) {
  for (kv::client::SnapshotDownload snapshot(client, {});;) {
    ASSIGN_OR_RETURN(const auto part,
                     snapshot.next({std::chrono::steady_clock::now() + client.settings().timeout}));
    if (!part) return {};
  }
}

raft::Result<void> lead(const Trial& trial, Client& client, const std::string& name) {
  kv::client::Lock lock(client, {.name = name, .ttl = std::chrono::seconds(trial.is_short ? 2 : 120)});
  RETURN_IF_ERROR(repeatable(trial, [&] { return translated(lock.acquire()); }));
  // The lease is either renewed or reported as lost.
  const auto granted = lock.lease().valid_until();
  RETURN_IF_ERROR(await({}, [&] {
    return !trial.is_short || lock.lease().valid_until() > granted || lock.lease().lost().stop_requested();
  }));
  RETURN_IF_ERROR(translated(lock.proclaim("leader")));
  RETURN_IF_ERROR(translated(read_holder(client, name)));
  const auto first_only = [](const auto&, const auto&) { return false; };
  RETURN_IF_ERROR(translated(observe_leaders(client, name, first_only, {.stop = lock.lease().lost()})));
  return translated(lock.release());
}

/// The requests for which a member has further threads or files.
Used maintain(Client& client) {
  RETURN_IF_ERROR(client.call(etcdserverpb::HashKVRequest()));
  RETURN_IF_ERROR(download(client));
  etcdserverpb::AuthUserAddRequest user;
  user.set_name("user" + std::to_string(std::chrono::steady_clock::now().time_since_epoch().count()));
  user.set_password("password");
  RETURN_IF_ERROR(client.call(user));
  RETURN_IF_ERROR(client.call(etcdserverpb::DefragmentRequest()));
  return {};
}

std::vector<raft::Url> urls_at(const std::string& scheme, std::uint16_t port) {
  return raft::parse_urls(scheme + "://127.0.0.1:" + std::to_string(port)).value();
}

kv::member::Config member_config(const Trial& trial) {
  return {.data_dir = trial.directory + "/data",
          .listen_peer_urls = urls_at("http", trial.ports[0]),
          .bcrypt_cost = 4,
          .io_threads = 2};
}

raft::Result<void> use_member(const Trial& trial, const kv::member::Config& config,
                              std::int64_t& acknowledged,
                              const std::function<Used(Client&)>& more = nullptr) {
  ASSIGN_OR_RETURN(const auto client,
                   embed(config, {}, {.dial_timeout = trial.timeout(), .timeout = trial.timeout()}));
  RETURN_IF_ERROR(translated(write_and_read(*client, "key", acknowledged)));
  return translated(more ? more(*client) : watch(*client, "key", acknowledged));
}

/// Takes the member that was started before the shortage, or starts it again. Other scenarios have the calls
/// of a start.
raft::Result<kv::client::Settings> take_or_embed(const Trial& trial, std::shared_ptr<Client>& running,
                                                 const kv::member::Config& config) {
  if (!running) {
    ASSIGN_OR_RETURN(running, embed(config));
  }
  kv::client::Settings settings = std::exchange(running, nullptr)->settings();
  settings.dial_timeout = settings.timeout = trial.timeout();
  return settings;
}

std::shared_ptr<Client> embed_before_shortage(const Trial& trial, const kv::member::Config& config) {
  return embed(config, {}, {.dial_timeout = trial.timeout(), .timeout = trial.timeout()}).value();
}

Used enable_authentication(Client& client) {
  etcdserverpb::AuthUserAddRequest user;
  user.set_name("root");
  user.set_password("password");
  RETURN_IF_ERROR(client.call(user));
  etcdserverpb::AuthUserGrantRoleRequest grant;
  grant.set_user("root");
  grant.set_role("root");
  RETURN_IF_ERROR(client.call(grant));
  RETURN_IF_ERROR(client.call(etcdserverpb::AuthEnableRequest()));
  return {};
}

Used log_in_twice(Client& client, std::int64_t& acknowledged) {
  ASSIGN_OR_RETURN(const std::string token, client.token());
  RAFT_CHECK(!token.empty());
  Client other = client.at(client.settings().endpoints.front());
  RETURN_IF_ERROR(write_and_read(other, "key", acknowledged));
  client.forget_token(token);
  return watch(client, "key", acknowledged);
}

raft::Result<void> tick_until(const Trial& trial, kv::member::Member& member,
                              const std::function<bool()>& done) {
  raft::Result<void> ticked;
  RETURN_IF_ERROR(await(trial, [&] {
    ticked = member.tick();
    return !ticked || done();
  }));
  return ticked;
}

/// Passes a callback to `request`, and waits for its result.
template <class Request>
raft::Result<void> answer_to(const Trial& trial, Request request) {
  const auto promise = std::make_shared<std::promise<bool>>();
  auto succeeded = promise->get_future();
  request([promise](const auto& result) { promise->set_value(result.has_value()); });
  RETURN_IF_ERROR(await(trial, [&] { return raft::is_ready(succeeded); }));
  if (!succeeded.get()) return raft::fail(raft::ErrorCode::kUnavailable, "the request", "has failed");
  return {};
}

raft::Result<void> use_server(const Trial& trial, kv::KvServer& server) {
  const std::int64_t revision = server.local_view().revision();
  for (const kv::Operation& operation :
       std::vector<kv::Operation>{kv::PutOp{.key = "key", .value = "value"},
                                  kv::LeaseGrantOp{.lease = revision, .ttl = 120}, kv::CompactOp{revision}})
    RETURN_IF_ERROR(answer_to(trial, [&](const auto& done) { server.write(operation, done); }));
  RETURN_IF_ERROR(answer_to(trial, [&](const auto& done) { server.await_compaction(done); }));
  RETURN_IF_ERROR(answer_to(trial, [&](const auto& done) { server.keep_alive(revision, done); }));
  RETURN_IF_ERROR(answer_to(trial, [&](const auto& done) { server.time_to_live(revision, done); }));
  RETURN_IF_ERROR(answer_to(trial, [&](const auto& done) { server.hash_password("password", done); }));
  return answer_to(trial, [&](const auto& done) { server.read_members(done); });
}

/// A read either fails, or finds the key.
raft::Result<void> read_view_and_rows(const kv::KvServer& server) {
  const auto checked = [](const auto& read) -> raft::Result<void> {
    if (!read) return raft::fail(read.error().storage_error.value());
    return {};
  };
  const kv::ReadView view = server.local_view();
  for (const auto& found : {view.range({.key = "key"}), view.page({.key = "key"})}) {
    RETURN_IF_ERROR(checked(found));
    RAFT_CHECK(found->kvs.size() == 1);
  }
  RETURN_IF_ERROR(checked(view.changes({.from = view.revision(), .to = view.revision()})));
  RETURN_IF_ERROR(checked(view.revisions_around(0)));
  RETURN_IF_ERROR(checked(view.hash(0, [] { return false; })));
  const auto rows = server.open_rows();
  for (rows->seek(""); rows->valid();) rows->next();
  return rows->status();
}

/// The caller of a read is the thread that waits for a descriptor, so it gets a short limit in every mode.
raft::Result<void> read_files(const kv::KvServer& server) {
  const auto usual = raft::descriptor_wait();
  raft::set_descriptor_wait(std::chrono::milliseconds(30));
  auto read = read_view_and_rows(server);
  raft::set_descriptor_wait(usual);
  return read;
}

}  // namespace

Scenario client_scenario(const Trial& trial) {
  const auto kept = std::make_shared<Client>(
      kv::client::Settings{.endpoints = kv::client::parse_endpoints(trial.server).value(),
                           .dial_timeout = trial.timeout(),
                           .timeout = trial.timeout(),
                           .tls = {.trusted_ca_file = trial.certificates + "/ca.pem",
                                   .cert_file = trial.certificates + "/server.pem",
                                   .key_file = trial.certificates + "/server.key"}});
  return [&trial, kept, acknowledged = std::int64_t{0}, round = 0]() mutable -> raft::Result<void> {
    const std::string key = trial.directory + "/key";
    RETURN_IF_ERROR(
        translated(kept->put(key, "value", {std::chrono::steady_clock::now() + trial.timeout()})));
    // Some calls take no deadline. Only a short dial timeout ends them, and a busy machine can exceed that.
    kv::client::Settings settings = kept->settings();
    settings.dial_timeout = trial.timeout();
    Client client(*kept, std::move(settings));
    RETURN_IF_ERROR(translated(write_and_read(client, key, acknowledged)));
    RETURN_IF_ERROR(translated(change_and_remove(client, trial.directory + "/other")));
    RETURN_IF_ERROR(lead(trial, client, trial.directory + "/lock" + std::to_string(++round)));
    RETURN_IF_ERROR(translated(watch(client, key, acknowledged)));
    return translated(download(client));
  };
}

Scenario embed_scenario(const Trial& trial) {
  return [&trial, acknowledged = std::int64_t{0}]() mutable {
    return use_member(trial, member_config(trial), acknowledged);
  };
}

Scenario member_scenario(const Trial& trial) {
  return [&trial]() -> raft::Result<void> {
    std::atomic<int> succeeded = 0;
    ASSIGN_OR_RETURN(const auto member, kv::member::Member::start(member_config(trial)));
    RETURN_IF_ERROR(tick_until(trial, *member, [&] { return member->ready(); }));
    const auto count = [&](const auto& result) { succeeded += result ? 1 : 0; };
    member->server().write(kv::PutOp{.key = "key", .value = "value"}, count);
    member->server().read(count);
    RETURN_IF_ERROR(tick_until(trial, *member, [&] { return succeeded == 2 && member->alive(); }));
    RAFT_CHECK(!member->status_line().empty() && !member->must_restart());
    member->stop(trial.timeout());
    return {};
  };
}

Scenario server_scenario(const Trial& trial) {
  using Started = std::shared_ptr<kv::member::Member>;
  const auto start = [&trial]() -> raft::Result<Started> {
    ASSIGN_OR_RETURN(Started member, kv::member::Member::start(member_config(trial)));
    RETURN_IF_ERROR(member->run_until([&] { return member->ready(); }));
    return member;
  };
  return [&trial, start, running = start().value()]() mutable -> raft::Result<void> {
    ASSIGN_OR_RETURN(const Started member, running ? std::exchange(running, nullptr) : start());
    RETURN_IF_ERROR(use_server(trial, member->server()));
    // It holds the locks of the databases while it opens files, and tick() must not wait for these.
    const auto has_ended = std::make_shared<std::atomic<bool>>();
    member->server().reclaim([has_ended] { *has_ended = true; });
    RETURN_IF_ERROR(tick_until(trial, *member, [&] { return has_ended->load(); }));
    return read_files(member->server());
  };
}

Scenario login_scenario(const Trial& trial) {
  auto running = embed_before_shortage(trial, member_config(trial));
  RAFT_CHECK(enable_authentication(*running));
  // A restart ends the thread for passwords.
  running.reset();
  running = embed_before_shortage(trial, member_config(trial));
  return [&trial, running, acknowledged = std::int64_t{0}]() mutable -> raft::Result<void> {
    ASSIGN_OR_RETURN(auto settings, take_or_embed(trial, running, member_config(trial)));
    settings.user = "root";
    settings.password = "password";
    Client client(std::move(settings));
    return translated(log_in_twice(client, acknowledged));
  };
}

Scenario join_scenario(const Trial& trial) {
  kv::member::Config second = member_config(trial);
  auto running = embed_before_shortage(trial, second);
  second.initial_cluster[second.name] = raft::texts(second.listen_peer_urls);
  second.name = "second";
  second.data_dir += "2";
  second.listen_peer_urls = urls_at("http", trial.ports[1]);
  second.initial_cluster[second.name] = raft::texts(second.listen_peer_urls);
  second.joins = true;
  etcdserverpb::MemberAddRequest learner;
  learner.add_peerurls(second.listen_peer_urls.front().text());
  learner.set_islearner(true);
  RAFT_CHECK(running->put("key", "value") && running->call(learner));
  return [&trial, running, second]() mutable -> raft::Result<void> {
    ASSIGN_OR_RETURN(const auto first, take_or_embed(trial, running, member_config(trial)));
    // The start waits for the other member until it is told to stop.
    std::stop_source stop;
    const auto give_up = [&](const std::string&) {
      if (trial.is_short) stop.request_stop();
    };
    auto started = kv::member::Member::start(second, {}, {.waiting = give_up}, stop.get_token());
    if (!started && started.error().code == raft::ErrorCode::kCancelled)
      started.error().code = raft::ErrorCode::kTimeout;
    ASSIGN_OR_RETURN(const auto member, std::move(started));
    RETURN_IF_ERROR(tick_until(trial, *member, [&] { return member->ready(); }));
    return read_files(member->server());
  };
}

Scenario restart_scenario(const Trial& trial) {
  kv::member::Config config = member_config(trial);
  config.wal_dir = trial.directory + "/wal";
  config.listen_client_urls = config.advertise_client_urls = urls_at("https", trial.ports[1]);
  config.listen_metrics_urls = urls_at("http", trial.ports[2]);
  config.client_tls = {.cert_file = trial.certificates + "/server.pem",
                       .key_file = trial.certificates + "/server.key"};
  std::int64_t acknowledged = 0;
  RAFT_CHECK(use_member(trial, config, acknowledged));
  return
      [&trial, config, acknowledged]() mutable { return use_member(trial, config, acknowledged, maintain); };
}

Scenario recovery_scenario(const Trial& trial) {
  kv::member::Config config = member_config(trial);
  std::int64_t acknowledged = 0;
  RAFT_CHECK(use_member(trial, config, acknowledged, [&](Client& client) -> Used {
    etcdserverpb::MemberAddRequest absent;
    absent.add_peerurls(urls_at("http", trial.ports[1]).front().text());
    RETURN_IF_ERROR(client.call(absent));
    return {};
  }));
  config.force_new_cluster = true;
  return [&trial, config, acknowledged]() mutable { return use_member(trial, config, acknowledged); };
}

}  // namespace shortage
