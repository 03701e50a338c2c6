// Finds the CAs that the operating system trusts.
#pragma once

#include <openssl/types.h>

#include "libraft/base/result.h"

namespace raft {

/// Makes `context` trust the system's CAs, or those that $SSL_CERT_FILE and $SSL_CERT_DIR name. This also
/// works with an OpenSSL that was built for another system, like the one in kvd's archive. Fails only for
/// lack of file descriptors.
Result<void> trust_system_cas(SSL_CTX* context);

}  // namespace raft
