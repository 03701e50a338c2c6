// The input and output streams of a command.
#pragma once

#include <istream>
#include <ostream>
#include <string>

#include "tools/common/cli/password.h"

namespace tools::kvctl {

struct Io {
  std::istream& in;
  std::ostream& out;  ///< only data
  std::ostream& err;  ///< messages
  bool err_is_terminal = false;
  AskSecret ask_secret;  ///< empty if kvctl cannot prompt
  bool in_is_terminal = false;
  bool out_is_terminal = false;
  bool is_called_etcdctl = false;  ///< the program was started under this name
};

}  // namespace tools::kvctl
