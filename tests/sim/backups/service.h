// The processes of a simulated machine: its member, kvsnap serve, and the commands of an operator.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "tests/sim/backups/checks.h"
#include "tests/sim/backups/host.h"
#include "tools/backups/service/steps/step_recorder.h"

namespace sim::backups {

class Service : public Process {
 public:
  explicit Service(const Process& process) : Process(process) {}
  ~Service() { kill(); }

  /// Does nothing if the service runs, unless it is stopping.
  void start();
  /// As after SIGTERM, the service ends when it has sent the last writes.
  void stop();
  /// Also ends the commands.
  void kill();
  /// Call it once a second: the member stores its commit index and answers, and the service writes its
  /// record.
  void tick();
  void run_command(const std::function<tools::Outcome<void>(tools::BackupHost&)>& command);
  void check() {
    promises_.run();
    check_reserve(world, machine);
  }
  /// Whether the report says that both destinations have all writes up to this time.
  [[nodiscard]] bool is_complete_until(Time time) const;

 private:
  enum class Stop : std::uint8_t { kNotAsked, kAsked, kDone };

  tools::Outcome<void> test_restore();

  const std::unique_ptr<tools::BackupHost> host_ = make_host(*this);
  std::optional<tools::StepRecorder> recorder_;
  std::vector<std::unique_ptr<tools::Runner::Job>> jobs_;
  Stop stop_ = Stop::kNotAsked;
  PromiseCheck promises_{world, machine};
};

}  // namespace sim::backups
