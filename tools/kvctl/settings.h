// The options that all commands have: connection, time limits and output.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/client/endpoint.h"
#include "tools/common/format.h"
#include "tools/common/options.h"
#include "tools/kvctl/io.h"

namespace tools::kvctl {

struct TlsSettings {
  std::string cacert;  ///< empty: the system's CA certificates
  std::string cert;    ///< empty: none
  std::string key;
  bool skip_verify = false;

  /// Whether a TLS option was given. Endpoints without a scheme then use TLS.
  [[nodiscard]] bool is_enabled() const { return !cacert.empty() || !cert.empty() || skip_verify; }
};

/// The user name and password, for clusters with authentication.
struct Credentials {
  std::string user;  ///< empty: none, or the user that the client certificate names
  std::string password;
};

struct Settings {
  std::vector<Endpoint> endpoints;
  std::chrono::milliseconds dial_timeout{2000};
  std::chrono::milliseconds timeout{5000};  ///< for each request, including retries; 0: no limit
  Format format = Format::kSimple;
  bool hex = false;
  bool serializable = false;
  bool debug = false;
  bool quiet = false;
  TlsSettings tls;
  std::string user;  ///< see Credentials
  std::string password;
};

std::span<const OptionSpec> common_options();

/// Reads NAME[:PASSWORD] and the password from the given options, and prompts for the password if it is
/// missing. If the password has an option of its own, the name may contain colons. Fails with kExitUsage,
/// also if kvctl cannot prompt.
Outcome<Credentials> read_credentials(const ParsedOptions& parsed, std::string_view user_option,
                                      std::string_view password_option, const AskSecret& ask_secret);

/// The prefixes of environment variables: KVCTL_, then ETCDCTL_.
std::span<const std::string_view> environment_prefixes();

/// Reads all settings except for the user name and password.
Outcome<Settings> read_settings(const ParsedOptions& parsed);

}  // namespace tools::kvctl
