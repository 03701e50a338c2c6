// Finds the CAs that the operating system trusts.
#pragma once

#include <openssl/types.h>

namespace raft {

/// Makes `context` trust the system's CAs, or those that $SSL_CERT_FILE and $SSL_CERT_DIR name. This also
/// works with an OpenSSL that was built for another system, like the one in kvd's archive.
void trust_system_cas(SSL_CTX* context);

}  // namespace raft
