#include "libkv/machine/state_machine.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "libkv/machine/apply/apply_entry.h"
#include "libkv/machine/encoding/command_effects.h"
#include "libkv/machine/states/received_state.h"
#include "libkv/machine/states/state_directory.h"
#include "libkv/machine/tables/replicated_state.h"
#include "libkv/mvcc/rows/recover.h"
#include "libkv/snapshot/copy/copy_format.h"
#include "libkv/snapshot/copy/copy_source.h"
#include "libkv/snapshot/state_source.h"
#include "libraft/base/check.h"
#include "libraft/base/prefetch.h"

namespace kv {
namespace {

/// Releasing this last part of the files would take the most work.
constexpr double kReclaimedDeadShare = 0.05;

/// Reports the time until it is destroyed.
class OperationTimer {
 public:
  using Duration = StateMachineObserver::Duration;

  OperationTimer(const StateMachineObserver& observer, const std::function<void(Duration)>& done)
      : clock_(observer.clock), done_(done), begin_(clock_ ? clock_() : Duration()) {}
  ~OperationTimer() {
    if (clock_) done_(clock_() - begin_);
  }
  OperationTimer(const OperationTimer&) = delete;
  OperationTimer& operator=(const OperationTimer&) = delete;

 private:
  const std::function<Duration()>& clock_;
  const std::function<void(Duration)>& done_;
  const Duration begin_;
};

/// Not part of the batch that raises the version: that would be visible although apply() had failed.
raft::Result<void> upgrade_storage(const ReplicatedState& state) {
  if (*state.command_version < kGenerationsVersion) return {};
  return state.store->core()->database->use_generations();
}

/// Does work on files at once, or leaves it to the other thread while the disk is slow.
raft::Result<void> do_chore(raft::WriteBehind& writes, raft::WriteBehind::Write work) {
  if (!writes.is_deferring()) return work();
  writes.add_chore([step = std::move(work)]() -> raft::Result<bool> {
    RETURN_IF_ERROR(step());
    return false;
  });
  return {};
}

}  // namespace

KvStateMachine::KvStateMachine(KvStateMachineOptions options, std::unique_ptr<ReplicatedState> state)
    : options_(std::move(options)), state_(std::move(state)) {
  state_->publish_auth();
  state_->publish_tables();
  publish_retired_bytes();
}

KvStateMachine::~KvStateMachine() = default;

raft::EntryId KvStateMachine::applied() const {
  return state_->store->applied();
}

raft::Result<std::vector<AppliedCommand>> KvStateMachine::apply(std::span<const raft::Entry> entries) {
  return apply(entries, nullptr);
}

raft::Result<std::vector<AppliedCommand>> KvStateMachine::apply(std::span<const raft::Entry> entries,
                                                                const IsAwaited& is_awaited) {
  const OperationTimer timer(options_.observer, options_.observer.applied);
  if (fault_) return raft::fail(*fault_);
  if (entries.empty()) return std::vector<AppliedCommand>();
  auto applied = apply_all(entries, is_awaited);
  if (!applied) fault_ = applied.error();
  return applied;
}

raft::Result<std::vector<AppliedCommand>> KvStateMachine::apply_all(std::span<const raft::Entry> entries,
                                                                    const IsAwaited& is_awaited) {
  Store& store = *state_->store;
  RETURN_IF_ERROR(upgrade_storage(*state_));
  std::vector<AppliedCommand> outcomes;
  outcomes.reserve(entries.size());
  std::vector<std::pair<std::size_t, std::vector<UnreadRange>>> unread;  // by position in `outcomes`
  state_hashes_.clear();
  store.free_unused_index();
  for (const raft::Entry& entry : entries) raft::prefetch_beginning(entry.bytes());
  raft::Index last = store.applied().index;
  for (const raft::Entry& entry : entries) {
    RAFT_CHECK(entry.index == last.next());
    last = entry.index;
    store.set_time(entry.time);
    if (entry.type == raft::EntryType::kConfiguration) RETURN_IF_ERROR(apply_configuration(*state_, entry));
    if (entry.type == raft::EntryType::kCommand) {
      std::vector<UnreadRange> ranges;
      ASSIGN_OR_RETURN(AppliedCommand applied, apply_command(*state_, entry, is_awaited, ranges));
      if (!ranges.empty()) unread.emplace_back(outcomes.size(), std::move(ranges));
      outcomes.push_back(std::move(applied));
    }
    if (entry.index.value() % kStateHashInterval == 0) {
      state_hashes_.push_back({.index = entry.index, .hash = store.state_hash()});
    }
  }
  state_->publish_auth();
  const auto earlier = unread.empty() ? std::nullopt : std::optional(view());
  RETURN_IF_ERROR(store.commit({.index = entries.back().index, .term = entries.back().term}));
  state_->publish_tables();
  for (auto& [position, ranges] : unread) {
    outcomes[position].outcome.unread = std::make_shared<const UnreadResults>(
        UnreadResults{.ranges = std::move(ranges), .view = view(), .earlier = earlier});
  }
  return outcomes;
}

const std::vector<StateHash>& KvStateMachine::state_hashes() const {
  return state_hashes_;
}

StateHash KvStateMachine::state_hash() const {
  return state_->view->load()->stats().state;
}

void KvStateMachine::collect(Collect how) {
  state_->store->collect(how);
}

CollectedChanges KvStateMachine::take_changes() {
  return state_->store->take_changes();
}

raft::Result<bool> KvStateMachine::compact_some() {
  if (fault_) return raft::fail(*fault_);
  Store& store = *state_->store;
  if (state_->write_behind.is_full()) return false;
  if (state_->abandoned.claim_if_outdated(stored())) {
    static_cast<void>(do_chore(state_->write_behind, [this] {
      state_->abandoned.remove_if_outdated(*options_.env, options_.path, stored());
      return raft::Result<void>();
    }));
  }
  // The index comes first: until it is saved, the compaction waits for its view.
  auto more = options_.use_saved_index ? store.save_index_some(*options_.env) : false;
  if (more && !*more) more = store.compact_some();
  if (auto upgraded = upgrade_storage(*state_); !upgraded) more = raft::fail(std::move(upgraded.error()));
  if (auto swept = delete_retired_states(); !swept) more = raft::fail(std::move(swept.error()));
  if (!more) fault_ = more.error();
  return more;
}

std::uint64_t KvStateMachine::take_owed_steps() {
  return state_->store->take_owed_steps();
}

raft::Result<void> KvStateMachine::delete_retired_states() {
  for (std::size_t i = 0; i < retired_.size();) {
    if (retired_[i].use_count() > 1) {
      ++i;
      continue;
    }
    auto close_and_remove = [this, core = std::move(retired_[i])]() mutable {
      const std::string path = std::exchange(core, nullptr)->database->path();
      return remove_database(*options_.env, path);
    };
    retired_.erase(retired_.begin() + static_cast<std::ptrdiff_t>(i));
    RETURN_IF_ERROR(do_chore(state_->write_behind, std::move(close_and_remove)));
    publish_retired_bytes();
  }
  return {};
}

void KvStateMachine::publish_retired_bytes() {
  std::uint64_t bytes = 0;
  for (const auto& core : retired_) bytes += core->database->bytes_on_disk();
  state_->retired_bytes.store(std::make_shared<const std::uint64_t>(bytes));
}

raft::Result<void> KvStateMachine::sync() {
  if (fault_) return raft::fail(*fault_);
  auto synced = sync_published();
  if (!synced) fault_ = synced.error();
  return synced;
}

raft::Result<void> KvStateMachine::sync_published() const {
  const OperationTimer timer(options_.observer, options_.observer.synced);
  const std::shared_ptr<StoreCore> core = state_->view->load()->core();
  return core->database->sync();
}

raft::Result<void> KvStateMachine::save_index() const {
  return fault_ ? raft::Result<void>() : state_->store->save_index(*options_.env);
}

std::unique_ptr<DatabaseSnapshot> KvStateMachine::open_rows() const {
  const std::shared_ptr<StoreCore> core = state_->view->load()->core();
  return core->database->snapshot(core);
}

std::vector<std::string> KvStateMachine::directories() const {
  return state_->view->load()->core()->database->directories();
}

raft::Result<std::unique_ptr<raft::SnapshotSource>> KvStateMachine::open_snapshot() const {
  return open_state_source(open_rows(), options_.cluster_id);
}

raft::Result<std::unique_ptr<raft::SnapshotSource>> KvStateMachine::open_snapshot_for_member() const {
  if (command_version() < kCopyVersion) return open_snapshot();
  const std::shared_ptr<StoreCore> core = state_->view->load()->core();
  return open_copy_source({core, core->database.get()}, options_.cluster_id);
}

raft::Result<std::unique_ptr<raft::SnapshotSink>> KvStateMachine::receive_snapshot(
    const raft::IncomingSnapshot& snapshot) {
  StateSinkOptions sink{.env = options_.env,
                        .path = state_path(options_.path, snapshot.last.index),
                        .cluster_id = options_.cluster_id,
                        .value_cache_bytes = options_.value_cache_bytes,
                        .write_buffer_bytes = options_.write_buffer_bytes};
  if (sink.path == state_->view->load()->core()->database->path()) {
    return raft::fail(raft::ErrorCode::kInvalidArgument, sink.path, "is the database in use");
  }
  state_->abandoned.hand_over();
  auto received = std::make_unique<ReceivedState>(sink, options_.path, snapshot, options_.observer.receiving);
  RETURN_IF_ERROR(received->open());
  return received;
}

raft::Result<void> KvStateMachine::install(std::unique_ptr<raft::SnapshotSink> sink) {
  if (fault_) return raft::fail(*fault_);
  auto* const received = dynamic_cast<ReceivedState*>(sink.get());
  RAFT_CHECK(received != nullptr && received->store() != nullptr);
  const raft::EntryId last = received->store()->applied();
  if (last.index <= applied().index) {
    received->discard();
    return raft::fail(raft::ErrorCode::kInvalidArgument, options_.path,
                      "this state is at index " + std::to_string(applied().index.value()) +
                          ", the received one at " + std::to_string(last.index.value()));
  }
  std::unique_ptr<Store> store = received->take();
  if (auto loaded = state_->load_tables(*store); !loaded) {
    fault_ = std::move(loaded.error());
    return raft::fail(*fault_);
  }
  retired_.push_back(state_->store->core());
  publish_retired_bytes();
  state_->publish_auth();
  store->publish_to(state_->view);
  state_->store = std::move(store);
  state_->store->write_through(state_->write_behind);
  state_->write_behind.note_stored(last.index);
  state_hashes_.clear();
  state_->publish_tables();
  return {};
}

raft::WriteBehind* KvStateMachine::write_behind() const {
  return options_.applies_early ? &state_->write_behind : nullptr;
}

raft::Index KvStateMachine::stored() const {
  return state_->write_behind.stored();
}

bool KvStateMachine::may_apply_early(const raft::Entry& entry) const {
  if (command_version() < kGenerationsVersion || entry.type == raft::EntryType::kConfiguration) return false;
  return entry.type != raft::EntryType::kCommand || acts_only_on_state(entry.bytes());
}

ReadView KvStateMachine::view() const {
  return ReadView(state_->view->load());
}

std::vector<MemberInfo> KvStateMachine::members() const {
  return state_->members.published()->list();
}

std::vector<MemberInfo> KvStateMachine::peers() const {
  return state_->members.published()->peers();
}

std::vector<Alarm> KvStateMachine::alarms() const {
  return state_->alarms.published()->list();
}

raft::MembershipTarget KvStateMachine::membership_target() const {
  return state_->members.published()->target();
}

std::vector<raft::NodeId> KvStateMachine::removed_members() const {
  const std::shared_ptr<const StoredMemberTable> table = state_->members.published();
  const auto ids = std::views::keys(table->removed());
  return {ids.begin(), ids.end()};
}

bool KvStateMachine::was_removed(raft::NodeId id) const {
  const std::shared_ptr<const raft::Configuration> counts = state_->configuration.published();
  return state_->members.published()->removed().contains(id) && !counts->members.has(id);
}

const SharedLeaseTable& KvStateMachine::leases() const {
  return state_->leases;
}

const SessionTable& KvStateMachine::sessions() const {
  return state_->sessions;
}

std::shared_ptr<const AuthTable> KvStateMachine::auth() const {
  return state_->auth.published();
}

bool KvStateMachine::auth_enabled() const {
  return state_->auth_enabled.load();
}

raft::Configuration KvStateMachine::configuration() const {
  return *state_->configuration.published();
}

std::uint32_t KvStateMachine::command_version() const {
  return *state_->command_version.published();
}

std::uint64_t KvStateMachine::bytes_on_disk() const {
  return state_->view->load()->stats().bytes_on_disk;
}

bool KvStateMachine::compacting() const {
  return state_->view->load()->stats().compacting;
}

std::int64_t KvStateMachine::deleted_revision() const {
  return state_->view->load()->stats().deleted;
}

std::uint64_t KvStateMachine::bytes_written() const {
  return state_->view->load()->stats().bytes_written;
}

std::uint64_t KvStateMachine::measure_bytes_on_disk() const {
  return state_->view->load()->core()->database->bytes_on_disk();
}

std::uint64_t KvStateMachine::measure_live_bytes() const {
  const Database::Size size = state_->view->load()->core()->database->size();
  return size.used - std::min(size.used, size.dead);
}

std::int64_t KvStateMachine::growth() const {
  const auto view = state_->view->load();
  return static_cast<std::int64_t>(view->stats().bytes_written - view->stats().bytes_deleted);
}

raft::Result<void> KvStateMachine::reclaim(const std::function<bool()>& should_continue) {
  const OperationTimer timer(options_.observer, options_.observer.reclaimed);
  const std::shared_ptr<StoreCore> core = state_->view->load()->core();
  return core->database->reclaim(should_continue, kReclaimedDeadShare);
}

raft::Result<bool> KvStateMachine::collect_garbage(const std::function<bool()>& should_continue) {
  const std::shared_ptr<StoreCore> core = state_->view->load()->core();
  return core->database->collect_garbage(should_continue);
}

raft::Result<void> KvStateMachine::defragment(const std::function<bool()>& should_continue) {
  const OperationTimer timer(options_.observer, options_.observer.reclaimed);
  const std::shared_ptr<StoreCore> core = state_->view->load()->core();
  return core->database->reclaim(should_continue);
}

std::uint64_t KvStateMachine::measure_unused_bytes() const {
  return state_->view->load()->core()->database->size().unused;
}

raft::Result<std::uint64_t> KvStateMachine::remove_replaced_files() {
  const std::shared_ptr<StoreCore> core = state_->view->load()->core();
  ASSIGN_OR_RETURN(const std::uint64_t tables, core->database->remove_replaced_tables());
  return tables + *state_->retired_bytes.load();
}

raft::Result<void> KvStateMachine::verify(const std::function<bool()>& should_continue) const {
  const StateHash before = state_hash();
  const std::unique_ptr<DatabaseSnapshot> rows = open_rows();
  const StateHash after = state_hash();
  ASSIGN_OR_RETURN(const SnapshotHeader header, read_snapshot_header(*rows, options_.cluster_id));
  Recovery check(header.revision, header.compacted);
  raft::Result<void> added;
  for (rows->seek(""); added && rows->valid(); rows->next()) {
    if (!should_continue()) return raft::fail(raft::ErrorCode::kCancelled, rows->path(), "was not verified");
    added = check.add_row(rows->key(), rows->value());
  }
  if (const auto read = rows->status(); !read) {  // first, because LevelDB skips what it cannot read
    const std::shared_ptr<StoreCore> core = state_->view->load()->core();
    return raft::fail(core->database->explain(read.error()));
  }
  RETURN_IF_ERROR(added);
  ASSIGN_OR_RETURN(const StoreMetadata found, check.finish());
  for (const StateHash& known : {before, after}) {
    if (known.index == found.mark.applied.index &&
        known.hash != hash_of_state(found.mark, check.rows_hash())) {
      return raft::fail(raft::ErrorCode::kCorruption, rows->path(),
                        "its leases, sessions, members, users or roles are not those that were written");
    }
  }
  return {};
}

std::optional<raft::Error> KvStateMachine::take_damage() const {
  return state_->view->load()->core()->database->take_damage();
}

std::uint64_t KvStateMachine::abandoned_bytes() const {
  return state_->abandoned.bytes();
}

std::uint64_t KvStateMachine::bytes_in_use() const {
  return state_->view->load()->stats().bytes_in_use;
}

}  // namespace kv
