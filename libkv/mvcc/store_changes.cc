// Collects the changes of a batch for watches.
#include "libkv/mvcc/history.h"
#include "libkv/mvcc/store.h"

namespace kv {

void Store::collect_change(const Record& record, const Revision& revision, const Entry* before) {
  Change& change = collected_.changes.emplace_back();
  change.revision = revision;
  change.deleted = record.deleted;
  change.kv = {.key = std::string(record.key),
               .value = std::string(record.value),
               .create_revision = record.create,
               .mod_revision = revision.main,
               .version = record.version,
               .lease = record.lease};
  // The previous value is the one at the previous revision. Values that this request has written in between
  // were never visible.
  const bool wants_previous =
      collected_.how == Collect::kWithPrevious && before != nullptr && !change.is_create();
  const auto earlier = wants_previous ? version_at(*before, revision.main - 1) : std::nullopt;
  if (earlier && earlier->deleted == 0) {
    KeyValueView previous{.key = record.key};
    RecordMemory memory;
    const WantedRecord wanted{.revision = earlier->revision(), .key = record.key, .out = &previous};
    if (auto read = context().records.read_once(wanted, memory); !read && !collect_fault_) {
      collect_fault_ = std::move(read.error());
    }
    change.previous = previous.copy();
  }
  collected_bytes_ += change.bytes();
  if (collected_bytes_ <= kCollectBytesMax) return;
  collected_ = {};
}

CollectedChanges Store::take_changes() {
  collected_bytes_ = 0;
  return std::exchange(collected_, {});
}

}  // namespace kv
