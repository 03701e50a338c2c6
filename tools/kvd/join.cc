// `kvd join`: reads the token of a new member.
#include <array>

#include "tools/common/cluster/join_token.h"
#include "tools/kvd/config.h"

namespace tools::kvd {
namespace {

constexpr std::array<std::string_view, 3> kConflictingOptions = {"initial-cluster", "initial-cluster-state",
                                                                 "initial-cluster-token"};

}  // namespace

void read_join_token(const Settings& settings, CheckedConfig& checked) {
  const auto set = settings.find("token");
  if (set == settings.end()) {
    if (settings.contains("peer")) checked.errors.emplace_back("--peer requires --token");
    return;
  }
  if (!settings.contains("peer")) checked.errors.push_back(*missing_for_join(settings));
  for (const std::string_view other : kConflictingOptions) {
    const auto conflicting = settings.find(other);
    if (conflicting == settings.end()) continue;
    checked.first_start_errors.push_back(conflicting->second.origin + " must not be set together with " +
                                         set->second.origin);
  }
  auto token = decode_join_token(set->second.value);
  if (!token) {
    checked.errors.push_back(set->second.origin + ": the " + token.error().where + " " + token.error().what);
    return;
  }
  if (!settings.contains("name")) checked.config.name = token->name;
  checked.config.initial_cluster[checked.config.name] = token->peer_urls;
  checked.config.join_token = kv::Identity{token->cluster, token->member};
}

std::optional<std::string> missing_for_join(const Settings& settings) {
  if (!settings.contains("peer")) return "--peer is missing; set it to the peer URL of a running member";
  if (!settings.contains("token"))
    return "--token is missing; set it to the token that kvctl member add printed";
  return std::nullopt;
}

}  // namespace tools::kvd
