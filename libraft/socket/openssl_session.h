// The implementation of TlsSession.
#pragma once

#include <memory>
#include <string>

#include "libraft/socket/tls_context.h"
#include "libraft/socket/tls_session.h"

namespace raft {

/// Runs `connection` on `socket`. For `refusal`, see record_refused_certificate().
std::unique_ptr<TlsSession> make_openssl_session(TlsConnection connection, int socket, std::string& refusal);

}  // namespace raft
