#include "tools/kvctl/transfer/diff_side.h"

#include <fstream>

#include "libkv/snapshot/live_keys.h"
#include "libkv/snapshot/stream_reader.h"

namespace tools::kvctl {
namespace {

constexpr std::size_t kFileChunkBytes = 1U << 20U;

class ClusterSide final : public KeySequence {
 public:
  ClusterSide(Client& client, std::string prefix, PagesOptions options)
      : prefix_(std::move(prefix)), pages_(client, std::move(options)) {}

  Outcome<MaybeKey> next() override {
    while (at_ == page_.kvs_size()) {
      if (!pages_.more()) return std::nullopt;
      TRY_ASSIGN(page_, pages_.next());
      at_ = 0;
    }
    mvccpb::KeyValue& kv = *page_.mutable_kvs(at_++);
    return KeyState{.key = kv.key().substr(prefix_.size()),
                    .value = std::move(*kv.mutable_value()),
                    .mod_revision = kv.mod_revision(),
                    .lease = kv.lease()};
  }

 private:
  const std::string prefix_;
  Pages pages_;
  etcdserverpb::RangeResponse page_;
  int at_ = 0;
};

}  // namespace

std::unique_ptr<KeySequence> cluster_side(Client& client, std::string prefix, PagesOptions options) {
  return std::make_unique<ClusterSide>(client, std::move(prefix), std::move(options));
}

Outcome<std::unique_ptr<KeySequence>> snapshot_side(const std::string& path, const std::string& prefix) {
  std::ifstream in(path, std::ios::binary);
  if (!in) return refuse(kExitNoInput, path + ": cannot be read");
  kv::LiveKeys keys({.prefix = prefix});
  kv::StreamReader reader(
      {.header = {},
       .row = [&](std::string_view key, std::string_view row) { return keys.add_row(key, row); }},
      kv::FileChecksum::kAllowed);
  std::string chunk(kFileChunkBytes, '\0');
  while (in) {
    in.read(chunk.data(), static_cast<std::streamsize>(chunk.size()));
    const auto pushed = reader.push(std::string_view(chunk.data(), static_cast<std::size_t>(in.gcount())));
    if (!pushed) return refuse(kExitData, path + ": " + pushed.error().text());
  }
  if (const auto read = reader.finish(); !read) return refuse(kExitData, path + ": " + read.error().text());
  return std::unique_ptr<KeySequence>(
      std::make_unique<MapSequence<kv::LiveKeyMap>>(keys.take(), prefix.size()));
}

}  // namespace tools::kvctl
