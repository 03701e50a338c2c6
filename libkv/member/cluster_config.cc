#include "libkv/member/cluster_config.h"

#include <memory>
#include <vector>

#include "libkv/machine/tables/ids.h"
#include "libkv/machine/tables/member_table.h"
#include "libkv/member/node_options.h"
#include "libkv/member/peer_schemes.h"
#include "libraft/base/bytes.h"
#include "libraft/base/escape.h"
#include "libraft/base/url_spelling.h"
#include "libraft/cluster/peer_poll.h"
#include "libraft/cluster/peer_requests.h"
#include "libraft/cluster/peer_schemes.h"
#include "libraft/directory/file_system.h"

namespace kv::member {
namespace {

std::string describe_cluster(const Config& config) {
  std::vector<std::string> items;
  for (const auto& [name, urls] : config.initial_cluster) {
    for (const std::string& url : raft::sorted(urls))
      items.push_back(std::string(name).append("=").append(url));
  }
  return raft::comma_list(items);
}

raft::Wording wording_of(const std::string& name, const std::string& own_urls) {
  const std::string add = "kvctl member add " + raft::shell_word(name);
  return {.initial_cluster = "--initial-cluster",
          .token = "--initial-cluster-token",
          .bootstrap_expect = "--bootstrap-expect",
          .join_token = "--token",
          .join_peers = "--peer",
          .listen_urls = "--listen-peer-urls",
          .own_place_setting = "--initial-advertise-peer-urls",
          .own_place = "the peer URLs " + own_urls,
          .to_add = add + " --peer-urls=" + raft::shell_word(own_urls),
          .to_add_with_token = add + " --promote --peer-urls=" + raft::shell_word(own_urls),
          .cluster_option = " --expect-cluster=",
          .after_removal = "run kvctl member add and use an empty --data-dir",
          .after_lost_history =
              "read them with kvwal dump, and see OLD DATA DIRECTORY STARTED in kvd-recovery(7)",
          .after_lost_voter =
              "stop all members, and run kvd recover on the one with the newest log; see MAJORITY LOST in "
              "kvd-recovery(7)",
          .import_source = "etcd",
          .to_import = "run kvd move",
          .after_earlier_import =
              "if that cluster is left from an earlier move, stop kvd on its members, and restart this one"};
}

}  // namespace

raft::MemberCodec member_codec() {
  return {.encode = member_row,
          .decode = [](std::string_view key, std::string_view value) -> raft::Result<MemberInfo> {
            ASSIGN_OR_RETURN(DecodedMember decoded, decode_member(key, value));
            return std::move(decoded.member);
          }};
}

raft::ClusterConfig make_cluster_config(const Config& config) {
  const auto directory = std::make_shared<MemberFiles>(config.directory());
  const std::vector<std::string> own = raft::sorted(texts(config.initial_advertise_peer_urls));
  // The member may have announced the URLs as they are set, while --initial-cluster still has earlier ones.
  // Behind a proxy, others may listen on the same URLs, so the name must fit as well.
  const auto is_own = [own, name = config.name,
                       as_set = texts(config.peer_urls_as_set)](const MemberInfo& member) {
    return raft::same_urls(member.peer_urls, own) ||
           (member.name == name && raft::same_urls(member.peer_urls, as_set));
  };
  raft::ClusterConfig cluster{.now = config.environment.now,
                              .sleep = config.environment.sleep,
                              .random = config.environment.random,
                              .wall_time = config.environment.wall_time,
                              .transport = config.environment.transport,
                              .member_list_client = config.environment.member_list_client,
                              .directory = directory,
                              .name = config.name,
                              .data_dir = config.data_dir,
                              .listen_peer_urls = config.listen_peer_urls,
                              .own_urls = config.initial_advertise_peer_urls,
                              .tls = peer_tls_of(config),
                              .verify_peer_hosts = config.verify_peer_hosts,
                              .limits = {.descriptors_max = descriptor_limits().peers},
                              .election_timeout = config.election_timeout,
                              .lease_reads = config.lease_reads,
                              .initial_cluster = config.initial_cluster,
                              .token = config.initial_cluster_token,
                              .initial_cluster_text = describe_cluster(config),
                              .bootstrap_expect = config.bootstrap_expect,
                              .joins = config.joins,
                              .join_token = config.join_token,
                              .join_peers = config.join_peers,
                              .has_lost_data = directory->has(kFormerPeersFile),
                              .replace_lost_members = config.replace_lost_members,
                              .has_key = true,
                              .is_own = is_own,
                              .codec = member_codec(),
                              .wording = wording_of(config.name, raft::comma_list(own))};
  for (const auto& [name, urls] : config.initial_cluster) {
    cluster.initial_ids.emplace(name, member_id(urls, config.initial_cluster_token));
    // The ID of an initial member depends on the token and its URLs, whose schemes may have changed since.
    for (const auto& former : {urls, with_other_schemes(urls)}) {
      cluster.expected_ids.emplace_back(member_id(former, config.initial_cluster_token));
      cluster.expected_ids.emplace_back(member_id(former, kMovedToken));
    }
  }
  return cluster;
}

std::string encode_formats(std::uint32_t command_version) {
  std::string bytes = response_tag(raft::PeerRequest::kFormats);
  raft::ByteWriter writer(bytes);
  writer.u32(command_version);
  writer.u8(0);
  return bytes;
}

std::optional<std::uint32_t> decode_formats(std::string_view response, std::uint64_t cluster) {
  const auto body = response_body(raft::PeerRequest::kFormats, response);
  if (!body) return std::nullopt;
  raft::ByteReader reader(*body);
  const std::uint32_t version = reader.u32();
  static_cast<void>(reader.u8());
  const auto list = raft::decode_member_list(member_codec(), reader.rest());
  return list && list->cluster == cluster && !list->members.empty() ? std::optional(version) : std::nullopt;
}

std::optional<std::uint32_t> ask_for_formats(const raft::ClusterConfig& config, std::uint64_t cluster) {
  std::optional<std::uint32_t> version;
  ask_peers(config, urls_to_ask(config, peer_urls_in_settings(config)),
            encode_request(raft::PeerRequest::kFormats), [&](const raft::PeerPoll::Response& response) {
              version = decode_formats(response.bytes.value_or(""), cluster);
              return version.has_value();
            });
  return version;
}

}  // namespace kv::member
