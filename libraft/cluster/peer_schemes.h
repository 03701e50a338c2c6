// Which URLs a member dials while a cluster changes from http to https. Pure code.
#pragma once

#include <string>
#include <vector>

#include "libraft/cluster/config.h"
#include "libraft/export.h"

namespace raft {

/// Returns the URLs to try for a member of this cluster, or kInvalidArgument. An https URL is never tried
/// without TLS. A member that listens only on https also tries each http URL with TLS: the others may have
/// changed to https at the same time, and their stored URLs may still say http.
RAFT_EXPORT Result<std::vector<Url>> urls_to_dial(const ClusterConfig& config,
                                                  const std::vector<std::string>& peer_urls);
/// The same as texts, for a PeerPoll. Leaves out those that are not valid.
RAFT_EXPORT std::vector<std::string> urls_to_ask(const ClusterConfig& config,
                                                 const std::vector<std::string>& peer_urls);

/// Whether every server that calls this member needs the certificate of a peer.
RAFT_EXPORT bool verifies_all_callers(const ClusterConfig& config);

/// For URLs from ClusterConfig::initial_cluster, which often still has those from before a change to https. A
/// member that listens only on https uses https there, so that it believes nobody who has no certificate.
std::vector<std::string> without_outdated_http(const ClusterConfig& config, std::vector<std::string> urls);

}  // namespace raft
