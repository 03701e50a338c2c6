#include "libraft/directory/member_directory.h"

#include "libraft/disk/database.h"
#include "libraft/membership/identity.h"

namespace raft {
namespace {

constexpr const char* kIdentityFile = "identity";
constexpr const char* kFirstStartFile = "first-start";
constexpr const char* kSetAsideFile = "set-aside";

}  // namespace

std::optional<std::string> MemberDirectory::read(const std::string& name) const {
  return files_.read(path(name)).value_or("");
}

Result<void> MemberDirectory::write(const std::string& name, std::string_view text) const {
  return files_.write(path(name), text);
}

/// Empty if the file is missing, or cannot be read.
std::string MemberDirectory::text_at(const std::string& file) const {
  return files_.read(file).value_or("").value_or("");
}

bool MemberDirectory::has_log() const {
  return database_exists(files_.env(), log());
}

Result<void> MemberDirectory::compare(const Identity& found, const Identity& owner) const {
  if (found == owner) return {};
  return fail(ErrorCode::kMismatch, path(kIdentityFile), explain_owner(found, owner));
}

Result<void> MemberDirectory::check_has_owner() const {
  if (files_.exists(path(kIdentityFile)) || !(has_log() || files_.exists(state()))) return {};
  return fail(explain(Fault::kNoIdentity));
}

Result<void> MemberDirectory::begin_first_start() const {
  return write(kFirstStartFile, "");
}

bool MemberDirectory::is_first_start() const {
  return files_.exists(path(kFirstStartFile));
}

Result<void> MemberDirectory::end_first_start() const {
  return files_.remove(path(kFirstStartFile));
}

Result<void> MemberDirectory::claim(const Identity& owner) const {
  RETURN_IF_ERROR(prepare());
  if (!files_.exists(path(kIdentityFile))) return write(kIdentityFile, encode_identity(owner));
  const auto found = identity();
  if (found) return compare(*found, owner);
  if (found.error().code != ErrorCode::kNotFound) return fail(found.error());
  return fail(ErrorCode::kIo, path(kIdentityFile), "cannot be read");
}

Result<void> MemberDirectory::record_log(const Identity& owner) const {
  const std::string file = owner_file(log());
  const std::string text = encode_identity(owner);
  return text_at(file) == text ? Result<void>() : files_.write(file, text);
}

Result<void> MemberDirectory::check_log_owner(const Identity& owner) const {
  const std::string text = text_at(owner_file(log()));
  if (text.empty()) return {};
  ASSIGN_OR_RETURN(const Identity found, decode_identity(owner_file(log()), text));
  if (found == owner || (found.member == owner.member && was_recovered_from(found.cluster))) return {};
  return fail(explain(Fault::kOtherLog));
}

Result<void> MemberDirectory::check_log(const Identity& owner) const {
  if (is_log_lost(
          {.has_log = has_log(), .has_state = files_.exists(state()), .is_first_start = is_first_start()}))
    return fail(explain(Fault::kLogLost));
  return check_log_owner(owner);
}

Result<void> MemberDirectory::check_unchanged(const Identity& owner,
                                              const SmallFiles::Inode& opened_log) const {
  const std::string file = path(kIdentityFile);
  for (const std::string& part : {file, log(), permanent_part()}) {
    if (!files_.exists(part, true))
      return fail(ErrorCode::kCorruption, part, "was removed while the member was running");
  }
  if (const auto found = decode_identity(file, text_at(file))) RETURN_IF_ERROR(compare(*found, owner));
  RETURN_IF_ERROR(check_log_owner(owner));
  if (const auto now = log_inode(); !opened_log || !now || now == opened_log) return {};
  return fail(
      ErrorCode::kCorruption, log(),
      "was replaced while the member was running; put the original back, as it has the newest writes");
}

Result<void> MemberDirectory::order_set_aside() const {
  int number = 1;
  while (files_.exists(path(kIdentityFile) + ".replaced-" + std::to_string(number))) ++number;
  return write(kSetAsideFile, ".replaced-" + std::to_string(number));
}

std::optional<std::string> MemberDirectory::set_aside_suffix() const {
  return read(kSetAsideFile);
}

Result<void> MemberDirectory::set_aside(const std::vector<std::string>& parts,
                                        const std::string& suffix) const {
  for (const std::string& part : parts) RETURN_IF_ERROR(files_.rename(part, part + suffix));
  RETURN_IF_ERROR(files_.rename(path(kIdentityFile), path(kIdentityFile) + suffix));
  return files_.remove(path(kSetAsideFile));
}

}  // namespace raft
