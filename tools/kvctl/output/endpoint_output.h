// The responses of several endpoints, and how they are printed.
#pragma once

#include <chrono>
#include <ostream>
#include <string>
#include <vector>

#include "libkv/api/proto/rpc.pb.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {

struct EndpointStatus {
  std::string endpoint;
  etcdserverpb::StatusResponse status;
};

struct EndpointHealth {
  std::string endpoint;
  bool healthy = false;
  std::chrono::nanoseconds took{};
  std::string error;
};

struct EndpointHash {
  std::string endpoint;
  etcdserverpb::HashKVResponse hash;
};

void print(std::ostream& out, const Style& style, const std::vector<EndpointStatus>& endpoints);
void print(std::ostream& out, const Style& style, const std::vector<EndpointHash>& endpoints);

/// In the simple format, unhealthy endpoints are printed to `err`, as etcdctl does.
void print(std::ostream& out, std::ostream& err, const Style& style,
           const std::vector<EndpointHealth>& endpoints);

}  // namespace tools::kvctl
