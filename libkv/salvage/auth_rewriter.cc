#include "libkv/salvage/auth_rewriter.h"

#include <algorithm>
#include <utility>

#include "libkv/mvcc/rows/record.h"

namespace kv {
namespace {

/// More than the changes of users and roles that can have been lost. A signed token has the auth revision.
constexpr std::uint64_t kAuthRevisionIncrease = 1'000'000'000;

}  // namespace

AuthRewriter::AuthRewriter(AuthChoice choice)
    : choice_(std::move(choice)),
      reader_(
          {.header =
               [this](const SnapshotHeader& header) {
                 writer_.emplace(header);
                 return raft::Result<void>();
               },
           .row = [this](std::string_view key, std::string_view value) { return take_row(key, value); }}) {}

raft::Result<void> AuthRewriter::take_row(std::string_view key, std::string_view value) {
  // The end mark of the history follows this place in every snapshot.
  if (key >= kAuthStateKey && !std::exchange(has_written_state_, true)) {
    const AuthState old = key == kAuthStateKey ? decode_auth_state(value).value_or(AuthState()) : AuthState();
    const TableRow row =
        auth_state_row({.enabled = choice_.is_enabled, .revision = old.revision + kAuthRevisionIncrease});
    writer_->add(row.first, row.second);
  }
  if (key.starts_with(kUserPrefix)) {
    ASSIGN_OR_RETURN(const User user, decode_user(key, value));
    ++users_;
    if (user.name == kRootUser) has_root_ = std::ranges::count(user.roles, kRootRole) != 0;
    if (choice_.new_root) return {};
  }
  if (key != kAuthStateKey) writer_->add(key, value);
  return {};
}

raft::Result<std::string> AuthRewriter::push(std::string_view bytes) {
  RETURN_IF_ERROR(reader_.push(bytes));
  return writer_ ? writer_->take(writer_->ready()) : std::string();
}

raft::Result<std::string> AuthRewriter::finish() {
  RETURN_IF_ERROR(reader_.finish());
  if (choice_.new_root) {  // the users are the last table
    const TableRow row = user_row({.name = std::string(kRootUser),
                                   .password_hash = *choice_.new_root,
                                   .roles = {std::string(kRootRole)}});
    writer_->add(row.first, row.second);
  }
  writer_->finish();
  return writer_->take(writer_->ready());
}

}  // namespace kv
