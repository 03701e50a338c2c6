// Says what to do about a TLS handshake that has failed because of a certificate or a setting.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "libkv/client/connect_error.h"
#include "libkv/rpc/client.h"

namespace tools {

/// Where the user can change the TLS settings of a connection.
struct TlsSettingNames {
  std::string_view cacert;
  std::string_view cert_and_key;
  std::string_view allowed_uri;
};

inline constexpr TlsSettingNames kTlsOptionNames{"--cacert", "--cert and --key", "--server-cert-allowed-uri"};
inline constexpr TlsSettingNames kTlsVariableNames{"KVCTL_CACERT", "KVCTL_CERT and KVCTL_KEY",
                                                   "KVCTL_SERVER_CERT_ALLOWED_URI"};
inline constexpr TlsSettingNames kTlsContextNames{"cacert in the context", "cert and key in the context",
                                                  "server-cert-allowed-uri in the context"};

/// The advice for connections with certain settings. The client library itself explains a wrong scheme, a
/// wrong port and an expired certificate.
class TlsAdvice {
 public:
  TlsAdvice(const kv::rpc::ClientTlsOptions& tls, const TlsSettingNames& names);

  /// Returns the text to append to `fault`, which is valid as long as this object. It may be empty.
  [[nodiscard]] std::string_view find(std::string_view fault) const;

 private:
  std::map<kv::client::ConnectFault, std::string> advice_;
};

}  // namespace tools
