// The configuration of a member, and the machine that it runs on.
#pragma once

#include <map>
#include <thread>

#include "libkv/api/audit_log.h"
#include "libkv/api/context.h"
#include "libkv/directory/data_directory.h"
#include "libkv/server/authentication/jwt.h"
#include "libkv/server/space/auto_compaction.h"
#include "libraft/base/url.h"
#include "libraft/net/asio_transport.h"
#include "libraft/net/member_list.h"

namespace kv::member {

using raft::Url;

/// The clock, the disk and the network of a member; by default, those of this machine. Any thread may use
/// them. README.md in this folder lists what does not go through them.
struct Environment {
  std::function<std::chrono::steady_clock::time_point()> now = std::chrono::steady_clock::now;
  std::function<std::chrono::system_clock::time_point()> wall_time = std::chrono::system_clock::now;
  std::function<void(std::chrono::milliseconds)> sleep = [](auto time) { std::this_thread::sleep_for(time); };
  /// Must be unpredictable, because the member draws its private key from it.
  std::function<std::uint64_t()> random = draw_id;
  /// Must outlive the member. Null: the file system, of which the member then also monitors the free space.
  leveldb::Env* disk = nullptr;
  std::function<raft::Result<std::unique_ptr<raft::PeerTransport>>(raft::AsioTransportOptions)> transport =
      raft::AsioTransport::create;
  std::function<decltype(raft::MemberListClient::create)> member_list_client = raft::MemberListClient::create;
};

/// kvd(8) describes the options of the same names. Only `data_dir` and `listen_peer_urls` are required: the
/// member then advertises the URLs that it listens on, is the only member (see `creates_cluster`), and has no
/// port for clients.
/// Member::start() completes and checks the fields by the rules of those options.
struct Config {
  [[nodiscard]] DataDirectory directory() const { return {data_dir, wal_dir, environment.disk}; }

  Environment environment = {};
  std::string name = "default";
  std::string data_dir;
  std::string wal_dir = {};
  std::vector<Url> listen_client_urls = {};
  /// If there are any, HTTP is served there, and only gRPC at `listen_client_urls`.
  std::vector<Url> listen_client_http_urls = {};
  std::vector<Url> listen_peer_urls;
  std::vector<Url> listen_metrics_urls = {};
  std::vector<Url> advertise_client_urls = {};
  std::vector<Url> initial_advertise_peer_urls = {};
  /// The value of that option, if it was replaced by other names for the same addresses.
  std::vector<Url> peer_urls_as_set = {};
  /// Whether changed peer URLs are announced to the cluster. The start sets it, unless the URLs are a
  /// default.
  bool sets_peer_urls = false;
  /// The names and peer URLs of the initial members, including this one.
  std::map<std::string, std::vector<std::string>> initial_cluster = {};
  /// How many initial members are enough to found the cluster. 0: all are needed.
  std::size_t bootstrap_expect = 0;
  /// --initial-cluster-state=existing: this member was added to a running cluster.
  bool joins = false;
  /// --initial-cluster-state=new, for the first start only. Without it, a member that lists only itself, at a
  /// peer URL that other machines can reach, takes an empty directory for a lost disk, and waits.
  bool creates_cluster = false;
  /// --token: says which member of which cluster this one is.
  std::optional<Identity> join_token = {};
  std::vector<std::string> join_peers = {};
  std::uint64_t snapshot_count = 100000;
  std::chrono::milliseconds heartbeat_interval{100};
  std::chrono::milliseconds election_timeout{1000};
  std::uint8_t election_priority = 0;
  /// For the https URLs of clients and of metrics.
  raft::TlsOptions client_tls = {};
  /// For https peer URLs: those of this member, and those of others that it connects to. Without a `policy`
  /// of its own, that of `client_tls` applies.
  raft::TlsOptions peer_tls = {};
  bool uses_peer_tls = false;  ///< set by the start
  /// Whether the certificates of other members must be valid for the host in a peer URL of a member.
  bool verify_peer_hosts = true;
  /// Admits peers whose keys are unknown, and allows http URLs for clients although certificates are set.
  bool trusted_network = false;
  /// If not empty, the member serves clients only if they need a login. It fails with this text once it has
  /// caught up with a cluster that needs none.
  std::string error_without_login = {};
  /// --auto-tls and --peer-auto-tls: this member creates the files in client_tls and peer_tls, by default in
  /// its data directory. It never replaces a certificate that a CA has signed.
  bool creates_client_certificate = false;
  bool creates_peer_certificate = false;
  std::chrono::milliseconds keepalive_interval{7200000};
  /// The quota as clients see it; a negative number means no limit.
  std::int64_t quota_bytes = 2147483648;
  AutoCompactionOptions auto_compaction{AutoCompactionOptions::Mode::kPeriodic, std::chrono::hours(1)};
  std::chrono::milliseconds watch_progress_interval{600000};
  /// The values of --cors and --host-whitelist (libkv/api/auth/http_access.h).
  std::vector<std::string> cors_origins = {};
  std::vector<std::string> host_whitelist{"*"};
  /// --client-cert-auth: the name in a client's certificate (client_tls.client_name) is that of a user.
  bool certificate_names = false;
  std::chrono::seconds auth_token_ttl{300};
  /// Set if --auth-token is jwt.
  std::optional<kv::JwtOptions> jwt = {};
  int bcrypt_cost = 10;
  std::string initial_cluster_token = "etcd-cluster";
  bool force_new_cluster = false;
  bool replace_lost_members = true;
  bool strict_reconfig_check = true;
  bool pre_vote = true;
  bool lease_reads = false;
  bool enable_grpc_gateway = true;
  bool member_list_without_login = false;
  std::uint32_t max_learners = api::ApiOptions().learners_max;
  std::uint64_t snapshot_catchup_entries = 5000;
  std::size_t max_request_bytes = 1572864;
  std::size_t max_txn_ops = api::ApiOptions().txn_ops_max;
  std::size_t max_client_connections = api::ApiOptions().connections_max;
  std::size_t max_connections_per_address = 0;
  std::uint32_t max_concurrent_streams = 4294967295;
  int io_threads = 0;
  int self_signed_cert_validity = 1;
  std::chrono::milliseconds grpc_keepalive_min_time{5000};
  std::chrono::milliseconds grpc_keepalive_timeout{20000};
  std::optional<api::AuditScope> audit_log = {};
  std::chrono::nanoseconds warning_unary_request_duration = std::chrono::milliseconds(300);
  /// Empty URLs and an empty `data_dir` get the defaults of kvd(8), such as a client port on localhost, and
  /// certificates are only created where no files are named.
  bool uses_etcd_defaults = false;
  /// The behaviour of a server that is called etcd (man/guides/differences-from-etcd.md): kubeadm's startup
  /// probe passes on a full disk, and a start writes nothing beside the folder `member` if that is all there
  /// is.
  bool follows_etcd = false;
  /// `auto_compaction` is only a default. It does not apply to a store that was created with `follows_etcd`,
  /// or moved from etcd: that keeps its history.
  bool compacts_by_default = false;
};

}  // namespace kv::member
