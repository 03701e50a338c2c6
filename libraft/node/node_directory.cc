#include "libraft/node/node_directory.h"

#include <utility>

#include "libraft/membership/identity.h"

namespace raft {
namespace {

Error lost_part(ErrorCode code, std::string where, std::string what) {
  return {
      .code = code,
      .where = std::move(where),
      .what = std::move(what),
      .remedy = "put it back or, if a majority works without this node, start it with an empty directory"};
}

}  // namespace

Result<Identity> NodeDirectory::read_identity(const std::string& name) const {
  ASSIGN_OR_RETURN(const auto text, read(name));
  if (!text) return fail(lost_part(ErrorCode::kNotFound, path(name), "is missing"));
  return decode_identity(path(name), *text);
}

Result<Identity> NodeDirectory::identity() const {
  return read_identity(kIdentityFile);
}

Result<void> NodeDirectory::update() const {
  ASSIGN_OR_RETURN(const auto pending, pending_procedure());
  if (!pending) return {};
  return set_aside({log(), state(), path("state.received"), state_lineage_file()}, pending->aside);
}

Result<void> NodeDirectory::check_options() const {
  ASSIGN_OR_RETURN(const Identity found, read_identity(kNodeOptionsFile));
  if (found == configured_) return {};
  std::string what = explain_owner(found, configured_);
  if (const auto owner = identity(); owner && *owner == found) {
    what +=
        "; if they were wrong at the first start after the upgrade from 0.2, delete the files identity and "
        "log/owner";
  }
  return fail(ErrorCode::kMismatch, path(kNodeOptionsFile), what);
}

bool NodeDirectory::is_about_options(const Error& error) const {
  if (error.where != path(kNodeOptionsFile)) return false;
  const auto found = read_identity_at(error.where);
  return found && found->content != Content::kOfLaterRelease &&
         !(found->is_valid() && found->value == configured_);
}

Result<void> NodeDirectory::prepare() const {
  RETURN_IF_ERROR(check_usable());
  return files().create_directory(root_, Owner::kCaller);
}

Result<void> NodeDirectory::begin_first_start() const {
  RETURN_IF_ERROR(write(kNodeOptionsFile, encode_identity(configured_)));
  return MemberDirectory::begin_first_start();
}

Result<void> NodeDirectory::check_usable() const {
  ASSIGN_OR_RETURN(const MemberParts parts, read_parts(std::nullopt));
  if (find_fault(parts) != PartFault::kNoIdentity) return {};
  return fail(explain(PartFault::kNoIdentity, parts));
}

Result<void> NodeDirectory::check_log(const Identity& owner, const std::optional<OpenedParts>& opened) const {
  ASSIGN_OR_RETURN(MemberParts parts, read_parts(owner));
  parts.opened = opened;
  const auto fault = find_fault(parts);
  return fault ? fail(explain(*fault, parts)) : Result<void>();
}

Error NodeDirectory::explain(PartFault fault, const MemberParts& parts) const {
  switch (fault) {
    case PartFault::kNoIdentity:
    case PartFault::kBadIdentity:
      return lost_part(ErrorCode::kMismatch, root_, "contains data, but no identity file");
    case PartFault::kLaterFormat:
      return {ErrorCode::kMismatch, root_, "has a format that this version does not support"};
    case PartFault::kDamagedOwner:
      return {.code = ErrorCode::kMismatch,
              .where = owner_file(log()),
              .what = "is damaged",
              .remedy = "if this is the node's own log, replace it with a copy of the file identity"};
    case PartFault::kOtherLog:
    case PartFault::kUnknownLog:
      return lost_part(ErrorCode::kMismatch, log(),
                       "belongs to another member or cluster, so the log of this one is missing");
    case PartFault::kOtherHistory:
      return lost_part(ErrorCode::kCorruption, log(),
                       "does not belong to the state and its file lineage, so a part is missing");
    case PartFault::kGap:
      return {ErrorCode::kCorruption, log(), describe_gap(*parts.opened)};
    case PartFault::kLogLost:
      break;
  }
  return lost_part(ErrorCode::kCorruption, log(), "the Raft log is missing");
}

std::string NodeDirectory::explain_owner(const Identity& found, const Identity& owner) const {
  const auto text = [](const Identity& one) {
    return "member " + std::to_string(one.member) + " of cluster " + std::to_string(one.cluster);
  };
  return "belongs to " + text(found) + ", but this is " + text(owner) +
         "; check `directory`, `self` and `cluster_id`";
}

}  // namespace raft
