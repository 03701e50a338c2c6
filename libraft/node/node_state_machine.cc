#include "libraft/node/node_state_machine.h"

#include <leveldb/env.h>

#include <algorithm>

#include "libraft/base/bytes.h"
#include "libraft/base/check.h"
#include "libraft/base/format.h"
#include "libraft/disk/database.h"
#include "libraft/node/callback_scope.h"

namespace raft {
namespace {

CommandId read_command_id(ByteReader& reader) {
  return {.run = reader.u64(), .number = reader.u64()};
}

/// The commands of the program are numbered from 1.
bool changes_members(CommandId id) {
  return id.number == 0;
}

}  // namespace

std::string encode_command(CommandId id, std::string_view command) {
  std::string payload;
  payload.reserve(sizeof(CommandId) + command.size());
  ByteWriter writer(payload);
  writer.u64(id.run);
  writer.u64(id.number);
  payload += command;
  return payload;
}

std::string encode_command(CommandId id, const MemberCommand& change) {
  return encode_command(CommandId(), encode_command(id, encode_member_command(change)));
}

NodeStateMachine::NodeStateMachine(NodeStateMachineOptions options, ProgramState state, Applied applied)
    : options_(std::move(options)),
      applied_(std::move(applied)),
      state_(std::move(state)),
      stored_{options_.initial_state.last,
              std::make_shared<const Members>(options_.initial_state.configuration, options_.initial_table)},
      position_(stored_) {}

Result<std::unique_ptr<NodeStateMachine>> NodeStateMachine::open(NodeStateMachineOptions options,
                                                                 ProgramState state, Applied applied) {
  auto machine = std::make_unique<NodeStateMachine>(std::move(options), std::move(state), std::move(applied));
  RETURN_IF_ERROR(machine->recover());
  machine->has_file_ = machine->applied() != machine->options_.initial_state.last;
  if (machine->state_->writes_behind()) machine->writes_.emplace(machine->applied().index);
  return machine;
}

/// Finds the position at which the node starts. No other thread uses the object yet.
Result<void> NodeStateMachine::recover() {
  std::optional<StateFile> kept;
  if (options_.env->FileExists(path_)) {
    ASSIGN_OR_RETURN(kept, StateFile::open(*options_.env, path_, options_.has_tls, state_.is_in_memory()));
  }
  ASSIGN_OR_RETURN(auto accepted, open_accepted_snapshot((kept ? kept->head().info.last : applied()).index));
  if (accepted) return load_received(*accepted);
  if (kept) RETURN_IF_ERROR(load(*kept));
  // A snapshot will replace the state, which may be too damaged to tell its index.
  if (options_.may_be_empty && applied().index < options_.log_base.index) return {};
  ASSIGN_OR_RETURN(stored_at_start_, state_->last_stored());
  if (!kept || stored_at_start_ >= kept->head().stored) return {};
  return fail(
      ErrorCode::kCorruption, options_.directory,
      formatted("the state of the program ends at entry {}, but it had stored entry {}, so it was lost "
                "or replaced by an older copy; put it back if you can",
                stored_at_start_, kept->head().stored));
}

/// A received snapshot is valid if the log has accepted it as its new base. Otherwise the state that ends at
/// `kept` is valid, and the file of the received one may be incomplete, so it is removed.
Result<std::optional<StateFile>> NodeStateMachine::open_accepted_snapshot(Index kept) {
  if (!options_.env->FileExists(received_path_)) return std::nullopt;
  if (kept < options_.log_base.index) {
    auto file = StateFile::open(*options_.env, received_path_, options_.has_tls, state_.is_in_memory());
    if (file && (!options_.may_be_empty || file->head().info.last == options_.log_base))
      return std::move(*file);
    if (!file && (!options_.may_be_empty || file.error().code != ErrorCode::kCorruption))
      return fail(file.error());
  }
  RETURN_IF_ERROR(to_result(options_.env->RemoveFile(received_path_), received_path_));
  return std::nullopt;
}

/// Takes the position of the file, and the state if it contains one.
Result<void> NodeStateMachine::load(StateFile& file) {
  const StateHead& head = file.head();
  if (head.kind != StateHead::Kind::kCheckpoint)
    RETURN_IF_ERROR(state_->load(head.info.last.index, [&file] { return file.next_record(); }));
  stored_ = {head.info.last, std::make_shared<const Members>(head.info.configuration, head.members)};
  set_position(stored_);
  return {};
}

/// The received file is given up last, so that the next start can repeat all of this.
Result<void> NodeStateMachine::load_received(StateFile& file) {
  RETURN_IF_ERROR(load(file));
  if (state_.is_in_memory()) return to_result(options_.env->RenameFile(received_path_, path_), path_);
  ASSIGN_OR_RETURN(const StateHead checkpoint, sync_state());
  if (checkpoint.stored != stored_.last.index) {
    return fail(ErrorCode::kInvalidArgument, "DiskState::load",
                formatted("was given the index {}, but last_stored() then returns {}", stored_.last.index,
                          checkpoint.stored));
  }
  RETURN_IF_ERROR(write_state(*options_.env, path_, checkpoint, nullptr));
  return to_result(options_.env->RemoveFile(received_path_), received_path_);
}

NodeStateMachine::Position NodeStateMachine::position() const {
  const std::lock_guard lock(position_mutex_);
  return position_;
}

void NodeStateMachine::set_position(const Position& next) {
  const std::lock_guard lock(position_mutex_);
  position_ = next;
}

std::optional<MembershipTarget> NodeStateMachine::membership_target() const {
  const std::shared_ptr<const Members> now = position().members;
  return now->table.list().empty() ? std::nullopt : std::optional(now->table.target());
}

bool NodeStateMachine::may_apply_early(const Entry& entry) const {
  ByteReader reader(entry.bytes());
  return entry.type != EntryType::kCommand || !changes_members(read_command_id(reader));
}

Result<void> NodeStateMachine::read(const std::function<void()>& reader,
                                    std::chrono::steady_clock::time_point deadline) const {
  const CallbackScope scope;
  const std::unique_lock lock(state_mutex_, deadline);
  if (!lock) return fail(ErrorCode::kTimeout, "raft", "the state was busy until the read timed out");
  if (failure_) return fail(*failure_);
  reader();
  return {};
}

/// Advances `next` by one entry. An error is final; that of a refused change of members is its result.
Result<void> NodeStateMachine::apply_entry(const Entry& entry, Position& next,
                                           std::vector<CommandResult>& results) {
  RAFT_CHECK(entry.index == next.last.index.next());
  next.last = {entry.index, entry.term};
  if (entry.type == EntryType::kConfiguration) {
    Members members{.configuration = {.index = entry.index}, .table = next.members->table};
    ASSIGN_OR_RETURN(members.configuration.members, decode_membership(entry.bytes()));
    members.table.configured(members.configuration.members);
    static_cast<void>(members.table.take_changed());
    next.members = std::make_shared<const Members>(std::move(members));
  }
  if (entry.type != EntryType::kCommand) return {};
  ByteReader reader(entry.bytes());
  CommandId id = read_command_id(reader);
  const bool is_of_program = !changes_members(id);
  if (!is_of_program) id = read_command_id(reader);
  if (!reader.ok()) return fail(ErrorCode::kCorruption, "log", "a command has no number");
  if (is_of_program) {
    // The state has it already. An earlier start has proposed it, so nobody waits for its result.
    if (entry.index <= stored_at_start_) return {};
    ASSIGN_OR_RETURN(std::string result, state_->apply(entry.index, reader.rest()));
    results.emplace_back(id, std::move(result));
    return {};
  }
  ASSIGN_OR_RETURN(const MemberCommand change, decode_member_command(reader.rest()));
  Members members = *next.members;
  const Result<void> changed = apply_member_command(members.table, change, options_.has_tls);
  static_cast<void>(members.table.take_changed());
  if (changed) next.members = std::make_shared<const Members>(std::move(members));
  results.emplace_back(id, changed ? Result<std::string>() : Result<std::string>(fail(changed.error())));
  return {};
}

/// Makes the write for the batch that ends at `next`, or queues it.
Result<void> NodeStateMachine::store_batch(const Position& next) {
  DiskState::Batch batch = state_->end_batch();
  auto store = [this, next, write = std::move(batch.write)]() -> Result<void> {
    // A snapshot has replaced the state while this write waited.
    if (next.last.index <= stored_.last.index) return {};
    if (write) RETURN_IF_ERROR(write());
    stored_ = next;
    return {};
  };
  if (!writes_) return store();
  writes_->add(next.last.index, batch.bytes, [this, store = std::move(store)] {
    const CallbackScope scope;
    const std::lock_guard lock(writes_mutex_);
    return store();
  });
  return {};
}

Result<void> NodeStateMachine::apply(std::span<const Entry> entries) {
  if (entries.empty()) return {};
  const Position before = position();
  Position next = before;
  std::vector<CommandResult> results;
  const auto apply_all = [&]() -> Result<void> {
    for (const Entry& entry : entries) RETURN_IF_ERROR(apply_entry(entry, next, results));
    return store_batch(next);
  };
  {
    const CallbackScope scope;
    const std::lock_guard lock(state_mutex_);
    if (const auto applied = apply_all(); !applied) return fail(failure_.emplace(applied.error()));
    set_position(next);
  }
  if (next.members != before.members) options_.members_changed();
  options_.batch_applied(results, next.last.term);
  for (auto& [id, result] : results) applied_(id, std::move(result));
  return {};
}

/// Requires storage_mutex().
StateHead NodeStateMachine::stored_head(StateHead::Kind kind) const {
  return {.kind = kind,
          .info = {stored_.last, stored_.members->configuration},
          .members = stored_.members->table,
          .stored = {}};
}

/// Makes a DiskState durable, and returns the checkpoint that may then be written. Requires storage_mutex().
Result<StateHead> NodeStateMachine::sync_state() {
  StateHead checkpoint = stored_head(StateHead::Kind::kCheckpoint);
  ASSIGN_OR_RETURN(checkpoint.stored, state_->last_stored());
  RETURN_IF_ERROR(state_->sync());
  return checkpoint;
}

/// Requires storage_mutex().
Result<std::pair<StateHead, DiskState::Records>> NodeStateMachine::save_state() {
  ASSIGN_OR_RETURN(DiskState::Records records, state_->save());
  const auto kind = state_.is_in_memory() ? StateHead::Kind::kMemoryState : StateHead::Kind::kDiskState;
  return std::pair(stored_head(kind), std::move(records));
}

/// Commands do not wait while the file is written. install() does, so that an older state never takes the
/// place of a received one.
Result<void> NodeStateMachine::sync() {
  const CallbackScope scope;
  const std::lock_guard replacing(file_mutex_);
  std::pair<StateHead, DiskState::Records> file;
  if (const std::lock_guard lock(storage_mutex()); state_.is_in_memory()) {
    ASSIGN_OR_RETURN(file, save_state());
  } else {
    ASSIGN_OR_RETURN(file.first, sync_state());
  }
  RETURN_IF_ERROR(write_state(*options_.env, path_, file.first, std::move(file.second)));
  has_file_ = true;
  return {};
}

Result<std::optional<std::string>> NodeStateMachine::copy_state(std::string_view suffix) {
  const std::lock_guard lock(storage_mutex());
  ASSIGN_OR_RETURN(const Index index, state_->last_stored());
  if (index == Index()) return std::nullopt;
  std::string path = formatted("{}.replaced-at-{}-{}", path_, index, suffix);
  if (options_.env->FileExists(path)) return path;
  ASSIGN_OR_RETURN(auto file, save_state());
  file.first.info.last.index = index;
  RETURN_IF_ERROR(write_state(*options_.env, path, file.first, std::move(file.second)));
  return path;
}

Index NodeStateMachine::stored() const {
  return writes_ ? std::min(writes_->stored(), applied().index) : applied().index;
}

Result<void> NodeStateMachine::verify_file(leveldb::Env& env) const {
  if (!has_file_ && !env.FileExists(path_)) return {};
  ASSIGN_OR_RETURN(const auto file, open_for_reading(env, path_));
  RETURN_IF_ERROR(verify_state(*file, path_));
  return {};
}

Result<std::unique_ptr<SnapshotSource>> NodeStateMachine::open_snapshot() {
  const CallbackScope scope;
  const std::lock_guard lock(storage_mutex());
  if (stored_.last.index < stored_at_start_) {
    return fail(ErrorCode::kUnavailable, options_.directory,
                formatted("the node has not yet applied its log up to entry {} again", stored_at_start_));
  }
  ASSIGN_OR_RETURN(auto file, save_state());
  return encode_state(file.first, std::move(file.second));
}

Result<std::unique_ptr<SnapshotSink>> NodeStateMachine::receive_snapshot(
    const IncomingSnapshot& /*snapshot*/) {
  return ReceivedStateFile::create(*options_.env, received_path_, options_.has_tls, state_.is_in_memory());
}

/// It does not wait for the writes in the queue. The snapshot includes their entries, so they are dropped.
Result<void> NodeStateMachine::install(std::unique_ptr<SnapshotSink> received) {
  StateFile& file = dynamic_cast<ReceivedStateFile&>(*received).file();
  const EntryId last = file.head().info.last;
  RAFT_CHECK(last.index >= applied().index);
  {
    const CallbackScope scope;
    const std::lock_guard replacing(file_mutex_);
    const std::lock_guard writing(writes_mutex_);
    const std::lock_guard lock(state_mutex_);
    if (const auto loaded = load_received(file); !loaded) return fail(failure_.emplace(loaded.error()));
    stored_at_start_ = Index();
    has_file_ = true;
  }
  if (writes_) writes_->note_stored(last.index);
  options_.members_changed();
  options_.installed(last.term);
  return {};
}

}  // namespace raft
