#include "libraft/directory/procedure.h"

#include <algorithm>

#include "libraft/base/format.h"
#include "libraft/base/text_record.h"
#include "libraft/directory/file_system.h"

namespace raft {
namespace {

constexpr const char* kOlderHead = "kvd recovery, format 1\n";

std::string numbers_as_lines(const Identity& identity, EntryId base) {
  return formatted("cluster {:016x}\nmember {:016x}\nindex {}\nterm {}\n", identity.cluster, identity.member,
                   base.index, base.term);
}

Procedure with_numbers_of(const TextRecord& record) {
  return {.owner = {.cluster = record.first("cluster").hex(1), .member = record.first("member").hex(1)},
          .base = {Index(record.first("index").decimal(1)), Term(record.first("term").decimal(1))}};
}

std::unexpected<Error> unknown_procedure() {
  return fail(ErrorCode::kMismatch, kProcedureFile, "has a format that this version does not support");
}

/// Older releases write further lines to this file, which are ignored.
Result<Procedure> decode_older_resync(std::string_view text) {
  if (!text.starts_with("kvd resync, format 1\naside ")) return unknown_procedure();
  const std::string_view aside = TextRecord(text).first("aside").rest(1);
  if (!aside.starts_with(kDivergedStatePrefix) || aside.contains('/'))
    return fail(ErrorCode::kCorruption, kProcedureFile, "does not name the directory for the diverged state");
  return Procedure{.kind = Procedure::Kind::kResync, .aside = std::string(aside)};
}

/// Format 1 has the ID of the old cluster only in the name of the folder that keeps the old data.
Result<Procedure> decode_older_recovery(std::string_view text) {
  const TextRecord record(text);
  Procedure recovery = with_numbers_of(record);
  recovery.kind = Procedure::Kind::kRecovery;
  recovery.new_cluster = recovery.owner.cluster;
  if (const std::string_view copy = record.first("copy").rest(1); copy.starts_with(kRecoveryCopyPrefix)) {
    recovery.aside = copy;
    const std::string_view id = copy.substr(kRecoveryCopyPrefix.size());
    recovery.owner.cluster = RecordLine(id.substr(0, id.find('-'))).hex(0);
  }
  if (recovery.aside.contains('/') || text != encode_older_recovery(recovery)) return unknown_procedure();
  return recovery;
}

}  // namespace

std::string encode_procedure(const Procedure& procedure) {
  return with_checksum_line(formatted("kvd recovery, format 2\nkind {}\n{}new-cluster {:016x}\naside {}\n",
                                      Procedure::kNames.at(static_cast<std::size_t>(procedure.kind)),
                                      numbers_as_lines(procedure.owner, procedure.base),
                                      procedure.new_cluster, procedure.aside));
}

Result<Procedure> decode_procedure(std::string_view text) {
  if (text.starts_with(kOlderHead)) return decode_older_recovery(text);
  const TextRecord record(text);
  Procedure procedure = with_numbers_of(record);
  const auto* const name = std::ranges::find(Procedure::kNames, record.first("kind").rest(1));
  if (name != Procedure::kNames.end())
    procedure.kind = static_cast<Procedure::Kind>(name - Procedure::kNames.begin());
  procedure.new_cluster = record.first("new-cluster").hex(1);
  procedure.aside = record.first("aside").rest(1);
  RETURN_IF_ERROR(record.check(encode_procedure(procedure), kProcedureFile));
  if (procedure.aside.contains('/')) return unknown_procedure();
  return procedure;
}

std::string encode_order(std::string_view name, const Procedure& procedure) {
  return name == kSetAsideFile ? procedure.aside : encode_procedure(procedure);
}

Result<Procedure> decode_order(std::string_view name, std::string_view text) {
  // The file `set-aside` has no checksum, so any other text is a valid order.
  if (text == kUnreadableContent) return fail(ErrorCode::kCorruption, std::string(name), "is damaged");
  if (name == kSetAsideFile) return Procedure{.aside = std::string(text)};
  return name == kResyncFile ? decode_older_resync(text) : decode_procedure(text);
}

std::string encode_older_recovery(const Procedure& recovery) {
  return kOlderHead + numbers_as_lines(recovery.new_owner(), recovery.base) + "copy " + recovery.aside + "\n";
}

}  // namespace raft
