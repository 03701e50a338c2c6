#include <google/protobuf/descriptor.h>

#include <set>

#include "libkv/api/call/methods.h"
#include "libkv/api/proto/election.pb.h"
#include "libkv/api/proto/health.pb.h"
#include "libkv/api/proto/lock.pb.h"
#include "libkv/api/proto/sessions.pb.h"
#include "tests/unit/api/auth_fixture.h"

namespace kv::api {
namespace {

using google::protobuf::MethodDescriptor;

/// All methods of the services in the .proto files.
std::vector<const MethodDescriptor*> all_methods() {
  std::vector<const MethodDescriptor*> methods;
  for (const auto* file :
       {etcdserverpb::RangeRequest::descriptor()->file(), v3lockpb::LockRequest::descriptor()->file(),
        v3electionpb::LeaderRequest::descriptor()->file(), kvd::OpenSessionRequest::descriptor()->file(),
        grpc::health::v1::HealthCheckRequest::descriptor()->file()}) {
    for (int i = 0; i < file->service_count(); ++i) {
      for (int j = 0; j < file->service(i)->method_count(); ++j)
        methods.push_back(file->service(i)->method(j));
    }
  }
  return methods;
}

std::string path_of(const MethodDescriptor& method) {
  return "/" + std::string(method.service()->full_name()) + "/" + std::string(method.name());
}

bool has_rule(std::string_view path) {
  return find_method(path) != nullptr;
}

TEST(Access, EveryMethodHasARule) {
  EXPECT_GT(all_methods().size(), 50U);
  for (const MethodDescriptor* method : all_methods())
    EXPECT_TRUE(has_rule(path_of(*method))) << path_of(*method);
}

TEST(Access, MethodsWithoutARuleRequireAnAdministrator) {
  EXPECT_FALSE(has_rule("/etcdserverpb.KV/New"));
  EXPECT_EQ(required_access("/etcdserverpb.KV/New"), Access::kAdmin);
}

/// Calls each method with a valid request, as different users.
class MethodAccess : public AuthTest {
 protected:
  /// Calls a method with an empty request, or with the fields without which the request would be invalid.
  rpc::Status call_method(const MethodDescriptor& method, const rpc::Metadata& metadata) {
    const std::string path = path_of(method);
    std::string request;
    if (path.starts_with("/etcdserverpb.KV/") && !path.ends_with("/Txn") && !path.ends_with("/Compact")) {
      request = range("k").SerializeAsString();  // the key is the first field of all these requests
    }
    if (path.starts_with("/v3electionpb.Election/") &&
        (path.ends_with("Proclaim") || path.ends_with("Resign"))) {
      v3electionpb::ResignRequest named;
      named.mutable_leader()->set_key("k");
      request = named.SerializeAsString();
    }
    if (path.ends_with("/MemberAdd")) {
      etcdserverpb::MemberAddRequest add;
      add.add_peerurls("http://127.0.0.1:1");
      request = add.SerializeAsString();
    }
    if (path.ends_with("/MemberUpdate")) {
      etcdserverpb::MemberUpdateRequest update;
      update.add_peerurls("http://127.0.0.1:1");
      request = update.SerializeAsString();
    }
    if (path.ends_with("/Unlock")) request = range("k").SerializeAsString();
    if (path.ends_with(".Watch/Watch")) {
      etcdserverpb::WatchRequest create;
      create.mutable_create_request()->set_key("k");
      return watch_refusal(create, metadata);
    }
    if (method.client_streaming() || method.server_streaming()) return stream_status(path, request, metadata);
    return raw(path, request, metadata).status;
  }
};

TEST_F(MethodAccess, OnlyFourMethodsNeedNoAuthentication) {
  enable();
  std::set<std::string> open;
  for (const MethodDescriptor* method : all_methods()) {
    const std::string path = path_of(*method);
    if (required_access(path) == Access::kEveryone) {
      open.insert(path);
      continue;
    }
    const rpc::Status status = call_method(*method, {});
    EXPECT_EQ(status.message, "etcdserver: user name is empty") << path;
    EXPECT_EQ(status.code, path.starts_with("/v3") ? rpc::Code::kUnknown : rpc::Code::kInvalidArgument)
        << path;
  }
  EXPECT_EQ(open, (std::set<std::string>{"/etcdserverpb.Auth/AuthStatus", "/etcdserverpb.Auth/Authenticate",
                                         "/grpc.health.v1.Health/Check", "/grpc.health.v1.Health/List",
                                         "/grpc.health.v1.Health/Watch"}));
}

TEST_F(MethodAccess, MemberListNeedsNoAuthenticationIfConfigured) {
  enable();
  context_.options.open_member_list = true;
  for (const char* body : {"", "\x08\x01"}) {  // the second body sets `linearizable`
    for (const rpc::Metadata& metadata : {rpc::Metadata(), rpc::Metadata{{"token", "abcdefghijklmnop.1"}}}) {
      const rpc::UnaryResult listed = raw("/etcdserverpb.Cluster/MemberList", body, metadata);
      EXPECT_EQ(listed.status, rpc::Status{});
      etcdserverpb::MemberListResponse response;
      EXPECT_TRUE(response.ParseFromString(listed.response));
      EXPECT_EQ(response.members_size(), 1);
    }
  }
  EXPECT_EQ(raw("/etcdserverpb.Maintenance/Status", "").status.message, "etcdserver: user name is empty");
}

TEST_F(MethodAccess, UnknownTokensAreRefusedByAllMethods) {
  enable();
  for (const MethodDescriptor* method : all_methods()) {
    const std::string path = path_of(*method);
    if (required_access(path) == Access::kEveryone) continue;
    const rpc::Status status = call_method(*method, {{"token", "abcdefghijklmnop.1"}});
    EXPECT_EQ(status.message, "etcdserver: invalid auth token") << path;
    EXPECT_EQ(status.code, path.starts_with("/v3") ? rpc::Code::kUnknown : rpc::Code::kUnauthenticated)
        << path;
  }
}

TEST_F(MethodAccess, UsersCannotCallMethodsForAdministrators) {
  enable();
  const rpc::Metadata alice = as("alice");
  for (const MethodDescriptor* method : all_methods()) {
    const std::string path = path_of(*method);
    const bool readable_by_users = path.ends_with("/UserGet") || path.ends_with("/RoleGet");
    const bool changes_auth =
        path.starts_with("/etcdserverpb.Auth/") && required_access(path) == Access::kPerRequest;
    if (required_access(path) == Access::kAdmin || (changes_auth && !readable_by_users)) {
      EXPECT_EQ(call_method(*method, alice),
                (rpc::Status{rpc::Code::kPermissionDenied, "etcdserver: permission denied"}))
          << path;
    }
    if (required_access(path) == Access::kUser) {
      EXPECT_TRUE(call_method(*method, alice).ok()) << path;
    }
  }
}

}  // namespace
}  // namespace kv::api
