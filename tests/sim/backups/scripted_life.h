// The actions and queries from which the scripted scenarios are made.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "tests/sim/backups/life.h"

namespace sim::backups {

/// A life in which the test chooses what happens. The actions concern the first member.
class ScriptedLife : public Life {
 public:
  using Life::Life;
  static ScriptedLife with_one_member(unsigned seed = 1);

  /// Runs episodes of a minute without accidents. The faults go on.
  void live(int episodes, Time pause = 25 * kHour);
  /// There must be no rehearsal.
  void add_member(std::uint64_t days);
  void change_settings(const std::function<void(tools::BackupSettings&)>& change);
  void keep_days(std::uint64_t days);
  /// Returns the names on the remote that contain `part`, in order.
  [[nodiscard]] std::vector<std::string> stored(std::string_view part = ".snap.") const;
  /// Lives for four days with this retention, and returns the backups that the remote then has.
  std::vector<std::string> collect_backups(std::uint64_t kept_days);
  [[nodiscard]] bool remote_has_last_write() const;
  void stop_writing();
  void apply(std::string_view name);
  void suffer(std::string_view name);
  /// Writes one entry, and returns the files that are uploaded soon after it.
  Files write_and_upload();
  /// Puts the cluster back by one entry. The new leader writes another one with that index.
  void replace_last_entry();
  void damage_and_note(const std::string& name);
  void test_by_hand();
  /// Stops the service, so that it repairs nothing.
  bool passes_check_of_listing();
  void settle();
};

}  // namespace sim::backups
