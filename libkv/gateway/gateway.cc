#include "libkv/gateway/gateway.h"

#include <memory>
#include <utility>

#include "libkv/gateway/errors.h"
#include "libkv/gateway/gateway_call.h"
#include "libkv/gateway/routes.h"
#include "libkv/rpc/http/http_text.h"

namespace kv::gateway {
namespace {

using google::protobuf::MethodDescriptor;
using rpc::Code;
using rpc::HttpRequest;

constexpr std::string_view kMetadataPrefix = "grpc-metadata-";

/// A plain text error like those of Go's net/http.
rpc::HttpResponse plain_error(int status) {
  rpc::HttpResponse response = rpc::plain_response(status);
  response.body = std::string(rpc::http_reason(status)) + "\n";
  response.headers.emplace_back("X-Content-Type-Options", "nosniff");
  return response;
}

/// The metadata that a gRPC client would send.
rpc::Metadata metadata_of(const rpc::Metadata& headers) {
  rpc::Metadata metadata;
  for (const auto& [name, value] : headers) {
    if (name == "authorization") metadata.emplace_back(name, value);
    if (name.starts_with(kMetadataPrefix)) {
      metadata.emplace_back(name.substr(kMetadataPrefix.size()), value);
    }
  }
  return metadata;
}

void serve(const rpc::Server& server, const GatewayOptions& options, const MethodDescriptor& types,
           HttpRequest request, const HttpAnswer& answer) {
  const std::string path = "/" + types.service()->full_name() + "/" + types.name();
  const rpc::Method* const method = server.find(path);
  if (method == nullptr) {
    return answer(error_page({Code::kUnimplemented, "unknown method " + types.name() + " for service " +
                                                        types.service()->full_name()}));
  }
  const auto call =
      std::make_shared<GatewayCall>(GatewayCall::Parts{.method = method,
                                                       .types = &types,
                                                       .exchange = std::move(request.exchange),
                                                       .answer = answer,
                                                       .metadata = metadata_of(request.headers),
                                                       .client = std::move(request.client),
                                                       .message_bytes_max = options.message_bytes_max});
  call->run(request.body, request.body_continues);
}

}  // namespace

bool has_streamed_body(std::string_view target) {
  const MethodDescriptor* const types = find_route(target.substr(0, target.find('?')));
  return types != nullptr && types->client_streaming();
}

rpc::HttpHandler with_gateway(const rpc::Server& server, GatewayOptions options, rpc::HttpHandler fallback) {
  return [&server, options, fallback = std::move(fallback)](HttpRequest request, const HttpAnswer& answer) {
    const std::string path = request.target.substr(0, request.target.find('?'));
    if (!is_gateway_path(path)) return fallback(std::move(request), answer);
    const MethodDescriptor* const types = find_route(path);
    if (types == nullptr) return answer(plain_error(404));
    if (request.method != "POST") return answer(plain_error(405));
    serve(server, options, *types, std::move(request), answer);
  };
}

}  // namespace kv::gateway
