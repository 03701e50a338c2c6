#include "tools/common/cluster/tls_advice.h"

#include <initializer_list>

namespace tools {

TlsAdvice::TlsAdvice(const kv::rpc::ClientTlsOptions& tls, const TlsSettingNames& names) {
  using enum kv::client::ConnectFault;
  const auto add = [this](std::initializer_list<kv::client::ConnectFault> faults, const std::string& advice) {
    for (const auto fault : faults) advice_.emplace(fault, " (" + advice + ")");
  };
  const std::string cacert(names.cacert);
  const std::string cert_and_key(names.cert_and_key);
  const std::string allowed_uri(names.allowed_uri);

  add({kServerNotAllowed}, "check " + allowed_uri);
  add({kServerHasUri}, "use " + allowed_uri + " to verify the server by its URI");
  add({kServerHasOtherHost},
      "connect by a name or an address that the server's certificate lists, or add this one to it");
  add({kServerNotYetValid}, "check the clock of this machine, and of the one that has issued it");
  add({kServerHasWrongUsage}, "the server needs a certificate with the extended key usage serverAuth");
  add({kServerTooWeak}, "the server needs a certificate with a stronger key or signature");
  add({kServerNotTrusted},
      tls.trusted_ca_file.empty()
          ? "use " + cacert + " to specify the CA certificate of the server"
          : "no CA in " + tls.trusted_ca_file +
                " has signed it, or the server sends no intermediate certificate; check " + cacert +
                " and the address");

  add({kNoCommonVersion},
      "the server and this client have no version of TLS in common; the server must allow 1.2 or 1.3");
  if (tls.cert_file.empty()) {
    const std::string use_certificate = "use " + cert_and_key + " to specify a client certificate";
    add({kClientCertificateRequired, kClientCertificateBad}, use_certificate);
    add({kHandshakeRefused},
        "if the server requires one, " + use_certificate + "; else check its cipher suites");
    return;
  }
  add({kClientNotTrusted, kClientCertificateRequired},
      "the server does not trust the CA of " + tls.cert_file + "; use " + cert_and_key +
          " to specify a certificate from the CA of this cluster");
  add({kClientRevoked}, tls.cert_file + " has been revoked; have a new one issued");
  add({kClientHasWrongUsage}, tls.cert_file + " lacks the extended key usage clientAuth");
  add({kClientCertificateBad, kClientCertificateUnknown},
      "the server has refused " + tls.cert_file + "; its log says why");
  add({kHandshakeRefused}, "the server does not allow the name in " + tls.cert_file +
                               ", or has no cipher suite in common with this client; its log says which");
}

std::string_view TlsAdvice::find(std::string_view fault) const {
  const auto found = advice_.find(kv::client::connect_fault_of(fault));
  return found == advice_.end() ? std::string_view() : found->second;
}

}  // namespace tools
