// The part of Participant that opens the peer port, and responds to the servers that call it.
#include <algorithm>
#include <iterator>
#include <utility>

#include "libraft/cluster/membership_manager.h"
#include "libraft/cluster/peer_schemes.h"
#include "libraft/lifecycle/bootstrap_file.h"
#include "libraft/lifecycle/join.h"
#include "libraft/lifecycle/participant.h"

namespace raft {
namespace {

/// Maximum number of joining servers whose requests are remembered.
constexpr std::size_t kJoinRequestsMax = 64;

}  // namespace

Result<void> Participant::open_peer_port() {
  ASSIGN_OR_RETURN(auto options, transport_options(config_, list_, log_));
  ASSIGN_OR_RETURN(const auto file, read_bootstrap_file(*config_.directory));
  if (file && cluster_id_of(file->state.bootstrappers) == list_.cluster)
    bootstrappers_ = file->state.bootstrappers;
  options.key = key_;
  options.on_refused_id = [this](NodeId id) {
    admission().note_claim(id);
    if (forgotten_member()) wake();
  };
  options.check_peer = std::bind_front(&Participant::check_peer, this);
  options.member_list = std::bind_front(&Participant::respond_to_member_list_request, this, false);
  options.member_list_with_certificate =
      std::bind_front(&Participant::respond_to_member_list_request, this, true);
  options.on_other_urls = std::bind_front(&Callers::add, &callers_);
  options.is_removed = [this](NodeId id) { return replica_->was_removed(id); };
  options.on_other_cluster = std::bind_front(&Participant::on_other_cluster, this, false);
  options.on_other_leader = std::bind_front(&Participant::on_other_cluster, this, true);
  options.is_leader = [this] { return is_running_ && knows_members(); };
  options.on_unknown_peer = [this] {
    if (peers_->on_unknown_peer()) wake();
  };
  options.on_removed = [this](const std::string&) {
    removed_.store(true, std::memory_order_relaxed);
    wake();
  };
  ASSIGN_OR_RETURN(transport_, bind_peer_port(config_, std::move(options)));
  return {};
}

/// Called on the thread of the transport. The peer may be a member of which this one has yet to learn.
std::optional<Refusal> Participant::check_peer(const PeerProof& peer) {
  auto refusal = admission().check_peer(peer, config_.now());
  if (refusal && refusal->code != RefusalCode::kAddress && peers_->on_unknown_peer()) wake();
  return refusal;
}

/// Called on the thread of the transport.
std::string Participant::respond_to_member_list_request(bool has_certificate, std::string_view bytes) {
  const auto members = [this] {
    return encode_member_list(config_.codec, list_.cluster, replica_->members());
  };
  const DecodedRequest request = decode_request(bytes);
  switch (request.kind) {
    case PeerRequest::kMembers:
      break;
    case PeerRequest::kBootstrap:
      return respond_to_bootstrap_request(decode_bootstrap_request(bytes).value(), has_certificate,
                                          members());
    case PeerRequest::kJoin:
      return respond_to_join_request(request.nonce());
    case PeerRequest::kReport:
      return encode_peer_report(config_.codec,
                                {.identity = {.cluster = list_.cluster, .member = list_.self.value()},
                                 .files = has_failed_ ? Soundness() : soundness(),
                                 .configuration = replica_->configuration().members,
                                 .members = replica_->members(),
                                 .may_replace = config_.replace_lost_members});
    case PeerRequest::kCheck:
      if (has_failed_ || replica_->request_check(request.nonce())) break;
      return response_tag(PeerRequest::kCheck);  // the check is not complete yet
    case PeerRequest::kSignedMembers:
      if (!key_) break;
      return sign_member_list(*key_, request.nonce(), replica_->stores_keys() && admission().is_closed(),
                              members());
    case PeerRequest::kFormats:
    case PeerRequest::kRestore:
      return respond(request.kind) + members();
  }
  return members();
}

std::string Participant::respond_to_bootstrap_request(const BootstrapRequest& request, bool has_certificate,
                                                      std::string members) {
  const PeerProof server{.key = proven_key(request, list_.cluster), .has_certificate = has_certificate};
  std::string replacement;
  if (request.replaces) {
    replacement = replica_->membership().replace_lost(*request.replaces, request.sender.nonce, server);
    wake();  // for ask_at_addresses()
  }
  return encode_bootstrap_response(
      {.report = {.cluster = list_.cluster,
                  .sender = {.member = list_.self},
                  .bootstrappers = bootstrappers_},
       .token = config_.joins ? "" : config_.token,  // a member that has joined may only have the default
       .member_list = std::move(members),
       .replacement = std::move(replacement)});
}

/// This member may be behind. After a linearizable read, which the leader confirms, it knows everything that
/// had happened when the server asked for the first time.
std::string Participant::respond_to_join_request(std::uint64_t nonce) {
  std::unique_lock lock(mutex_);
  if (join_requests_.size() >= kJoinRequestsMax) join_requests_.clear();
  const auto [request, is_new] = join_requests_.try_emplace(nonce, false);
  const bool is_current = request->second;
  lock.unlock();
  if (is_new) {
    replica_->read([this, nonce](bool succeeded) {
      const std::lock_guard guard(mutex_);
      join_requests_.erase(nonce);
      if (succeeded) join_requests_.emplace(nonce, true);
    });
  }
  // Outgoing voters are included: they have run too, and members that missed the change count their votes.
  const Membership applied = replica_->configuration().members;
  std::vector<NodeId> voters = applied.voters;
  std::ranges::copy_if(applied.outgoing, std::back_inserter(voters),
                       [&](NodeId id) { return !is_in(applied.voters, id); });
  return encode_join_response(config_.codec, {.cluster = list_.cluster,
                                              .members = replica_->members(),
                                              .is_current = is_current,
                                              .voters = std::move(voters)});
}

/// The leader knows the current members. So does each of two voters, because no change is committed without
/// it. That matters when the other one has lost its disk, and there can be no leader.
bool Participant::knows_members() const {
  const bool is_one_of_two = replica_->membership().peers().is_one_of_two();
  return (replica_->is_leader() || is_one_of_two) && replica_->has_applied_all();
}

/// Unless it knows_members(), a member may have missed that this server was removed from its cluster. It is
/// only believed while nothing was written here. A cluster that was restored or recovered has no
/// bootstrappers, so its former members cannot stop it.
void Participant::on_other_cluster(bool is_current, std::uint64_t cluster, NodeId wanted) {
  // Without certificates, the caller may be any stranger, who must not be able to stop a closed store that is
  // in use.
  if (!verifies_all_callers(config_) && admission().is_closed() && replica_->has_data()) return;
  // A program may add its former peers again at once. They belong to the other cluster, so they never vote
  // here.
  const bool is_sought =
      is_current && wanted == list_.self && replica_->configuration().members.voters.size() == 1;
  const bool is_alone = bootstrappers_.size() == 1 && (replica_->members().size() == 1 || is_sought);
  const bool is_new = config_.now() < probation_end_;
  const bool is_believed = is_current ? is_new || wanted == list_.self : is_new && !replica_->has_data();
  if (is_alone && is_believed) former_cluster_ = cluster;
  if (former_cluster_ != 0) wake();
}

}  // namespace raft
