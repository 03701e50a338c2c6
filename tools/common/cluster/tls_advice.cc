#include "tools/common/cluster/tls_advice.h"

#include <algorithm>
#include <utility>

namespace tools {

TlsAdvice::TlsAdvice(const kv::rpc::ClientTlsOptions& tls, const TlsSettingNames& names) {
  const auto add = [this](std::vector<std::string_view> reasons, const std::string& advice,
                          std::string_view condition = {}) {
    rules_.push_back({std::move(reasons), " (" + advice + ")", condition});
  };
  const std::string cacert(names.cacert);
  const std::string cert_and_key(names.cert_and_key);
  const std::string allowed_uri(names.allowed_uri);

  // The client has refused the server.
  add({"none of the allowed names"}, "check " + allowed_uri);
  const std::vector<std::string_view> wrong_host = {"ostname mismatch", "IP address mismatch"};
  add(wrong_host, "use " + allowed_uri + " to verify the server by its URI", "URI:");
  add(wrong_host,
      "connect by a name or an address that the server's certificate lists, or add this one to it");
  add({"certificate is not yet valid"}, "check the clock of this machine, and of the one that has issued it");
  add({"certificate purpose"}, "the server needs a certificate with the extended key usage serverAuth");
  add({"too weak"}, "the server needs a certificate with a stronger key or signature");
  add({"unable to get local issuer", "unable to get issuer", "unable to verify the first", "self-signed",
       "self signed", "certificate signature failure"},
      tls.trusted_ca_file.empty()
          ? "use " + cacert + " to specify the CA certificate of the server"
          : "no CA in " + tls.trusted_ca_file +
                " has signed it, or the server sends no intermediate certificate; check " + cacert +
                " and the address");

  // The server has refused the client. An alert is all that it tells, and servers differ in which they send.
  add({"alert protocol version", "unsupported protocol"},
      "the server and this client have no version of TLS in common; the server must allow 1.2 or 1.3");
  if (tls.cert_file.empty()) {
    const std::string use_certificate = "use " + cert_and_key + " to specify a client certificate";
    add({"alert certificate required", "alert bad certificate"}, use_certificate);
    add({"alert handshake failure"},
        "if the server requires one, " + use_certificate + "; else check its cipher suites");
    return;
  }
  add({"alert unknown ca", "alert decrypt error", "alert certificate required"},
      "the server does not trust the CA of " + tls.cert_file + "; use " + cert_and_key +
          " to specify a certificate from the CA of this cluster");
  add({"alert certificate revoked"}, tls.cert_file + " has been revoked; have a new one issued");
  add({"alert unsupported certificate"}, tls.cert_file + " lacks the extended key usage clientAuth");
  add({"alert bad certificate", "alert certificate unknown"},
      "the server has refused " + tls.cert_file + "; its log says why");
  add({"alert handshake failure"},
      "the server does not allow the name in " + tls.cert_file +
          ", or has no cipher suite in common with this client; its log says which");
}

std::string_view TlsAdvice::find(std::string_view fault) const {
  const auto is_in_fault = [fault](std::string_view text) { return fault.contains(text); };
  const auto rule = std::ranges::find_if(rules_, [&](const Rule& one) {
    return is_in_fault(one.condition) && std::ranges::any_of(one.reasons, is_in_fault);
  });
  return rule == rules_.end() ? std::string_view() : rule->advice;
}

}  // namespace tools
