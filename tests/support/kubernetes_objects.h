// Encodes objects as Kubernetes' API server stores them.
#pragma once

#include <cstdint>
#include <string>

namespace kubernetes_objects {

inline std::string varint(std::uint64_t value) {
  std::string out;
  for (; value >= 128; value >>= 7U) out += static_cast<char>(value | 128U);
  return out + static_cast<char>(value);
}

inline std::string number(std::uint64_t field, std::uint64_t value) {
  return varint(field * 8) + varint(value);
}

inline std::string bytes(std::uint64_t field, const std::string& content) {
  return varint(field * 8 + 2) + varint(content.size()) + content;
}

inline std::string object(const std::string& kind, const std::string& content) {
  return std::string("k8s\0", 4) + bytes(1, bytes(1, "v1") + bytes(2, kind)) + bytes(2, content) +
         bytes(3, "");
}

/// A pod with a label, an owner and two containers.
inline std::string pod() {
  const std::string metadata =
      bytes(1, "web-1") + bytes(2, "") + bytes(3, "shop") + bytes(8, number(1, 1'797'516'005)) +
      bytes(11, bytes(1, "tier") + bytes(2, "no")) + bytes(13, bytes(1, "ReplicaSet") + number(6, 1));
  const std::string spec = bytes(2, bytes(1, std::string(32, 'a'))) +
                           bytes(2, bytes(1, "log") + bytes(2, "log:1")) + number(4, 30);
  return object("Pod", bytes(1, metadata) + bytes(2, spec) + bytes(3, bytes(1, "Running")));
}

}  // namespace kubernetes_objects
