#include "libraft/node/memory_state_machine.h"

#include <leveldb/env.h>

#include <array>
#include <utility>
#include <vector>

#include "libraft/base/bytes.h"
#include "libraft/base/check.h"
#include "libraft/base/checksum.h"
#include "libraft/disk/database.h"

namespace raft {
namespace {

constexpr std::uint32_t kFormat = 1;
/// Only used after the members were changed, because older versions cannot read it.
constexpr std::uint32_t kFormatWithMembers = 2;
/// Likewise after a member was replaced.
constexpr std::uint32_t kFormatWithSuccessors = 3;

constexpr std::size_t kChecksumBytes = 8;
/// The file is written and verified in pieces of this size, which stay in the CPU's cache.
constexpr std::size_t kPieceBytes = 512U << 10U;
/// The syncs of the log wait for the disk too, so they must never find more than this ahead of them.
constexpr std::size_t kUnsyncedBytesMax = 4U << 20U;

/// Computes checksum() of bytes that arrive in pieces.
class RunningChecksum {
 public:
  RunningChecksum() { RAFT_CHECK(state_ != nullptr && XXH3_64bits_reset(state_.get()) == XXH_OK); }

  void add(std::string_view bytes) { XXH3_64bits_update(state_.get(), bytes.data(), bytes.size()); }
  [[nodiscard]] std::uint64_t value() const { return XXH3_64bits_digest(state_.get()); }

 private:
  std::unique_ptr<XXH3_state_t, decltype(&XXH3_freeState)> state_{XXH3_createState(), XXH3_freeState};
};

/// Writes and syncs the pieces that `next` returns, up to the first empty one.
Result<void> write_pieces(leveldb::Env& env, const std::string& path,
                          const std::function<std::string_view()>& next) {
  leveldb::WritableFile* opened = nullptr;
  RETURN_IF_ERROR(to_result(env.NewWritableFile(path, &opened), path));
  const std::unique_ptr<leveldb::WritableFile> file(opened);
  std::size_t unsynced = 0;
  for (std::string_view piece = next(); !piece.empty(); piece = next()) {
    RETURN_IF_ERROR(to_result(file->Append({piece.data(), piece.size()}), path));
    unsynced += piece.size();
    if (unsynced < kUnsyncedBytesMax) continue;
    RETURN_IF_ERROR(to_result(file->Sync(), path));
    unsynced = 0;
  }
  RETURN_IF_ERROR(to_result(file->Sync(), path));
  return to_result(file->Close(), path);
}

/// Returns the part of the file before the bytes of the state.
std::string encode_head(const SnapshotInfo& info, const NodeTable& members, std::size_t state_bytes) {
  std::string file;
  ByteWriter writer(file);
  const bool has_members = !members.list().empty();
  writer.u32(has_successors(members) ? kFormatWithSuccessors : has_members ? kFormatWithMembers : kFormat);
  writer.u64(info.last.index.value());
  writer.u64(info.last.term.value());
  writer.u64(info.configuration.index.value());
  writer.bytes(encode_membership(info.configuration.members));
  if (has_members) writer.bytes(encode_member_table(members));
  writer.varint(state_bytes);
  return file;
}

struct DecodedState {
  SnapshotInfo info;
  NodeTable members;
  std::string_view state;  // a view into the file
};

Result<DecodedState> decode_state(std::string_view file, const std::string& path, bool has_tls = false) {
  if (file.size() < kChecksumBytes) return fail(ErrorCode::kCorruption, path, "the state is cut short");
  const std::string_view body = file.substr(0, file.size() - kChecksumBytes);
  if (ByteReader(file.substr(body.size())).u64() != checksum(body)) {
    return fail(ErrorCode::kCorruption, path, "the checksum of the state does not match");
  }
  ByteReader reader(body);
  const std::uint32_t format = reader.u32();
  if (format < kFormat || format > kFormatWithSuccessors) {
    return fail(ErrorCode::kMismatch, path, "the state has format " + std::to_string(format));
  }
  DecodedState decoded;
  decoded.info.last.index = Index(reader.u64());
  decoded.info.last.term = Term(reader.u64());
  decoded.info.configuration.index = Index(reader.u64());
  ASSIGN_OR_RETURN(decoded.info.configuration.members, decode_membership(reader.bytes()));
  if (format >= kFormatWithMembers) {
    ASSIGN_OR_RETURN(decoded.members, decode_member_table(reader.bytes(), has_tls));
  }
  decoded.state = reader.bytes();
  if (!reader.done()) return fail(ErrorCode::kCorruption, path, "the state is malformed");
  return decoded;
}

/// Produces the file from the result of MemoryState::save, without copying that again.
class MemorySnapshotSource final : public SnapshotSource {
 public:
  MemorySnapshotSource(SnapshotInfo info, std::string head, std::string state)
      : info_(std::move(info)), parts_{std::move(head), std::move(state), ""}, rest_(parts_.front()) {}

  [[nodiscard]] const SnapshotInfo& info() const override { return info_; }
  [[nodiscard]] Result<std::string> read(std::size_t bytes_max) override {
    std::string chunk;
    for (auto piece = next(bytes_max); !piece.empty(); piece = next(bytes_max - chunk.size())) chunk += piece;
    return chunk;
  }

  /// Returns the next bytes, at most `bytes_max`. Empty at the end.
  std::string_view next(std::size_t bytes_max) {
    while (rest_.empty() && part_ + 1 < parts_.size()) {
      if (++part_ + 1 == parts_.size()) ByteWriter(parts_.back()).u64(checksum_.value());
      rest_ = parts_.at(part_);
    }
    const std::string_view piece = rest_.substr(0, bytes_max);
    rest_.remove_prefix(piece.size());
    checksum_.add(piece);
    return piece;
  }

 private:
  const SnapshotInfo info_;
  std::array<std::string, 3> parts_;  // the head, the state, and the checksum once these have been read
  std::size_t part_ = 0;
  std::string_view rest_;  // of this part
  RunningChecksum checksum_;
};

class MemorySnapshotSink final : public SnapshotSink {
 public:
  MemorySnapshotSink(leveldb::Env& env, std::string path) : env_(env), path_(std::move(path)) {}

  [[nodiscard]] Result<void> write(std::string_view bytes) override {
    constexpr std::size_t kRestMax = 1U << 20U;  // for the other fields of the file
    if (text_.size() + bytes.size() > kStateBytesMax + kRestMax) {
      return fail(ErrorCode::kLimit, path_, "the state is larger than kStateBytesMax");
    }
    text_ += bytes;
    return {};
  }
  [[nodiscard]] Result<SnapshotInfo> finish() override {
    ASSIGN_OR_RETURN(DecodedState decoded, decode_state(text_, path_));
    written_ = true;
    RETURN_IF_ERROR(write_pieces(env_, path_, [rest = std::string_view(text_)]() mutable {
      const std::string_view piece = rest.substr(0, kPieceBytes);
      rest.remove_prefix(piece.size());
      return piece;
    }));
    return std::move(decoded.info);
  }
  /// The destructor leaves the file, as the log may have accepted it. If not, the next start removes it.
  void discard() override {
    if (std::exchange(written_, false)) env_.RemoveFile(path_);
  }
  [[nodiscard]] const std::string& content() const { return text_; }

 private:
  leveldb::Env& env_;
  const std::string path_;
  std::string text_;
  bool written_ = false;
};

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

MemoryStateMachine::MemoryStateMachine(MemoryStateMachineOptions options, MemoryState& state, Applied applied)
    : options_(std::move(options)),
      applied_(std::move(applied)),
      state_(state),
      position_(options_.initial_state) {}

Result<std::unique_ptr<MemoryStateMachine>> MemoryStateMachine::open(MemoryStateMachineOptions options,
                                                                     MemoryState& state, Applied applied) {
  auto machine = std::make_unique<MemoryStateMachine>(std::move(options), state, std::move(applied));
  RETURN_IF_ERROR(machine->load());
  machine->has_file_ = machine->position_.last != machine->options_.initial_state.last;
  return machine;
}

/// Loads the state. A received snapshot is valid if the log has accepted it as its new base. Otherwise the
/// old state is valid, and the file of the received one may be incomplete.
Result<void> MemoryStateMachine::load() {
  if (options_.env->FileExists(path_)) {
    ASSIGN_OR_RETURN(const std::string kept, read_file(*options_.env, path_));
    RETURN_IF_ERROR(take(kept, path_));
  }
  if (!options_.env->FileExists(received_path_)) return {};
  ASSIGN_OR_RETURN(const std::string newer, read_file(*options_.env, received_path_));
  const auto is_base = [&] {
    const auto decoded = decode_state(newer, received_path_, options_.has_tls);
    return decoded && decoded->info.last == options_.log_base;
  };
  if (position_.last.index >= options_.log_base.index || (options_.may_be_empty && !is_base())) {
    return to_result(options_.env->RemoveFile(received_path_), received_path_);
  }
  RETURN_IF_ERROR(take(newer, received_path_));
  return to_result(options_.env->RenameFile(received_path_, path_), path_);
}

Result<void> MemoryStateMachine::take(std::string_view file, const std::string& path) {
  ASSIGN_OR_RETURN(DecodedState decoded, decode_state(file, path, options_.has_tls));
  RETURN_IF_ERROR(state_.load(decoded.state));
  const std::lock_guard lock(members_mutex_);
  position_ = std::move(decoded.info);
  members_ = std::move(decoded.members);
  return {};
}

EntryId MemoryStateMachine::applied() const {
  std::lock_guard lock(mutex_);
  return position_.last;
}

Configuration MemoryStateMachine::configuration() const {
  std::lock_guard lock(members_mutex_);
  return position_.configuration;
}

void MemoryStateMachine::read(const std::function<void()>& reader) const {
  std::lock_guard lock(mutex_);
  reader();
}

NodeTable MemoryStateMachine::members() const {
  const std::lock_guard lock(members_mutex_);
  return members_;
}

/// The outer error is final; the inner one is the result of the command.
Result<std::pair<CommandId, Result<std::string>>> MemoryStateMachine::apply_command(
    std::string_view payload) {
  ByteReader reader(payload);
  CommandId id{.run = reader.u64(), .number = reader.u64()};
  const bool changes_members = id.number == 0;  // commands are numbered from 1
  if (changes_members) id = {.run = reader.u64(), .number = reader.u64()};
  if (!reader.ok()) return fail(ErrorCode::kCorruption, "log", "a command has no number");
  if (!changes_members) return std::pair(id, Result<std::string>(state_.apply(reader.rest())));
  ASSIGN_OR_RETURN(const MemberCommand change, decode_member_command(reader.rest()));
  const std::lock_guard lock(members_mutex_);
  const Result<void> changed = apply_member_command(members_, change, options_.has_tls);
  return std::pair(id, changed ? Result<std::string>() : Result<std::string>(fail(changed.error())));
}

Result<void> MemoryStateMachine::apply(std::span<const Entry> entries) {
  std::vector<std::pair<CommandId, Result<std::string>>> results;
  bool is_changed = false;
  {
    std::lock_guard lock(mutex_);
    for (const Entry& entry : entries) {
      RAFT_CHECK(entry.index == position_.last.index.next());
      if (entry.type == EntryType::kConfiguration) {
        const std::lock_guard guard(members_mutex_);
        ASSIGN_OR_RETURN(position_.configuration.members, decode_membership(entry.bytes()));
        position_.configuration.index = entry.index;
        members_.configured(position_.configuration.members);
        is_changed = true;
      } else if (entry.type == EntryType::kCommand) {
        ASSIGN_OR_RETURN(results.emplace_back(), apply_command(entry.bytes()));
      }
      position_.last = {entry.index, entry.term};
    }
    const std::lock_guard guard(members_mutex_);
    is_changed |= !members_.take_changed().empty();
  }
  if (is_changed) options_.members_changed();
  if (!entries.empty()) options_.batch_applied(results, entries.back().term);
  for (auto& [id, result] : results) applied_(id, std::move(result));
  return {};
}

/// Commands wait only for open_snapshot(). install() waits until the file is replaced, so that an older state
/// never takes the place of a received one.
Result<void> MemoryStateMachine::sync() {
  const std::lock_guard replacing(file_mutex_);
  ASSIGN_OR_RETURN(const auto source, open_snapshot());
  auto& file = dynamic_cast<MemorySnapshotSource&>(*source);
  const std::string temporary = path_ + ".new";
  RETURN_IF_ERROR(write_pieces(*options_.env, temporary, [&file] { return file.next(kPieceBytes); }));
  RETURN_IF_ERROR(to_result(options_.env->RenameFile(temporary, path_), path_));
  has_file_ = true;
  return {};
}

/// If sync() replaces the file meanwhile, the old one is read to its end.
Result<void> MemoryStateMachine::verify_file(leveldb::Env& env) const {
  if (!has_file_ && !env.FileExists(path_)) return {};
  ASSIGN_OR_RETURN(const auto file, open_for_reading(env, path_));
  RunningChecksum found;
  for (std::uint64_t offset = 0;; offset += kPieceBytes) {
    ASSIGN_OR_RETURN(const std::string piece, read_at(*file, offset, kPieceBytes + kChecksumBytes, path_));
    if (piece.size() < kChecksumBytes) return fail(ErrorCode::kCorruption, path_, "the state is cut short");
    const std::string_view bytes = piece;
    const std::size_t body = bytes.size() - kChecksumBytes;
    found.add(bytes.substr(0, body));
    if (body == kPieceBytes) continue;
    if (ByteReader(bytes.substr(body)).u64() == found.value()) return {};
    return fail(ErrorCode::kCorruption, path_, "the checksum of the state does not match");
  }
}

Result<std::unique_ptr<SnapshotSource>> MemoryStateMachine::open_snapshot() {
  std::lock_guard lock(mutex_);
  std::string state = state_.save();
  std::string head = encode_head(position_, members(), state.size());
  return std::make_unique<MemorySnapshotSource>(position_, std::move(head), std::move(state));
}

Result<std::unique_ptr<SnapshotSink>> MemoryStateMachine::receive_snapshot(
    const IncomingSnapshot& /*snapshot*/) {
  return std::make_unique<MemorySnapshotSink>(*options_.env, received_path_);
}

Result<void> MemoryStateMachine::install(std::unique_ptr<SnapshotSink> received) {
  auto* const text = dynamic_cast<MemorySnapshotSink*>(received.get());
  RAFT_CHECK(text != nullptr);
  const std::lock_guard replacing(file_mutex_);
  std::lock_guard lock(mutex_);
  RETURN_IF_ERROR(take(text->content(), path_));
  options_.members_changed();
  options_.installed(position_.last.term);
  RETURN_IF_ERROR(to_result(options_.env->RenameFile(received_path_, path_), path_));
  has_file_ = true;
  return {};
}

}  // namespace raft
