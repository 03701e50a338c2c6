// A program with an embedded member, which counts how often the program was started.
#include <libkv/member/embed.h>

#include <iostream>

static int failed(const std::string& why) {
  std::cerr << "member: " << why << '\n';
  return 1;
}

int main(int argc, char** argv) {
  if (argc != 3) return failed("usage: member DIRECTORY PEER_URL");
  const auto urls = raft::parse_urls(argv[2]);
  if (!urls) return failed(urls.error().text());
  const auto started = kv::member::embed({.data_dir = argv[1], .listen_peer_urls = *urls});
  if (!started) return failed(started.error().text());
  kv::client::Client& client = **started;

  const auto before = client.get("starts");
  if (!before) return failed(before.error().text);
  const std::string starts = std::to_string(*before ? std::stol((*before)->value()) + 1 : 1);
  const auto revision = client.put("starts", starts);
  if (!revision) return failed(revision.error().text);
  std::cout << "start " << starts << " is revision " << *revision << '\n';
}
