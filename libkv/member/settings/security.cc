#include "libkv/member/settings/security.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include <algorithm>
#include <filesystem>
#include <memory>
#include <utility>

#include "libkv/member/access.h"
#include "libkv/member/peer_schemes.h"
#include "libraft/base/url_spelling.h"
#include "libraft/socket/tls_context.h"
#include "libraft/socket/uri_pattern.h"

namespace kv::member {
namespace {

/// An origin is compared with what browsers send, which is a URL without a path.
void check_origins(ConfigReport& report, const Config& config) {
  for (const std::string& origin : config.cors_origins) {
    const std::size_t scheme = origin.find("://");
    const bool is_origin = scheme != std::string::npos && scheme > 0 && scheme + 3 < origin.size() &&
                           origin.find('/', scheme + 3) == std::string::npos;
    if (origin == "*" || is_origin) continue;
    // Another program than kvd may list an invalid origin, which is harmless: it matches nothing.
    if (config.uses_etcd_defaults) {
      report.refuse("cors", "must have origins like https://example.com:8443, or *");
    } else {
      report.warn("--cors should have origins like https://example.com:8443, not '" + origin + "'");
    }
  }
}

/// Checks the TLS options that clients and peers have in common. `prefix` is the beginning of their names:
/// empty or "peer-". `urls_option` names the URLs that they are for.
void check_tls(ConfigReport& report, const std::string& prefix, const raft::TlsOptions& tls,
               std::string_view urls_option, bool https) {
  const std::string option = "--" + prefix;
  if (https && (tls.cert_file.empty() || tls.key_file.empty())) {
    report.refuse(urls_option, "uses TLS, which requires " + option + "cert-file and " + option +
                                   "key-file, or " + option + "auto-tls");
  }
  if (!https && !(tls.cert_file + tls.key_file + tls.trusted_ca_file).empty()) {
    report.warn(option + "cert-file, " + option + "key-file and " + option + "trusted-ca-file " +
                (prefix.empty() ? "have no effect" : "are only used to connect to other members") + ": --" +
                std::string(urls_option) + " has no https URL");
  }
  if (tls.client_cert_file.empty() != tls.client_key_file.empty()) {
    report.refuse(prefix + "client-cert-file", "must be set together with " + option + "client-key-file");
  }
  if (!std::ranges::all_of(tls.allowed_uris, raft::is_uri_pattern))
    report.refuse(prefix.empty() ? "client-cert-allowed-uri" : "peer-cert-allowed-uri",
                  raft::kUriPatternRule);
  if (tls.policy.min > tls.policy.max)
    report.refuse("tls-min-version", "must not be above --tls-max-version, which is TLS1.2");
  if (tls.policy.min == raft::TlsVersion::kTls13 && !tls.policy.ciphers.empty())
    report.refuse("cipher-suites", kNoSuitesForTls13);
  if (!tls.trusted_ca_file.empty()) return;
  if (tls.client_cert_auth) report.refuse(prefix + "client-cert-auth", "needs " + option + "trusted-ca-file");
  if (!tls.crl_file.empty() || !tls.allowed_hosts.empty() || !tls.allowed_common_names.empty() ||
      !tls.allowed_uris.empty()) {
    report.refuse(prefix + "trusted-ca-file",
                  "must be set: without it, no certificates are requested that could be revoked or allowed");
  }
}

bool is_missing_or_self_signed(const std::string& file) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> in(BIO_new_file(file.c_str(), "re"), BIO_free);
  const std::unique_ptr<X509, decltype(&X509_free)> certificate(
      in ? PEM_read_bio_X509(in.get(), nullptr, nullptr, nullptr) : nullptr, X509_free);
  const bool is_self_signed = certificate && X509_self_signed(certificate.get(), 0) == 1;
  ERR_clear_error();
  std::error_code error;
  return is_self_signed || !std::filesystem::exists(file, error);
}

/// Returns whether --auto-tls or --peer-auto-tls has an effect, and then sets the names of the files.
/// They are those of etcd. A program may choose others, but a certificate from a CA is never replaced.
bool use_own_certificate(ConfigReport& report, const std::string& prefix, const Config& config, bool https,
                         raft::TlsOptions& tls) {
  const bool has_files = !tls.cert_file.empty() || !tls.key_file.empty();
  const bool needs_ca = !prefix.empty() && tls.client_cert_auth;
  if (has_files && https && !needs_ca && !config.uses_etcd_defaults &&
      is_missing_or_self_signed(tls.cert_file))
    return true;
  if (has_files || !https) {
    report.warn("--" + prefix + "auto-tls has no effect: " +
                (has_files ? "--" + prefix + "cert-file is set" : "there is no https URL"));
    return false;
  }
  const std::string directory = config.data_dir + (prefix.empty() ? "/fixtures/client" : "/fixtures/peer");
  tls.cert_file = directory + "/cert.pem";
  tls.key_file = directory + "/key.pem";
  return true;
}

void secure_clients(ConfigReport& report, Config& config) {
  raft::TlsOptions& tls = config.client_tls;
  // As in etcd, a CA alone is enough to request certificates (ETCD_API.md#certificates).
  tls.client_cert_auth |= config.certificate_names || !tls.trusted_ca_file.empty();
  if (tls.client_name != raft::CertificateName::kCommonName && !config.certificate_names)
    report.refuse("client-cert-user", "needs --client-cert-auth");
  const bool clients = std::ranges::any_of(config.listen_client_urls, &Url::has_tls);
  const bool http = std::ranges::any_of(config.listen_client_http_urls, &Url::has_tls);
  const bool metrics = std::ranges::any_of(config.listen_metrics_urls, &Url::has_tls);
  const bool any = clients || http || metrics;
  if (config.creates_client_certificate && !any && !config.trusted_network &&
      !std::ranges::all_of(config.listen_client_urls, raft::is_local_url))
    report.refuse("auto-tls", "needs an https URL in --listen-client-urls");
  config.creates_client_certificate =
      config.creates_client_certificate && use_own_certificate(report, "", config, any, tls);
  const char* const other_option = http ? "listen-client-http-urls" : "listen-metrics-urls";
  check_tls(report, "", tls, clients || !any ? "listen-client-urls" : other_option, any);
}

/// Ignores invalid files while no configured peer URL needs them: they may be placeholders for a later change
/// to TLS. Without them, the member does not connect to an https URL at all.
void drop_unused_peer_files(ConfigReport& report, Config& config) {
  const auto is_https = [](const std::string& url) { return url.starts_with("https:"); };
  const auto has_https = [&](const auto& member) { return std::ranges::any_of(member.second, is_https); };
  const auto tls = peer_tls_of(config);
  if (!tls || config.uses_peer_tls ||
      std::ranges::any_of(config.initial_advertise_peer_urls, &Url::has_tls) ||
      std::ranges::any_of(config.initial_cluster, has_https) ||
      std::ranges::any_of(config.join_peers, is_https))
    return;
  const auto loaded = raft::TlsContext::for_client(*tls);
  if (loaded || loaded.error().code == raft::ErrorCode::kUnavailable) return;
  report.warn(
      loaded.error().text() +
      "; the certificate files for peers are ignored, so this member cannot reach one that uses https");
  config.peer_tls = {.policy = tls->policy};
}

void secure_peers(ConfigReport& report, Config& config) {
  raft::TlsOptions& tls = config.peer_tls;
  tls.client_cert_auth |= !tls.trusted_ca_file.empty();
  if (!tls.allowed_common_names.empty() && !tls.allowed_hosts.empty())
    report.refuse("peer-cert-allowed-cn", "must not be set together with --peer-cert-allowed-hostname");
  config.verify_peer_hosts &= tls.allowed_common_names.empty() && tls.allowed_hosts.empty();
  config.uses_peer_tls = std::ranges::any_of(config.listen_peer_urls, &Url::has_tls);
  // A member that still listens on http needs no certificate, but must accept those of the others.
  if (!config.uses_peer_tls && !tls.client_cert_auth && tls.cert_file.empty())
    tls.skip_verification |= std::exchange(config.creates_peer_certificate, false);
  config.creates_peer_certificate = config.creates_peer_certificate &&
                                    use_own_certificate(report, "peer-", config, config.uses_peer_tls, tls);
  if (config.creates_peer_certificate) {
    tls.skip_verification = true;
    if (tls.client_cert_auth) {
      report.refuse("peer-auto-tls",
                    "must not be set together with --peer-trusted-ca-file or --peer-client-cert-auth: "
                    "self-signed certificates cannot be verified");
    }
  }
  for (const std::string& url : urls_with_wrong_scheme(config, texts(config.initial_advertise_peer_urls))) {
    report.warn("--initial-advertise-peer-urls has " + url +
                ", but --listen-peer-urls has the other scheme; use the same in both, unless a proxy adds or "
                "removes TLS");
  }
  check_tls(report, "peer-", tls, "listen-peer-urls", config.uses_peer_tls);
  if (const auto open = open_peer_url(config); open && !config.client_tls.client_cert_auth) {
    report.warn("unless authentication is enabled, anyone who can reach " + open->text() +
                " can change all data, because this URL of --listen-peer-urls verifies no certificates");
  }
}

}  // namespace

void apply_security_rules(Config& config, ConfigReport& report) {
  secure_clients(report, config);
  check_origins(report, config);
  secure_peers(report, config);
  if (config.peer_tls.policy == raft::TlsPolicy()) config.peer_tls.policy = config.client_tls.policy;
  if (report.errors.empty()) drop_unused_peer_files(report, config);
}

}  // namespace kv::member
