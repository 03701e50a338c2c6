// kvsnap verify and hash: read the whole history of a snapshot.
#include <cinttypes>
#include <cstdio>
#include <iostream>

#include "libkv/mvcc/read/history_hasher.h"
#include "tools/backups/backups.h"
#include "tools/backups/input.h"
#include "tools/backups/summary.h"
#include "tools/common/output/format.h"
#include "tools/kvsnap/commands.h"

namespace tools::kvsnap {

Outcome<void> verify(const ParsedOptions& parsed) {
  const Format format = parse_format(parsed.text("write-out"));
  TRY(require_format("kvsnap verify", format, {Format::kSimple, Format::kJson, Format::kJsonl}));
  TRY_ASSIGN(const auto input, open_input(parsed.arguments().front()));
  HistoryVerifier verifier;
  TRY_ASSIGN(const SnapshotSummary found, verifier.verify(*input));
  const std::uint64_t entry = found.header.last.index.value();
  const std::string archive = parsed.text("archive");
  Outcome<std::string> continuation;
  if (!archive.empty())
    continuation = outcome_of(kv::backup::check_archive(archive, found.header.cluster_id, found.header.last,
                                                        {.warning = print_warning}));
  if (format != Format::kSimple) {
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

Outcome<void> hash(const ParsedOptions& parsed) {
  const Format format = parse_format(parsed.text("write-out"));
  TRY(require_format("kvsnap hash", format,
                     {Format::kSimple, Format::kTable, Format::kJson, Format::kJsonl}));
  TRY_ASSIGN(const auto input, open_input(parsed.arguments().front()));
  HistoryVerifier verifier;
  TRY_ASSIGN(const SnapshotSummary found, verifier.verify(*input));
  const std::int64_t revision = parsed.number("rev") == 0 ? found.header.revision : parsed.number("rev");
  if (const auto known = check_revision(found.header, revision); !known)
    return refuse(failure_in(*input, known.error()));
  TRY(input->rewind());
  kv::HistoryHasher hasher(verifier.keys(), found.header.compacted, revision);
  const auto row = [&](std::string_view key, std::string_view value) -> raft::Result<void> {
    if (!key.starts_with(kv::kRecordPrefix)) return {};
    ASSIGN_OR_RETURN(const kv::ParsedKey place, kv::parse_key(key));
    if (place.is_mark) return {};
    ASSIGN_OR_RETURN(const kv::DecodedRecord decoded, kv::decode_record(place.revision, value));
    hasher.add(place.revision, decoded.record);
    return {};
  };
  TRY_ASSIGN([[maybe_unused]] const SnapshotSummary again,
             read_summary(*input, {.header = {}, .row = row, .activity = "hashing"}));
  const std::string text = std::to_string(hasher.hash());
  if (format == Format::kTable) {
    std::cout << draw_table({"snapshot", "hash", "hash revision"},
                            {{input->name(), text, std::to_string(revision)}});
  } else if (format == Format::kSimple) {
    std::cout << input->name() << ", " << text << ", " << revision << '\n';
  } else {
    JsonWriter json;
    json.begin_object().key("hash").unsigned_number(hasher.hash()).key("hash_revision").number(revision);
    std::cout << json.key("compact_revision").number(found.header.compacted).end_object().text() << '\n';
  }
  return {};
}

}  // namespace tools::kvsnap
