#include "libkv/member/member_list.h"

#include <algorithm>
#include <chrono>
#include <map>

#include "libkv/machine/ids.h"
#include "libkv/machine/member_rows.h"
#include "libkv/member/founding_file.h"
#include "libkv/member/last_start.h"
#include "libkv/member/node_options.h"
#include "libkv/server/membership/reconfiguration.h"
#include "libraft/base/bytes.h"
#include "libraft/base/escape.h"
#include "libraft/base/units.h"
#include "libraft/core/describe.h"
#include "libraft/net/member_list.h"

namespace kv::member {
namespace {

using raft::ErrorCode;
using raft::fail;

/// How long it may take until all members know that a member was added, and how often to ask them.
constexpr std::chrono::milliseconds kPropagationTimeout{3000};
constexpr std::chrono::milliseconds kRequestInterval{200};

raft::Result<MemberList> member_list_for_joining(const Config& config) {
  const std::vector<std::string> own = raft::sorted(texts(config.initial_advertise_peer_urls));
  const auto has_own_urls = [&own](const MemberList& list) {
    return find_lost_member(list.members, own) != nullptr;
  };
  ASSIGN_OR_RETURN(MemberList member_list, fetch_member_list(config, has_own_urls));
  const kv::MemberInfo* started = nullptr;
  for (const kv::MemberInfo& member : member_list.members) {
    if (raft::sorted(member.peer_urls) != own) continue;
    if (member.name.empty()) {
      member_list.self = member.id;
      return member_list;
    }
    started = &member;  // A member that is being replaced may have the same URLs.
  }
  if (started != nullptr) return MemberList{.is_lost = true};
  return fail(ErrorCode::kInvalidArgument, "--initial-advertise-peer-urls",
              "cluster " + raft::describe(raft::NodeId(member_list.cluster)) +
                  " has no member with the peer URLs " + raft::comma_list(own) +
                  "; add it first: kvctl member add " + raft::shell_word(config.name) +
                  " --peer-urls=" + raft::shell_word(raft::comma_list(own)));
}

/// Returns the addresses of other members in the settings.
std::vector<std::string> peer_urls_in_settings(const Config& config) {
  if (config.join_token) return config.join_peers;
  std::vector<std::string> all;
  for (const auto& [name, urls] : config.initial_cluster) {
    if (name != config.name) all.insert(all.end(), urls.begin(), urls.end());
  }
  return all;
}

raft::Error unknown_member_error(const Identity& token, const Config& config) {
  return {ErrorCode::kMismatch, "--token",
          "is for member " + raft::format_hex(token.member) + ", which is no longer in cluster " +
              raft::format_hex(token.cluster) + "; add it again: kvctl member add " +
              raft::shell_word(config.name) + " --promote --peer-urls=" +
              raft::shell_word(raft::comma_list(texts(config.initial_advertise_peer_urls)))};
}

/// Asks the other members about the member that the token is for. Some of them may not have applied its
/// addition yet, so all are asked repeatedly for a while.
raft::Result<MemberList> member_list_for_token(const Config& config) {
  const Identity& token = *config.join_token;
  const auto now = config.environment.now;
  const auto until = now() + scaled(config, kPropagationTimeout);
  bool has_successor = false;
  std::map<std::string, raft::Error> errors;  // of those whose last response was one
  MemberListQuery query(config);
  for (auto ask_at = now(); now() < until || !(has_successor || query.is_done());) {
    if (ask_at <= now() && ask_at < until) {
      RETURN_IF_ERROR(query.ask(config.join_peers));
      ask_at = now() + kRequestInterval;
    }
    auto response = query.next(kRequestInterval);
    if (!response) continue;
    auto& [url, list] = *response;
    errors.erase(url);
    if (!list) {
      errors.emplace(url, list.error());
      continue;
    }
    if (list->cluster != token.cluster) {
      return fail(ErrorCode::kMismatch, "--token",
                  "is for cluster " + raft::format_hex(token.cluster) + ", but " + url +
                      " belongs to cluster " + raft::format_hex(list->cluster));
    }
    list->self = raft::NodeId(token.member);
    if (const MemberInfo* const self = find_member(list->members, list->self))
      return self->name.empty() ? *list : MemberList{.is_lost = true};
    // After an earlier loss, another member has the place of the one in the token. It has no name yet if the
    // start that asked for it was interrupted.
    const MemberInfo* const successor =
        find_lost_member(list->members, texts(config.initial_advertise_peer_urls));
    has_successor |= successor != nullptr &&
                     (!successor->name.empty() || successor->replaces || config.directory().is_first_start());
  }
  if (has_successor) return MemberList{.is_lost = true};
  return fail(errors.empty() ? unknown_member_error(token, config) : errors.begin()->second);
}

/// Returns the member that a data directory in use belongs to, even if the options for the first start have
/// changed since.
raft::Result<MemberList> member_list_for_identity(const Config& config, const Identity& identity) {
  const auto& token = config.join_token;
  auto founding = read_founding_file(config.directory());
  const bool replaces = token && founding && founding->state.self.member.value() == token->member;
  if (token && (token->cluster != identity.cluster || (token->member != identity.member && !replaces))) {
    return fail(ErrorCode::kMismatch, config.data_dir,
                "belongs to member " + raft::format_hex(identity.member) + " of cluster " +
                    raft::format_hex(identity.cluster) + ", but --token is for member " +
                    raft::format_hex(token->member) + " of cluster " + raft::format_hex(token->cluster) +
                    "; use another --data-dir");
  }
  ASSIGN_OR_RETURN(const auto last, read_last_start(config.directory()));
  if (last) RETURN_IF_ERROR(check_owner(last->name, last->peer_urls.urls, config));
  const MemberList known{.cluster = identity.cluster, .self = raft::NodeId(identity.member)};
  if (founding && founding->etcd && raft::founded_cluster(founding->state.founders) == known.cluster) {
    // The state comes from etcd or from the leader. A member that has moved late has another ID.
    std::erase_if(founding->members, [&](const kv::MemberInfo& member) {
      return member.id == founding->state.self.member && member.id != known.self;
    });
    return MemberList{.cluster = known.cluster, .self = known.self, .members = std::move(founding->members)};
  }
  if (config.joins) return known;
  // The first start may have failed before the initial state was written.
  if (founding) {
    MemberList list = known;
    list.members = members_of_first_state(config.directory(), identity);
    list.is_initial_member = !list.members.empty();
    return list;
  }
  // Versions that did not write this file computed the ID of the cluster from those of its members.
  MemberList initial = initial_member_list(config);
  std::vector<std::uint64_t> ids;
  for (const kv::MemberInfo& member : initial.members) ids.push_back(member.id.value());
  initial.cluster = kv::cluster_id(ids);
  const bool same = initial.cluster == known.cluster && initial.self == known.self;
  return same || !config.directory().is_in_use() ? initial : known;
}

}  // namespace

MemberList initial_member_list(const Config& config) {
  MemberList member_list{.is_initial_member = true};
  for (const auto& [name, urls] : config.initial_cluster) {
    const raft::NodeId id(kv::member_id(urls, config.initial_cluster_token));
    // A member announces its name through the log once it has started (ETCD_API.md#cluster).
    member_list.members.push_back({.id = id, .peer_urls = urls});
    if (name == config.name) member_list.self = id;
  }
  if (config.join_token) member_list.self = raft::NodeId(config.join_token->member);
  std::ranges::sort(member_list.members, {}, &kv::MemberInfo::id);
  return member_list;
}

raft::Result<void> MemberListQuery::ask(const std::vector<std::string>& peer_urls,
                                        std::chrono::milliseconds timeout) {
  if (!client_) {
    ASSIGN_OR_RETURN(client_, config_.environment.member_list_client(peer_tls_of(config_)));
  }
  for (const std::string& text : peer_urls) {
    ASSIGN_OR_RETURN(const Url url, raft::parse_url(text));
    if (!asked_.insert(text).second) continue;
    client_->request({.host = url.host, .port = url.port}, "", scaled(config_, timeout),
                     [this, text](const raft::Result<std::string>& bytes) {
                       responses_.push_back(
                           {.url = text, .list = bytes ? decode_member_list(*bytes) : fail(bytes.error())});
                     });
  }
  return {};
}

std::optional<MemberListQuery::Response> MemberListQuery::next(std::chrono::milliseconds limit) {
  if (responses_.empty()) client_->run_until(config_.environment.now() + limit);
  if (responses_.empty()) return std::nullopt;
  Response response = std::move(responses_.front());
  responses_.pop_front();
  asked_.erase(response.url);
  return response;
}

std::string encode_member_list(std::uint64_t cluster, const std::vector<kv::MemberInfo>& members) {
  std::string bytes;
  raft::ByteWriter writer(bytes);
  writer.u8(kMemberListFormat);
  writer.u64(cluster);
  writer.varint(members.size());
  for (const kv::MemberInfo& member : members) {
    const auto [key, value] = kv::member_row(member);
    writer.bytes(key);
    writer.bytes(value);
  }
  return bytes;
}

raft::Result<MemberList> decode_member_list(std::string_view bytes) {
  raft::ByteReader reader(bytes);
  if (const std::uint8_t format = reader.u8(); reader.ok() && format != kMemberListFormat) {
    return fail(ErrorCode::kMismatch, "member list", "unknown format " + std::to_string(format));
  }
  MemberList member_list;
  member_list.cluster = reader.u64();
  const std::uint64_t count = reader.varint();
  if (count > raft::kMembersMax) reader.reject();
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    const std::string_view key = reader.bytes();
    const std::string_view value = reader.bytes();
    if (!reader.ok()) break;
    ASSIGN_OR_RETURN(kv::DecodedMember member, kv::decode_member(key, value));
    member_list.members.push_back(std::move(member.member));
  }
  if (!reader.done()) return fail(ErrorCode::kCorruption, "member list", "malformed");
  return member_list;
}

raft::Result<MemberList> fetch_member_list(const Config& config,
                                           const std::function<bool(const MemberList&)>& suffices) {
  MemberListQuery query(config);
  RETURN_IF_ERROR(query.ask(peer_urls_in_settings(config)));
  std::optional<raft::Result<MemberList>> last;  // a list, or else a response that was not understood
  std::string errors;
  while (!query.is_done()) {
    auto response = query.next(kRequestTimeout);
    if (!response) continue;
    raft::Result<MemberList>& list = response->list;
    if (list && (!suffices || suffices(*list))) return std::move(list);
    if (!list && list.error().code == ErrorCode::kUnavailable) {
      errors += (errors.empty() ? "" : "; ") + list.error().text();
    } else if (list || !last) {
      last = std::move(list);
    }
  }
  if (last) return std::move(*last);
  const std::string source = config.join_token ? "--peer" : "--initial-cluster";
  return fail(ErrorCode::kUnavailable, "no member listed in " + source + " responded",
              errors.empty() ? "it lists only this member" : errors);
}

raft::Result<MemberList> find_member_list(const Config& config) {
  const auto identity = config.directory().identity();
  if (!identity && identity.error().code != ErrorCode::kNotFound) return fail(identity.error());
  if (identity) return member_list_for_identity(config, *identity);
  if (config.join_token) return member_list_for_token(config);
  return member_list_for_joining(config);
}

}  // namespace kv::member
