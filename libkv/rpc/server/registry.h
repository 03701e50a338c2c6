// The methods that are registered with a server.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>

#include "libkv/rpc/server.h"
#include "libkv/rpc/status.h"

namespace kv::rpc {

/// Must be filled before the server starts. After that, all I/O threads read it.
class Registry {
 public:
  void add(Method method);

  /// Returns null if there is no such method.
  [[nodiscard]] const Method* find(std::string_view path) const;
  /// Returns the error for a path that find() does not know.
  [[nodiscard]] Status unimplemented_status(std::string_view path) const;

 private:
  struct Hash {
    using is_transparent = void;
    std::size_t operator()(std::string_view text) const { return std::hash<std::string_view>()(text); }
  };
  std::unordered_map<std::string, std::unique_ptr<Method>, Hash, std::equal_to<>> methods_;
  std::unordered_set<std::string> services_;
};

}  // namespace kv::rpc
