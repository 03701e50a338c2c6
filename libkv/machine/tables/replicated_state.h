// The replicated state: the keys with their history, and the other tables.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "libkv/machine/apply/apply_auth.h"
#include "libkv/machine/apply/apply_lease.h"
#include "libkv/machine/apply/apply_session.h"
#include "libkv/machine/command_version.h"
#include "libkv/machine/tables/alarm_table.h"
#include "libkv/machine/tables/member_table.h"
#include "libkv/machine/tables/replicated_table.h"
#include "libkv/mvcc/rows/configuration_row.h"
#include "libkv/mvcc/store.h"

namespace kv {

/// Thread: the apply thread. Others may only use `view`, the published content of tables, and `auth_enabled`.
struct ReplicatedState {
  ReplicatedState(std::unique_ptr<Store> opened, const SessionLimits& session_limits,
                  std::uint32_t newest_supported_version)
      : store(std::move(opened)),
        view(store->published()),
        supported_version(newest_supported_version),
        sessions(tables, session_limits) {}

  /// Loads all tables. Fails with kCorruption at the first damaged row, and with kMismatch if the cluster
  /// uses commands that this program does not support.
  [[nodiscard]] raft::Result<void> load_tables(const Store& from) {
    for (ReplicatedTable* const table : tables) RETURN_IF_ERROR(table->load(from));
    return check_supported(*command_version, supported_version);
  }
  /// Publishes users and roles. Must be called before the keys are published, so that a user who has lost a
  /// permission never sees what was written after that.
  void publish_auth() {
    if (auth.publish()) auth_enabled.store(auth->enabled());
  }
  void publish_tables() {
    for (ReplicatedTable* const table : tables) table->publish();
  }

  std::unique_ptr<Store> store;
  /// Where the store publishes the keys. Remains the same when the store is replaced.
  const PublishedView view;
  const std::uint32_t supported_version;  ///< the newest command version that this program supports

  /// All tables, in the order in which they are loaded and published.
  std::vector<ReplicatedTable*> tables;
  PublishedTable<MemberTable> members{tables, load_members};
  PublishedTable<AlarmTable> alarms{tables, load_alarms};
  PublishedTable<raft::Configuration> configuration{tables, load_configuration};
  ReplicatedLeases leases{tables};
  ReplicatedSessions sessions;
  PublishedTable<AuthTable> auth{tables, load_auth};
  PublishedTable<std::uint32_t> command_version{tables, load_command_version};

  PublishedFlag auth_enabled;              ///< auth.published()->enabled(), for every request
  Published<std::uint64_t> retired_bytes;  ///< of the states that were replaced, but are not deleted yet
};

}  // namespace kv
