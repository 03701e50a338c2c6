// A program that embeds a member. It takes kvd's options, but not its defaults for URLs. For each line of
// standard input, it reads that key with its own client, and prints the value or the error.
#include <cstdio>
#include <iostream>
#include <string>
#include <vector>

#include "libkv/member/embed.h"
#include "tools/kvd/config.h"

int main(int argc, char** argv) {
  const std::vector<std::string> arguments(argv + 1, argv + argc);
  kv::member::Config config =
      tools::kvd::check_settings(tools::kvd::parse_arguments(arguments).value()).parsed;
  config.uses_etcd_defaults = false;
  const auto client = kv::member::embed(config, [](raft::LogLevel, std::string_view line) {
    std::fprintf(stderr, "%s\n", std::string(line).c_str());
  });
  if (!client) {
    std::cerr << client.error().text() << '\n';
    return 1;
  }
  for (std::string key; std::getline(std::cin, key);) {
    const auto found = (*client)->get(key);
    std::cout << (found ? found->value_or(mvccpb::KeyValue()).value() : found.error().text) << std::endl;
  }
}
