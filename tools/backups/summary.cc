#include "tools/backups/summary.h"

#include <unistd.h>

#include <iostream>

#include "libkv/machine/tables/member_table.h"
#include "libkv/snapshot/stream_reader.h"
#include "tools/common/output/progress.h"

namespace tools {
namespace {

raft::Result<void> take_row(SnapshotSummary& summary, std::string_view key, std::string_view value) {
  if (key.starts_with(kv::kMemberPrefix)) {
    ASSIGN_OR_RETURN(kv::DecodedMember decoded, kv::decode_member(key, value));
    if (!decoded.removed) summary.members.push_back(std::move(decoded.member));
  } else if (key == kv::kAuthStateKey) {
    ASSIGN_OR_RETURN(summary.auth, kv::decode_auth_state(value));
  } else if (key.starts_with(kv::kUserPrefix)) {
    ++summary.users;
  } else if (key.starts_with(kv::kRolePrefix)) {
    ++summary.roles;
  } else if (key.starts_with(kv::kRecordPrefix)) {
    ASSIGN_OR_RETURN(const kv::ParsedKey parsed, kv::parse_key(key));
    if (parsed.is_mark) {
      ASSIGN_OR_RETURN(summary.mark, kv::decode_mark(value));
    }
  }
  return {};
}

}  // namespace

Outcome<SnapshotSummary> read_summary(Input& input, const RowVisitor& visit) {
  SnapshotSummary found;
  kv::StreamReader reader({.header = visit.header,
                           .row = [&](std::string_view key, std::string_view value) -> raft::Result<void> {
                             RETURN_IF_ERROR(take_row(found, key, value));
                             return visit.row ? visit.row(key, value) : raft::Result<void>();
                           }},
                          kv::FileChecksum::kAllowed);
  Progress progress(::isatty(STDERR_FILENO) == 1 ? &std::cerr : nullptr, visit.activity, "bytes");
  for (;;) {
    TRY_ASSIGN(const std::string bytes, input.read(kReadBytes));
    if (bytes.empty()) break;
    if (auto pushed = reader.push(bytes); !pushed) return refuse(failure_in(input, pushed.error()));
    progress.update(reader.bytes(), input.bytes_total());
  }
  const auto totals = reader.finish();
  if (!totals) return refuse(failure_in(input, totals.error()));
  found.header = *reader.header();
  found.totals = *totals;
  found.bytes = reader.bytes();
  return found;
}

}  // namespace tools
