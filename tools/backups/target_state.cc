#include "tools/backups/target_state.h"

#include <unistd.h>

#include <filesystem>
#include <iostream>
#include <utility>

#include "tools/common/output/progress.h"
#include "tools/common/output/timestamp.h"

namespace tools {

using namespace kv::backup;

namespace {

class StateInput final : public Input {
 public:
  StateInput(const PeekedInput& snapshot, const std::string& work)
      : Input(snapshot.name()), restore_(snapshot.header(), work) {}

  Outcome<void> open(Input& snapshot, const Target& target) {
    std::ostream* const terminal = ::isatty(STDERR_FILENO) == 1 ? &std::cerr : nullptr;
    std::optional<Progress> progress(std::in_place, terminal, "reading", "bytes");
    for (std::uint64_t done = 0;;) {
      TRY_ASSIGN(const std::string bytes, snapshot.read(kReadBytes));
      if (auto loaded = restore_.load(bytes); !loaded) return refuse(failure_in(snapshot, loaded.error()));
      if (bytes.empty()) break;
      progress->update(done += bytes.size(), snapshot.bytes_total());
    }
    progress.emplace(terminal, "applying the archive", "entries");
    const Observer observer{.warning = print_warning,
                            .notice = [](const std::string& text) { std::cerr << text << '\n'; },
                            .progress = [&](std::uint64_t entries) { progress->update(entries, 0); }};
    TRY_ASSIGN(source_, restore_.open(target, observer));
    return {};
  }
  Outcome<std::string> read(std::size_t bytes_max) override { return outcome_of(source_->read(bytes_max)); }

 private:
  Restore restore_;
  std::unique_ptr<raft::SnapshotSource> source_;
};

}  // namespace

Outcome<Target> read_target(const ParsedOptions& parsed) {
  Target target{.archive = parsed.text("archive")};
  if (parsed.is_set("at") && parsed.is_set("rev"))
    return refuse_usage("--at and --rev cannot be used together");
  if (parsed.is_set("at")) {
    TRY_ASSIGN(target.time, parse_timestamp(parsed.text("at")));
  }
  if (parsed.is_set("rev")) target.revision = parsed.number("rev");
  return target;
}

Outcome<std::unique_ptr<PeekedInput>> open_target(PeekedInput& snapshot, Target target,
                                                  const std::string& work) {
  target.backup_time = parse_backup_name(std::filesystem::path(snapshot.name()).filename().string());
  auto state = std::make_unique<StateInput>(snapshot, work + "/state");
  TRY(state->open(snapshot, target));
  return PeekedInput::open(std::move(state));
}

}  // namespace tools
