// Keeps the ports of a member from bypassing logins and client certificates. The peer port needs no setting
// for that, because the members check each other's keys (libraft/cluster/admission.h).
#pragma once

#include <cstdint>
#include <optional>

#include "libkv/member/config.h"
#include "libraft/cluster/admission.h"

namespace kv::member {

/// Returns a non-loopback peer URL at which this member verifies no certificates, unless the network is
/// trusted. Here and below, `config` must have passed apply_rules().
std::optional<Url> open_peer_url(const Config& config);

raft::AdmissionRules admission_rules(const Config& config, std::uint64_t cluster);

/// Fails with kInvalidArgument if a port would not give a protection that the settings ask for. `has_login`:
/// authentication is enabled. `is_new`: this member is about to bootstrap a cluster.
raft::Result<void> check_ports_protect(const Config& config, bool has_login, bool is_new);

}  // namespace kv::member
