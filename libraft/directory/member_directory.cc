#include "libraft/directory/member_directory.h"

#include <leveldb/env.h>

#include <algorithm>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/disk/database.h"
#include "libraft/disk/file_names.h"
#include "libraft/membership/identity.h"

namespace raft {

Result<void> MemberDirectory::write(const std::string& name, std::string_view text) const {
  return files_->write(path(name), text);
}

Result<StoredRecord<Identity>> MemberDirectory::read_identity_at(const std::string& file) const {
  ASSIGN_OR_RETURN(const auto text, files_->read(file));
  if (!text) return StoredRecord<Identity>();
  if (const auto found = decode_identity(file, *text)) return StoredRecord{Content::kValid, *found};
  if (text->empty() && file == owner_file(log()))
    return StoredRecord<Identity>();  // it names no other member
  return StoredRecord<Identity>{names_later_format(*text) ? Content::kOfLaterRelease : Content::kDamaged};
}

Result<StoredRecord<Lineage>> MemberDirectory::read_lineage_at(const std::string& file) const {
  ASSIGN_OR_RETURN(const auto text, files_->read(file));
  if (!text) return StoredRecord<Lineage>();
  auto lineage = decode_lineage(*text);
  if (lineage) return StoredRecord{Content::kValid, std::move(*lineage)};
  const bool is_later = lineage.error().code == ErrorCode::kMismatch;
  return StoredRecord<Lineage>{is_later ? Content::kOfLaterRelease : Content::kDamaged};
}

Result<void> MemberDirectory::read_owner(MemberParts& parts) const {
  ASSIGN_OR_RETURN(parts.owner, read_identity_at(owner_file(log())));
  if (!has_other_owner(parts)) return {};
  ASSIGN_OR_RETURN(parts.is_recovered, was_recovered_from(parts.owner.value.cluster));
  return {};
}

Result<MemberParts> MemberDirectory::read_parts(const std::optional<Identity>& owner) const {
  MemberParts parts;
  if (owner) {
    parts.identity = {Content::kValid, *owner};
  } else {
    ASSIGN_OR_RETURN(parts.identity, read_identity_at(path(kIdentityFile)));
  }
  // The state is read first: if a member starts meanwhile, a newer log still fits it, but not the reverse.
  ASSIGN_OR_RETURN(parts.state_lineage, read_lineage_at(state_lineage_file()));
  ASSIGN_OR_RETURN(parts.log_lineage, read_lineage_at(log_lineage_file()));
  RETURN_IF_ERROR(read_owner(parts));
  parts.has_state = files_->exists(state());
  parts.is_first_start = is_first_start();
  parts.has_log = database_exists(files_->env(), log());
  return parts;
}

Result<void> MemberDirectory::compare(const Identity& found, const Identity& owner) const {
  if (found == owner) return {};
  return fail(ErrorCode::kMismatch, path(kIdentityFile), explain_owner(found, owner));
}

Result<void> MemberDirectory::begin_first_start() const {
  return write(kFirstStartFile, "");
}

bool MemberDirectory::is_first_start() const {
  return files_->env().FileExists(path(kFirstStartFile));
}

Result<void> MemberDirectory::end_first_start() const {
  return files_->remove(path(kFirstStartFile));
}

Result<void> MemberDirectory::claim(const Identity& owner) const {
  if (!has(kIdentityFile)) {
    RETURN_IF_ERROR(prepare());
    return write(kIdentityFile, encode_identity(owner));
  }
  const auto found = identity();
  if (found) return compare(*found, owner);
  if (found.error().code != ErrorCode::kNotFound) return fail(found.error());
  return fail(ErrorCode::kIo, path(kIdentityFile), "cannot be read");
}

Result<void> MemberDirectory::record_log(const Identity& owner) const {
  const std::string file = owner_file(log());
  const std::string text = encode_identity(owner);
  ASSIGN_OR_RETURN(const auto found, files_->read(file));
  return found == text ? Result<void>() : files_->write(file, text);
}

/// The state is written first: after a crash between the steps, an older release may run, which records no
/// starts, so the log must never list a start that the state has missed. Until the last step, the state also
/// lists its previous start, so that it fits the log with or without the new one.
Result<void> MemberDirectory::record_start(std::uint64_t id, Index last) const {
  ASSIGN_OR_RETURN(const auto of_state, read_lineage_at(state_lineage_file()));
  ASSIGN_OR_RETURN(const auto of_log, read_lineage_at(log_lineage_file()));
  const Lineage lineage = with_start(of_log.value, of_state.value, id, last);
  // The new start must be the last one in the log's lineage, and must not reuse the previous number.
  RAFT_CHECK(lineage.back().id == id &&
             (!of_log.is_valid() || lineage.back().number != of_log.value.back().number));
  if (of_state.is_valid()) {
    const bool is_complete = std::ranges::count(of_log.value, of_state.value.back()) > 0;
    const StartRecord& previous = is_complete ? of_state.value.back() : of_state.value.front();
    RETURN_IF_ERROR(files_->write(state_lineage_file(), encode_lineage({previous, lineage.back()})));
  }
  RETURN_IF_ERROR(files_->write(log_lineage_file(), encode_lineage(lineage)));
  return files_->write(state_lineage_file(), encode_lineage({lineage.back()}));
}

Result<std::optional<LogOrigin>> MemberDirectory::log_origin() const {
  const auto directory = files_->origin(log());
  if (!directory) return std::nullopt;
  ASSIGN_OR_RETURN(const auto lineage, read_lineage_at(log_lineage_file()));
  return LogOrigin{.start = lineage.is_valid() ? lineage.value.back().number : 0,
                   .directory = *directory,
                   .lineage = files_->origin(log_lineage_file()).value_or(FileOrigin())};
}

Result<bool> MemberDirectory::was_log_copied() const {
  ASSIGN_OR_RETURN(const auto found, log_origin());
  if (!found || is_restored()) return false;
  ASSIGN_OR_RETURN(const auto text, files_->read(log() + "/" + kInodesFile));
  if (const auto recorded = decode_log_origin(text.value_or(""));
      recorded && has_other_files(*recorded, *found))
    return true;
  ASSIGN_OR_RETURN(Paths paths, files_->list(log()));
  for (const auto& path : Paths(paths)) {
    if (!path.filename().string().starts_with(kSegmentPrefix)) continue;
    ASSIGN_OR_RETURN(const Paths of_segment, files_->list_if_exists(path));
    paths.insert(paths.end(), of_segment.begin(), of_segment.end());
  }
  std::vector<FileOrigin> origins;
  for (const auto& path : paths) origins.push_back(files_->origin(path).value_or(FileOrigin()));
  return has_backdated_file(*found, origins);
}

Result<void> MemberDirectory::record_log_origin() const {
  ASSIGN_OR_RETURN(const auto found, log_origin());
  return found ? files_->write(log() + "/" + kInodesFile, encode_log_origin(*found)) : Result<void>();
}

Result<void> MemberDirectory::check_log_owner(const Identity& owner) const {
  MemberParts parts{.identity = {Content::kValid, owner}};
  return read_owner(parts) && has_other_owner(parts) ? check_log(owner, std::nullopt) : Result<void>();
}

Result<void> MemberDirectory::check_unchanged(const Identity& owner, const Inodes& opened) const {
  const auto removed = [](const std::string& part) {
    return fail({.code = ErrorCode::kCorruption,
                 .where = part,
                 .what = "was removed while the member was running",
                 .remedy = "put it back"});
  };
  // A member does not stop because it cannot read its identity or the owner of its log for the moment.
  const auto found = read_identity_at(path(kIdentityFile));
  if (found && found->content == Content::kMissing) return removed(path(kIdentityFile));
  const std::array places{log(), permanent_part()};
  for (const std::string& part : places) {
    if (!files_->exists(part, true)) return removed(part);
  }
  if (found && found->is_valid()) RETURN_IF_ERROR(compare(found->value, owner));
  RETURN_IF_ERROR(check_log_owner(owner));
  for (std::size_t i = 0; i < places.size(); ++i) {
    if (const auto now = files_->inode(places[i]); !opened[i] || !now || now == opened[i]) continue;
    return fail({.code = ErrorCode::kCorruption,
                 .where = places[i],
                 .what = "was replaced while the member was running",
                 .remedy = "put the original back, as it has the newest writes"});
  }
  return {};
}

Result<std::optional<Procedure>> MemberDirectory::pending_procedure() const {
  for (const char* name : order_files()) {
    ASSIGN_OR_RETURN(const auto text, read(name));
    if (!text) continue;
    auto order = decode_order(name, *text);
    if (!order) return fail(order.error().code, path(name), order.error().what, order.error().cause);
    ASSIGN_OR_RETURN(const auto owner, read_identity_at(path(kIdentityFile)));
    if (!owner.is_valid() || order->concerns(owner.value)) return std::move(*order);
  }
  return std::nullopt;
}

Result<void> MemberDirectory::begin_procedure(Procedure procedure) const {
  ASSIGN_OR_RETURN(const auto owner, read_identity_at(path(kIdentityFile)));
  procedure.owner = owner.value;
  RETURN_IF_ERROR(write(order_files().back(), encode_order(order_files().back(), procedure)));
  Paths older = order_paths();
  older.pop_back();
  return remove_orders(older);
}

Result<void> MemberDirectory::end_procedure() const {
  return remove_orders(order_paths());
}

Paths MemberDirectory::order_paths() const {
  Paths paths;
  for (const char* name : order_files()) paths.emplace_back(path(name));
  return paths;
}

Result<void> MemberDirectory::remove_orders(const Paths& orders) const {
  for (std::size_t left = orders.size(); left > 0; --left) RETURN_IF_ERROR(files_->remove(orders[left - 1]));
  return {};
}

Result<void> MemberDirectory::order_set_aside(std::string suffix) const {
  for (int number = 1; suffix.empty() || files_->exists(path(kIdentityFile) + suffix); ++number)
    suffix = ".replaced-" + std::to_string(number);
  return begin_procedure({.kind = Procedure::Kind::kSetAside, .aside = std::move(suffix)});
}

Result<void> MemberDirectory::set_aside(const std::vector<std::string>& parts,
                                        const std::string& suffix) const {
  const Paths orders = order_paths();  // without the identity, path() may follow another layout
  for (const std::string& part : parts) RETURN_IF_ERROR(files_->rename_if_exists(part, part + suffix));
  RETURN_IF_ERROR(files_->rename_if_exists(path(kIdentityFile), path(kIdentityFile) + suffix));
  return remove_orders(orders);
}

}  // namespace raft
