#include "tools/backups/snapshot_keys.h"

#include <utility>

namespace tools {

Outcome<SnapshotKeys> SnapshotKeys::collect(kv::LiveKeyOptions options,
                                            const std::function<Outcome<void>(const TakeRow&)>& read_rows) {
  SnapshotKeys keys;
  kv::LiveKeys live(std::move(options),
                    [&keys](std::string_view value) { return keys.values_->append(value); });
  TRY(read_rows([&live](std::string_view key, std::string_view value) { return live.add_row(key, value); }));
  keys.index_ = live.take();
  return keys;
}

Outcome<std::string> SnapshotKeys::value_of(const kv::LiveKey& live) const {
  if (!live.position) return live.value;
  return values_->read(*live.position, live.value_bytes);
}

KeySequence SnapshotKeys::sequence(std::size_t prefix_bytes) && {
  return [keys = std::move(*this), prefix_bytes]() mutable -> Outcome<MaybeKey> {
    if (keys.index_.empty()) return std::nullopt;
    auto node = keys.index_.extract(keys.index_.begin());
    kv::LiveKey& live = node.mapped();
    if (live.position) {
      TRY_ASSIGN(live.value, keys.value_of(live));
    }
    return KeyState{.key = node.key().substr(prefix_bytes),
                    .value = std::move(live.value),
                    .mod_revision = live.modified,
                    .lease = live.lease};
  };
}

}  // namespace tools
