// kvsnap convert: writes a snapshot in the format of kvd or of etcd.
#include <filesystem>
#include <functional>
#include <iostream>
#include <optional>

#include "libkv/etcd/database_writer.h"
#include "libkv/snapshot/digest.h"
#include "tools/backups/input.h"
#include "tools/backups/snapshot_status.h"
#include "tools/backups/summary.h"
#include "tools/common/files/atomic_file.h"
#include "tools/kvsnap/commands.h"

namespace tools::kvsnap {
namespace {

using Write = std::function<Outcome<void>(std::string_view bytes)>;

/// Converts a snapshot to a database of etcd, and passes all pages except the meta pages to `write`. Returns
/// the meta pages, which are the first ones in the file.
Outcome<std::string> write_pages(Input& input, const Write& write) {
  std::optional<kv::EtcdDatabaseWriter> writer;
  Outcome<void> written;
  const auto begin = [&](const kv::SnapshotHeader& header) -> raft::Result<void> {
    writer.emplace(header);
    return {};
  };
  const auto row = [&](std::string_view key, std::string_view value) -> raft::Result<void> {
    RETURN_IF_ERROR(writer->add(key, value));
    if (writer->pages().ready() >= kReadBytes) written = write(writer->pages().take());
    if (written) return {};
    return raft::fail(raft::ErrorCode::kCancelled, input.name(), "the output cannot be written");
  };
  const auto read = read_summary(input, {.header = begin, .row = row, .activity = "converting"});
  TRY(written);
  TRY(read);
  writer->finish();
  TRY(write(writer->pages().take()));
  return writer->pages().meta_pages();
}

/// Reads the snapshot twice, because an etcd database begins with its size and the location of its root.
Outcome<void> write_for_etcd(Input& input, AtomicFile& file) {
  TRY_ASSIGN(const std::string meta_pages,
             write_pages(input, [](std::string_view) { return Outcome<void>(); }));
  TRY(input.rewind());
  kv::Digest digest;
  const Write write = [&](std::string_view bytes) {
    digest.update(bytes);
    return file.write(bytes);
  };
  TRY(write(meta_pages));
  TRY_ASSIGN(const std::string again, write_pages(input, write));
  if (again != meta_pages)
    return refuse(kExitTemporary, input.name() + ": changed while it was read; run the command again");
  return file.write(digest.value());
}

}  // namespace

Outcome<void> convert(const ParsedOptions& parsed) {
  const std::string& from = parsed.arguments()[0];
  const std::string& to = parsed.arguments()[1];
  TRY_ASSIGN(const auto input, open_input(from, parsed));
  TRY(input->check_whole(Use::kCopy));
  AtomicFile file(to);
  TRY(file.open());
  if (std::error_code ignored; !file.is_stream() && std::filesystem::exists(to, ignored)) {
    TRY_ASSIGN(const kv::SnapshotHeader header, input->header());
    TRY(check_replaceable(to, header.revision));
  }
  if (parsed.text("format") == "etcd") {
    TRY(write_for_etcd(*input, file));
  } else {
    TRY(read_summary(*input, {.activity = "converting", .copy = &file}));
  }
  TRY(file.finish());
  if (file.is_stream()) return {};
  std::cout << to << ": saved\n";
  return {};
}

}  // namespace tools::kvsnap
