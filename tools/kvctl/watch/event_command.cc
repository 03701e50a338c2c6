#include "tools/kvctl/watch/event_command.h"

#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <string_view>
#include <system_error>

#include "libraft/base/durable_file.h"
#include "tools/common/escape.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

/// An anonymous file in memory.
class MemoryFile {
 public:
  MemoryFile() : handle_(memfd_create("kvctl-event", MFD_CLOEXEC)) {}
  ~MemoryFile() {
    if (handle_ >= 0) close(handle_);
  }
  MemoryFile(const MemoryFile&) = delete;
  MemoryFile& operator=(const MemoryFile&) = delete;

  Outcome<void> fill(std::string_view bytes) {
    if (handle_ >= 0 && raft::write_all(handle_, bytes) && lseek(handle_, 0, SEEK_SET) == 0) return {};
    return refuse(kExitOs, "cannot pass the event to the command: " + std::generic_category().message(errno));
  }
  [[nodiscard]] int handle() const { return handle_; }

 private:
  int handle_;
};

}  // namespace

EnvironmentVariables event_variables(const mvccpb::Event& event, std::int64_t revision) {
  const std::string type(event_type(event));
  EnvironmentVariables all = {
      {"ETCD_WATCH_REVISION", std::to_string(revision)},
      {"ETCD_WATCH_EVENT_TYPE", quote(type)},
      {"ETCD_WATCH_KEY", quote(event.kv().key())},
      {"ETCD_WATCH_VALUE", quote(event.kv().value())},
      {"KV_TYPE", type},
      {"KV_KEY", event.kv().key()},
      {"KV_VALUE", event.kv().value()},
      {"KV_REV", std::to_string(event.kv().mod_revision())},
  };
  if (event.has_prev_kv()) all.emplace_back("KV_PREV_VALUE", event.prev_kv().value());
  return all;
}

Outcome<int> run_handler(const std::vector<std::string>& words, EnvironmentVariables variables,
                         std::string_view input) {
  MemoryFile file;
  TRY(file.fill(input));
  Notifier notifier;
  std::optional<SignalCatcher> signals(std::in_place, notifier);
  TRY_ASSIGN(
      auto child,
      Child::start(notifier, {.words = words, .variables = std::move(variables), .input = file.handle()}));
  const int number = pass_signals(notifier, *signals, *child);
  const int exit = child->exit_code();
  child.reset();
  signals.reset();
  if (number != 0) raise(number);
  return number != 0 ? exit_code_of_signal(number) : exit;
}

}  // namespace tools::kvctl
