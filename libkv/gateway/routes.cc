#include "libkv/gateway/routes.h"

#include <array>
#include <map>

#include "libkv/api/call/methods.h"

namespace kv::gateway {
namespace {

using google::protobuf::MethodDescriptor;

constexpr std::array<std::string_view, 3> kPrefixes = {"/v3", "/v3beta", "/v3alpha"};

/// etcd serves these methods also below /kv.
constexpr std::array<std::string_view, 3> kSecondPaths = {"/kv/lease/revoke", "/kv/lease/timetolive",
                                                          "/kv/lease/leases"};

using Table = std::map<std::string_view, const MethodDescriptor*>;

Table make_table() {
  Table table;
  for (const api::Method& method : api::methods()) {
    if (!method.route.empty()) table.emplace(method.route, &api::definition_of(method.path));
  }
  for (const std::string_view path : kSecondPaths)
    table.emplace(path, table.at(path.substr(path.find("/lease"))));
  return table;
}

/// Returns the path without its prefix, beginning with the slash; empty if it has none of the prefixes.
std::string_view without_prefix(std::string_view path) {
  for (const std::string_view prefix : kPrefixes) {
    if (path.starts_with(prefix) && path.size() > prefix.size() && path[prefix.size()] == '/') {
      return path.substr(prefix.size());
    }
  }
  return {};
}

}  // namespace

const MethodDescriptor* find_route(std::string_view path) {
  static const Table table = make_table();
  const auto found = table.find(without_prefix(path));
  return found == table.end() ? nullptr : found->second;
}

bool is_gateway_path(std::string_view path) {
  return !without_prefix(path).empty();
}

}  // namespace kv::gateway
