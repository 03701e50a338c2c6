#include "tools/kvctl/transfer/backup_keys.h"

#include <fcntl.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <mutex>
#include <vector>

#include "tools/common/timestamp.h"
#include "tools/kvctl/process/child.h"
#include "tools/kvctl/process/scratch_directory.h"
#include "tools/kvctl/process/signals.h"
#include "tools/kvctl/transfer/import_line.h"

namespace tools::kvctl {
namespace {

/// The lines of kvsnap dump -w jsonl.
class DumpedKeys final : public KeySequence {
 public:
  explicit DumpedKeys(const std::string& path) : in_(path, std::ios::binary) {}

  Outcome<MaybeKey> next() override {
    std::string text;
    if (!std::getline(in_, text)) {
      if (in_.eof()) return std::nullopt;
      return refuse(kExitIo, "the output of kvsnap cannot be read");
    }
    TRY_ASSIGN(ImportLine line, parse_import_line(text));
    return KeyState{.key = std::move(line.key), .value = std::move(line.value), .lease = line.lease};
  }

 private:
  std::ifstream in_;
};

/// Prefers the kvsnap that was installed together with this program to the one in PATH.
std::string find_kvsnap() {
  std::error_code error;
  const auto beside = std::filesystem::read_symlink("/proc/self/exe", error).replace_filename("kvsnap");
  return !error && std::filesystem::exists(beside, error) ? beside.string() : "kvsnap";
}

/// Runs kvsnap with its standard output in the file `output`, and passes signals on to it.
Outcome<void> run_kvsnap(Notifier& notifier, SignalCatcher& signals, std::vector<std::string> words,
                         const std::string& output) {
  words.insert(words.begin(), find_kvsnap());
  const int file = ::open(output.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  if (file < 0) return refuse(kExitCantCreate, output + ": " + std::generic_category().message(errno));
  const auto started = Child::start(notifier, {.words = std::move(words), .variables = {}, .output = file});
  ::close(file);
  if (!started) {
    return refuse(started.error().exit,
                  started.error().text + "; reading a backup requires kvsnap, from the package kv-tools");
  }
  Child& child = **started;
  std::unique_lock lock(notifier.mutex);
  notifier.changed.wait(lock, [&] { return child.ended() || signals.pending(); });
  int exit = 0;
  if (const auto number = signals.take()) {
    lock.unlock();
    child.signal(*number);
    exit = 128 + *number;
  } else {
    exit = child.exit_code();
  }
  if (exit == 0) return {};
  return refuse(static_cast<ExitCode>(exit), "the backup was not read, and no key was changed");
}

}  // namespace

Outcome<std::unique_ptr<KeySequence>> backup_keys(const BackupState& state, const std::string& prefix) {
  Notifier notifier;
  SignalCatcher signals(notifier);
  ScratchDirectory scratch;
  TRY(scratch.create("restore"));
  const std::string output = scratch.path() + "/output";
  std::vector<std::string> dump = {"dump", "--write-out=jsonl"};
  if (!prefix.empty()) dump.push_back("--prefix=" + prefix);
  const std::string revision = "--rev=" + std::to_string(state.revision);
  if (state.archive.empty() && !state.time) {
    dump.insert(dump.end(), {revision, "--", state.snapshot});
  } else {
    const std::string data = scratch.path() + "/data";
    std::vector<std::string> restore = {"restore", "--data-dir=" + data};
    if (!state.archive.empty()) restore.push_back("--archive=" + state.archive);
    if (state.time) restore.push_back("--at=" + format_timestamp(*state.time));
    if (state.revision != 0) restore.push_back(revision);
    restore.insert(restore.end(), {"--", state.snapshot});
    TRY(run_kvsnap(notifier, signals, std::move(restore), output));
    dump.push_back(data);
  }
  TRY(run_kvsnap(notifier, signals, std::move(dump), output));
  // The file stays readable after its directory is deleted.
  return std::unique_ptr<KeySequence>(std::make_unique<DumpedKeys>(output));
}

}  // namespace tools::kvctl
