// The configuration of a member: typed values that have been checked against each other.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "libkv/server/authentication/jwt.h"
#include "libkv/server/space/auto_compaction.h"
#include "libraft/base/log_sink.h"
#include "libraft/socket/tls_options.h"
#include "tools/common/join_token.h"
#include "tools/common/url.h"
#include "tools/kvd/settings.h"

namespace tools::kvd {

struct Config {
  /// The values of all options. Those that are used as they are have no other member here.
  ParsedOptions options;
  std::string name;
  std::string data_dir;
  std::string wal_dir;
  std::vector<Url> listen_client_urls;
  std::vector<Url> listen_peer_urls;
  std::vector<Url> listen_metrics_urls;
  std::vector<Url> advertise_client_urls;
  std::vector<Url> initial_advertise_peer_urls;
  /// Whether --initial-advertise-peer-urls was set explicitly, instead of using the default or the URLs in
  /// the token.
  bool sets_peer_urls = false;
  /// The names and peer URLs of the initial members, including this one.
  std::map<std::string, std::vector<std::string>> initial_cluster;
  /// How many initial members are enough to found the cluster. 0: all are needed.
  std::size_t bootstrap_expect = 0;
  /// --initial-cluster-state=existing: this member was added to a running cluster.
  bool joins = false;
  /// --token: says which member of which cluster this one is.
  std::optional<JoinToken> join_token;
  std::vector<std::string> join_peers;
  std::uint64_t snapshot_count = 0;
  std::chrono::milliseconds heartbeat_interval{100};
  std::chrono::milliseconds election_timeout{1000};
  std::uint8_t election_priority = 0;
  /// For the https URLs of clients and of metrics.
  raft::TlsOptions client_tls;
  /// For the connections between members, if the peer URLs are https URLs.
  raft::TlsOptions peer_tls;
  bool uses_peer_tls = false;
  /// Whether the certificates of other members must be valid for the host in a peer URL of a member.
  bool verify_peer_hosts = true;
  /// --auto-tls and --peer-auto-tls: this member creates the files in client_tls and peer_tls.
  bool creates_client_certificate = false;
  bool creates_peer_certificate = false;
  std::chrono::milliseconds keepalive_interval{0};
  /// The quota as clients see it; a negative number means no limit.
  std::int64_t quota_bytes = 0;
  kv::AutoCompactionOptions auto_compaction;
  std::chrono::milliseconds watch_progress_interval{0};
  /// The values of --cors and --host-whitelist (libkv/api/http_access.h).
  std::vector<std::string> cors_origins;
  std::vector<std::string> host_whitelist;
  /// --client-cert-auth: the common name in a client's certificate is the name of a user.
  bool certificate_names = false;
  std::chrono::seconds auth_token_ttl{0};
  /// Set if --auth-token is jwt.
  std::optional<kv::JwtOptions> jwt;
  int bcrypt_cost = 0;
  raft::LogLevel log_level = raft::LogLevel::kInfo;
  bool log_json = false;
};

/// The configuration and all errors in it. Each error names the option, its value, and the valid values.
struct CheckedConfig {
  Config config;
  std::vector<std::string> errors;
  /// Errors in options that only the first start uses. They do not matter if the data directory is already in
  /// use.
  std::vector<std::string> first_start_errors;
  /// Options that were set but have no effect. They are logged once.
  std::vector<std::string> warnings;
};

/// Converts settings to a configuration and checks them.
CheckedConfig check_settings(const Settings& settings);

/// Returns the text of --help.
std::string help_text();

/// Returns the output for the completion scripts of the shells (tools/common/completion.h), or nothing if
/// `words` does not ask for it.
std::optional<std::string> completion_text(const std::vector<std::string>& words);

}  // namespace tools::kvd
