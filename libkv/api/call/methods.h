// The table of all methods of the API (methods.cc). Dispatch, permissions, metrics and the paths of the JSON
// gateway follow from it.
#pragma once

#include <google/protobuf/descriptor.h>

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>

#include "libkv/rpc/server.h"

namespace kv::api {

struct Context;
struct SharedState;

/// Which callers may use a method while authentication is enabled (ETCD_API.md#permissions). It also decides
/// whether the method accepts an outdated token, which is a JWT from before the last change of users or
/// roles. As in etcd, only calls that need a permission for keys refuse one.
enum class Access : std::uint8_t {
  kEveryone,  ///< everyone, also without a token
  kKeys,      ///< users with a current token. The service checks their permissions for the keys, or the state
              ///< machine does when it applies the command
  kLease,     ///< the same, but an outdated token is enough for root, and for a lease without keys
  kPerRequest,  ///< the service or the state machine checks the user's roles
  kUser,        ///< every authenticated user
  kAdmin,       ///< users with the role root
};

/// Whether a learner serves a method (ETCD_API.md#order-of-checks). Members that have diverged need no such
/// rule: KvServer refuses reads and writes, and only local reads must check it themselves.
enum class LearnerPolicy : std::uint8_t {
  kRefuse,
  kServe,
  kServeSerializable,  ///< only requests for a serializable range
};

/// What a member that cannot serve does with a call, if its client repeats calls elsewhere (rerouting.h).
enum class Rerouting : std::uint8_t {
  kStays,  ///< nothing: it is meant for this member, needs no other one, or its clients do not repeat it
  kRead,   ///< sends it elsewhere whenever it waits, because it has no effect that a repetition would double
  kLogin,  ///< the same; it may stand for the stream that its client opens next
  kReadOnce,  ///< the same, for a stream that only gRPC itself repeats, once, before its first response
  kResumed,   ///< ends the stream, which its client reopens for as long as it takes
  kWrite,     ///< holds it before it begins, and sends it elsewhere only from there
};

struct Method {
  std::string_view path;  ///< "/package.Service/Method"
  Access access;
  Rerouting rerouting;
  std::string_view route;  ///< path in the JSON gateway, below /v3; empty: it does not serve the method
  LearnerPolicy learners;
  /// Registers the method's handler.
  void (*add)(const Method& method, rpc::Server& server, const Context& context,
              const std::shared_ptr<SharedState>& state);
};

std::span<const Method> methods();
/// Returns null if there is no such method.
const Method* find_method(std::string_view path);
/// Returns the access that a method requires; kAdmin if the table does not have it.
Access required_access(std::string_view path);
/// For rpc::ServerOptions::never_blocks.
bool never_blocks(std::string_view path);

/// Returns the definition in the .proto file of a method that has one.
const google::protobuf::MethodDescriptor& definition_of(std::string_view path);

}  // namespace kv::api
