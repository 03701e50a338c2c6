// A program with an embedded member, which counts how often the program was started.
//   member DIRECTORY PEER_URL
#include <libkv/member/member.h>

#include <cstdlib>
#include <future>
#include <iostream>

namespace {

int failed(const std::string& why) {
  std::cerr << "member: " << why << '\n';
  return 1;
}

/// Starts a request, and waits for its callback, which runs on a thread of the member.
template <class Value, class Request>
auto wait_for(Request request) {
  const auto promise = std::make_shared<std::promise<std::expected<Value, kv::RequestFailure>>>();
  auto result = promise->get_future();
  request([promise](auto value) { promise->set_value(std::move(value)); });
  return result.get();
}

int count(kv::KvServer& server) {
  // read() is linearizable: its view has every write that any member has acknowledged.
  const auto view = wait_for<kv::ReadView>([&](auto done) { server.read(std::move(done)); });
  if (!view) return failed("the cluster does not answer");
  const auto before = view->range({.key = "starts"});
  if (!before) return failed("the key cannot be read");
  const long starts = before->kvs.empty() ? 1 : std::strtol(before->kvs[0].value.c_str(), nullptr, 10) + 1;

  const kv::PutOp put{.key = "starts", .value = std::to_string(starts)};
  const auto outcome = wait_for<kv::Outcome>([&](auto done) { server.write(put, std::move(done)); });
  if (!outcome || !outcome->result) return failed("the key cannot be written");

  // local_view() asks no other member. It has at least the writes that this one has acknowledged.
  const auto after = server.local_view().range({.key = "starts"});
  if (!after || after->kvs.empty()) return failed("the key cannot be read");
  std::cout << "start " << after->kvs[0].value << " is revision " << outcome->revision << '\n';
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) return failed("usage: member DIRECTORY PEER_URL");
  const auto urls = raft::parse_urls(argv[2]);
  if (!urls) return failed(urls.error().text());

  // With name and initial_cluster, several programs form a cluster. With listen_client_urls, clients of etcd
  // can connect as well.
  const auto started = kv::member::Member::start(
      {.data_dir = argv[1], .listen_peer_urls = *urls},
      [](raft::LogLevel, std::string_view line) { std::cerr << std::string(line) + '\n'; });
  if (!started) return failed(started.error().text());
  kv::member::Member& member = **started;
  if (const auto ran = member.run_until([&] { return member.ready(); }); !ran)
    return failed(ran.error().text());

  // One thread runs the member, while any others use its server.
  auto work = std::async(std::launch::async, count, std::ref(member.server()));
  const auto ran =
      member.run_until([&] { return work.wait_for(std::chrono::seconds(0)) == std::future_status::ready; });
  const int code = work.get();
  member.stop(std::chrono::seconds(5));
  return ran ? code : failed(ran.error().text());
}
