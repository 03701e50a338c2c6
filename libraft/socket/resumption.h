// Lets the clients of a server resume their TLS sessions.
#pragma once

#include <openssl/ssl.h>

namespace raft {

/// Enables resumption for a server's `context`, which must have its certificate, its CAs and its rules
/// (add_certificate_rules). A session is resumed only by this context, and only while a full handshake would
/// have the same result.
void allow_resumption(SSL_CTX* context);

/// Frees the sessions of a context that has been replaced. Its open connections may keep it for a long time.
void forget_sessions(SSL_CTX* context);

/// Returns the other side's chain as it was verified, in a resumed session by the full handshake. May be
/// null. It exists as long as the connection.
const STACK_OF(X509) * verified_chain_of(const SSL* connection);

}  // namespace raft
