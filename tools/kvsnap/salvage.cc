// kvsnap salvage: saves what is readable of a damaged snapshot or data directory.
#include <unistd.h>

#include <filesystem>
#include <iostream>
#include <memory>

#include "libkv/backup/archive.h"
#include "libkv/salvage/state_salvager.h"
#include "libraft/base/durable_file.h"
#include "tools/backups/input.h"
#include "tools/backups/summary.h"
#include "tools/common/files/atomic_file.h"
#include "tools/common/output/progress.h"
#include "tools/common/output/text.h"
#include "tools/kvsnap/commands.h"

namespace tools::kvsnap {
namespace {

std::string describe(const kv::MissingRevisions& missing) {
  const std::string first = std::to_string(missing.first);
  return missing.first == missing.last ? "revision " + first + " is missing, or only a part of it is there"
                                       : "revisions " + first + " to " + std::to_string(missing.last) +
                                             " are missing, or only a part of them is there";
}

/// Lists what is missing, and what was changed.
void print_losses(std::ostream& report, const kv::SalvagedState& state) {
  if (state.missing.empty() && !state.tables_damaged && state.keys_before == state.keys)
    report << "  no key, lease, user or role is missing\n";
  for (const kv::MissingRevisions& missing : state.missing) report << "  " << describe(missing) << '\n';
  if (!state.missing.empty()) {
    report << "  keys that were last changed in these revisions are missing or have older values, and "
              "deleted keys can "
              "be there again\n";
  }
  if (state.keys_before && *state.keys_before != state.keys)
    report << "  the damaged state had " << *state.keys_before << " keys\n";
  if (state.missing.empty() && state.keys_before && *state.keys_before < state.keys) {
    report << "  " << state.keys - *state.keys_before
           << " deleted keys have come back and cannot be told from the others; "
           << "their last change is before revision " << state.header.compacted << '\n';
  }
  if (state.tables_damaged) report << "  leases, users and roles can be missing\n";
  for (const std::string& change : state.changes) report << "  " << change << '\n';
}

Outcome<void> salvage_file(const std::string& path, AtomicFile& output, std::ostream& report) {
  TRY_ASSIGN(const int fd, open_for_reading(path));
  const std::shared_ptr<void> closer(nullptr, [fd](void*) { ::close(fd); });
  const std::uint64_t size = kv::backup::file_state(path).bytes;
  Progress progress("salvaging", "bytes");
  const kv::ReadFileAt read = [&](std::uint64_t offset, std::size_t bytes) {
    progress.update(offset, size);
    return raft::read_at(fd, offset, bytes, path);
  };
  TRY_ASSIGN(auto header, kv::read_intact_header(read));
  kv::DamagedSnapshot found;
  kv::StateSalvager salvager({.read = [&](const kv::DamagedStateVisitor& visit) -> raft::Result<void> {
                                ASSIGN_OR_RETURN(found, kv::read_damaged_snapshot(read, visit));
                                return {};
                              },
                              .header = header});
  if (const auto surveyed = salvager.survey(); !surveyed)
    return refuse(kExitData, path + ": " + surveyed.error().text());
  Outcome<void> written;
  const auto state = salvager.write([&](std::string_view bytes) -> raft::Result<void> {
    written = output.write(bytes);
    if (written) return {};
    return raft::fail(raft::ErrorCode::kCancelled, path, "the output cannot be written");
  });
  TRY(written);
  if (!state) return refuse(state.error());
  report << path << ": " << found.blocks << " blocks are intact";
  if (found.damaged_places > 0) {
    report << ", and " << format_bytes(found.damaged_bytes) << " in " << found.damaged_places
           << (found.damaged_places == 1 ? " place" : " places") << " are damaged, from byte "
           << found.first_damage << " on";
  }
  report << '\n';
  print_losses(report, *state);
  return {};
}

Outcome<void> salvage_directory(const std::string& path, const std::string& new_path, AtomicFile& output,
                                std::ostream& report) {
  TRY_ASSIGN(const SalvagedDirectory salvaged, open_damaged_directory(path, new_path + ".work"));
  TRY(read_pieces(*salvaged.input, "salvaging", [&](std::string_view bytes) { return output.write(bytes); }));
  for (const std::string& damage : salvaged.damage) report << path << ": " << damage << '\n';
  if (salvaged.damage.empty()) report << path << ": can be read without salvage\n";
  if (salvaged.rebuilt) print_losses(report, *salvaged.rebuilt);
  if (!salvaged.log_loss.empty()) report << "  " << salvaged.log_loss << '\n';
  return {};
}

}  // namespace

Outcome<void> salvage_to(const std::string& path, const std::string& new_path, std::ostream& report) {
  std::error_code ignored;
  if (path == "-" || new_path == "-")
    return refuse_usage("kvsnap salvage needs files, as it reads the snapshot twice");
  if (std::filesystem::exists(new_path, ignored))
    return refuse(kExitCantCreate, new_path + ": already exists; choose a new file");
  if (is_from_etcd(path))
    return refuse_usage(path + ": is from etcd, and salvage only reads data of kvd; try: kvsnap convert " +
                        shell_word(path) + " " + shell_word(new_path));
  AtomicFile output(new_path);
  TRY(output.open());
  if (std::filesystem::is_directory(path, ignored)) {
    TRY(salvage_directory(path, new_path, output, report));
  } else {
    TRY(salvage_file(path, output, report));
  }
  TRY(output.finish());
  TRY_ASSIGN(const SnapshotSummary found, verify_path(new_path));
  report << new_path << ": saved and verified, revision " << found.header.revision << ", "
         << found.mark.live_keys << " keys\nTo create a new cluster from it, run: kvsnap restore "
         << shell_word(new_path) << " --data-dir DIR\n";
  return {};
}

Outcome<void> salvage(const ParsedOptions& parsed) {
  return salvage_to(parsed.arguments()[0], parsed.arguments()[1], std::cout);
}

}  // namespace tools::kvsnap
