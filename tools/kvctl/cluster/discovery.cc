#include "tools/kvctl/cluster/discovery.h"

#include <arpa/nameser.h>
#include <netdb.h>
#include <netinet/in.h>
#include <resolv.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <map>
#include <random>
#include <utility>

namespace tools::kvctl {
namespace {

/// The priority, the weight and the port come before the target.
constexpr int kSrvTargetOffset = 6;

bool is_host_name(const std::string& name) {
  const auto is_allowed = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.';
  };
  return !name.empty() && name != "." && std::ranges::all_of(name, is_allowed);
}

/// Sorts by priority. Within a priority, the chance of a record to come first is proportional to its weight.
std::vector<SrvRecord> in_order_of_use(std::vector<SrvRecord> records) {
  constexpr double kWeightMin = 0.001;
  std::random_device random;
  std::multimap<std::pair<std::uint16_t, double>, SrvRecord> ordered;
  for (const SrvRecord& record : records) {
    std::exponential_distribution<double> delay(record.weight + kWeightMin);
    ordered.emplace(std::pair(record.priority, delay(random)), record);
  }
  records.clear();
  for (auto& entry : ordered) records.push_back(std::move(entry.second));
  return records;
}

Outcome<std::vector<SrvRecord>> look_up_srv(const std::string& name) {
  struct __res_state resolver = {};
  if (res_ninit(&resolver) != 0)
    return refuse(kExitUnavailable, name + ": the resolver cannot be initialized");
  std::string response(NS_MAXMSG, '\0');
  const int size = res_nsearch(&resolver, name.c_str(), ns_c_in, ns_t_srv,
                               reinterpret_cast<unsigned char*>(response.data()), NS_MAXMSG);
  const bool has_failed = size < 0 && h_errno != HOST_NOT_FOUND && h_errno != NO_DATA;
  res_nclose(&resolver);
  if (has_failed) return refuse(kExitUnavailable, name + ": the DNS server failed or did not respond");
  response.resize(static_cast<std::size_t>(std::max(size, 0)));
  std::vector<SrvRecord> records = parse_srv_response(response);
  if (records.empty()) return refuse(kExitUnavailable, name + ": has no SRV records");
  return in_order_of_use(std::move(records));
}

std::string srv_name(const ParsedOptions& parsed, bool tls) {
  const std::string suffix = parsed.text("discovery-srv-name");
  return (tls ? "_etcd-client-ssl" : "_etcd-client") + (suffix.empty() ? "" : "-" + suffix) + "._tcp." +
         parsed.text("discovery-srv");
}

}  // namespace

std::vector<SrvRecord> parse_srv_response(std::string_view response) {
  std::vector<SrvRecord> records;
  ns_msg message;
  if (ns_initparse(reinterpret_cast<const unsigned char*>(response.data()), static_cast<int>(response.size()),
                   &message) != 0)
    return records;
  ns_rr answer;
  for (int i = 0; ns_parserr(&message, ns_s_an, i, &answer) == 0; ++i) {
    if (answer.type != ns_t_srv || answer.rdlength <= kSrvTargetOffset) continue;
    std::array<char, NS_MAXDNAME> target{};
    const int used = dn_expand(ns_msg_base(message), ns_msg_end(message), answer.rdata + kSrvTargetOffset,
                               target.data(), NS_MAXDNAME);
    const auto number_at = [&answer](int offset) {
      return static_cast<std::uint16_t>(ns_get16(answer.rdata + offset));
    };
    if (used != answer.rdlength - kSrvTargetOffset) continue;
    SrvRecord record{
        .priority = number_at(0), .weight = number_at(2), .port = number_at(4), .target = target.data()};
    if (record.port != 0 && is_host_name(record.target)) records.push_back(std::move(record));
  }
  return records;
}

Outcome<void> discover_endpoints(const ParsedOptions& parsed, std::ostream& err, Settings& settings) {
  const bool is_secure = !parsed.is_on("insecure-discovery");
  std::vector<Endpoint> endpoints;
  std::vector<std::string> errors;
  for (const bool tls : {true, false}) {
    const auto records = look_up_srv(srv_name(parsed, tls));
    if (!records) errors.push_back(records.error().text);
    for (const SrvRecord& record : records.value_or(std::vector<SrvRecord>())) {
      const std::string url =
          (tls ? "https://" : "http://") + record.target + ".:" + std::to_string(record.port);
      if (tls || !is_secure) {
        endpoints.push_back({.text = url, .host = record.target, .port = record.port, .tls = tls});
      } else {
        err << "ignoring discovered insecure endpoint \"" << url << "\"\n";
      }
    }
  }
  if (errors.size() > 1) {
    const std::string text = "dns lookup errors: " + errors[0] + " and " + errors[1];
    if (!parsed.is_set("endpoints")) return refuse(kExitUnavailable, text);
    err << "warning: " << text << "; using " << parsed.origin("endpoints") << " instead\n";
  }
  if (endpoints.empty() && !parsed.is_set("endpoints"))
    return refuse(kExitUnavailable, errors[0] + ", and --insecure-discovery=false allows no other endpoints");
  if (!endpoints.empty()) settings.endpoints = std::move(endpoints);
  if (is_secure) use_tls_by_default(settings.endpoints);
  return {};
}

}  // namespace tools::kvctl
