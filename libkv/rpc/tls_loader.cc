// Only in libkv-client.so, which does not link to libraft.so and OpenSSL, because loading these takes a fifth
// of the time of a short command. These private definitions load them when a connection first needs TLS.
#include <chrono>
#include <utility>

#include "libraft/base/library.h"
#include "libraft/socket/tls_context.h"

namespace raft {
namespace {

Result<const TlsFactories*> load_tls() {
  ASSIGN_OR_RETURN(const auto factories,
                   load_function<decltype(raft_tls_factories)>(KVD_TLS_LIBRARY, "raft_tls_factories"));
  return factories();
}

}  // namespace

Result<TlsContext> TlsContext::for_server(TlsOptions options, const char* protocols, LogSink log) {
  ASSIGN_OR_RETURN(const TlsFactories* tls, load_tls());
  return tls->for_server(std::move(options), protocols, std::move(log));
}

Result<TlsContext> TlsContext::for_client(TlsOptions options, const char* protocols, LogSink log,
                                          std::chrono::milliseconds replacement_time) {
  ASSIGN_OR_RETURN(const TlsFactories* tls, load_tls());
  return tls->for_client(std::move(options), protocols, std::move(log), replacement_time);
}

}  // namespace raft
