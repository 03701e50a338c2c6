#include "libraft/directory/procedure.h"

#include <algorithm>

#include "libraft/base/units.h"
#include "libraft/base/url.h"
#include "libraft/directory/checked_text.h"
#include "libraft/directory/file_system.h"

namespace raft {
namespace {

constexpr std::string_view kProcedureHead = "kvd recovery, format 2\n";
constexpr const char* kOlderHead = "kvd recovery, format 1\n";
constexpr int kHex = 16;

/// Returns the rest of the line that begins with `name`, or an empty text.
std::string_view field_of(std::string_view lines, std::string_view name) {
  for (const std::string_view line : split_list(lines, '\n')) {
    if (line.starts_with(name)) return line.substr(name.size());
  }
  return {};
}

std::uint64_t number_of(std::string_view lines, std::string_view name, int radix = 10) {
  return parse_number<std::uint64_t>(field_of(lines, name), radix).value_or(0);
}

std::string numbers_as_lines(const Identity& identity, EntryId base) {
  return "cluster " + format_hex(identity.cluster, kHex) + "\nmember " + format_hex(identity.member, kHex) +
         "\nindex " + std::to_string(base.index.value()) + "\nterm " + std::to_string(base.term.value()) +
         "\n";
}

Procedure with_numbers_of(std::string_view lines) {
  return {
      .owner = {.cluster = number_of(lines, "cluster ", kHex), .member = number_of(lines, "member ", kHex)},
      .base = {Index(number_of(lines, "index ")), Term(number_of(lines, "term "))}};
}

std::unexpected<Error> unknown_procedure() {
  return fail(ErrorCode::kMismatch, kProcedureFile, "has a format that this version does not support");
}

/// Older releases write further lines to this file, which are ignored.
Result<Procedure> decode_older_resync(std::string_view text) {
  if (!text.starts_with("kvd resync, format 1\naside ")) return unknown_procedure();
  const std::string_view aside = field_of(text, "aside ");
  if (!aside.starts_with(kDivergedStatePrefix) || aside.contains('/'))
    return fail(ErrorCode::kCorruption, kProcedureFile, "does not name the directory for the diverged state");
  return Procedure{.kind = Procedure::Kind::kResync, .aside = std::string(aside)};
}

/// Format 1 has the ID of the old cluster only in the name of the folder that keeps the old data.
Result<Procedure> decode_older_recovery(std::string_view text) {
  Procedure recovery = with_numbers_of(text);
  recovery.kind = Procedure::Kind::kRecovery;
  recovery.new_cluster = recovery.owner.cluster;
  if (const std::string_view copy = field_of(text, "copy "); copy.starts_with(kRecoveryCopyPrefix)) {
    recovery.aside = copy;
    recovery.owner.cluster =
        number_of(copy.substr(0, copy.find('-', kRecoveryCopyPrefix.size())), kRecoveryCopyPrefix, kHex);
  }
  if (recovery.aside.contains('/') || text != encode_older_recovery(recovery)) return unknown_procedure();
  return recovery;
}

}  // namespace

std::string encode_procedure(const Procedure& procedure) {
  std::string text(kProcedureHead);
  text.append("kind ").append(Procedure::kNames.at(static_cast<std::size_t>(procedure.kind))).append("\n");
  text.append(numbers_as_lines(procedure.owner, procedure.base));
  text.append("new-cluster ").append(format_hex(procedure.new_cluster, kHex)).append("\n");
  return with_checksum_line(text.append("aside ").append(procedure.aside).append("\n"));
}

Result<Procedure> decode_procedure(std::string_view text) {
  if (text.starts_with(kOlderHead)) return decode_older_recovery(text);
  ASSIGN_OR_RETURN(const std::string_view lines, checked_lines(text, kProcedureHead, kProcedureFile));
  const auto* const name = std::ranges::find(Procedure::kNames, field_of(lines, "kind "));
  if (name == Procedure::kNames.end()) return unknown_procedure();
  Procedure procedure = with_numbers_of(lines);
  procedure.kind = static_cast<Procedure::Kind>(name - Procedure::kNames.begin());
  procedure.new_cluster = number_of(lines, "new-cluster ", kHex);
  procedure.aside = field_of(lines, "aside ");
  if (procedure.aside.contains('/') || text != encode_procedure(procedure)) return unknown_procedure();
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
