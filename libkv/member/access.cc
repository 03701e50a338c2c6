#include "libkv/member/access.h"

#include <algorithm>
#include <string>
#include <vector>

#include "libraft/base/escape.h"
#include "libraft/base/format.h"
#include "libraft/base/units.h"
#include "libraft/base/url_spelling.h"
#include "libraft/core/describe.h"

namespace kv::member {
namespace {

constexpr const char* kToTrustNetwork =
    "If you trust everyone who can reach that port, start kvd with --trusted-network instead, or with "
    "KVD_TRUSTED_NETWORK=true, which kvd move --pid needs too. For kvd.service:\n  echo "
    "KVD_TRUSTED_NETWORK=true >>/etc/default/kvd";

bool is_plain_and_remote(const Url& url) {
  return !url.has_tls() && !is_local_url(url);
}

/// A login also protects an http URL beside the https ones, as during the recovery of root's password.
raft::Result<void> check_client_urls(const Config& config, bool has_login) {
  const raft::TlsOptions& tls = config.client_tls;
  std::vector<Url> urls = config.listen_client_urls;
  urls.insert(urls.end(), config.listen_client_http_urls.begin(), config.listen_client_http_urls.end());
  const bool uses_tls = std::ranges::any_of(urls, &Url::has_tls) ||
                        std::ranges::any_of(config.listen_metrics_urls, &Url::has_tls);
  for (const Url& url : urls) {
    const bool lacks_certificate =
        tls.client_cert_auth && (!uses_tls || (is_plain_and_remote(url) && !has_login));
    const bool lacks_encryption = !tls.cert_file.empty() && !uses_tls && !is_local_url(url);
    if (!lacks_certificate && !lacks_encryption) continue;
    return raft::fail(
        raft::ErrorCode::kInvalidArgument, url.text(),
        std::string(lacks_certificate ? "clients would need no certificate here, despite --trusted-ca-file"
                                      : "clients would be served in plain text here, despite --cert-file") +
            "; write https in the URLs for clients.\n" + kToTrustNetwork);
  }
  return {};
}

}  // namespace

std::optional<Url> open_peer_url(const Config& config) {
  const auto open = std::ranges::find_if(config.listen_peer_urls, [&](const Url& url) {
    return !is_local_url(url) && !(url.has_tls() && config.peer_tls.client_cert_auth);
  });
  if (config.trusted_network || open == config.listen_peer_urls.end()) return std::nullopt;
  return *open;
}

raft::AdmissionRules admission_rules(const Config& config, std::uint64_t cluster) {
  const auto replace_command = [cluster](const MemberInfo& member) {
    return raft::formatted("kvctl member replace {} {} --peer-urls={} --expect-cluster={}",
                           raft::describe(member.id),
                           member.name.empty() ? "NAME" : raft::shell_word(member.name),
                           raft::shell_word(raft::comma_list(member.peer_urls)), raft::format_hex(cluster));
  };
  return {.trusts_network = config.trusted_network,
          .needs_certificate = config.client_tls.client_cert_auth,
          .listens_locally = std::ranges::all_of(config.listen_peer_urls, raft::is_local_url),
          .replace_command = replace_command,
          .trust_option = "--trusted-network"};
}

raft::Result<void> check_ports_protect(const Config& config, bool has_login, bool is_new) {
  if (config.trusted_network) return {};
  RETURN_IF_ERROR(check_client_urls(config, has_login));
  // A cluster that changes to https has the CA of its peers before it has the URLs. A new one has no reason.
  const auto open = open_peer_url(config);
  if (!open || !is_new || !config.peer_tls.client_cert_auth) return {};
  return raft::fail(
      raft::ErrorCode::kInvalidArgument, open->text(),
      raft::formatted("peers would need no certificate here, despite --peer-trusted-ca-file; write "
                      "https in the peer URLs.\n{}",
                      kToTrustNetwork));
}

}  // namespace kv::member
