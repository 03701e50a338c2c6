#include "libkv/mvcc/rows/etcd_row.h"

#include <array>
#include <boost/endian/conversion.hpp>

#include "libkv/mvcc/read/wire_sink.h"
#include "libraft/base/bytes.h"

namespace kv {

void append_etcd_key(std::string& out, const Revision& revision, bool deleted) {
  std::array<unsigned char, 8 + 1 + 8 + 1> key{};
  boost::endian::store_big_s64(key.data(), revision.main);
  key[8] = '_';
  boost::endian::store_big_u64(&key[9], revision.sub);
  key.back() = 't';
  out.append(reinterpret_cast<const char*>(key.data()), key.size() - (deleted ? 0 : 1));
}

raft::Result<EtcdKey> decode_etcd_key(std::string_view key) {
  constexpr std::size_t kBytes = 8 + 1 + 8;
  const auto corrupt = [](const char* what) {
    return raft::fail(raft::ErrorCode::kCorruption, "a revision of etcd", what);
  };
  const bool deleted = key.size() == kBytes + 1 && key.back() == 't';
  if ((key.size() != kBytes && !deleted) || key[8] != '_') return corrupt("has an invalid form");
  const std::uint64_t main = raft::read_big_endian(key);
  const std::uint64_t sub = raft::read_big_endian(key.substr(9));
  if (main > static_cast<std::uint64_t>(INT64_MAX) || sub > UINT32_MAX) return corrupt("is out of range");
  const Revision revision{.main = static_cast<std::int64_t>(main), .sub = static_cast<std::uint32_t>(sub)};
  return EtcdKey{.revision = revision, .deleted = deleted};
}

[[gnu::flatten]] void append_etcd_value(std::string& out, const Revision& revision, const Record& record) {
  const KeyValueView kv = record.deleted ? KeyValueView{.key = record.key}
                                         : KeyValueView{.key = record.key,
                                                        .value = record.value,
                                                        .create_revision = record.create,
                                                        .mod_revision = revision.main,
                                                        .version = record.version,
                                                        .lease = record.lease};
  const std::size_t before = out.size();
  out.resize_and_overwrite(before + kKeyValueOverheadMax + kv.key.size() + kv.value.size(),
                           [&](char* to, std::size_t) {
                             WriteSink sink(to + before);
                             describe(kv, sink);
                             return static_cast<std::size_t>(sink.end() - to);
                           });
}

}  // namespace kv
