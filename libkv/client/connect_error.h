// Why a connection could not be established, for calls and streams alike.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "libkv/client/error_class.h"
#include "libkv/client/settings.h"
#include "libraft/base/result.h"

namespace kv::client {

enum class ConnectFault : std::uint8_t {
  kOther,
  kNoServer,
  kClosed,  ///< by the server, without a reason
  kNoGrpc,
  kNoTls,
  kNoCommonVersion,

  // The client has refused the certificate of the server.
  kServerNotAllowed,
  kServerHasUri,
  kServerHasOtherHost,
  kServerExpired,
  kServerNotYetValid,
  kServerHasWrongUsage,
  kServerTooWeak,
  kServerNotTrusted,

  // The server has refused the client. An alert is all that it tells, and servers differ in which they send.
  kClientExpired,
  kClientRevoked,
  kClientHasWrongUsage,
  kClientCertificateRequired,
  kClientNotTrusted,
  kClientCertificateBad,
  kClientCertificateUnknown,
  kHandshakeRefused,
};

/// Recognizes a fault in the words of the system or of OpenSSL, such as the one that Settings::advice gets.
KV_EXPORT ConnectFault connect_fault_of(std::string_view fault);

/// Its message has "could not connect: ", the reason and, if that suggests a remedy, the advice of this
/// library and that of Settings::advice.
KV_EXPORT FailedAttempt failure_to_connect(const Settings& settings, std::size_t index,
                                           const raft::Error& error);

}  // namespace kv::client
