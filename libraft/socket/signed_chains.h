// Remembers the chains of certificates whose signatures are correct.
#pragma once

#include <openssl/x509_vfy.h>

#include <cstddef>
#include <mutex>
#include <set>
#include <string>

namespace raft {

/// The same few clients connect again and again, and checking the signatures of their certificates is a
/// seventh of a server's work in a handshake. Whether each certificate of a chain is signed by the next one
/// depends only on their bytes, so it is checked once. All else is decided anew each time: which chain leads
/// to a trusted CA, its validity and constraints, and that the other side has the private key. Thread-safe.
class SignedChains {
 public:
  /// When there are so many, all are forgotten. Only chains that end at a trusted CA count.
  static constexpr std::size_t kChainsMax = 1024;

  /// Has the result and the effects of X509_verify_cert().
  int verify(X509_STORE_CTX* verification);

 private:
  static int check_signatures_and_times(X509_STORE_CTX* verification);
  [[nodiscard]] bool contains(const std::string& chain) const;
  void add(std::string chain);

  mutable std::mutex mutex_;      // guards chains_
  std::set<std::string> chains_;  // the SHA-256 digests of the certificates of each
};

}  // namespace raft
