#include "libraft/socket/tls_context.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509_vfy.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>

#include <algorithm>
#include <boost/asio/ssl/context.hpp>
#include <chrono>
#include <cstdint>
#include <cstring>
#include <functional>
#include <memory>
#include <mutex>
#include <new>
#include <optional>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "libraft/base/check.h"
#include "libraft/base/detached.h"
#include "libraft/base/text.h"
#include "libraft/socket/certificate_rules.h"
#include "libraft/socket/openssl_session.h"
#include "libraft/socket/resumption.h"
#include "libraft/socket/revocations.h"
#include "libraft/socket/system_cas.h"
#include "libraft/socket/tls_options.h"

namespace raft {

/// What was made of the files at one time. At least one of the two contexts exists.
struct LoadedContexts {
  std::optional<boost::asio::ssl::context> server;
  std::optional<boost::asio::ssl::context> client;
  PredictedRefusal refusal;            ///< why a certificate in the files is of no use
  bool has_older_certificate = false;  ///< for this reason
};

namespace {

using AsioTlsContext = boost::asio::ssl::context;

constexpr std::chrono::milliseconds kLoadRetryDelay{50};
/// A longer list is not sent, because Java refuses handshake messages of more than 32 KiB.
constexpr int kAuthorityNamesBytesMax = 30000;

int openssl_version(TlsVersion version) {
  return version == TlsVersion::kTls12 ? TLS1_2_VERSION : TLS1_3_VERSION;
}

const unsigned char* octets(const char* text) {
  return reinterpret_cast<const unsigned char*>(text);
}

int choose_protocol(SSL*, const unsigned char** chosen, unsigned char* chosen_size,
                    const unsigned char* offered, unsigned offered_size, void* supported) {
  const auto* const protocols = static_cast<const char*>(supported);
  unsigned char* name = nullptr;
  const int outcome =
      SSL_select_next_proto(&name, chosen_size, octets(protocols),
                            static_cast<unsigned>(std::strlen(protocols)), offered, offered_size);
  if (outcome != OPENSSL_NPN_NEGOTIATED) return SSL_TLSEXT_ERR_NOACK;
  *chosen = name;
  return SSL_TLSEXT_ERR_OK;
}

/// For a certificate that was read, but that OpenSSL has just refused.
std::unexpected<Error> refuse_certificate(const std::string& file) {
  const int reason = ERR_GET_REASON(ERR_peek_last_error());
  ERR_clear_error();
  const char* what = "contains a certificate of an unsupported type";
  if (reason == SSL_R_EE_KEY_TOO_SMALL || reason == SSL_R_CA_KEY_TOO_SMALL)
    what = "contains a certificate whose key is too small for OpenSSL; use 2048 bits or more for RSA";
  if (reason == SSL_R_CA_MD_TOO_WEAK)
    what = "contains a certificate whose signature is too weak for OpenSSL; have it signed with SHA-256";
  return fail(ErrorCode::kInvalidArgument, file, what);
}

Result<void> apply(const TlsPolicy& policy, SSL_CTX* context) {
  SSL_CTX_set_min_proto_version(context, openssl_version(policy.min));
  SSL_CTX_set_max_proto_version(context, openssl_version(policy.max));
  // Renegotiation lets clients cause work at will, and HTTP/2 forbids it.
  SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
  // Only for_server() enables resumption.
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
  SSL_CTX_set_num_tickets(context, 0);
  // Idle connections keep no buffers. The other modes are what Stream::write_some() needs.
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE |
                                SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  // Reads as much as is available, instead of first the length of each record.
  SSL_CTX_set_read_ahead(context, 1);
  SSL_CTX_set_default_read_buffer_len(context, 4 * SSL3_RT_MAX_PACKET_SIZE);
  if (!policy.ciphers.empty() && SSL_CTX_set_cipher_list(context, policy.ciphers.c_str()) != 1) {
    return fail(ErrorCode::kInvalidArgument, policy.ciphers, "has no cipher suite that OpenSSL supports");
  }
  return {};
}

Result<void> use_certificate(AsioTlsContext& context, const std::string& cert_file,
                             const std::string& key_file) {
  SSL_CTX* const native = context.native_handle();
  ASSIGN_OR_RETURN(const CertificateBundle chain, read_certificates(cert_file));
  for (const OwnedCertificate& one : chain.certificates) {
    const bool is_first = one == chain.certificates.front();
    if ((is_first ? SSL_CTX_use_certificate(native, one.get())
                  : SSL_CTX_add1_chain_cert(native, one.get())) != 1)
      return refuse_certificate(cert_file);
  }
  ASSIGN_OR_RETURN(const OwnedPrivateKey key, read_private_key(key_file));
  // The first call only compares them if they are of the same type.
  if (SSL_CTX_use_PrivateKey(native, key.get()) == 1 && SSL_CTX_check_private_key(native) == 1) return {};
  ERR_clear_error();
  return fail(ErrorCode::kInvalidArgument, key_file, "is not the key of the certificate in " + cert_file);
}

/// `source` may be in use on other threads.
Result<void> copy_certificate(AsioTlsContext& context, AsioTlsContext& source, const std::string& cert_file) {
  SSL_CTX* const from = source.native_handle();
  STACK_OF(X509)* intermediates = nullptr;
  SSL_CTX_get0_chain_certs(from, &intermediates);
  if (SSL_CTX_use_cert_and_key(context.native_handle(), SSL_CTX_get0_certificate(from),
                               SSL_CTX_get0_privatekey(from), intermediates, 1) == 1)
    return {};
  ERR_clear_error();
  return fail(ErrorCode::kInvalidArgument, cert_file, "its previous certificate cannot be kept");
}

/// A server also tells clients which authorities it trusts, so that one with several certificates can choose.
Result<void> trust(SSL_CTX* context, const TlsOptions& options, TlsRole role) {
  const std::string& file = options.trusted_ca_file;
  ASSIGN_OR_RETURN(const CertificateBundle bundle, read_certificates(file));
  if (role == TlsRole::kServer && bundle.has_revocation_list && options.crl_file.empty()) {
    return fail(ErrorCode::kInvalidArgument, file,
                "contains a revocation list, which has no effect there; name it as the CRL file too");
  }
  int name_bytes = 0;
  for (const OwnedCertificate& one : bundle.certificates) {
    if (X509_STORE_add_cert(SSL_CTX_get_cert_store(context), one.get()) != 1) return refuse_certificate(file);
    if (role == TlsRole::kServer && SSL_CTX_add_client_CA(context, one.get()) == 1)
      name_bytes += 2 + i2d_X509_NAME(X509_get_subject_name(one.get()), nullptr);
  }
  if (name_bytes > kAuthorityNamesBytesMax) SSL_CTX_set_client_CA_list(context, nullptr);
  // If the own certificate has no intermediate ones, OpenSSL searches the CAs for them in every handshake,
  // verifies the chain, and sends its root too. Among roots, it can find nothing that the other side needs.
  const auto is_root = [](const OwnedCertificate& one) {
    return (X509_get_extension_flags(one.get()) & EXFLAG_SS) != 0;
  };
  if (std::ranges::all_of(bundle.certificates, is_root)) SSL_CTX_set_mode(context, SSL_MODE_NO_AUTO_CHAIN);
  return {};
}

/// Here and in load_client(), the certificate and its key are those of `older`, unless that is null.
Result<AsioTlsContext> load_server(const TlsOptions& options, const char* protocols,
                                   const std::shared_ptr<Revocations>& revoked,
                                   AsioTlsContext* older = nullptr) {
  AsioTlsContext context(AsioTlsContext::tls_server);
  SSL_CTX* const native = context.native_handle();
  RETURN_IF_ERROR(apply(options.policy, native));
  if (protocols != nullptr) {
    SSL_CTX_set_alpn_select_cb(native, choose_protocol, const_cast<char*>(protocols));
  }
  RETURN_IF_ERROR(older != nullptr ? copy_certificate(context, *older, options.cert_file)
                                   : use_certificate(context, options.cert_file, options.key_file));
  if (options.client_cert_auth && options.trusted_ca_file.empty()) {
    return fail(ErrorCode::kInvalidArgument, "trusted_ca_file", "client_cert_auth needs one");
  }
  if (!options.trusted_ca_file.empty()) {
    RETURN_IF_ERROR(trust(native, options, TlsRole::kServer));
    const bool is_required = options.client_cert_auth || !options.allowed_uris.empty();
    const int required = is_required ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0;
    SSL_CTX_set_verify(native, SSL_VERIFY_PEER | required, nullptr);
  }
  RETURN_IF_ERROR(add_certificate_rules(native, options, revoked));
  return context;
}

Result<AsioTlsContext> load_client(const TlsOptions& options, const char* protocols,
                                   const std::shared_ptr<Revocations>& revoked,
                                   AsioTlsContext* older = nullptr) {
  AsioTlsContext context(AsioTlsContext::tls_client);
  SSL_CTX* const native = context.native_handle();
  RETURN_IF_ERROR(apply(options.policy, native));
  if (protocols != nullptr) {
    SSL_CTX_set_alpn_protos(native, octets(protocols), static_cast<unsigned>(std::strlen(protocols)));
  }
  const bool own = !options.client_cert_file.empty();
  const std::string& cert_file = own ? options.client_cert_file : options.cert_file;
  const std::string& key_file = own ? options.client_key_file : options.key_file;
  if (!cert_file.empty()) {
    RETURN_IF_ERROR(older != nullptr ? copy_certificate(context, *older, cert_file)
                                     : use_certificate(context, cert_file, key_file));
  }
  if (options.trusted_ca_file.empty()) {
    RETURN_IF_ERROR(trust_system_cas(native));
  } else {
    RETURN_IF_ERROR(trust(native, options, TlsRole::kClient));
  }
  SSL_CTX_set_verify(native, options.skip_verification ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, nullptr);
  RETURN_IF_ERROR(add_certificate_rules(native, options, revoked));
  return context;
}

/// Members ask for certificates only if the options require them.
bool asks_peers(const TlsOptions& tls) {
  return tls.client_cert_auth || !tls.allowed_uris.empty();
}

PredictedRefusal predict_refusal_by_peers(const PeerTlsOptions& options, LoadedContexts& contexts) {
  const TlsOptions& tls = options.tls;
  // The lists that are in force may be older than the other files.
  const auto revoked = std::make_shared<Revocations>();
  if (!tls.crl_file.empty()) {
    if (auto lists = read_revocation_lists(tls.crl_file)) revoked->replace(std::move(*lists));
  }
  // A member that listens on all interfaces does not know under which name the others reach it.
  const auto is_wildcard = [](const std::string& host) { return host == "0.0.0.0" || host == "::"; };
  std::vector<std::string> hosts = options.hosts;
  if (std::ranges::any_of(hosts, is_wildcard)) hosts.clear();
  SSL_CTX* const client = contexts.client->native_handle();
  PredictedRefusal as_server;
  if (contexts.server && !tls.skip_verification)
    as_server = predict_refusal(contexts.server->native_handle(), TlsRole::kServer, hosts, client, revoked);
  if (!as_server.reason.empty())
    as_server.reason.insert(0, tls.cert_file + ": other members would refuse it as a server: ");
  if (as_server.is_certain || !asks_peers(tls) || tls.trusted_ca_file.empty()) return as_server;
  if (!options.verify_peer_hosts || !tls.allowed_uris.empty()) hosts.clear();
  PredictedRefusal as_client = predict_refusal(client, TlsRole::kClient, hosts, client, revoked);
  if (as_client.reason.empty() || (!as_client.is_certain && !as_server.reason.empty())) return as_server;
  as_client.reason.insert(0, (tls.client_cert_file.empty() ? tls.cert_file : tls.client_cert_file) +
                                 ": other members would refuse it as a client: ");
  return as_client;
}

/// The certificates and their keys are those of `older`, unless that is null.
Result<LoadedContexts> load_both_directions(const PeerTlsOptions& options,
                                            const std::shared_ptr<Revocations>& revoked,
                                            LoadedContexts* older) {
  LoadedContexts contexts;
  ASSIGN_OR_RETURN(contexts.client,
                   load_client(options.tls, nullptr, revoked, older != nullptr ? &*older->client : nullptr));
  if (options.listens) {
    TlsOptions tls = options.tls;
    if (!asks_peers(tls)) tls.trusted_ca_file.clear();
    ASSIGN_OR_RETURN(contexts.server,
                     load_server(tls, nullptr, revoked, older != nullptr ? &*older->server : nullptr));
  }
  contexts.refusal = predict_refusal_by_peers(options, contexts);
  return contexts;
}

/// Loads the files. The certificates and their keys are those of `older`, unless that is null.
using Load =
    std::function<Result<LoadedContexts>(const std::shared_ptr<Revocations>& revoked, LoadedContexts* older)>;

/// The certificate that is in use is kept only if the new one cannot be loaded, or is useless to every other
/// member. During a change of the authority or of the names, they may accept what this member does not. The
/// other files are new in any case, so the removal of an authority never waits for a certificate.
Result<LoadedContexts> reload(const Load& load, const std::shared_ptr<Revocations>& revoked,
                              LoadedContexts* in_use) {
  auto renewed = load(revoked, nullptr);
  if ((renewed && !renewed->refusal.is_certain) || in_use == nullptr) return renewed;
  auto kept = load(revoked, in_use);
  if (!kept || (renewed && kept->refusal.is_certain)) return renewed;
  kept->refusal = renewed ? std::move(renewed->refusal) : PredictedRefusal{renewed.error().text()};
  kept->has_older_certificate = true;
  return kept;
}

/// The cipher suites with certificates that both OpenSSL and Go support.
constexpr const char* kKnownCiphers = "kECDHE:kRSA:!aNULL:!eNULL:!ARIA:!CAMELLIA:!AESCCM";

constexpr std::string_view kList = "the list of cipher suites";

/// Older versions of Go named the ChaCha20 suites without the hash at the end. etcd still accepts these
/// names.
bool has_name(const SSL_CIPHER* cipher, std::string_view name) {
  const std::string_view standard = SSL_CIPHER_standard_name(cipher);
  return name == standard ||
         (name.ends_with("_CHACHA20_POLY1305") && standard == std::string(name) + "_SHA256");
}

}  // namespace

void FreeTls::operator()(ssl_st* connection) const {
  SSL_free(connection);
}

/// The files, as they were when they were last loaded.
class TlsContext::Loaded final : public TlsSessionSource, public std::enable_shared_from_this<Loaded> {
 public:
  Loaded(Load loader, TlsOptions options, LogSink log)
      : load_(std::move(loader)),
        options_(std::move(options)),
        log_(std::move(log)),
        files_{options_.cert_file,        options_.key_file,        options_.trusted_ca_file,
               options_.client_cert_file, options_.client_key_file, options_.crl_file} {
    std::erase(files_, "");
  }

  /// OpenSSL frees its state when the process exits, so a check should have ended by then.
  ~Loaded() override {
    if (check_.valid()) check_.wait_for(kCheckInterval);
  }

  /// Loads the files for the first time.
  Result<void> load(std::chrono::milliseconds replacement_time) {
    const auto deadline = Clock::now() + replacement_time;
    for (;; std::this_thread::sleep_for(kLoadRetryDelay)) {
      states_ = current_states(files_);  // first, so that later changes are noticed
      auto loaded = load_(revoked_, nullptr);
      if (loaded) {
        if (auto used = use_lists(read_lists(options_)); !used) loaded = fail(used.error());
      }
      if (!loaded && loaded.error().cause != Cause::kOther)
        return fail(ErrorCode::kUnavailable, loaded.error().where, loaded.error().what, loaded.error().cause);
      if (!loaded && Clock::now() < deadline && has_changed_within(replacement_time)) continue;
      if (!loaded) return fail(loaded.error());
      contexts_ = std::make_shared<LoadedContexts>(std::move(*loaded));
      if (log_) log_refusal();
      next_check_ = Clock::now() + kCheckInterval;
      return {};
    }
  }

  std::unique_ptr<TlsSession> open(const std::string& host, int socket, std::string& refusal) override {
    return make_openssl_session(TlsContext(shared_from_this()).begin(host), socket, refusal);
  }

  void refresh(Clock::time_point now) override {
    const std::unique_lock lock(mutex_, std::try_to_lock);  // begin() may be waiting for a check
    if (!lock) return;
    finish_check(now);
    if (check_.valid() || now < next_refresh_) return;
    next_refresh_ = now + kCheckInterval;
    begin_check();
  }

  /// `accepts` only matters if there are contexts for both directions.
  TlsConnection begin(bool accepts, Clock::time_point now, std::chrono::milliseconds wait_max) {
    const std::lock_guard lock(mutex_);
    finish_check(now);
    if (now >= next_check_ && !(check_.valid() && was_awaited_)) {
      next_check_ = now + kCheckInterval;
      if (!check_.valid()) begin_check();
      was_awaited_ = true;
      check_.wait_for(wait_max);
      finish_check(now);
    }
    const bool is_server = contexts_->server && (accepts || !contexts_->client);
    return TlsConnection(SSL_new((is_server ? contexts_->server : contexts_->client)->native_handle()));
  }

 private:
  /// Differs after a file was written or replaced. All zero if there is no file.
  struct FileState {
    ino_t inode = 0;
    off_t size = 0;
    std::chrono::nanoseconds changed{};  // st_ctim, which a copy cannot preserve

    bool operator==(const FileState&) const = default;
  };

  static std::vector<FileState> current_states(const std::vector<std::string>& files) {
    std::vector<FileState> states;
    for (const std::string& file : files) {
      struct stat found{};
      if (::stat(file.c_str(), &found) != 0) found = {};
      states.push_back(
          {found.st_ino, found.st_size,
           std::chrono::seconds(found.st_ctim.tv_sec) + std::chrono::nanoseconds(found.st_ctim.tv_nsec)});
    }
    return states;
  }

  [[nodiscard]] bool has_changed_within(std::chrono::milliseconds time) const {
    const auto since = std::chrono::system_clock::now().time_since_epoch() - time;
    return std::ranges::any_of(current_states(files_),
                               [&](const FileState& file) { return file.changed > since; });
  }

  using Lists = Result<std::vector<RevocationList>>;

  static Lists read_lists(const TlsOptions& options) {
    return options.crl_file.empty() ? Lists() : read_revocation_lists(options.crl_file);
  }

  Result<void> use_lists(Lists lists) {
    if (!lists) return fail(lists.error());
    if (!lists->empty()) revoked_->replace(std::move(*lists));
    return {};
  }

  struct Check {
    std::vector<FileState> states;
    std::optional<Result<LoadedContexts>> loaded;  // none if the files are unchanged, or still changing
    Lists lists;
  };

  /// The files may be on a network file system that hangs, and the caller serves other connections as well.
  void begin_check() {
    was_awaited_ = false;
    check_ =
        run_detached("certificates", [loader = load_, options = options_, in_use = std::weak_ptr(contexts_),
                                      files = files_, known = states_, revoked = revoked_] {
          Check check{.states = current_states(files)};
          if (check.states == known) return check;
          check.loaded = reload(loader, revoked, in_use.lock().get());
          check.lists = read_lists(options);
          // The first half of a bundle can be a valid file.
          if (current_states(files) != check.states) check.loaded.reset();
          return check;
        });
  }

  /// After an error, the files that were loaded before stay in use. The revocation lists and the other
  /// files do not wait for each other, because a change in either may shut somebody out.
  void finish_check(Clock::time_point now) {
    if (!check_.valid() || !is_ready(check_)) return;
    Check check = check_.get();
    if (!check.loaded) return;
    const Result<void> lists_used = use_lists(std::move(check.lists));
    if (!*check.loaded) return report(check.loaded->error().text(), now);
    if (contexts_ && contexts_->server) forget_sessions(contexts_->server->native_handle());
    contexts_ = std::make_shared<LoadedContexts>(std::move(**check.loaded));
    // The files are loaded again at each check, because either certificate can become valid or expire.
    if (contexts_->has_older_certificate) return report(contexts_->refusal.reason, now);
    if (!lists_used) return report(lists_used.error().text(), now);
    states_ = std::move(check.states);
    last_error_.clear();
    log_event(log_, LogLevel::kInfo, "certificates-reloaded", {{"files", joined(files_, ",")}});
    log_refusal();
  }

  void log_refusal() const {
    if (contexts_->refusal.reason.empty()) return;
    log_event(
        log_, LogLevel::kWarning, "peer-certificate-unusable",
        {{"error", contexts_->refusal.reason}, {"action", "replace the file; a restart is not necessary"}});
  }

  /// A certificate and its key are replaced one after the other, so an error is only logged if it lasts.
  void report(std::string error, Clock::time_point now) {
    if (error != last_error_) report_at_ = now + kReplacementTime;
    last_error_ = std::move(error);
    if (now < report_at_) return;
    report_at_ = Clock::time_point::max();
    log_event(log_, LogLevel::kError, "certificates-not-reloaded",
              {{"error", last_error_}, {"action", "the certificates that were loaded before stay in use"}});
  }

  const Load load_;
  const TlsOptions options_;
  const LogSink log_;
  const std::shared_ptr<Revocations> revoked_ = std::make_shared<Revocations>();  // shared with the contexts
  std::vector<std::string> files_;            // constant after the constructor
  std::mutex mutex_;                          // guards the following members after the first load()
  std::shared_ptr<LoadedContexts> contexts_;  // a check reads them too
  std::vector<FileState> states_;
  Clock::time_point next_check_;
  Clock::time_point next_refresh_;
  std::future<Check> check_;     // valid while a check is in progress
  bool was_awaited_ = false;     // a check that hangs delays only one connection
  std::string last_error_;       // of the last attempt to load changed files
  Clock::time_point report_at_;  // if this error lasts
};

Result<TlsContext> TlsContext::for_server(TlsOptions options, const char* protocols, LogSink log) {
  auto loader = [options, protocols](const std::shared_ptr<Revocations>& revoked,
                                     LoadedContexts* older) -> Result<LoadedContexts> {
    LoadedContexts contexts;
    ASSIGN_OR_RETURN(contexts.server,
                     load_server(options, protocols, revoked, older != nullptr ? &*older->server : nullptr));
    allow_resumption(contexts.server->native_handle());
    return contexts;
  };
  auto loaded = std::make_shared<Loaded>(std::move(loader), std::move(options), std::move(log));
  RETURN_IF_ERROR(loaded->load(kReplacementTime));
  return TlsContext(std::move(loaded));
}

Result<TlsContext> TlsContext::for_client(TlsOptions options, const char* protocols, LogSink log,
                                          std::chrono::milliseconds replacement_time) {
  auto loader = [options, protocols](const std::shared_ptr<Revocations>& revoked,
                                     LoadedContexts* older) -> Result<LoadedContexts> {
    LoadedContexts contexts;
    ASSIGN_OR_RETURN(contexts.client,
                     load_client(options, protocols, revoked, older != nullptr ? &*older->client : nullptr));
    return contexts;
  };
  auto loaded = std::make_shared<Loaded>(std::move(loader), std::move(options), std::move(log));
  RETURN_IF_ERROR(loaded->load(replacement_time));
  return TlsContext(std::move(loaded));
}

Result<TlsContext> TlsContext::for_peers(PeerTlsOptions options, LogSink log) {
  Load loader = std::bind_front(load_both_directions, options);
  auto loaded = std::make_shared<Loaded>(std::move(loader), std::move(options.tls), std::move(log));
  RETURN_IF_ERROR(loaded->load(kReplacementTime));
  return TlsContext(std::move(loaded));
}

std::string find_refusal_by_peers(const PeerTlsOptions& options) {
  const auto loaded = load_both_directions(options, std::make_shared<Revocations>(), nullptr);
  return loaded ? loaded->refusal.reason : "";
}

const TlsFactories* raft_tls_factories() {
  // Freeing OpenSSL's tables at the exit would only prolong a short command.
  OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
  static constexpr TlsFactories kFactories{TlsContext::for_server, TlsContext::for_client};
  return &kFactories;
}

TlsConnection TlsContext::begin(const std::string& host, Clock::time_point now,
                                std::chrono::milliseconds wait_max) const {
  TlsConnection connection = static_cast<Loaded&>(*loaded_).begin(host.empty(), now, wait_max);
  if (!connection) throw std::bad_alloc();
  SSL* const ssl = connection.get();
  if (SSL_is_server(ssl) == 1) {
    SSL_set_accept_state(ssl);
    return connection;
  }
  SSL_set_connect_state(ssl);
  X509_VERIFY_PARAM* const expected = SSL_get0_param(ssl);
  if (X509_VERIFY_PARAM_set1_ip_asc(expected, host.c_str()) != 1) {
    // Server names must not be addresses (RFC 6066 section 3).
    SSL_set_tlsext_host_name(ssl, host.c_str());
    X509_VERIFY_PARAM_set1_host(expected, host.data(), host.size());
  }
  return connection;
}

Result<std::string> openssl_ciphers(std::span<const std::string_view> suites) {
  const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> context(SSL_CTX_new(TLS_method()), SSL_CTX_free);
  RAFT_CHECK(context != nullptr && SSL_CTX_set_cipher_list(context.get(), kKnownCiphers) == 1);
  const STACK_OF(SSL_CIPHER)* const stack = SSL_CTX_get_ciphers(context.get());
  std::vector<const SSL_CIPHER*> known;
  for (int i = 0; i < sk_SSL_CIPHER_num(stack); ++i) known.push_back(sk_SSL_CIPHER_value(stack, i));
  std::string list;
  for (const std::string_view suite : suites) {
    const auto cipher = std::ranges::find_if(known, [&](const auto* one) { return has_name(one, suite); });
    if (cipher == known.end()) {
      return fail(ErrorCode::kInvalidArgument, std::string(kList),
                  "contains '" + std::string(suite) + "', which is not supported; supported are: " +
                      joined(known, ", ", SSL_CIPHER_standard_name));
    }
    if (std::string_view(SSL_CIPHER_get_version(*cipher)) == "TLSv1.3") continue;
    list.append(list.empty() ? "" : ":").append(SSL_CIPHER_get_name(*cipher));
  }
  if (list.empty())
    return fail(ErrorCode::kInvalidArgument, std::string(kList), "contains no cipher suite of TLS 1.2");
  return list;
}

}  // namespace raft
