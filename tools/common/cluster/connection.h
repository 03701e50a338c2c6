// The options for the client of libkv, and the exit codes for its errors.
#pragma once

#include "libkv/client/settings.h"
#include "tools/common/cli/options.h"
#include "tools/common/cli/password.h"
#include "tools/common/cluster/tls_advice.h"

namespace tools {

inline constexpr std::array kServerOptions = {
    text_option("endpoints", "LIST", "addresses of the servers, separated by commas", "127.0.0.1:2379"),
    duration_option("timeout", "time limit for a request, including retries; 0 disables it", "5s"),
    OptionSpec{.name = "command-timeout", .placeholder = "TIME", .alias_of = "timeout"},
    duration_option("dial-timeout", "time limit for connecting to a server", "2s"),
};
inline constexpr std::array kSecurityOptions = {
    text_option("cacert", "FILE", "verify the server's certificate with these CA certificates"),
    text_option("cert", "FILE", "TLS certificate of the client"),
    text_option("key", "FILE", "private key of the client's certificate"),
    text_option("server-cert-allowed-uri", "LIST", "verify the server by these URIs, not by its host"),
    OptionSpec{.name = "insecure-skip-tls-verify",
               .help = "do not verify the server's certificate (insecure)"},
    text_option("user", "NAME[:PASSWORD]", "user name; prompts for the password if none is given"),
    text_option("password", "TEXT", "password of --user"),
    text_option("password-file", "FILE", "read the password of --user from this file"),
};
/// The prefixes of the environment variables for these options.
inline constexpr std::array<std::string_view, 2> kClientPrefixes = {"KVCTL_", "ETCDCTL_"};

/// Makes the endpoints that have no scheme use TLS.
void use_tls_by_default(std::vector<kv::client::Endpoint>& endpoints);

/// Reads these options, except for the user name and password, and --insecure-transport if it exists.
Outcome<void> read_connection(const ParsedOptions& parsed, kv::client::Settings& settings);

/// Sets the advice for faults. Must be called again after settings.tls has changed, or if it does not come
/// from kSecurityOptions on the command line.
void set_advice(kv::client::Settings& settings, const TlsSettingNames& names);

/// Sets tls.allowed_uris from an option. Fails with kExitUsage.
Outcome<void> read_allowed_uris(const ParsedOptions& parsed, std::string_view option,
                                kv::rpc::ClientTlsOptions& tls);

/// Reads NAME[:PASSWORD] and the password from the given options, and prompts for the password if it is
/// missing. `password_option` has a twin that ends in -file. With either, the name may contain colons. Fails
/// like read_password_file(), or with kExitUsage, also if the program cannot prompt.
Outcome<void> read_credentials(const ParsedOptions& parsed, std::string_view user_option,
                               std::string_view password_option, const AskSecret& ask_secret,
                               kv::client::Settings& settings);

Failure failure_of(const kv::client::Error& error);

/// Lets TRY and TRY_ASSIGN take the results of the client.
inline std::unexpected<Failure> refuse(const kv::client::Error& error) {
  return refuse(failure_of(error));
}

template <class T>
Outcome<T> outcome_of(kv::client::Result<T> result) {
  if (!result) return refuse(result.error());
  return std::move(*result);
}

}  // namespace tools
