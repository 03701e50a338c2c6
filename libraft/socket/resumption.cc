// In a resumed handshake, neither side sees a certificate. So a session must end as soon as anything has
// changed that the full handshake relied on:
//
// - The files and the rules. The sessions are stored in the SSL_CTX, and a ticket is only the ID of one.
//   Every listener has its own SSL_CTX, and gets a new one when its files are loaded again.
// - The revocation lists, which can also change on their own. A session has their version.
// - The time. A session ends when the next certificate expires: in the client's chain, in the server's, or
//   among the CAs.
//
// A resumption issues a new ticket, but the session keeps the FullHandshake that it goes back to, so it
// cannot be prolonged. A client whose session has ended notices nothing but a full handshake.
//
// Tickets that contain the session would need no memory, but OpenSSL 3.0 would parse the client's certificate
// for each of them, which takes longer than the rest of a resumed handshake.
#include "libraft/socket/resumption.h"

#include <openssl/x509.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <new>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "libraft/base/check.h"
#include "libraft/socket/certificate_files.h"
#include "libraft/socket/certificate_rules.h"
#include "libraft/socket/revocations.h"

namespace raft {
namespace {

using WallTime = std::chrono::sys_seconds;

constexpr std::chrono::seconds kSessionLifetime{3600};
/// The oldest sessions are dropped beyond this size. Each counts as kSessionBytes, plus the encoded
/// certificates that its client has sent.
constexpr std::size_t kSessionsBytesMax = 512U << 10U;
constexpr std::size_t kSessionBytes = 512;

struct FreeChain {
  void operator()(STACK_OF(X509) * chain) const { sk_X509_pop_free(chain, X509_free); }
};
using OwnedChain = std::unique_ptr<STACK_OF(X509), FreeChain>;
using OwnedSession = std::unique_ptr<SSL_SESSION, decltype(&SSL_SESSION_free)>;

/// What a full handshake has established.
struct FullHandshake {
  OwnedChain chain;  // of the client; null if it has no certificate
  WallTime from;
  WallTime until;
  std::uint64_t revocations_version = 0;
  std::size_t bytes = kSessionBytes;
};
using SharedHandshake = std::shared_ptr<const FullHandshake>;  // by the sessions that go back to it

WallTime wall_time() {
  return std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
}

/// Belongs to an SSL_CTX, and is freed together with it. Thread-safe.
class SessionCache {
 public:
  explicit SessionCache(std::vector<WallTime> expiries) : expiries_(std::move(expiries)) {}

  /// Returns the end of a session that begins `now`, as far as the server's own files decide.
  [[nodiscard]] WallTime end_of_session(WallTime now) const {
    WallTime end = now + kSessionLifetime;
    for (const WallTime expiry : expiries_) {
      if (expiry >= now) end = std::min(end, expiry);
    }
    return end;
  }

  void add(std::string id, OwnedSession session, std::size_t bytes) {
    const std::lock_guard lock(mutex_);
    if (!sessions_.emplace(id, std::move(session)).second) return;
    oldest_first_.emplace_back(std::move(id), bytes);
    for (bytes_ += bytes; bytes_ > kSessionsBytesMax; oldest_first_.pop_front()) {
      sessions_.erase(oldest_first_.front().first);
      bytes_ -= oldest_first_.front().second;
    }
    RAFT_CHECK(sessions_.size() == oldest_first_.size());
  }

  void clear() {
    const std::lock_guard lock(mutex_);
    sessions_.clear();
    oldest_first_.clear();
    bytes_ = 0;
  }

  /// Returns a copy, because a connection changes its session. Null if there is none.
  OwnedSession find(const std::string& id) const {
    const std::lock_guard lock(mutex_);
    const auto found = sessions_.find(id);
    return {found == sessions_.end() ? nullptr : SSL_SESSION_dup(found->second.get()), SSL_SESSION_free};
  }

 private:
  const std::vector<WallTime> expiries_;  // of the server's certificates and CAs
  mutable std::mutex mutex_;              // guards the members below
  std::map<std::string, OwnedSession> sessions_;
  std::deque<std::pair<std::string, std::size_t>> oldest_first_;  // the ID and the size of each session
  std::size_t bytes_ = 0;
};

template <class Attached>
void free_attached(void* /*parent*/, void* attached, CRYPTO_EX_DATA* /*data*/, int /*index*/,
                   long /*argument*/, void* /*pointer*/) {
  const std::unique_ptr<Attached> freed(static_cast<Attached*>(attached));
}

int share_handshake(CRYPTO_EX_DATA* /*to*/, const CRYPTO_EX_DATA* /*from*/, void** attached, int /*index*/,
                    long /*argument*/, void* /*pointer*/) {
  if (*attached != nullptr)
    *attached = std::make_unique<SharedHandshake>(*static_cast<SharedHandshake*>(*attached)).release();
  return 1;
}

int cache_index() {
  static const int index =
      SSL_CTX_get_ex_new_index(0, nullptr, nullptr, nullptr, free_attached<SessionCache>);
  return index;
}

int handshake_index() {
  static const int index =
      SSL_SESSION_get_ex_new_index(0, nullptr, nullptr, share_handshake, free_attached<SharedHandshake>);
  return index;
}

SessionCache& cache_of(const SSL* connection) {
  return *static_cast<SessionCache*>(SSL_CTX_get_ex_data(SSL_get_SSL_CTX(connection), cache_index()));
}

/// For a session that is in the cache, or was resumed from it.
const FullHandshake& full_handshake_of(const SSL_SESSION* session) {
  const auto* const attached =
      static_cast<SharedHandshake*>(SSL_SESSION_get_ex_data(session, handshake_index()));
  RAFT_CHECK(attached != nullptr);
  return **attached;
}

/// Returns null if OpenSSL lacks memory.
SharedHandshake describe_full_handshake(const SSL* connection) {
  auto full = std::make_shared<FullHandshake>();
  full->from = wall_time();
  full->until = cache_of(connection).end_of_session(full->from);
  full->revocations_version = revocations_of(connection).version();
  const X509* const certificate = SSL_get0_peer_certificate(connection);
  if (certificate == nullptr) return full;
  if (STACK_OF(X509)* const verified = SSL_get0_verified_chain(connection))
    full->chain.reset(X509_chain_up_ref(verified));
  if (!full->chain) return nullptr;
  for (int i = 0; i < sk_X509_num(full->chain.get()); ++i)
    full->until = std::min(full->until, validity_of(sk_X509_value(full->chain.get(), i)).until);
  full->bytes += static_cast<std::size_t>(i2d_X509(certificate, nullptr));
  const STACK_OF(X509)* const others = SSL_get_peer_cert_chain(connection);
  for (int i = 0; i < sk_X509_num(others); ++i)
    full->bytes += static_cast<std::size_t>(i2d_X509(sk_X509_value(others, i), nullptr));
  return full;
}

/// Stores a copy, because OpenSSL invalidates the original if the client disconnects without close_notify.
int store_session(SSL* connection, SSL_SESSION* session) {
  constexpr int kIsNotKept = 0;
  OwnedSession copy(SSL_SESSION_dup(session), SSL_SESSION_free);
  if (!copy) return kIsNotKept;
  if (SSL_session_reused(connection) == 0) {
    auto full = std::make_unique<SharedHandshake>(describe_full_handshake(connection));
    if (!*full || SSL_SESSION_set_ex_data(copy.get(), handshake_index(), full.get()) != 1) return kIsNotKept;
    std::ignore = full.release();
  }
  unsigned size = 0;
  const auto* const id = reinterpret_cast<const char*>(SSL_SESSION_get_id(session, &size));
  const std::size_t bytes = full_handshake_of(copy.get()).bytes;
  cache_of(connection).add(std::string(id, size), std::move(copy), bytes);
  return kIsNotKept;
}

SSL_SESSION* find_session(SSL* connection, const unsigned char* id, int size, int* needs_reference) {
  *needs_reference = 0;
  OwnedSession session =
      cache_of(connection)
          .find(std::string(reinterpret_cast<const char*>(id), static_cast<std::size_t>(size)));
  if (!session) return nullptr;
  const FullHandshake& full = full_handshake_of(session.get());
  const Revocations& revoked = revocations_of(connection);
  const WallTime now = wall_time();
  // The lists may also have changed between the verification of the chain and the end of that handshake.
  const bool is_valid = full.from <= now && now < full.until &&
                        full.revocations_version == revoked.version() &&
                        !revoked.has_any_of(full.chain.get());
  return is_valid ? session.release() : nullptr;
}

/// A client of TLS 1.3 that cannot resume, such as Go's by default, would only displace others' sessions.
int omit_useless_ticket(SSL* connection, int* /*alert*/, void* /*argument*/) {
  const unsigned char* modes = nullptr;
  std::size_t size = 0;
  if (SSL_client_hello_get0_ext(connection, TLSEXT_TYPE_psk_kex_modes, &modes, &size) != 1)
    SSL_set_num_tickets(connection, 0);
  return SSL_CLIENT_HELLO_SUCCESS;
}

std::vector<WallTime> expiries_in(SSL_CTX* context) {
  std::vector<WallTime> expiries = {validity_of(SSL_CTX_get0_certificate(context)).until};
  STACK_OF(X509)* intermediates = nullptr;
  SSL_CTX_get0_chain_certs(context, static_cast<void*>(&intermediates));
  const OwnedChain authorities(X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context)));
  if (!authorities) throw std::bad_alloc();
  for (const STACK_OF(X509)* const list : {intermediates, authorities.get()}) {
    for (int i = 0; i < sk_X509_num(list); ++i) expiries.push_back(validity_of(sk_X509_value(list, i)).until);
  }
  return expiries;
}

}  // namespace

void allow_resumption(SSL_CTX* context) {
  auto cache = std::make_unique<SessionCache>(expiries_in(context));
  if (handshake_index() < 0 || SSL_CTX_set_ex_data(context, cache_index(), cache.get()) != 1)
    throw std::bad_alloc();
  std::ignore = cache.release();
  // OpenSSL requires this ID if it verifies clients. It need not differ, because no cache is shared.
  constexpr unsigned char kContextId = 1;
  SSL_CTX_set_session_id_context(context, &kContextId, sizeof kContextId);
  SSL_CTX_set_options(context, SSL_OP_NO_TICKET);  // in TLS 1.3, a ticket is then the ID of a session
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_SERVER | SSL_SESS_CACHE_NO_INTERNAL);
  SSL_CTX_set_timeout(context, kSessionLifetime.count());
  SSL_CTX_set_num_tickets(context, 1);
  SSL_CTX_set_client_hello_cb(context, omit_useless_ticket, nullptr);
  SSL_CTX_sess_set_new_cb(context, store_session);
  SSL_CTX_sess_set_get_cb(context, find_session);
}

void forget_sessions(SSL_CTX* context) {
  if (auto* const cache = static_cast<SessionCache*>(SSL_CTX_get_ex_data(context, cache_index())))
    cache->clear();
}

const STACK_OF(X509) * verified_chain_of(const SSL* connection) {
  if (SSL_session_reused(connection) == 0) return SSL_get0_verified_chain(connection);
  return full_handshake_of(SSL_get0_session(connection)).chain.get();
}

}  // namespace raft
