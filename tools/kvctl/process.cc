#include "tools/kvctl/process.h"

#include <unistd.h>

#include <iostream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/common/cli/password.h"
#include "tools/common/files/leftovers.h"
#include "tools/common/output/protobuf_log.h"
#include "tools/common/process/signals.h"
#include "tools/common/process/supervisor.h"
#include "tools/kvctl/command.h"

int kvctl_main(int argc, char** argv) {
  tools::enable_removal_on_signal({argv, argv + argc});
  tools::record_inheritance({argv, argv + argc});
  std::vector<std::string> words(argv + 1, argv + argc);
  tools::hide_passwords({argv + 1, argv + argc});
  // protobuf would write to standard error that a name is not UTF-8; the server reports it.
  tools::silence_protobuf();
  std::ios::sync_with_stdio(false);
  std::cin.tie(nullptr);
  tools::kvctl::Io io{.in = std::cin,
                      .out = std::cout,
                      .err = std::cerr,
                      .err_is_terminal = isatty(STDERR_FILENO) == 1,
                      .ask_secret = tools::read_password_from_terminal,
                      .in_is_terminal = isatty(STDIN_FILENO) == 1,
                      .out_is_terminal = isatty(STDOUT_FILENO) == 1,
                      .follows_etcd = std::string_view(argv[0]).ends_with("etcdctl")};
  const int exit = tools::kvctl::run(std::move(words), tools::process_environment, io);
  tools::end_by_caught_signal(exit);
  return exit;
}
