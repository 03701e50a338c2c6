// The options that all commands have: connection, time limits and output.
#pragma once

#include <span>
#include <vector>

#include "tools/common/cli/options.h"
#include "tools/common/cluster/connection.h"
#include "tools/common/output/format.h"

namespace tools::kvctl {

using namespace kv::client;

struct Settings : kv::client::Settings {
  Format format = Format::kSimple;
  bool hex = false;
  bool decode = false;
  bool serializable = false;
  bool debug = false;
  bool quiet = false;
};

std::span<const OptionSpec> common_options();

bool same_address(const Endpoint& a, const Endpoint& b);

/// Makes the endpoints that have no scheme use TLS.
void use_tls_by_default(std::vector<Endpoint>& endpoints);

/// Reads all settings except for the user name and password.
Outcome<Settings> read_settings(const ParsedOptions& parsed);

}  // namespace tools::kvctl
