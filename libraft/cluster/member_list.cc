#include "libraft/cluster/member_list.h"

#include <algorithm>
#include <chrono>
#include <map>

#include "libraft/base/bytes.h"
#include "libraft/base/escape.h"
#include "libraft/base/units.h"
#include "libraft/cluster/founding_file.h"
#include "libraft/cluster/peer_schemes.h"
#include "libraft/core/describe.h"
#include "libraft/core/membership.h"
#include "libraft/membership/reconfiguration.h"
#include "libraft/net/member_list.h"

namespace raft {
namespace {

/// How long it may take until all members know that a member was added, and how often to ask them.
constexpr std::chrono::milliseconds kPropagationTimeout{3000};
constexpr std::chrono::milliseconds kRequestInterval{200};

constexpr std::uint8_t kMemberListFormat = 1;
constexpr std::uint8_t kFoundingRequestFormat = 1;
// A response begins with the same byte as a list of members, whose format is 1.
constexpr std::uint8_t kFoundingResponseFormat = 2;
constexpr std::uint8_t kJoinFormat = 3;  // of the request and of its response

Error unknown_member_error(const ClusterConfig& config, std::uint64_t cluster) {
  const Wording& words = config.wording;
  const auto advised = [&](const std::string& step) {
    return words.cluster_option.empty() ? " " + step
                                        : "\n  " + step + words.cluster_option + format_hex(cluster);
  };
  if (config.join_token) {
    return {ErrorCode::kMismatch, words.join_token,
            "is for member " + format_hex(config.join_token->member) + ", which is no longer in cluster " +
                format_hex(cluster) + "; add it again:" + advised(words.to_add_with_token)};
  }
  return {ErrorCode::kInvalidArgument, words.own_place_setting,
          "cluster " + describe(NodeId(cluster)) + " has no member with " + words.own_place +
              "; add it first:" + advised(words.to_add)};
}

/// Initial members vote before they have a name, and nodes never get one.
bool has_run(const MemberList& list, const MemberInfo& member) {
  return is_named(member) || is_in(list.voters, member.id);
}

/// What the responses say about a server that joins with an empty data directory.
class JoinAnswers {
 public:
  explicit JoinAnswers(const ClusterConfig& config) : config_(config) {}

  /// Returns the result if this response decides it. Anybody may know that a member has run. That it has not,
  /// or that it is no member, is only believed from a current list.
  std::optional<Result<MemberList>> add(MemberListQuery::Response response) {
    auto& [url, list, bytes] = response;
    errors_.erase(url);
    if (!list) {
      errors_.emplace(url, list.error());
      return std::nullopt;
    }
    const auto& token = config_.join_token;
    if (token && list->cluster != token->cluster) {
      return fail(ErrorCode::kMismatch, config_.wording.join_token,
                  "is for cluster " + format_hex(token->cluster) + ", but " + url + " belongs to cluster " +
                      format_hex(list->cluster) +
                      "; after a restore or a recovery, add this member again, and use the new token");
    }
    cluster_ = list->cluster;
    const MemberInfo* const at_own_urls = find_lost_member(list->members, config_.is_own);
    const MemberInfo* const self = token ? find_member(list->members, NodeId(token->member)) : at_own_urls;
    if (self == nullptr) {
      // After an earlier loss, another member has the place of the one in the token.
      has_successor_ |= at_own_urls != nullptr && (has_run(*list, *at_own_urls) || at_own_urls->replaces ||
                                                   config_.directory->is_first_start());
      is_absence_certain_ |= list->is_current;
      if (list->is_current || !has_successor_) awaits_leader_ = !is_absence_certain_;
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
  [[nodiscard]] Result<MemberList> otherwise() const {
    if (has_successor_) return MemberList{.is_lost = true};
    if (config_.join_token && !errors_.empty()) return fail(errors_.begin()->second);
    if (cluster_) return fail(unknown_member_error(config_, *cluster_));
    std::string texts;
    Cause cause = Cause::kOther;
    for (const auto& [url, error] : errors_) {
      if (error.code != ErrorCode::kUnavailable) return fail(error);
      texts += (texts.empty() ? "" : "; ") + error.text();
      cause = std::max(cause, error.cause);
    }
    const std::string source =
        config_.join_token ? config_.wording.join_peers : config_.wording.initial_cluster;
    return fail(ErrorCode::kUnavailable, "no member listed in " + source + " responded",
                texts.empty() ? "it lists only this member" : texts, cause);
  }

 private:
  const ClusterConfig& config_;
  std::map<std::string, Error> errors_;  // of those whose last response was one
  std::optional<std::uint64_t> cluster_;
  bool has_successor_ = false;
  bool is_absence_certain_ = false;
  bool awaits_leader_ = false;
};

void write(ByteWriter& to, const Founder& founder) {
  to.u64(founder.member.value());
  to.u64(founder.nonce);
}

Founder read_founder(ByteReader& from) {
  const NodeId member(from.u64());
  return {member, from.u64()};
}

}  // namespace

/// A token may be so new that the others have not applied the addition yet, so with one they are asked
/// repeatedly for a while.
Result<MemberList> member_list_for_joining(const ClusterConfig& config,
                                           const std::function<void(const std::string&)>& waiting,
                                           const std::stop_token& stop) {
  const auto now = config.now;
  const auto began = now();
  const auto until = config.join_token ? began + scaled(config, kPropagationTimeout) : began;
  JoinAnswers answers(config);
  MemberListQuery query(config, encode_join_request(config.random()));
  const std::vector<std::string> peers = peer_urls_in_settings(config);
  RETURN_IF_ERROR(query.ask(peers));
  const auto asks_again = [&] {
    return now() < until || answers.awaits_leader() || config.waits_until_added;
  };
  for (auto asked_at = began; asks_again() || !(answers.has_successor() || query.is_done());) {
    if (stop.stop_requested())
      return fail(ErrorCode::kCancelled, config.data_dir, "the cluster has no leader");
    if (asks_again() && now() - asked_at >= kRequestInterval) {
      RETURN_IF_ERROR(query.ask(peers));
      asked_at = now();
    }
    if (now() - began >= config.election_timeout) {
      if (answers.awaits_leader()) {
        waiting("waiting until the cluster has a leader, which knows whether this member has run before");
      } else if (const auto result = answers.otherwise(); !result && config.waits_until_added) {
        waiting(result.error().text());
      }
    }
    auto response = query.next(kRequestInterval);
    if (!response) continue;
    if (auto result = answers.add(std::move(*response))) return std::move(*result);
  }
  return answers.otherwise();
}

MemberList founded_member_list(FoundingFile founding, const Identity& identity) {
  const MemberList known{.cluster = identity.cluster, .self = NodeId(identity.member)};
  if (founding.imported && founded_cluster(founding.state.founders) == known.cluster) {
    // The state comes from the import or from the leader. A member that has moved late has another ID.
    std::erase_if(founding.members, [&](const MemberInfo& member) {
      return member.id == founding.state.self.member && member.id != known.self;
    });
    return MemberList{.cluster = known.cluster, .self = known.self, .members = std::move(founding.members)};
  }
  // The initial state may not have reached the disk.
  MemberList list = known;
  list.members = members_of_first_state(std::move(founding), identity);
  list.is_initial_member = !list.members.empty();
  return list;
}

MemberList initial_member_list(const ClusterConfig& config) {
  MemberList member_list{.is_initial_member = true};
  for (const auto& [name, urls] : config.initial_cluster) {
    const NodeId id = config.initial_ids.at(name);
    // A member announces its name through the log once it has started.
    member_list.members.push_back({.id = id, .peer_urls = urls});
    if (name == config.name) member_list.self = id;
  }
  if (config.join_token) member_list.self = NodeId(config.join_token->member);
  std::ranges::sort(member_list.members, {}, &MemberInfo::id);
  return member_list;
}

Result<void> MemberListQuery::ask(const std::vector<std::string>& peer_urls) {
  if (!client_) {
    ASSIGN_OR_RETURN(client_, config_.member_list_client(config_.tls));
  }
  for (const std::string& text : peer_urls) {
    ASSIGN_OR_RETURN(const Url url, parse_url(text));
    if (!asked_.insert(text).second) continue;
    client_->request_url(
        url, request_, request_timeout(config_), [this, text](const Result<std::string>& bytes) {
          responses_.push_back(
              {.url = text,
               .list = bytes ? decode_member_list(config_.codec, *bytes) : fail(bytes.error()),
               .bytes = bytes.value_or("")});
        });
  }
  return {};
}

std::optional<MemberListQuery::Response> MemberListQuery::next(std::chrono::milliseconds limit) {
  if (responses_.empty()) client_->run_until(config_.now() + limit);
  if (responses_.empty()) return std::nullopt;
  Response response = std::move(responses_.front());
  responses_.pop_front();
  asked_.erase(response.url);
  return response;
}

std::string encode_member_list(const MemberCodec& codec, std::uint64_t cluster,
                               const std::vector<MemberInfo>& members) {
  std::string bytes;
  ByteWriter writer(bytes);
  writer.u8(kMemberListFormat);
  writer.u64(cluster);
  writer.varint(members.size());
  for (const MemberInfo& member : members) {
    const auto [key, value] = codec.encode(member);
    writer.bytes(key);
    writer.bytes(value);
  }
  return bytes;
}

std::string encode_join_request(std::uint64_t nonce) {
  std::string bytes;
  ByteWriter writer(bytes);
  writer.u8(kJoinFormat);
  writer.u64(nonce);
  return bytes;
}

std::optional<std::uint64_t> decode_join_request(std::string_view bytes) {
  ByteReader reader(bytes);
  const std::uint8_t format = reader.u8();
  const std::uint64_t nonce = reader.u64();
  return format == kJoinFormat && reader.done() ? std::optional(nonce) : std::nullopt;
}

std::string encode_join_response(const MemberCodec& codec, const MemberList& list) {
  std::string bytes;
  ByteWriter writer(bytes);
  writer.u8(kJoinFormat);
  writer.u8(list.is_current ? 1 : 0);
  writer.varint(list.voters.size());
  for (const NodeId id : list.voters) writer.u64(id.value());
  return bytes + encode_member_list(codec, list.cluster, list.members);
}

Result<MemberList> decode_member_list(const MemberCodec& codec, std::string_view bytes) {
  ByteReader reader(bytes);
  MemberList member_list;
  std::uint8_t format = reader.u8();
  if (format == kJoinFormat) {
    member_list.is_current = reader.u8() == 1;
    const std::uint64_t voters = reader.varint();
    if (voters > kMembersMax) reader.reject();
    for (std::uint64_t i = 0; i < voters && reader.ok(); ++i) member_list.voters.emplace_back(reader.u64());
    format = reader.u8();
  }
  if (reader.ok() && format != kMemberListFormat) {
    return fail(ErrorCode::kMismatch, "member list", "unknown format " + std::to_string(format));
  }
  member_list.cluster = reader.u64();
  const std::uint64_t count = reader.varint();
  if (count > kMembersMax) reader.reject();
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    const std::string_view key = reader.bytes();
    const std::string_view value = reader.bytes();
    if (!reader.ok()) break;
    ASSIGN_OR_RETURN(member_list.members.emplace_back(), codec.decode(key, value));
  }
  if (!reader.done()) return fail(ErrorCode::kCorruption, "member list", "malformed");
  return member_list;
}

std::vector<std::string> peer_urls_in_settings(const ClusterConfig& config) {
  std::vector<std::string> all = config.join_peers;
  for (const auto& [name, urls] : config.initial_cluster) {
    if (name != config.name && !config.join_token) all.insert(all.end(), urls.begin(), urls.end());
  }
  return all;
}

bool any_member_list(const ClusterConfig& config, const std::vector<std::string>& peer_urls,
                     const std::function<bool(const MemberList&)>& fits) {
  MemberListQuery query(config);
  const auto urls = urls_to_dial(config, peer_urls);
  if (!urls || !query.ask(texts(*urls))) return false;
  while (!query.is_done()) {
    const auto response = query.next(request_timeout(config));
    if (response && response->list && fits(*response->list)) return true;
  }
  return false;
}

std::string encode_founding_request(const FoundingRequest& request) {
  std::string bytes;
  ByteWriter to(bytes);
  to.u8(kFoundingRequestFormat);
  write(to, request.sender);
  to.u64(request.ready);
  to.u64(request.replaces.value_or(NodeId()).value());
  return bytes;
}

std::optional<FoundingRequest> decode_founding_request(std::string_view bytes) {
  ByteReader from(bytes);
  if (from.u8() != kFoundingRequestFormat) return std::nullopt;
  FoundingRequest request{.sender = read_founder(from), .ready = from.u64(), .replaces = {}};
  if (const NodeId replaces(from.u64()); replaces != NodeId()) request.replaces = replaces;
  return from.done() ? std::optional(request) : std::nullopt;
}

std::string encode_founding_response(const FoundingResponse& response) {
  std::string bytes;
  ByteWriter to(bytes);
  to.u8(kFoundingResponseFormat);
  to.u64(response.report.cluster.value_or(0));
  write(to, response.report.sender);
  to.varint(response.report.founders.size());
  for (const Founder& founder : response.report.founders) write(to, founder);
  for (const std::string* text :
       {&response.token, &response.initial_cluster, &response.member_list, &response.replacement}) {
    to.bytes(*text);
  }
  if (response.imported_log) {
    to.u64(response.imported_log->index.value());
    to.u64(response.imported_log->term.value());
  }
  return bytes;
}

Result<FoundingResponse> decode_founding_response(std::string_view bytes) {
  ByteReader from(bytes);
  FoundingResponse response;
  const std::uint8_t format = from.u8();
  if (format != kFoundingResponseFormat) {
    return fail(ErrorCode::kMismatch, "response", "unknown format " + std::to_string(format));
  }
  if (const std::uint64_t cluster = from.u64(); cluster != 0) response.report.cluster = cluster;
  response.report.sender = read_founder(from);
  const std::uint64_t count = from.varint();
  if (count > kMembersMax) from.reject();
  for (std::uint64_t i = 0; i < count && from.ok(); ++i)
    response.report.founders.push_back(read_founder(from));
  response.token = from.bytes();
  response.initial_cluster = from.bytes();
  response.member_list = from.bytes();
  response.replacement = from.bytes();
  if (!from.rest().empty()) response.imported_log = {Index(from.u64()), Term(from.u64())};
  if (!from.done() || !std::ranges::is_sorted(response.report.founders))
    return fail(ErrorCode::kCorruption, "response", "malformed");
  return response;
}

std::string respond_without_replica(const MemberCodec& codec, std::uint64_t cluster,
                                    const std::vector<MemberInfo>& members, std::string_view request,
                                    const std::string& reason) {
  if (decode_join_request(request)) {
    MemberList list{.cluster = cluster, .members = members, .is_current = false};
    for (const MemberInfo& member : members) list.voters.push_back(member.id);
    return encode_join_response(codec, list);
  }
  std::string listed = encode_member_list(codec, cluster, members);
  if (!decode_founding_request(request)) return listed;
  return encode_founding_response(
      {.report = {.cluster = cluster}, .member_list = std::move(listed), .replacement = reason});
}

}  // namespace raft
