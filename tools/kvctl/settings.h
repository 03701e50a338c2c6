// The options that all commands have: connection, time limits and output. Those for the connection can be
// saved in files, as named contexts; see FILES in kvctl(1).
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "tools/common/cli/options.h"
#include "tools/common/cluster/connection.h"
#include "tools/common/cluster/sources.h"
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
  bool follows_etcd = false;                    ///< see Io
  std::optional<std::string> login_endpoints;   ///< see ClientOptions
  std::string user_origin;                      ///< see ClientOptions
  std::uint64_t expected_cluster = 0;           ///< 0, which no cluster has as its ID: any
  std::vector<Endpoint> unconfirmed_endpoints;  ///< see confirm_endpoints()
};

std::span<const OptionSpec> common_options();

/// Reads all settings except for the user name and password.
Outcome<Settings> read_settings(const ParsedOptions& parsed);

/// parse_client_options() for a command with the options `own`.
Outcome<ClientOptions> parse_with_saved_settings(std::span<const OptionSpec> own,
                                                 const std::vector<std::string>& words,
                                                 const Environment& environment, bool as_etcdctl = false,
                                                 const ListMembers& list_members = {});

/// Returns `settings` with the address and the identity of the context `name`, for a second cluster.
Outcome<Settings> in_context(Settings settings, const std::string& name, const AskSecret& ask_secret);

/// If `error` is about the user of `settings`, returns a text to append that says where its name comes from.
std::string login_advice(const Settings& settings, Reason reason);

}  // namespace tools::kvctl
