#include "libkv/member/restored_start.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <mutex>
#include <ranges>
#include <utility>

#include "libkv/backup/catalog.h"
#include "libkv/machine/states/state_directory.h"
#include "libkv/member/advice.h"
#include "libkv/member/cluster_config.h"
#include "libkv/member/last_start.h"
#include "libkv/member/resync.h"
#include "libkv/snapshot/snapshot_rewriter.h"
#include "libraft/base/bytes.h"
#include "libraft/base/check.h"
#include "libraft/base/format.h"
#include "libraft/base/text_record.h"
#include "libraft/cluster/peer_poll.h"
#include "libraft/cluster/peer_requests.h"
#include "libraft/cluster/peer_schemes.h"
#include "libraft/cluster/peers.h"
#include "libraft/disk/fail_stop_env.h"
#include "libraft/lifecycle/bootstrap_file.h"
#include "libraft/lifecycle/bootstrap_messages.h"
#include "libraft/membership/reconfiguration.h"

namespace kv::member {
namespace {

using raft::ErrorCode;
using raft::fail;
using raft::format_hex;
using raft::PeerRequest;

/// The interval between requests to a member that is at its first start too, and to any other.
constexpr std::chrono::milliseconds kBootstrapInterval{50};
constexpr std::chrono::milliseconds kSearchInterval{500};
/// How long a member that may have bootstrapped the cluster must be silent before the others go on without
/// it.
constexpr std::chrono::seconds kBootstrapperSilenceMax{20};

raft::Result<RestoreRecord> decode_restore_record(std::string_view text) {
  const raft::TextRecord lines(text);
  RestoreRecord record{
      .source = lines.first("source").hex(1),
      .owner = {.cluster = lines.first("cluster").hex(1), .member = lines.first("self").hex(1)},
      .members = {},
      .revision = static_cast<std::int64_t>(lines.first("revision").hex(1)),
      .keeps_cluster = lines.has_line("keeps cluster"),
      .keeps_revision = lines.has_line("keeps revision"),
      .nonce = lines.first("self").hex(2),
      .bootstrappers = {},
      .is_complete = lines.has_line("founded")};
  raft::read_member_lines(lines, record.members, record.bootstrappers);
  RETURN_IF_ERROR(lines.check(encode_restore_record(record), raft::kFoundingFile));
  if (std::ranges::is_sorted(record.bootstrappers)) return record;
  return fail(ErrorCode::kMismatch, raft::kFoundingFile, "has a format that this version does not support");
}

/// Listens on the peer port and answers the other members, as long as it exists.
class RestoredBootstrap {
 public:
  RestoredBootstrap(const Config& config, RestoreRecord record, raft::LogSink log,
                    const StartProgress& progress)
      : config_(make_cluster_config(config)),
        log_(std::move(log)),
        progress_(progress),
        self_{raft::NodeId(record.owner.member), record.nonce},
        members_(record.members),
        record_(std::move(record)) {}

  raft::Result<void> open();
  /// Returns the record once the cluster is bootstrapped and that is durable, or nothing if this member is
  /// late.
  raft::Result<std::optional<RestoreRecord>> run(const std::stop_token& stop);
  /// Goes on answering until the other bootstrappers know the result. The port is silent while the state is
  /// opened.
  void inform_others();

 private:
  using Clock = std::chrono::steady_clock;

  struct Peer {
    raft::NodeId id;
    Clock::time_point heard_at;
    bool is_bootstrapping = false;  // according to its last response
    bool asks_leader = false;       // the next request is for a list of members that the leader has confirmed
    std::string problem;
  };

  void begin_protocol(raft::Bootstrappers ready_for);
  raft::Result<void> store();
  raft::Result<bool> advance();
  [[nodiscard]] std::string request_for(const std::string& urls) const;
  void on_response(const raft::PeerPoll::Response& response);
  std::string on_record(Peer& peer, std::string_view bytes, bool has_asked_leader);
  std::string on_cluster(Peer& peer, const MemberList& list, bool has_asked_leader);
  std::string respond(std::string_view request);
  [[nodiscard]] bool is_listed(const Peer& peer) const {
    return std::ranges::count(record_.bootstrappers, peer.id, &raft::Bootstrapper::member) != 0;
  }
  [[nodiscard]] std::string waits_for() const;

  const raft::ClusterConfig config_;
  const raft::LogSink log_;
  const StartProgress& progress_;
  const raft::Bootstrapper self_;
  const std::vector<MemberInfo> members_;
  const std::uint64_t join_nonce_ = config_.random();
  std::optional<raft::BootstrapProtocol> protocol_;
  std::map<raft::Bootstrapper, std::int64_t> proposals_;  // of a bootstrapper that was faster: the result
  bool is_late_ = false;
  std::map<std::string, Peer> peers_;  // by their URLs
  const Clock::time_point all_are_due_ = config_.now() + scaled(config_, config_.wait_for_all);

  std::mutex mutex_;  // guards changes of the following member, which the thread of the transport reads
  RestoreRecord record_;

  raft::PeerPoll poll_{config_, [this](const std::string& urls) { return request_for(urls); }};
  std::unique_ptr<raft::PeerTransport> transport_;  // last, because its thread uses the other members
};

raft::Result<void> RestoredBootstrap::open() {
  for (const MemberInfo& member : members_) {
    if (member.id == self_.member) continue;
    ASSIGN_OR_RETURN(auto urls, raft::urls_to_dial(config_, member.peer_urls));
    if (urls.empty()) continue;
    const std::string name = raft::comma_list(texts(urls));
    peers_[name] = {.id = member.id, .heard_at = config_.now()};
    poll_.add(name, std::move(urls));
  }
  begin_protocol(record_.bootstrappers);
  if (members_.size() == 1) return {};
  ASSIGN_OR_RETURN(auto options, raft::transport_options(config_, {.self = self_.member}, log_));
  options.member_list = [this](std::string_view request) { return respond(request); };
  options.verify_peer_hosts = false;  // as in raft::Bootstrap: only responses are believed
  RETURN_IF_ERROR(poll_.open());
  ASSIGN_OR_RETURN(transport_, raft::bind_peer_port(config_, std::move(options)));
  // With another nonce after a crash, this member would not be found among the bootstrappers.
  RETURN_IF_ERROR(store());
  return transport_->start([](raft::NodeId, const std::vector<raft::Message>&) {});
}

void RestoredBootstrap::begin_protocol(raft::Bootstrappers ready_for) {
  std::vector<raft::NodeId> ids(members_.size());
  std::ranges::transform(members_, ids.begin(), &MemberInfo::id);
  protocol_.emplace(ids, raft::BootstrapState{.self = self_, .bootstrappers = std::move(ready_for)});
}

raft::Result<std::optional<RestoreRecord>> RestoredBootstrap::run(const std::stop_token& stop) {
  const raft::PeerPoll::Wait steps{.is_over = [this] { return advance(); },
                                   .on_response = [this](const auto& response) { on_response(response); },
                                   .reason = [this] { return waits_for(); },
                                   .interval = kBootstrapInterval,
                                   .quiet_time = scaled(config_, config_.wait_for_all) + kSearchInterval};
  RETURN_IF_ERROR(poll_.wait(steps, progress_.waiting, log_, stop));
  return record_.is_complete ? std::optional(record_) : std::nullopt;
}

/// Returns whether the cluster is bootstrapped, with or without this member.
raft::Result<bool> RestoredBootstrap::advance() {
  if (!protocol_->cluster()) {
    if (is_late_) return true;
    const auto now = config_.now();
    const auto is_gone = [&](const Peer& peer) {
      return is_listed(peer) && !peer.is_bootstrapping && now - peer.heard_at > kBootstrapperSilenceMax;
    };
    // With a chosen ID, a member that returns would be accepted, although it has drawn another revision.
    const bool may_give_up = !record_.keeps_cluster || record_.keeps_revision;
    if (may_give_up && std::ranges::any_of(std::views::values(peers_), is_gone)) begin_protocol({});
    if (now >= all_are_due_) protocol_->accept((members_.size() / 2) + 1);
  }
  if (protocol_->state().bootstrappers != record_.bootstrappers ||
      protocol_->cluster().has_value() != record_.is_complete)
    RETURN_IF_ERROR(store());
  return record_.is_complete;
}

/// Makes the state of the bootstrap durable, and only then tells the other members.
raft::Result<void> RestoredBootstrap::store() {
  RestoreRecord next = record_;
  next.bootstrappers = protocol_->state().bootstrappers;
  next.is_complete = protocol_->cluster().has_value();
  if (next.is_complete) {
    RAFT_CHECK(std::ranges::count(next.bootstrappers, self_) == 1);
    for (const raft::Bootstrapper& bootstrapper : next.bootstrappers)
      next.revision = std::max(next.revision, proposals_[bootstrapper]);
  }
  RETURN_IF_ERROR(config_.directory->write(raft::kFoundingFile, encode_restore_record(next)));
  const std::lock_guard lock(mutex_);
  record_ = std::move(next);
  return {};
}

void RestoredBootstrap::inform_others() {
  const auto until = config_.now() + scaled(config_, config_.wait_for_all);
  const auto is_waiting = [this](const Peer& peer) { return is_listed(peer) && peer.is_bootstrapping; };
  while (config_.now() < until && std::ranges::any_of(std::views::values(peers_), is_waiting)) {
    if (const auto response = poll_.next(kBootstrapInterval)) on_response(*response);
  }
}

std::string RestoredBootstrap::request_for(const std::string& urls) const {
  return peers_.at(urls).asks_leader ? encode_request(PeerRequest::kJoin, join_nonce_)
                                     : encode_request(PeerRequest::kRestore);
}

void RestoredBootstrap::on_response(const raft::PeerPoll::Response& response) {
  Peer& peer = peers_.at(response.peer);
  const bool has_asked_leader = std::exchange(peer.asks_leader, false);
  peer.is_bootstrapping = false;
  peer.problem =
      response.bytes ? on_record(peer, *response.bytes, has_asked_leader) : response.bytes.error().what;
  if (!peer.is_bootstrapping) protocol_->on_silence(peer.id);
  poll_.ask_again(response.peer,
                  config_.now() + (peer.is_bootstrapping ? kBootstrapInterval : kSearchInterval));
}

/// Returns why the member does not help to bootstrap the cluster, or an empty string.
std::string RestoredBootstrap::on_record(Peer& peer, std::string_view bytes, bool has_asked_leader) {
  std::optional<RestoreRecord> other;
  if (const auto body = response_body(PeerRequest::kRestore, bytes)) {
    raft::ByteReader reader(*body);
    if (auto decoded = decode_restore_record(reader.bytes())) other = std::move(*decoded);
    bytes = reader.rest();
  }
  if (other && !other->is_complete) {
    if (other->source != record_.source) return "it was restored from another backup, or with other options";
    if (other->owner.member != peer.id.value()) return "another member responds at this address";
    peer.is_bootstrapping = true;
    peer.heard_at = config_.now();
    proposals_[{peer.id, other->nonce}] = other->revision;
    protocol_->on_report(peer.id, {.sender = {peer.id, other->nonce}, .bootstrappers = other->bootstrappers});
    return "";
  }
  if (protocol_->cluster()) return "";
  if (other && std::ranges::count(other->bootstrappers, self_) != 0) {
    proposals_[{raft::NodeId(other->owner.member), other->nonce}] = other->revision;
    protocol_->on_report(peer.id, {.cluster = raft::cluster_id_of(other->bootstrappers),
                                   .bootstrappers = other->bootstrappers});
    return "";
  }
  const auto list = raft::decode_member_list(config_.codec, bytes);
  return list ? on_cluster(peer, *list, has_asked_leader) : "it has no data";
}

/// The two kinds of requests alternate, because that member may be restored again meanwhile.
std::string RestoredBootstrap::on_cluster(Peer& peer, const MemberList& list, bool has_asked_leader) {
  const std::string text = "it belongs to cluster " + format_hex(list.cluster);
  const MemberInfo* const self = raft::find_member(list.members, self_.member);
  if (self == nullptr || !self->name.empty()) {
    return text +
           ", which is not from this restore; to keep the data of that cluster, add this member to it, and "
           "start "
           "it with an empty data directory; to discard that data instead, stop its members and restore them "
           "too";
  }
  if (!config_.is_own(*self))
    return text + "; to join it, set --initial-advertise-peer-urls=" + raft::comma_list(self->peer_urls);
  is_late_ |= has_asked_leader && list.is_current;
  peer.asks_leader = !has_asked_leader;
  return text +
         ", which this member joins as soon as that has a leader; start its other members; if one of them is "
         "lost for "
         "good, run kvd recover on a remaining one, which keeps the writes since the restore; to discard "
         "these "
         "writes instead, restore all members again";
}

/// Called on the thread of the transport. Members without data must learn that they may not bootstrap a
/// cluster.
std::string RestoredBootstrap::respond(std::string_view request) {
  const std::lock_guard lock(mutex_);
  const bool asks_for_record = raft::decode_request(request).kind == PeerRequest::kRestore;
  const std::string before = asks_for_record ? encode_restore_response(record_) : "";
  return before + raft::respond_without_replica(config_.codec, record_.cluster(), members_, request,
                                                "a majority of the restored members has yet to start");
}

std::string RestoredBootstrap::waits_for() const {
  std::string text = "waiting for a majority of the restored members";
  for (const auto& [urls, peer] : peers_) {
    if (!peer.problem.empty()) text += raft::formatted("; {} ({})", urls, peer.problem);
  }
  return text;
}

/// Each step can be repeated, and leaves parts that fit together.
raft::Result<void> enter_cluster(const MemberFiles& member, const RestoreRecord& record) {
  const DataDirectory& directory = member.directory();
  const auto env = member.files().member_env({directory.states()}, nullptr);
  RETURN_IF_ERROR(with_repair_advice(
      raise_revision(*env, state_path(directory.states(), kBootstrapEntry.index), record.revision), directory,
      raft::DamagedPart::kState));
  const Identity identity{.cluster = record.cluster(), .member = record.owner.member};
  // A log with another owner would be refused. Without one, its lineage shows whose it is.
  RETURN_IF_ERROR(member.files().remove(MemberFiles::owner_file(member.log())));
  RETURN_IF_ERROR(directory.replace_identity(identity));
  return member.record_log(identity);
}

}  // namespace

std::uint64_t RestoreRecord::cluster() const {
  return keeps_cluster || !is_complete ? owner.cluster : raft::cluster_id_of(bootstrappers);
}

std::string encode_restore_record(const RestoreRecord& record) {
  std::string text = raft::formatted(
      "kvd restore, format 1\nsource {:016x}\ncluster {:016x}\nrevision {:016x}\nself {:016x} {:016x}\n{}",
      record.source, record.owner.cluster, static_cast<std::uint64_t>(record.revision), record.owner.member,
      record.nonce, raft::member_lines(record.members, record.bootstrappers));
  if (record.keeps_cluster) text += "keeps cluster\n";
  if (record.keeps_revision) text += "keeps revision\n";
  if (record.is_complete) text += "founded\n";
  return raft::with_checksum_line(text);
}

raft::Result<std::optional<RestoreRecord>> read_restore_record(const MemberFiles& member) {
  ASSIGN_OR_RETURN(const auto text, member.read(raft::kFoundingFile));
  if (!text || text->starts_with("kvd founding")) return std::nullopt;
  auto record = decode_restore_record(*text);
  if (record) return std::move(*record);
  return fail(record.error().code, member.path(raft::kFoundingFile),
              record.error().what + "; move the data directory away, and restore it again");
}

std::string encode_restore_response(const RestoreRecord& record) {
  std::string bytes = response_tag(PeerRequest::kRestore);
  raft::ByteWriter(bytes).bytes(encode_restore_record(record));
  return bytes;
}

std::int64_t increase_for_restore(std::int64_t revision, std::uint64_t now) {
  return backup::increase_by_clock(revision, backup::Time(now))
      .value_or(backup::kFixedIncrease + static_cast<std::int64_t>(now));
}

raft::Result<raft::Finding> start_restored(const Config& config, const raft::LogSink& log,
                                           const StartProgress& progress, const std::stop_token& stop) {
  const MemberFiles member(config.directory());
  // A member that was late keeps the marker until it has a new log.
  if (!member.has(kRestoredFile) || !member.has(raft::kIdentityFile) || !member.directory().has_log())
    return raft::Finding::kDone;
  ASSIGN_OR_RETURN(const auto lock, member.directory().lock_log());
  ASSIGN_OR_RETURN(auto record, read_restore_record(member));
  ASSIGN_OR_RETURN(const Identity identity, member.identity());
  // A recovery gives the directory another ID, and a revision of its own.
  if (!record || (identity != record->owner && identity.cluster != record->cluster()))
    return raft::Finding::kDone;
  RETURN_IF_ERROR(check_join_token(config, identity));
  if (record->is_complete) {
    RETURN_IF_ERROR(enter_cluster(member, *record));
    return raft::Finding::kDone;
  }
  if (record->nonce == 0) {
    record->nonce = std::max<std::uint64_t>(config.environment.random(), 1);
    const auto now = std::chrono::floor<std::chrono::milliseconds>(config.environment.wall_time());
    const auto increase = backup::increase_by_clock(
        record->revision, backup::Time(static_cast<std::uint64_t>(now.time_since_epoch().count())));
    if (!record->keeps_revision) record->revision += increase.value_or(0);
  }
  RestoredBootstrap bootstrap(config, *record, log, progress);
  RETURN_IF_ERROR(bootstrap.open());
  ASSIGN_OR_RETURN(const auto agreed, bootstrap.run(stop));
  if (!agreed) {
    RETURN_IF_ERROR(record_former_peers(member.directory(), raft::NodeId(identity.member), record->members));
    RETURN_IF_ERROR(member.order_set_aside());
    log_event(log, raft::LogLevel::kInfo, "restored-data-set-aside",
              {{"msg", "the other restored members have started the cluster, so this one joins it"}});
    return raft::Finding::kMustRestart;
  }
  RETURN_IF_ERROR(enter_cluster(member, *agreed));
  log_event(log, raft::LogLevel::kInfo, "cluster-restored",
            {{"cluster", format_hex(agreed->cluster())},
             {"revision", std::to_string(agreed->revision)},
             {"members", std::to_string(agreed->bootstrappers.size())}});
  bootstrap.inform_others();
  return raft::Finding::kDone;
}

}  // namespace kv::member
