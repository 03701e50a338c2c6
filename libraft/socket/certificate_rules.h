// Decides which certificates of the other side are accepted. Where OpenSSL and Go differ, the rules are those
// of Go, because etcd's users have made their certificates for them.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/socket/tls_options.h"

// OpenSSL's SSL_CTX, SSL and X509. Its headers are not needed here.
struct ssl_ctx_st;
struct ssl_st;
struct x509_st;

namespace raft {

class Revocations;

/// Lets connections of `context` refuse certificates that are revoked, or that have none of the allowed
/// names. kInvalidArgument names the option that cannot be used.
Result<void> add_certificate_rules(ssl_ctx_st* context, const TlsOptions& options,
                                   std::shared_ptr<const Revocations> revoked);
/// Returns what add_certificate_rules() has got. It exists as long as the connection.
const Revocations& revocations_of(const ssl_st* connection);

/// When a certificate of the other side is refused, `reason` is set to its subject and to what is wrong with
/// it. `reason` must exist as long as the connection.
void record_refused_certificate(ssl_st* connection, std::string& reason);

enum class TlsRole : std::uint8_t { kServer, kClient };

struct PredictedRefusal {
  std::string reason;  ///< empty if there is no refusal
  /// The certificate is revoked, not valid now, or not meant for its role. Otherwise the other side may still
  /// accept it, because its authorities, allowed names or URLs may differ.
  bool is_certain = false;
};

/// Returns why the other side would refuse the certificate that `own` presents in this role, if it had the
/// authorities and rules of `judge` and the lists in `revoked`. There is no refusal without a certificate.
/// Unless `hosts` is empty, the certificate must be valid for one of them, or have an allowed URI.
PredictedRefusal predict_refusal(ssl_ctx_st* own, TlsRole role, const std::vector<std::string>& hosts,
                                 ssl_ctx_st* judge, std::shared_ptr<const Revocations> revoked);

/// Returns whether a subject alternative name of the certificate is `host`, a name or an address. The common
/// name does not count.
bool is_valid_for_host(const x509_st* certificate, const std::string& host);

/// Returns the last common name if there are several; empty if there is none. It may contain any bytes.
std::string common_name_of(const x509_st* certificate);
/// Returns the name that TlsOptions::client_name of `connection` selects; empty if there is none.
std::string selected_name_of(const ssl_st* connection, const x509_st* certificate);
/// Returns the subject and the URIs for the log, such as "CN=a,O=b": one line of limited length without
/// quotes.
std::string subject_of(const x509_st* certificate);

}  // namespace raft
