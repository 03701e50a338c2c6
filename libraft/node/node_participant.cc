#include "libraft/node/node_participant.h"

#include <leveldb/env.h>

#include <algorithm>
#include <random>
#include <ranges>
#include <thread>
#include <variant>

#include "libraft/base/check.h"
#include "libraft/base/checksum.h"
#include "libraft/base/format.h"
#include "libraft/core/describe.h"
#include "libraft/core/effects.h"
#include "libraft/disk/direct_reads.h"
#include "libraft/disk/disk_env.h"
#include "libraft/disk/fail_stop_env.h"
#include "libraft/disk/member_env.h"
#include "libraft/legacy/older_node.h"
#include "libraft/lifecycle/bootstrap_file.h"
#include "libraft/log/log_store.h"
#include "libraft/log/recover.h"
#include "libraft/net/peer_url.h"
#include "libraft/node/callback_scope.h"
#include "libraft/repair/check.h"

namespace raft {
namespace {

/// A new cluster counts its creation as the first entry, which is in no log (LogOptions::first_base).
constexpr EntryId kInitialBase{Index(1), Term(1)};

/// Short enough for the first request to succeed within the default timeout.
constexpr std::chrono::seconds kWaitForInitialMembers{2};

constexpr const char* kAloneWithoutData =
    "the directory is empty, and `members` lists only this node, which may have lost the data of a cluster; "
    "to "
    "join that again, list all members; to create a new cluster, start it once with bootstrap_expect = 1";

constexpr std::size_t kInboxItemsMin = 100;

/// The first byte of a PeerMessage with the URLs of its sender.
constexpr std::string_view kUrlsMessage = "\x01";

std::uint64_t draw_number() {
  std::random_device device;
  return std::uniform_int_distribution<std::uint64_t>(1)(device);
}

/// Members that `order` lacks come last.
std::vector<MemberInfo> in_order(std::vector<MemberInfo> members, const std::vector<NodeId>& order) {
  std::ranges::sort(members, {}, [&](const MemberInfo& member) {
    return std::pair(std::ranges::find(order, program_id(member)) - order.begin(), member.id);
  });
  return members;
}

Result<void> check_node_options(const NodeOptions& options) {
  const auto invalid = [](const std::string& what) {
    return fail(ErrorCode::kInvalidArgument, "raft options", what);
  };
  const std::vector<PeerAddress>& members = options.members;
  if (std::ranges::count(members, options.self, &PeerAddress::id) == 0)
    return invalid("`members` has no address of `self`");
  for (const PeerAddress& member : members) {
    if (member.id == NodeId() || member.endpoints.empty())
      return invalid("each of `members` needs an ID other than 0, and an endpoint");
    if (std::ranges::count(members, member.id, &PeerAddress::id) > 1)
      return invalid(formatted("`members` lists the ID {} more than once", member.id));
    if (member.id != options.self)
      RETURN_IF_ERROR(parse_urls(comma_list(member_at(member, false).peer_urls)));
  }
  if (options.directory.empty()) return invalid("`directory` must be set");
  if (options.request_timeout.count() <= 0) return invalid("`request_timeout` must be positive");
  // A Driver tells its program when these queues are full. A node needs them for its start and its retries.
  if (options.replica.held_proposals_max == 0)
    return invalid("held_proposals_max is 0; it must be at least 1");
  if (const std::size_t items = options.replica.inbox_items_max; items < kInboxItemsMin)
    return invalid(formatted("inbox_items_max is {}; it must be at least {}", items, kInboxItemsMin));
  return check_options(options.replica);
}

/// Describes the data with which a DiskState would begin a new cluster; empty if it has none. Equal databases
/// may list their records in different orders, so the hash does not depend on that.
Result<std::string> describe_initial_data(const ProgramState& state) {
  const CallbackScope scope;
  ASSIGN_OR_RETURN(const Index stored, state->last_stored());
  if (stored != kInitialBase.index) return "";
  ASSIGN_OR_RETURN(DiskState::Records records, state->save());
  for (std::uint64_t hash = 0;;) {
    ASSIGN_OR_RETURN(const auto record, records());
    if (!record) return formatted("a DiskState with the initial data {:x}", hash);
    hash += checksum(*record);
  }
}

/// The key of each member is NodeOptions::cluster_id, so that no node joins a cluster with another one.
MemberCodec codec_of_nodes(const std::string& token) {
  return {
      .encode = [token](const MemberInfo& member) { return std::pair(token, encode_member_info(member)); },
      .decode = [token](std::string_view key, std::string_view value) -> Result<MemberInfo> {
        if (key == token) return decode_member_info(value);
        return fail(ErrorCode::kMismatch, "`cluster_id`",
                    "is " + token + ", but a node in `members` has another one");
      }};
}

Wording wording_of_nodes(const std::string& name) {
  return {.initial_cluster = "`members`",
          .token = "`cluster_id`",
          .bootstrap_expect = "bootstrap_expect",
          .listen_urls = "`members`",
          .own_place_setting = "`self`",
          .own_place = "the ID " + name,
          .to_add = "call add_member() on another node; the ID of a removed member cannot be used again",
          .after_removal = "call add_member() with a new ID, and use an empty directory",
          .after_lost_history = "keep a copy of its directory, and start it with an empty one",
          .after_lost_voter =
              "pass the state of the node with the newest log to a new cluster as the initial one"};
}

}  // namespace

Error final_error(Error error) {
  if (error.code == ErrorCode::kUnavailable) error.code = ErrorCode::kCancelled;
  return error;
}

NodeEnvironment NodeEnvironment::of_this_machine() {
  return {.sleep = [](std::chrono::milliseconds time) { std::this_thread::sleep_for(time); },
          .random = draw_number,
          .transport = AsioTransport::create,
          .member_list_client = MemberListClient::create};
}

NodeParticipant::NodeParticipant(NodeOptions options, ProgramState state, NodeEnvironment environment,
                                 std::shared_ptr<Driver> driver)
    : Participant(options.log, [](const std::string&) {}),
      options_(std::move(options)),
      environment_(std::move(environment)),
      listed_(members_at(options_.members, options_.tls.has_value())),
      state_(std::move(state)),
      directory_(std::make_shared<NodeDirectory>(
          options_.directory, Identity{options_.cluster_id, options_.self.value()}, environment_.disk)),
      run_(environment_.random()),
      driver_(std::move(driver)) {}

NodeParticipant::~NodeParticipant() {
  driver_->stop_threads();
  driver_->adopt(nullptr);
}

/// Calls `change` with the lock held, and then proposes what is due. The lock keeps the commands in order.
/// One that the driver has no room for is lost, like one that the network drops.
template <class Change>
void NodeParticipant::update_proposals(Change change) {
  const std::lock_guard lock(proposals_mutex_);
  const auto now = Clock::now();
  change(now);
  proposals_.propose_due(now, [this](SharedBytes payload, Term term) {
    static_cast<void>(driver_->propose_in_term(std::move(payload), term));
  });
}

std::shared_ptr<Driver> NodeParticipant::make_driver() {
  struct Vacant final : Driver {
    Vacant() {}  // make_shared() cannot call the private constructor itself
  };
  return std::make_shared<Vacant>();
}

/// Nodes may know each other by different addresses: one listens on all interfaces, or is behind a proxy. So
/// they compare only IDs, and an address in the options is preferred to all others.
ClusterConfig NodeParticipant::configure() {
  const std::string name = member_name(options_.self);
  const std::string token = std::to_string(options_.cluster_id);
  const std::vector<Url> own =
      urls_at(std::ranges::find(options_.members, options_.self, &PeerAddress::id)->endpoints,
              options_.tls.has_value());
  const bool awaits_former_peers =
      listed_.size() == 1 && options_.bootstrap_expect == 0 && !are_on_loopback(own);
  ClusterConfig config{
      .now = Clock::now,
      .sleep = environment_.sleep,
      .random = environment_.random,
      .transport = environment_.transport,
      .member_list_client = environment_.member_list_client,
      .directory = directory_,
      .name = name,
      .data_dir = options_.directory,
      .listen_peer_urls = own,
      .own_urls = own,
      .tls = options_.tls,
      .election_timeout = options_.replica.core.election_ticks * options_.replica.tick,
      .lease_reads = options_.replica.core.lease_reads,
      .token = token,
      .bootstrap_expect = options_.bootstrap_expect,
      .wait_for_all = kWaitForInitialMembers,
      .objection_to_bootstrap = awaits_former_peers ? kAloneWithoutData : "",
      .awaits_local_peers = true,
      .joins = options_.joins,
      .waits_until_added = true,
      .is_own = [this](const MemberInfo& member) { return program_id(member) == options_.self; },
      .urls_of =
          [this](const MemberInfo& member) {
            const MemberInfo* const listed = find_member(listed_, program_id(member));
            return (listed != nullptr ? *listed : member).peer_urls;
          },
      .codec = codec_of_nodes(token),
      .wording = wording_of_nodes(name)};
  // Keeps the wait for local peers short.
  TransportLimits& limits = config.limits;
  limits.reconnect_delay_max =
      std::clamp(config.election_timeout / 4, limits.reconnect_delay_min, limits.reconnect_delay_max);
  for (const MemberInfo& member : listed_) {
    config.initial_cluster[member_name(member.id)] = member.peer_urls;
    config.initial_ids[member_name(member.id)] = member.id;
  }
  const auto names = std::views::keys(config.initial_ids);
  config.initial_cluster_text = comma_list({names.begin(), names.end()});
  if (!initial_data_.empty()) config.initial_cluster_text += "," + initial_data_;
  return config;
}

Result<Situation> NodeParticipant::prepare() {
  RETURN_IF_ERROR(check_node_options(options_));
  RETURN_IF_ERROR(check_peer_port(configure(), log()));
  RETURN_IF_ERROR(directory_->update());
  RETURN_IF_ERROR(legacy::convert_node(*directory_, directory_->configured(), log()));
  RETURN_IF_ERROR(directory_->prepare());
  RETURN_IF_ERROR(check_former_cluster(*directory_));
  // Nodes that begin with different data would diverge, so they must not bootstrap a cluster together.
  if (!options_.joins && !directory_->has(kIdentityFile)) {
    ASSIGN_OR_RETURN(initial_data_, describe_initial_data(state_));
  }
  return Situation();
}

Result<void> NodeParticipant::open(const std::stop_token& stop) {
  RETURN_IF_ERROR(finish_start(stop));
  if (options_.joins || log_store_->initial_state().last != Index()) release_requests();
  is_open_ = true;
  return {};
}

std::optional<Damage> NodeParticipant::find_damage_at_start(const Error& error) {
  if (!check_node_options(options_)) return std::nullopt;
  auto found = find_damage(*directory_, error, repairs().attempt());
  if (found || !directory_->is_about_options(error)) return found;
  return Damage{.part = DamagedPart::kLog, .error = error, .needed = {}};
}

/// If the options differ from their record, either that file is damaged or the options are wrong. The others
/// can tell, but a mistake must not wait for them.
Result<Finding> NodeParticipant::repair_at_start(const Damage& found, const std::stop_token& stop) {
  const bool is_certain =
      !directory_->is_about_options(found.error) || find_damage(*directory_, found.error, {});
  const auto ordered = order_repair(
      configure(), {.damage = found, .peer_urls = {}, .is_starting = is_certain, .stop = stop}, log());
  if (ordered) return Finding::kMustRestart;
  Error error = found.error;
  if (is_certain && ordered.error().code != ErrorCode::kNotFound) {
    log_refused_repair(log(), ordered.error());
    error = error.with_remedy(ordered.error().text());  // a node need not have a log
  }
  return fail(std::move(error));
}

/// Each check has an Env of its own, because every error in that of the node is final.
void NodeParticipant::save_state_if_damaged() {
  const DirectReads from_disk;
  const auto verified = machine_->verify_file(*make_checking_env());
  if (verified) return;
  const Error& error = verified.error();
  if (error.code != ErrorCode::kCorruption && error.code != ErrorCode::kNotFound) return;
  if (const auto saved = machine_->sync(); !saved) return log_refused_repair(log(), saved.error());
  report(LogLevel::kWarning, "repair-completed",
         {{"msg", "this member has saved its state again"},
          {"error", error.text()},
          {"action", "check its disk"}});
}

std::optional<Damage> NodeParticipant::check_log() {
  const DirectReads from_disk;
  const auto env = make_checking_env();
  check_requests_.begin_check();
  const Index stored = machine_->stored();
  const auto verified = verify_changing_files(options_.directory, [&]() -> Result<void> {
    ASSIGN_OR_RETURN(const Identity identity, directory_->identity());
    RETURN_IF_ERROR(directory_->check_log(identity, std::nullopt));
    return verify_log_reaches(*env, directory_->log(), stored);
  });
  if (from_disk.has_fallen_back() && !std::exchange(has_logged_fallback_, true))
    report(LogLevel::kInfo, "direct-reads-unavailable", {{"msg", std::string(kNoDirectReadsText)}});
  // A copy that has taken the place of the directory is a mistake, and no damage.
  std::optional<Damage> found;
  if (!verified && directory_->inodes() == inodes_)
    found =
        find_damage(*directory_, verified.error(), {.opening = DamagedPart::kLog, .opened = std::nullopt});
  const bool is_complete = verified || found;
  if (is_complete) set_damage(found);
  check_requests_.end_check(is_complete, cluster_config().now());
  return found;
}

bool NodeParticipant::request_check(std::uint64_t nonce) {
  if (check_requests_.ask(nonce, cluster_config().now())) return true;
  wake();
  return false;
}

/// Entries that the cluster has lost must stay, even if the files around them are damaged.
std::optional<Damage> NodeParticipant::find_damage_behind(const Error& error) {
  return is_removed() || error.where == LostHistory::kPlace ? std::nullopt : check_log();
}

/// No other event of a node names the damage, so even one without peers logs it.
void NodeParticipant::on_repair_refused(const Error& refusal, const Damage& found) {
  if (refusal.code == ErrorCode::kTimeout) return log_refused_repair(log(), refusal);
  report(LogLevel::kError, "repair-refused", {{"msg", refusal.text()}, {"error", found.error.text()}});
}

Soundness NodeParticipant::soundness() const {
  return damage() ? Soundness() : Soundness{.has_sound_log = true, .sound_state = machine_->stored()};
}

bool NodeParticipant::is_whole() const {
  const Membership applied = configuration().members;
  return applied.is_voter(self()) && !applied.joint();
}

void NodeParticipant::release_requests() {
  std::vector<std::uint64_t> refused;
  {
    const std::lock_guard lock(held_mutex_);
    for (const auto& [number, submit] : std::exchange(held_, {})) {
      if (requests_.contains(number) && !submit(number)) refused.push_back(number);
    }
    is_holding_ = false;
  }
  for (const std::uint64_t number : refused) reject(number);  // their callbacks may begin new requests
}

void NodeParticipant::close(const Error& why) {
  descriptor_wait()->suspend();
  requests_.close(final_error(why));  // first, because a stopped driver looks like a full one
  driver_->stop_threads();
  stop_transport();
  if (membership_) membership_->stop();
}

Result<MemberList> NodeParticipant::check_owner(const Identity& owner) {
  RETURN_IF_ERROR(directory_->check_options());
  return MemberList{.cluster = owner.cluster, .self = NodeId(owner.member)};
}

/// A directory of a release up to 0.2 does not record them.
std::vector<MemberInfo> NodeParticipant::initial_members() const {
  std::vector<MemberInfo> initial = list().is_initial_member ? list().members : listed_;
  for (MemberInfo& member : initial) member.peer_urls = cluster_config().urls_of(member);
  return in_order(std::move(initial), NodeTable(listed_).order);
}

Result<void> NodeParticipant::open_storage(bool /*is_new*/) {
  const Identity owner{.cluster = list().cluster, .member = self().value()};
  ASSIGN_OR_RETURN(const auto bootstrap_file, read_bootstrap_file(*directory_));
  RETURN_IF_ERROR(claim_directory(*directory_, owner));
  env_ = directory_->files().member_env({options_.directory, directory_->log()}, descriptor_wait());
  repair_steps().opening_log();
  ASSIGN_OR_RETURN(log_store_,
                   open_log_store({.env = env_.get(),
                                   .path = directory_->log(),
                                   .first_base = list().is_initial_member ? kInitialBase : EntryId()}));
  RETURN_IF_ERROR(directory_->record_log(owner));
  RETURN_IF_ERROR(directory_->end_first_start());
  RETURN_IF_ERROR(repair_steps().opening_state(owner, OpenedParts::of({}, log_store_->initial_state())));
  NodeStateMachineOptions machine{.env = env_.get(),
                                  .directory = options_.directory,
                                  .log_base = log_store_->initial_state().base,
                                  .has_tls = options_.tls.has_value(),
                                  .members_changed = [this] { on_members_changed(); },
                                  .may_be_empty = repairs().fetches_state(),
                                  .batch_applied = std::bind_front(&NodeParticipant::on_batch_applied, this),
                                  .installed = [this](Term term) { on_state_loaded(term); }};
  // A DiskState may have begun with data that is in no log, so only a snapshot can replace a lost one.
  if (machine.log_base == kInitialBase && (state_.is_in_memory() || !repairs().fetches_state())) {
    const NodeTable initial(initial_members());
    std::vector<NodeId> voters = initial.target().voters;
    // The leader adds those that were late, like any member that is in the table but not in the
    // configuration.
    const auto was_late = [&](NodeId id) {
      return list().is_initial_member && bootstrap_file &&
             std::ranges::count(bootstrap_file->state.bootstrappers, id, &Bootstrapper::member) == 0;
    };
    if (std::erase_if(voters, was_late) > 0) machine.initial_table = initial;
    machine.initial_state = {kInitialBase, {.index = kInitialBase.index, .members = {.voters = voters}}};
  }
  const bool has_late_members = !machine.initial_table.list().empty();
  const auto applied = [this](CommandId id, Result<std::string> result) {
    if (id.run == run_) requests_.complete(id.number, std::move(result));
  };
  ASSIGN_OR_RETURN(machine_, NodeStateMachine::open(std::move(machine), state_, applied));
  ASSIGN_OR_RETURN(const OpenedParts opened, check_stored_state());
  RETURN_IF_ERROR(accept_parts(*directory_, owner, opened, run_));
  inodes_ = directory_->inodes();
  if (machine_->applied() == EntryId() && !state_.is_in_memory()) return keep_replaced_state();
  if (machine_->applied() != kInitialBase) return {};
  // The options could not tell the voters if the file `founding` were lost, and without a checkpoint, the
  // loss of a DiskState that has begun with data would go unnoticed.
  const bool needs_file = state_.is_in_memory() ? has_late_members : !directory_->has("state");
  return needs_file ? machine_->sync() : Result<void>();
}

/// A DiskState may lie outside the directory, and so outlive the log. A new member gets a snapshot, which
/// replaces that state. A new cluster has no snapshot to offer, and must not build on such a state. Any other
/// log that ends before the state has lost entries, which accept_parts() reports as damage.
Result<OpenedParts> NodeParticipant::check_stored_state() {
  const Index stored = machine_->stored_at_start();
  const Index last = log_store_->initial_state().last;
  if (stored <= last || last == Index()) return repair_steps().opened(machine_->applied());
  if (last != kInitialBase.index) return repair_steps().opened({stored, machine_->applied().term});
  return fail(
      ErrorCode::kMismatch, options_.directory,
      formatted("belongs to a new cluster, but the state of the program has stored entry {} of an earlier "
                "one; put the old directory back, or begin the new cluster with this data by setting "
                "its index to 1 on all nodes",
                stored));
}

/// A snapshot is going to replace the state. Nothing shows which cluster that is from, so the node keeps a
/// copy. A state that is being repaired may be too damaged for that.
Result<void> NodeParticipant::keep_replaced_state() {
  const auto copy = machine_->copy_state(describe(self()));
  if (!copy && !repairs().fetches_state()) return fail(copy.error());
  if (copy && !*copy) return {};
  report(LogLevel::kWarning, "state-set-aside",
         {{"msg", "the state of the cluster replaces that of the program"},
          copy ? LogField{"copy", **copy} : LogField{"error", copy.error().text()}});
  return {};
}

Result<RunningReplica*> NodeParticipant::start_replica() {
  membership_.emplace(
      MembershipManager::Options{
          .request_timeout = options_.request_timeout,
          .trusts_new_connections = true,
          .peers_changed = [this](const std::vector<MemberInfo>& peers) { connect(peers); },
          .own_urls = {.urls = sorted(texts(cluster_config().own_urls))}},
      self(), *this);
  on_members_changed();
  ReplicaOptions replica = options_.replica;
  replica.self = self();
  replica.seed = run_;
  const DriverParts parts{
      .log = log_store_.get(),
      .machine = machine_.get(),
      .transport = &transport(),
      .waiter = &transport(),
      .has_threads = environment_.has_threads,
      .state_sources = repairs().state_sources(),
      .shares_steps = true,
      .copy_caught_up = on_copy_caught_up(),
      // An old copy of the log may have other entries than those that the state has applied.
      .committed = is_copy() ? Index() : machine_->stored_at_start(),
      .sole_voter_wait = sole_voter_wait()};
  update_proposals([this](Clock::time_point) { proposals_.enter({}, false); });
  on_state_loaded(machine_->applied().term);
  ASSIGN_OR_RETURN(auto started, Driver::start(replica, parts, events(), log()));
  driver_->adopt(std::move(started));
  return this;
}

DriverEvents NodeParticipant::events() {
  return {.reads_ready =
              [this](std::span<const std::uint64_t> tickets) {
                const Completion::Batch batch;
                for (const std::uint64_t ticket : tickets) requests_.complete(ticket, std::string());
              },
          .status_changed =
              [this](const CoreStatus& status) {
                update_proposals(
                    [&](Clock::time_point) { proposals_.enter(status.term, status.leader.has_value()); });
              },
          .membership_changed = [this](const Membership& now) { membership_->peers().configured(now); },
          .ticked =
              [this](Clock::time_point now) {
                std::vector<std::uint64_t> refused;
                update_proposals([&](Clock::time_point) { refused = proposals_.expire(now); });
                for (const std::uint64_t number : refused) reject(number);
                requests_.expire(now);
                membership_->on_tick(now);
              },
          .failed =
              [this](const Error& error) {
                on_failure(error);
                requests_.close(final_error(error));
              },
          // A request times out at most 2 % late.
          .sleep_max = [this] { return options_.request_timeout / 50; },
          .reads_on_apply_thread = [this] { return waiting_readers_ > 0; }};
}

void NodeParticipant::on_members_changed() {
  std::vector<MemberInfo> peers;
  for (const auto& source : {machine_->members().peers(), list().members, listed_}) {
    for (const MemberInfo& member : source) {
      if (find_member(peers, member.id) == nullptr && !was_removed(member.id)) peers.push_back(member);
    }
  }
  membership_->on_changed(std::move(peers));
}

/// A node publishes no name. It counts as a learner until it can vote, and as started from then on.
std::vector<MemberInfo> NodeParticipant::members() const {
  const Membership applied = configuration().members;
  const NodeTable table = machine_->members();
  std::vector<MemberInfo> all = in_order(table.list(), table.order);
  if (all.empty() && !applied.voters.empty()) all = initial_members();
  for (MemberInfo& member : all) {
    member.learner = member.promote_when_caught_up = !applied.is_voter(member.id);
    if (!member.learner) member.name = member_name(program_id(member));
  }
  return all;
}

std::vector<MemberInfo> NodeParticipant::known_members() const {
  if (!is_running()) return listed_;
  if (std::vector<MemberInfo> applied = members(); !applied.empty()) return applied;
  return list().members.empty() ? listed_ : list().members;
}

std::vector<NodeId> NodeParticipant::removed_members() const {
  const NodeTable table = machine_->members();
  const auto ids = std::views::keys(table.removed());
  return {ids.begin(), ids.end()};
}

bool NodeParticipant::was_removed(NodeId id) const {
  return machine_->members().removed().contains(id) && !configuration().members.has(id);
}

/// In a cluster of one member, the creation and each election add one entry and one term.
bool NodeParticipant::has_data() const {
  const EntryId last = driver_->status().last;
  return last.index.value() > last.term.value();
}

void NodeParticipant::receive(NodeId from, std::vector<Message> messages) {
  std::erase_if(messages, [&](const Message& message) {
    const auto* const own = std::get_if<PeerMessage>(&message);
    if (own == nullptr || own->bytes == nullptr || !own->bytes->starts_with(kUrlsMessage)) return false;
    if (auto urls = decode_peer_urls(std::string_view(*own->bytes).substr(kUrlsMessage.size())))
      membership_->announcer().on_urls(from, std::move(*urls));
    return true;
  });
  if (!messages.empty()) driver_->receive_for_node(from, std::move(messages));
}

void NodeParticipant::disconnected(NodeId peer) {
  driver_->disconnected(peer);
}

void NodeParticipant::send_urls(NodeId to, const std::vector<std::string>& urls) {
  auto bytes = std::make_shared<const std::string>(std::string(kUrlsMessage) + encode_peer_urls(urls));
  transport().send(to, {PeerMessage{.bytes = std::move(bytes)}});
}

void NodeParticipant::request(Submit submit, Node::Done done) {
  const auto number = requests_.add(std::move(done));
  if (!number) return;
  if (is_holding_) {
    const std::lock_guard lock(held_mutex_);
    if (is_holding_ && held_.size() < options_.replica.held_proposals_max) {
      held_.emplace_back(*number, std::move(submit));
      return;
    }
  }
  if (is_holding_ || !submit(*number)) reject(*number);
}

bool NodeParticipant::enqueue(std::uint64_t number, std::string command, ProposalLane lane) {
  ProposedWrites::Write write{.command = std::move(command), .lane = lane, .is_abandoned = [this, number] {
                                return !requests_.contains(number);
                              }};
  bool is_accepted = false;
  update_proposals(
      [&](Clock::time_point now) { is_accepted = proposals_.add(number, std::move(write), now); });
  return is_accepted;
}

void NodeParticipant::on_batch_applied(std::span<const CommandResult> results, Term term) {
  update_proposals([&](Clock::time_point now) {
    for (const auto& [id, result] : results) {
      if (id.run == run_) proposals_.applied(id.number, now);
    }
    proposals_.applied_entry_of(term);
  });
}

/// The state may contain commands of this member, but not their results. They time out.
void NodeParticipant::on_state_loaded(Term term) {
  update_proposals([&](Clock::time_point) {
    proposals_.forget_proposed();
    proposals_.applied_entry_of(term);
  });
}

void NodeParticipant::reject(std::uint64_t number) {
  requests_.refuse(number, {ErrorCode::kUnavailable, "raft", "too many requests wait"});
}

/// A program expects that an initial member counts for the majority once it serves. So one that was late or
/// has lost its disk holds its requests until it can vote.
void NodeParticipant::check_held_requests() {
  if (!is_holding_) return;
  if (const Membership applied = is_open_ ? configuration().members : Membership(); !applied.voters.empty()) {
    if (applied.is_voter(self()) && !applied.joint()) return release_requests();
  }
  requests_.expire(Clock::now());
  const std::lock_guard lock(held_mutex_);
  while (!held_.empty() && !requests_.contains(held_.front().first)) held_.pop_front();
}

/// Commands of all sizes share a lane, so that those of one thread keep their order.
void NodeParticipant::propose_command(std::string_view command, Node::Done done) {
  const auto submit = [this](std::string_view bytes, std::uint64_t number) {
    return enqueue(number, encode_command({run_, number}, bytes), ProposalLane::kLarge);
  };
  // Only a command that may have to wait is copied.
  if (is_holding_) return request(std::bind_front(submit, std::string(command)), std::move(done));
  request([&](std::uint64_t number) { return submit(command, number); }, std::move(done));
}

void NodeParticipant::propose_change(MemberCommand command, Node::Done done) {
  request(
      [this, command = std::move(command)](std::uint64_t number) mutable {
        command.initial = addresses_of(initial_members());
        return enqueue(number, encode_command({run_, number}, command), ProposalLane::kUpkeep);
      },
      std::move(done));
}

void NodeParticipant::request_read(Node::Done done) {
  request([this](std::uint64_t ticket) { return driver_->read_for_node(ticket); }, std::move(done));
}

/// A reader is counted before its ticket reaches the driver, which therefore returns that on the apply
/// thread. The raft thread must not wait for the state: MemoryState::save may hold it for longer than a
/// heartbeat.
void NodeParticipant::read_state(std::function<std::string()> reader, Node::Done done) {
  if (++waiting_readers_ > options_.replica.held_reads_max) {
    --waiting_readers_;
    if (const auto number = requests_.add(std::move(done))) {
      requests_.refuse(
          *number, {ErrorCode::kUnavailable, "raft",
                    formatted("too many reads wait; held_reads_max is {}", options_.replica.held_reads_max)});
    }
    return;
  }
  request_read([this, reader = std::move(reader), done = std::move(done),
                deadline = Clock::now() + options_.request_timeout](Result<std::string> result) {
    --waiting_readers_;
    if (result) {
      if (auto served = machine_->read([&] { *result = reader(); }, deadline); !served)
        result = fail(std::move(served.error()));
    }
    done(std::move(result));
  });
}

void NodeParticipant::read(std::function<void(bool)> done) {
  request_read([done = std::move(done)](const Result<std::string>& result) { done(result.has_value()); });
}

/// A node announces no new URLs, so the only automatic changes are a replacement and its withdrawal.
void NodeParticipant::propose(const MemberChange& change, std::function<void()> done) {
  const std::optional<NodeId> lost = change.member.replaces;
  RAFT_CHECK(change.kind == (lost ? MemberChange::Kind::kAdd : MemberChange::Kind::kRemove));
  propose_change({.kind = lost ? MemberCommand::Kind::kReplace : MemberCommand::Kind::kRemove,
                  .member = address_of(change.member),
                  .lost = lost.value_or(NodeId())},
                 [done = std::move(done)](const Result<std::string>&) { done(); });
}

}  // namespace raft
