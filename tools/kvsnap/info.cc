// kvsnap info, verify and hash: read a whole snapshot, and report on it.
#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <filesystem>
#include <iostream>
#include <optional>

#include "libkv/backup/restore.h"
#include "libkv/directory/data_directory.h"
#include "libkv/mvcc/read/history_hasher.h"
#include "libraft/base/text.h"
#include "libraft/core/describe.h"
#include "tools/backups/current_member.h"
#include "tools/backups/input.h"
#include "tools/backups/summary.h"
#include "tools/common/cluster/url.h"
#include "tools/common/output/format.h"
#include "tools/common/output/hint.h"
#include "tools/common/output/text.h"
#include "tools/kvsnap/commands.h"

namespace tools::kvsnap {
namespace {

constexpr auto kNodeText = [](raft::NodeId id) { return raft::describe(id); };

void line(const char* name, const std::string& text) {
  if (!text.empty()) std::printf("%-14s %s\n", name, printable(text).c_str());
}

std::string count(std::uint64_t value) {
  return std::to_string(value);
}

/// Returns the member whose data directory `place` is. It has no name if the state does not list it.
std::optional<kv::MemberInfo> owner_of(const std::string& place, const SnapshotSummary& found) {
  if (std::error_code ignored; !std::filesystem::is_directory(place, ignored)) return std::nullopt;
  const auto identity = kv::DataDirectory(place).identity();
  if (!identity) return std::nullopt;
  const raft::NodeId id(identity->member);
  const auto listed = std::ranges::find(found.members, id, &kv::MemberInfo::id);
  return listed == found.members.end() ? kv::MemberInfo{.id = id} : *listed;
}

std::string id_and_name(const kv::MemberInfo& member) {
  return raft::describe(member.id) + " " + (member.name.empty() ? "(unnamed)" : member.name);
}

void print_text(const std::string& name, const SnapshotSummary& found) {
  const kv::SnapshotHeader& header = found.header;
  line("snapshot", name + ", " + format_bytes(found.bytes) + ", " + format_bytes(found.totals.row_bytes) +
                       " uncompressed");
  line("format", count(kv::kSnapshotFormat));
  line("cluster", id_text(header.cluster_id));
  line("entry", count(header.last.index.value()) + " of term " + count(header.last.term.value()));
  line("revision",
       std::to_string(header.revision) +
           (header.compacted < 0 ? ", not compacted" : ", compacted at " + std::to_string(header.compacted)));
  line("keys", count(found.mark.live_keys));
  line("records", count(found.mark.records));
  line("auth", std::string(found.auth.enabled ? "enabled" : "disabled") + ", " + count(found.users) +
                   " users, " + count(found.roles) + " roles, auth revision " + count(found.auth.revision));
  line("configuration", "entry " + count(header.configuration.index.value()));
  line("  voters", raft::joined(header.configuration.members.voters, ", ", kNodeText));
  line("  outgoing", raft::joined(header.configuration.members.outgoing, ", ", kNodeText));
  line("  learners", raft::joined(header.configuration.members.learners, ", ", kNodeText));
  for (const kv::MemberInfo& member : found.members)
    line("member", id_and_name(member) + " " + comma_list(member.peer_urls));
}

void print_json(const SnapshotSummary& found, const std::optional<kv::MemberInfo>& owner,
                bool is_unconfirmed) {
  const kv::SnapshotHeader& header = found.header;
  JsonWriter json;
  json.begin_object().key("format").unsigned_number(kv::kSnapshotFormat);
  json.key("cluster").string(id_text(header.cluster_id));
  json.key("index").unsigned_number(header.last.index.value());
  json.key("term").unsigned_number(header.last.term.value());
  json.key("revision").number(header.revision).key("compacted").number(header.compacted);
  json.key("keys").unsigned_number(found.mark.live_keys);
  json.key("records").unsigned_number(found.mark.records);
  json.key("auth_enabled").boolean(found.auth.enabled);
  json.key("auth_revision").unsigned_number(found.auth.revision);
  json.key("users").unsigned_number(found.users).key("roles").unsigned_number(found.roles);
  json.key("bytes").unsigned_number(found.bytes).key("row_bytes").unsigned_number(found.totals.row_bytes);
  json.key("configuration_index").unsigned_number(header.configuration.index.value());
  json.strings("voters", header.configuration.members.voters, kNodeText);
  json.strings("outgoing", header.configuration.members.outgoing, kNodeText);
  json.strings("learners", header.configuration.members.learners, kNodeText);
  json.key("members").begin_array();
  for (const kv::MemberInfo& member : found.members) {
    json.begin_object().key("id").string(raft::describe(member.id)).key("name").string(member.name);
    json.strings("peer_urls", member.peer_urls).end_object();
  }
  json.end_array();
  if (owner) {
    json.key("directory_of").begin_object().key("id").string(raft::describe(owner->id));
    json.key("name").string(owner->name).end_object();
  }
  if (is_unconfirmed) json.key("unconfirmed").boolean(true);
  std::printf("%s\n", json.end_object().text().c_str());
}

Outcome<std::unique_ptr<Input>> open_single_snapshot(const ParsedOptions& parsed) {
  const std::string& place = parsed.arguments().front();
  if (!reads_backups(place)) {
    TRY_ASSIGN(auto input, open_input(place, parsed));
    // The result names the revision that it describes.
    if (const auto whole = input->check_whole(Use::kLook); !whole) print_warning(whole.error().text);
    return input;
  }
  return refuse(kExitNoInput, place + ": holds backups, and is no single snapshot; run: kvsnap status " +
                                  shell_word(place));
}

}  // namespace

Outcome<void> info(const ParsedOptions& parsed) {
  const Format format = format_of(parsed);
  TRY(require_format("kvsnap info", format, {kSimple, kJson, kJsonl}));
  TRY_ASSIGN(const auto input, open_single_snapshot(parsed));
  TRY_ASSIGN(const SnapshotSummary found, read_summary(*input));
  const auto owner = owner_of(parsed.arguments().front(), found);
  if (format == kSimple) {
    print_text(input->name(), found);
    if (has_unconfirmed_mark(parsed.arguments().front()))
      line("unconfirmed", "saved without a quorum; may lack acknowledged writes");
    std::fflush(stdout);
    if (owner)
      print_hint(std::cerr, "this is the data directory of member " + printable(id_and_name(*owner)));
  } else {
    print_json(found, owner, input->is_unconfirmed());
  }
  return {};
}

Outcome<void> verify(const ParsedOptions& parsed) {
  const Format format = format_of(parsed);
  TRY(require_format("kvsnap verify", format, {kSimple, kJson, kJsonl}));
  TRY(check_not_empty(parsed, {"archive"}));
  TRY_ASSIGN(const auto input, open_state(parsed.arguments().front(), parsed));
  HistoryVerifier verifier;
  TRY_ASSIGN(const SnapshotSummary found, verifier.verify(*input));
  if (const std::int64_t revision = parsed.number("rev"); revision != 0)
    TRY(outcome_in(*input, check_revision(found.header, revision)));
  const std::uint64_t entry = found.header.last.index.value();
  const std::string archive = parsed.text("archive");
  Outcome<std::string> continuation;
  if (!archive.empty())
    continuation = outcome_of(kv::backup::check_archive(archive, found.header.cluster_id, found.header.last,
                                                        {.warning = print_warning}));
  if (format != kSimple) {
    JsonWriter json;
    json.begin_object().key("ok").boolean(continuation.has_value());
    json.key("revision").number(found.header.revision);
    json.key("keys").unsigned_number(found.mark.live_keys).key("records").unsigned_number(found.mark.records);
    std::cout << json.key("index").unsigned_number(entry).end_object().text() << '\n';
  } else {
    std::printf("%s: OK, revision %" PRId64 ", %" PRIu64 " keys, %" PRIu64 " records, entry %" PRIu64 "\n",
                input->name().c_str(), found.header.revision, found.mark.live_keys, found.mark.records,
                entry);
    if (continuation && !continuation->empty()) std::printf("%s\n", continuation->c_str());
  }
  if (!continuation) return refuse(continuation.error());
  return {};
}

/// Which of the compacted records count depends on later ones, so these need an index and a second pass.
Outcome<SnapshotHash> hash_snapshot(Input& input, std::int64_t revision) {
  TRY(input.rewind());  // so that it does not depend on the content whether a pipe is accepted
  TRY_ASSIGN(const kv::SnapshotHeader header, input.header());
  if (revision == 0) revision = header.revision;
  kv::NodePool pool;
  kv::KeyIndex index(pool);
  const bool is_compacted = header.compacted > 0;
  if (is_compacted) TRY(HistoryVerifier(index).verify(input));
  TRY(outcome_in(input, check_revision(header, revision)));
  kv::HistoryHasher hasher(index.view(), header.compacted, revision);
  const auto row = [&](std::string_view key, std::string_view value) -> raft::Result<void> {
    if (key.starts_with(kv::kRecordPrefix)) RETURN_IF_ERROR(hasher.add_row(key, value));
    return {};
  };
  if (is_compacted) TRY(input.rewind());
  TRY(is_compacted ? read_summary(input, {.header = {}, .row = row, .activity = "hashing"})
                   : HistoryVerifier().verify(input, nullptr, row));
  return SnapshotHash{.hash = hasher.hash(), .revision = revision, .compacted = header.compacted};
}

Outcome<void> hash(const ParsedOptions& parsed) {
  const Format format = format_of(parsed);
  TRY(require_format("kvsnap hash", format, {kSimple, kTable, kJson, kJsonl}));
  TRY_ASSIGN(const auto input, open_single_snapshot(parsed));
  TRY_ASSIGN(const SnapshotHash found, hash_snapshot(*input, parsed.number("rev")));
  const std::string text = std::to_string(found.hash);
  if (format == kTable || format == kSimple) {
    print_list(std::cout, format, {"snapshot", "hash", "hash revision"},
               {{.cells = {input->name(), text, std::to_string(found.revision)}}});
  } else {
    JsonWriter json;
    json.begin_object().key("hash").unsigned_number(found.hash).key("hash_revision").number(found.revision);
    std::cout << json.key("compact_revision").number(found.compacted).end_object().text() << '\n';
  }
  return {};
}

}  // namespace tools::kvsnap
