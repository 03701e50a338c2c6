#include "libkv/member/certificates.h"

#include <algorithm>
#include <ctime>
#include <filesystem>

#include "libkv/member/peer_schemes.h"
#include "libraft/base/durable_file.h"
#include "libraft/socket/new_certificate.h"
#include "libraft/socket/tls_context.h"

namespace kv::member {
namespace {

using std::chrono::sys_seconds;

constexpr std::chrono::days kWarningTime{7};
constexpr std::chrono::days kExpiryLogInterval{1};

std::string format_utc(sys_seconds time) {
  const std::time_t seconds = time.time_since_epoch().count();
  std::tm parts{};
  char text[32];
  ::gmtime_r(&seconds, &parts);
  return {text, std::strftime(text, sizeof text, "%Y-%m-%d %H:%M UTC", &parts)};
}

/// Returns the files of --cert-file and others, or with the prefix "peer-" of --peer-cert-file and others.
std::vector<CertificateFile> files_of(const std::string& prefix, const raft::TlsOptions& tls, bool creates) {
  using enum raft::CertificateUse;
  std::vector<CertificateFile> files{
      {prefix + "client-cert-file", tls.client_cert_file, kIdentity},
      {prefix + "client-key-file", tls.client_key_file, std::nullopt},
      {prefix + "trusted-ca-file", tls.trusted_ca_file, kAuthorities},
      {prefix.empty() ? "client-crl-file" : "peer-crl-file", tls.crl_file, kRevocations},
  };
  if (!creates) {
    files.push_back({prefix + "cert-file", tls.cert_file, kIdentity});
    files.push_back({prefix + "key-file", tls.key_file, std::nullopt});
  }
  std::erase_if(files, [](const CertificateFile& file) { return file.path.empty(); });
  return files;
}

/// The files are in a directory that others cannot enter.
raft::Result<void> create_certificate(const raft::TlsOptions& tls, const std::vector<Url>& urls,
                                      std::chrono::days validity) {
  namespace fs = std::filesystem;
  std::vector<std::string> hosts;
  for (const Url& url : urls) {
    if (!url.host.empty() && std::ranges::count(hosts, url.host) == 0) hosts.push_back(url.host);
  }
  if (hosts.empty()) hosts.emplace_back("localhost");
  ASSIGN_OR_RETURN(const auto created, raft::create_certificate({.hosts = hosts}, validity));
  const std::string directory = fs::path(tls.cert_file).parent_path().string();
  RETURN_IF_ERROR(raft::create_directories_durably(directory));
  std::error_code ignored;  // some file systems have no modes
  fs::permissions(directory, fs::perms::owner_all, ignored);
  RETURN_IF_ERROR(raft::write_durably(tls.key_file, created.key, raft::Owner::kOfDirectory));
  return raft::write_durably(tls.cert_file, created.certificate, raft::Owner::kOfDirectory);
}

}  // namespace

std::vector<CertificateFile> certificate_files(const Config& config) {
  std::vector<CertificateFile> files = files_of("", config.client_tls, config.creates_client_certificate);
  for (CertificateFile& file : files_of("peer-", config.peer_tls, config.creates_peer_certificate))
    files.push_back(std::move(file));
  return files;
}

std::vector<CertificateExpiry> read_expiries(const Config& config) {
  std::vector<CertificateExpiry> expiries;
  for (const CertificateFile& file : certificate_files(config)) {
    if (!file.use) continue;
    if (const auto validity = raft::validity_of(file.path, *file.use)) expiries.push_back({file, *validity});
  }
  return expiries;
}

sys_seconds renewal_time(const raft::Validity& validity) {
  const auto& [from, until] = validity;
  return until - std::min<std::chrono::seconds>(kWarningTime, (until - from) / 4);
}

std::optional<std::string> expiry_warning(const CertificateExpiry& expiry, sys_seconds now) {
  const sys_seconds until = expiry.validity.until;
  if (now < renewal_time(expiry.validity)) return std::nullopt;
  return (now >= until ? "has expired on " : "expires on ") + format_utc(until);
}

std::optional<std::string> peer_certificate_warning(const Config& config) {
  const auto tls = peer_tls_of(config);
  if (!tls) return std::nullopt;
  raft::PeerTlsOptions options{
      .tls = *tls, .listens = config.uses_peer_tls, .verify_peer_hosts = config.verify_peer_hosts};
  for (const Url& url : config.initial_advertise_peer_urls) options.hosts.push_back(url.host);
  std::string refusal = raft::find_refusal_by_peers(options);
  return refusal.empty() ? std::nullopt : std::optional(std::move(refusal));
}

raft::Result<void> create_own_certificates(const Config& config, sys_seconds now) {
  const auto years = std::chrono::years(config.self_signed_cert_validity);
  const auto create = [&](const raft::TlsOptions& tls, const std::vector<Url>& urls) -> raft::Result<void> {
    const auto existing = raft::validity_of(tls.cert_file, raft::CertificateUse::kIdentity);
    if (!existing && existing.error().cause != raft::Cause::kOther) return raft::fail(existing.error());
    const bool is_current = existing && !expiry_warning({.file = {}, .validity = *existing}, now);
    raft::TlsOptions pair;
    pair.cert_file = tls.cert_file;
    pair.key_file = tls.key_file;
    const auto loaded = raft::TlsContext::for_client(pair, nullptr, nullptr, {});
    if (!loaded && loaded.error().cause != raft::Cause::kOther) return raft::fail(loaded.error());
    if (is_current && loaded) return {};
    return create_certificate(tls, urls, std::chrono::duration_cast<std::chrono::days>(years));
  };
  if (config.creates_client_certificate) {
    std::vector<Url> urls = config.listen_client_urls;
    urls.insert(urls.end(), config.listen_client_http_urls.begin(), config.listen_client_http_urls.end());
    urls.insert(urls.end(), config.advertise_client_urls.begin(), config.advertise_client_urls.end());
    RETURN_IF_ERROR(create(config.client_tls, urls));
  }
  if (config.creates_peer_certificate) {
    std::vector<Url> urls = config.listen_peer_urls;
    urls.insert(urls.end(), config.initial_advertise_peer_urls.begin(),
                config.initial_advertise_peer_urls.end());
    RETURN_IF_ERROR(create(config.peer_tls, urls));
  }
  return {};
}

void ExpiryLog::report(const std::vector<CertificateExpiry>& expiries, sys_seconds now) {
  for (const CertificateExpiry& expiry : expiries) {
    const auto warning = expiry_warning(expiry, now);
    LastLine& last = last_[expiry.file.option];
    if (!warning || (last.until == expiry.validity.until && now < last.next)) continue;
    last = {.until = expiry.validity.until, .next = now + kExpiryLogInterval};
    log_event(log_, now >= expiry.validity.until ? raft::LogLevel::kError : raft::LogLevel::kWarning,
              "certificate-expiry",
              {{"option", "--" + expiry.file.option},
               {"file", expiry.file.path},
               {"reason", "it " + *warning},
               {"action", "replace the file; a restart is not necessary"}});
  }
}

}  // namespace kv::member
