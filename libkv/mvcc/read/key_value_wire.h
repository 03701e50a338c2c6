// Encodes mvccpb.KeyValue in protobuf's wire format (ETCD_API.md#messages).
#pragma once

#include <concepts>

#include "libkv/mvcc/key_value.h"
#include "libkv/mvcc/read/wire_sink.h"

namespace kv {

/// Passes the fields of the message to `sink` in ascending order, as protobuf writes them.
template <class Kv, class Sink>
  requires std::same_as<Kv, KeyValue> || std::same_as<Kv, KeyValueView>
void describe(const Kv& kv, Sink& sink) {
  const auto bits = [](std::int64_t number) { return static_cast<std::uint64_t>(number); };
  sink.template text<1>(kv.key);
  sink.template number<2>(bits(kv.create_revision));
  sink.template number<3>(bits(kv.mod_revision));
  sink.template number<4>(bits(kv.version));
  sink.template text<5>(kv.value);
  sink.template number<6>(bits(kv.lease));
}

/// Maximum size of the message without the key and the value, but with its own tag and size: six tags, four
/// numbers and three sizes.
inline constexpr std::size_t kKeyValueOverheadMax = 1 + 5 + 6 + 4 * 10 + 2 * 5;

}  // namespace kv
