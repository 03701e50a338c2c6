#include "libkv/snapshot/live_keys.h"

#include "libkv/lease/lease_row.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/snapshot/digest.h"
#include "libkv/snapshot/format.h"

namespace kv {
namespace {

/// With it, a digest is longer than the values that are kept.
constexpr std::string_view kDigestName = "sha256:";

std::string kept_value(std::string_view value, LiveKeyValues how) {
  if (how == LiveKeyValues::kDiscard) return {};
  if (how == LiveKeyValues::kKeep || value.size() <= kDigestBytes) return std::string(value);
  Digest digest;
  digest.update(value);
  return std::string(kDigestName).append(digest.value());
}

}  // namespace

raft::Result<void> LiveKeys::add_row(std::string_view key, std::string_view value) {
  if (key.starts_with(kLeasePrefix)) {
    ASSIGN_OR_RETURN(const LeaseInfo lease, decode_lease(key, value));
    ttls_[lease.id] = lease.ttl;
  }
  if (!key.starts_with(kRecordPrefix)) return {};
  ASSIGN_OR_RETURN(const ParsedKey parsed, parse_key(key));
  if (parsed.is_mark || parsed.revision.main > options_.revision) return {};
  ASSIGN_OR_RETURN(const DecodedRecord decoded, decode_record(parsed.revision, value));
  const Record& record = decoded.record;
  if (options_.exact ? record.key != options_.prefix : !record.key.starts_with(options_.prefix)) return {};
  const auto entry = keys_.try_emplace(std::string(record.key)).first;
  LiveKey& live = entry->second;
  if (options_.sums_history) {
    live.value_bytes += record.value.size() + (live.version++ == 0 ? 0 : record.key.size());
    return {};
  }
  held_bytes_ -= live.value.size();
  if (record.deleted) {
    keys_.erase(entry);
    return {};
  }
  std::string().swap(live.value);  // an assignment can keep the memory of the old value
  live = {.create = record.create,
          .modified = parsed.revision.main,
          .version = record.version,
          .lease = record.lease,
          .value_bytes = record.value.size(),
          .value = {}};
  // Small values count as part of the index.
  if (options_.values == LiveKeyValues::kKeep && record.value.size() > kDigestBytes &&
      held_bytes_ + record.value.size() > kHeldBytesMax) {
    live.position = set_aside_(record.value);
  } else {
    live.value = kept_value(record.value, options_.values);
  }
  held_bytes_ += live.value.size();
  return {};
}

LiveKeyMap LiveKeys::take() {
  for (auto& [key, live] : keys_) {
    if (const auto found = ttls_.find(live.lease); found != ttls_.end()) live.ttl = found->second;
  }
  return std::move(keys_);
}

}  // namespace kv
