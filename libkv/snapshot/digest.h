// Computes the SHA-256 digest of a stream.
#pragma once

#include <openssl/types.h>

#include <memory>
#include <string>
#include <string_view>

#include "libkv/export.h"

namespace kv {

class KV_EXPORT Digest {
 public:
  Digest();

  void update(std::string_view bytes);
  /// Returns the digest (32 bytes) of all bytes so far. More bytes may follow.
  [[nodiscard]] std::string value() const;

 private:
  using Context = std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)>;
  const Context context_;
};

}  // namespace kv
