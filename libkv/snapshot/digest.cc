#include "libkv/snapshot/digest.h"

#include <openssl/evp.h>

#include "libkv/snapshot/format.h"
#include "libraft/base/check.h"

namespace kv {

Digest::Digest() : context_(EVP_MD_CTX_new(), EVP_MD_CTX_free) {
  RAFT_CHECK(context_ != nullptr);
  RAFT_CHECK(EVP_DigestInit_ex(context_.get(), EVP_sha256(), nullptr) == 1);
}

void Digest::update(std::string_view bytes) {
  RAFT_CHECK(EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size()) == 1);
}

std::string Digest::value() const {
  const Context copy(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  RAFT_CHECK(EVP_MD_CTX_copy_ex(copy.get(), context_.get()) == 1);
  std::string digest(kDigestBytes, '\0');
  unsigned int size = 0;
  RAFT_CHECK(EVP_DigestFinal_ex(copy.get(), reinterpret_cast<unsigned char*>(digest.data()), &size) == 1);
  RAFT_CHECK(size == kDigestBytes);
  return digest;
}

}  // namespace kv
