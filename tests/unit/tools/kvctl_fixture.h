// Runs command lines of kvctl with a fake etcd server.
#pragma once

#include <gtest/gtest.h>

#include <optional>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "tests/unit/tools/fake_etcd.h"
#include "tools/kvctl/command.h"

namespace tools::kvctl {

struct RunResult {
  int exit = 0;
  std::string out;
  std::string err;

  bool operator==(const RunResult&) const = default;
};

inline std::ostream& operator<<(std::ostream& out, const RunResult& result) {
  return out << "exit " << result.exit << "\nout: " << result.out << "\nerr: " << result.err;
}

class Kvctl : public ::testing::Test {
 protected:
  RunResult run(std::vector<std::string> words, const std::string& input = "") {
    std::istringstream in(input);
    std::ostringstream out;
    std::ostringstream err;
    Io io{in, out, err, false};
    const Environment environment = [this](const std::string& name) -> std::optional<std::string> {
      if (name == "KVCTL_ENDPOINTS") return etcd.endpoint();
      return std::nullopt;
    };
    const int exit = kvctl::run(std::move(words), environment, io);
    return {exit, out.str(), err.str()};
  }
  static RunResult ok(std::string out) { return {0, std::move(out), ""}; }

  FakeEtcd etcd;
};

}  // namespace tools::kvctl
