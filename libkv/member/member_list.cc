#include "libkv/member/member_list.h"

#include <algorithm>
#include <chrono>
#include <map>

#include "libkv/machine/tables/ids.h"
#include "libkv/machine/tables/member_table.h"
#include "libkv/member/founding_file.h"
#include "libkv/member/last_start.h"
#include "libkv/member/node_options.h"
#include "libkv/member/peer_schemes.h"
#include "libkv/member/resync.h"
#include "libkv/server/membership/reconfiguration.h"
#include "libraft/base/bytes.h"
#include "libraft/base/escape.h"
#include "libraft/base/units.h"
#include "libraft/core/describe.h"
#include "libraft/core/membership.h"
#include "libraft/net/member_list.h"

namespace kv::member {
namespace {

using raft::ErrorCode;
using raft::fail;

/// How long it may take until all members know that a member was added, and how often to ask them.
constexpr std::chrono::milliseconds kPropagationTimeout{3000};
constexpr std::chrono::milliseconds kRequestInterval{200};

constexpr std::uint8_t kMemberListFormat = 1;
constexpr std::uint8_t kFoundingRequestFormat = 1;
// A response begins with the same byte as a list of members, whose format is 1.
constexpr std::uint8_t kFoundingResponseFormat = 2;
constexpr std::uint8_t kJoinFormat = 3;  // of the request and of its response

raft::Error unknown_member_error(const Config& config, std::uint64_t cluster) {
  const std::string own = raft::comma_list(raft::sorted(texts(config.initial_advertise_peer_urls)));
  const std::string add = "kvctl member add " + raft::shell_word(config.name);
  if (config.join_token) {
    return {ErrorCode::kMismatch, "--token",
            "is for member " + raft::format_hex(config.join_token->member) +
                ", which is no longer in cluster " + raft::format_hex(cluster) + "; add it again: " + add +
                " --promote --peer-urls=" + raft::shell_word(own)};
  }
  return {ErrorCode::kInvalidArgument, "--initial-advertise-peer-urls",
          "cluster " + raft::describe(raft::NodeId(cluster)) + " has no member with the peer URLs " + own +
              "; add it first: " + add + " --peer-urls=" + raft::shell_word(own)};
}

/// A new member only gets a vote when it has caught up, so a voter has run even if it has no name.
bool has_run(const MemberList& list, const MemberInfo& member) {
  return !member.name.empty() || raft::is_in(list.voters, member.id);
}

/// What the responses say about a server that joins with an empty data directory.
class JoinAnswers {
 public:
  explicit JoinAnswers(const Config& config) : config_(config) {}

  /// Returns the result if this response decides it. Anybody may know that a member has run. That it has not
  /// is only believed from a current list.
  std::optional<raft::Result<MemberList>> add(MemberListQuery::Response response) {
    auto& [url, list] = response;
    errors_.erase(url);
    if (!list) {
      errors_.emplace(url, list.error());
      return std::nullopt;
    }
    const auto& token = config_.join_token;
    if (token && list->cluster != token->cluster) {
      return fail(ErrorCode::kMismatch, "--token",
                  "is for cluster " + raft::format_hex(token->cluster) + ", but " + url +
                      " belongs to cluster " + raft::format_hex(list->cluster));
    }
    cluster_ = list->cluster;
    const MemberInfo* const at_own_urls =
        find_lost_member(list->members, texts(config_.initial_advertise_peer_urls));
    const MemberInfo* const self =
        token ? find_member(list->members, raft::NodeId(token->member)) : at_own_urls;
    if (self == nullptr) {
      // After an earlier loss, another member has the place of the one in the token. Older versions gave it
      // no name before it had started.
      has_successor_ |= at_own_urls != nullptr && (has_run(*list, *at_own_urls) || at_own_urls->replaces ||
                                                   config_.directory().is_first_start());
      if (list->is_current) awaits_leader_ = false;
      return std::nullopt;
    }
    if (has_run(*list, *self)) return MemberList{.is_lost = true};
    awaits_leader_ = !list->is_current;
    if (awaits_leader_) return std::nullopt;
    list->self = self->id;
    return std::move(list);
  }

  [[nodiscard]] bool awaits_leader() const { return awaits_leader_; }
  [[nodiscard]] bool has_successor() const { return has_successor_; }

  /// The result if no response has decided it.
  [[nodiscard]] raft::Result<MemberList> otherwise() const {
    if (has_successor_) return MemberList{.is_lost = true};
    if (config_.join_token && !errors_.empty()) return fail(errors_.begin()->second);
    if (cluster_) return fail(unknown_member_error(config_, *cluster_));
    std::string texts;
    for (const auto& [url, error] : errors_) {
      if (error.code != ErrorCode::kUnavailable) return fail(error);
      texts += (texts.empty() ? "" : "; ") + error.text();
    }
    const std::string source = config_.join_token ? "--peer" : "--initial-cluster";
    return fail(ErrorCode::kUnavailable, "no member listed in " + source + " responded",
                texts.empty() ? "it lists only this member" : texts);
  }

 private:
  const Config& config_;
  std::map<std::string, raft::Error> errors_;  // of those whose last response was one
  std::optional<std::uint64_t> cluster_;
  bool has_successor_ = false;
  bool awaits_leader_ = false;
};

/// Asks the other members which member this is. A token may be so new that they have not applied the addition
/// yet, so with one they are asked repeatedly for a while.
raft::Result<MemberList> member_list_for_joining(const Config& config, const std::function<void()>& waiting,
                                                 const std::stop_token& stop) {
  const auto now = config.environment.now;
  const auto began = now();
  const auto until = config.join_token ? began + scaled(config, kPropagationTimeout) : began;
  JoinAnswers answers(config);
  MemberListQuery query(config, encode_join_request(config.environment.random()));
  const std::vector<std::string> peers = peer_urls_in_settings(config);
  RETURN_IF_ERROR(query.ask(peers));
  const auto asks_again = [&] { return now() < until || answers.awaits_leader(); };
  for (auto asked_at = began; asks_again() || !(answers.has_successor() || query.is_done());) {
    if (stop.stop_requested())
      return fail(ErrorCode::kCancelled, config.data_dir, "the cluster has no leader");
    if (asks_again() && now() - asked_at >= kRequestInterval) {
      RETURN_IF_ERROR(query.ask(peers));
      asked_at = now();
    }
    if (answers.awaits_leader() && now() - began >= config.election_timeout) waiting();
    auto response = query.next(kRequestInterval);
    if (!response) continue;
    if (auto result = answers.add(std::move(*response))) return std::move(*result);
  }
  return answers.otherwise();
}

/// Returns the member that a data directory in use belongs to, even if the options for the first start have
/// changed since.
raft::Result<MemberList> member_list_for_identity(const Config& config, const Identity& identity) {
  RETURN_IF_ERROR(check_join_token(config, identity));
  auto founding = read_founding_file(config.directory());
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
  // The initial state may not have reached the disk.
  if (founding) {
    MemberList list = known;
    list.members = members_of_first_state(config.directory(), identity);
    list.is_initial_member = !list.members.empty();
    return list;
  }
  if (config.joins) return known;
  // Versions that did not write this file computed the ID of the cluster from those of its members.
  MemberList initial = initial_member_list(config);
  std::vector<std::uint64_t> ids;
  for (const kv::MemberInfo& member : initial.members) ids.push_back(member.id.value());
  initial.cluster = kv::cluster_id(ids);
  const bool same = initial.cluster == known.cluster && initial.self == known.self;
  return same || !config.directory().is_in_use() ? initial : known;
}

void write(raft::ByteWriter& to, const raft::Founder& founder) {
  to.u64(founder.member.value());
  to.u64(founder.nonce);
}

raft::Founder read_founder(raft::ByteReader& from) {
  const raft::NodeId member(from.u64());
  return {member, from.u64()};
}

}  // namespace

raft::Result<void> check_join_token(const Config& config, const Identity& identity) {
  const auto& token = config.join_token;
  if (!token) return {};
  const DataDirectory directory = config.directory();
  const auto founding = read_founding_file(directory);
  const bool replaces = founding && founding->state.self.member.value() == token->member;
  // A recovery changes the ID of the cluster, and keeps that of the member.
  const bool cluster_fits =
      token->cluster == identity.cluster || directory.read(directory.last_recovery_file());
  if (cluster_fits && (token->member == identity.member || replaces)) return {};
  return fail(ErrorCode::kMismatch, config.data_dir,
              "belongs to member " + raft::format_hex(identity.member) + " of cluster " +
                  raft::format_hex(identity.cluster) + ", but --token is for member " +
                  raft::format_hex(token->member) + " of cluster " + raft::format_hex(token->cluster) +
                  "; use another --data-dir; if you have restored this one, replace --token and --peer by "
                  "the name and the URLs of this member");
}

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
    client_->request_url(
        url, request_, scaled(config_, timeout), [this, text](const raft::Result<std::string>& bytes) {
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

std::string encode_join_request(std::uint64_t nonce) {
  std::string bytes;
  raft::ByteWriter writer(bytes);
  writer.u8(kJoinFormat);
  writer.u64(nonce);
  return bytes;
}

std::optional<std::uint64_t> decode_join_request(std::string_view bytes) {
  raft::ByteReader reader(bytes);
  const std::uint8_t format = reader.u8();
  const std::uint64_t nonce = reader.u64();
  return format == kJoinFormat && reader.done() ? std::optional(nonce) : std::nullopt;
}

std::string encode_join_response(const MemberList& list) {
  std::string bytes;
  raft::ByteWriter writer(bytes);
  writer.u8(kJoinFormat);
  writer.u8(list.is_current ? 1 : 0);
  writer.varint(list.voters.size());
  for (const raft::NodeId id : list.voters) writer.u64(id.value());
  return bytes + encode_member_list(list.cluster, list.members);
}

raft::Result<MemberList> decode_member_list(std::string_view bytes) {
  raft::ByteReader reader(bytes);
  MemberList member_list;
  std::uint8_t format = reader.u8();
  if (bytes.starts_with(kFormatsRequest)) {
    member_list.formats = Formats{.command_version = reader.u32(), .is_flat = reader.u8() == 1};
    format = reader.u8();
  } else if (format == kJoinFormat) {
    member_list.is_current = reader.u8() == 1;
    const std::uint64_t voters = reader.varint();
    if (voters > raft::kMembersMax) reader.reject();
    for (std::uint64_t i = 0; i < voters && reader.ok(); ++i) member_list.voters.emplace_back(reader.u64());
    format = reader.u8();
  }
  if (reader.ok() && format != kMemberListFormat) {
    return fail(ErrorCode::kMismatch, "member list", "unknown format " + std::to_string(format));
  }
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

std::vector<std::string> peer_urls_in_settings(const Config& config) {
  std::vector<std::string> all = config.join_peers;
  for (const auto& [name, urls] : config.initial_cluster) {
    if (name != config.name && !config.join_token) all.insert(all.end(), urls.begin(), urls.end());
  }
  return all;
}

bool any_member_list(const Config& config, const std::vector<std::string>& peer_urls,
                     const std::function<bool(const MemberList&)>& fits, std::chrono::milliseconds timeout) {
  MemberListQuery query(config);
  const auto urls = urls_to_dial(config, peer_urls);
  if (!urls || !query.ask(texts(*urls), timeout)) return false;
  while (!query.is_done()) {
    const auto response = query.next(timeout);
    if (response && response->list && fits(*response->list)) return true;
  }
  return false;
}

std::string encode_formats(const Formats& formats) {
  std::string bytes(kFormatsRequest);
  raft::ByteWriter writer(bytes);
  writer.u32(formats.command_version);
  writer.u8(formats.is_flat ? 1 : 0);
  return bytes;
}

std::optional<Formats> ask_for_formats(const Config& config, std::uint64_t cluster) {
  MemberListQuery query(config, std::string(kFormatsRequest));
  const auto urls = urls_to_dial(config, peer_urls_in_settings(config));
  if (!urls || !query.ask(texts(*urls))) return std::nullopt;
  while (!query.is_done()) {
    const auto response = query.next(kRequestInterval);
    if (response && response->list && response->list->cluster == cluster && !response->list->members.empty())
      return response->list->formats.value_or(Formats());
  }
  return std::nullopt;
}

raft::Result<MemberList> find_member_list(const Config& config, const std::function<void()>& waiting,
                                          const std::stop_token& stop) {
  const auto identity = config.directory().identity();
  if (!identity && identity.error().code != ErrorCode::kNotFound) return fail(identity.error());
  if (identity) return member_list_for_identity(config, *identity);
  if (config.directory().read(former_peers_file(config.directory()))) return MemberList{.is_lost = true};
  return member_list_for_joining(config, waiting, stop);
}

std::string encode_founding_request(const FoundingRequest& request) {
  std::string bytes;
  raft::ByteWriter to(bytes);
  to.u8(kFoundingRequestFormat);
  write(to, request.sender);
  to.u64(request.ready);
  to.u64(request.replaces.value_or(raft::NodeId()).value());
  return bytes;
}

std::optional<FoundingRequest> decode_founding_request(std::string_view bytes) {
  raft::ByteReader from(bytes);
  if (from.u8() != kFoundingRequestFormat) return std::nullopt;
  FoundingRequest request{.sender = read_founder(from), .ready = from.u64(), .replaces = {}};
  if (const raft::NodeId replaces(from.u64()); replaces != raft::NodeId()) request.replaces = replaces;
  return from.done() ? std::optional(request) : std::nullopt;
}

std::string encode_founding_response(const FoundingResponse& response) {
  std::string bytes;
  raft::ByteWriter to(bytes);
  to.u8(kFoundingResponseFormat);
  to.u64(response.report.cluster.value_or(0));
  write(to, response.report.sender);
  to.varint(response.report.founders.size());
  for (const raft::Founder& founder : response.report.founders) write(to, founder);
  for (const std::string* text :
       {&response.token, &response.initial_cluster, &response.member_list, &response.replacement}) {
    to.bytes(*text);
  }
  if (response.etcd_log) {
    to.u64(response.etcd_log->index.value());
    to.u64(response.etcd_log->term.value());
  }
  return bytes;
}

raft::Result<FoundingResponse> decode_founding_response(std::string_view bytes) {
  raft::ByteReader from(bytes);
  FoundingResponse response;
  const std::uint8_t format = from.u8();
  if (format != kFoundingResponseFormat && format != kMemberListFormat) {
    return raft::fail(raft::ErrorCode::kMismatch, "response", "unknown format " + std::to_string(format));
  }
  if (const std::uint64_t cluster = from.u64(); cluster != 0) response.report.cluster = cluster;
  if (format == kMemberListFormat) {
    response.member_list = bytes;
    response.replacement =
        "a member that runs an older version of kvd cannot do this; stop this member, run kvctl member "
        "replace, and start this member with the settings that the command prints";
    return response;
  }
  response.report.sender = read_founder(from);
  const std::uint64_t count = from.varint();
  if (count > raft::kMembersMax) from.reject();
  for (std::uint64_t i = 0; i < count && from.ok(); ++i)
    response.report.founders.push_back(read_founder(from));
  response.token = from.bytes();
  response.initial_cluster = from.bytes();
  response.member_list = from.bytes();
  response.replacement = from.bytes();
  if (!from.rest().empty()) response.etcd_log = {raft::Index(from.u64()), raft::Term(from.u64())};
  if (!from.done() || !std::ranges::is_sorted(response.report.founders))
    return raft::fail(raft::ErrorCode::kCorruption, "response", "malformed");
  return response;
}

}  // namespace kv::member
