#include "tools/backups/keys.h"

#include "tools/backups/summary.h"
#include "tools/common/keys/kubernetes.h"
#include "tools/common/output/format.h"

namespace tools {

raft::Result<void> check_revision(const kv::SnapshotHeader& header, std::int64_t revision) {
  const auto refusal = [&](const std::string& why) {
    return raft::fail(raft::ErrorCode::kLimit, "revision " + std::to_string(revision), why);
  };
  if (revision > header.revision)
    return refusal("does not exist yet; the newest one is " + std::to_string(header.revision));
  if (revision < header.compacted)
    return refusal("has been compacted; the oldest one is " + std::to_string(header.compacted));
  return {};
}

Outcome<kv::LiveKeyMap> read_keys(Input& input, const ParsedOptions& parsed, kv::LiveKeyOptions options) {
  const std::int64_t revision = parsed.number("rev");
  if (revision != 0) options.revision = revision;
  kv::LiveKeys keys(std::move(options));
  const RowVisitor visit{
      .header =
          [&](const kv::SnapshotHeader& header) {
            return revision == 0 ? raft::Result<void>() : check_revision(header, revision);
          },
      .row = [&](std::string_view key, std::string_view value) { return keys.add_row(key, value); }};
  TRY_ASSIGN([[maybe_unused]] const SnapshotSummary read, read_summary(input, visit));
  return keys.take();
}

std::string json_line(std::string_view key, const kv::LiveKey& live, bool with_value, bool decode) {
  JsonWriter json;
  json.begin_object();
  json.member("key", key);
  if (with_value) json.member("value", live.value);
  if (decode) write_decoded(json, live.value);
  json.key("create_revision").number(live.create).key("mod_revision").number(live.modified);
  json.key("version").number(live.version);
  if (live.lease != 0) json.key("lease").string(std::to_string(live.lease));
  return json.end_object().take();
}

}  // namespace tools
