// The replicated state: the keys with their history, and the other tables.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "libkv/auth/auth_table.h"
#include "libkv/lease/lease_row.h"
#include "libkv/lease/shared_lease_table.h"
#include "libkv/machine/command_version.h"
#include "libkv/machine/states/partial_snapshot.h"
#include "libkv/machine/tables/alarm_table.h"
#include "libkv/machine/tables/member_table.h"
#include "libkv/mvcc/index/epoch.h"
#include "libkv/mvcc/rows/configuration_row.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/mvcc/store.h"
#include "libkv/session/session_table.h"
#include "libraft/base/check.h"
#include "libraft/base/result.h"
#include "libraft/disk/write_behind.h"

namespace kv {

/// What all PublishedTables have in common, whatever their content.
class AnyTable {
 public:
  virtual ~AnyTable() = default;
  [[nodiscard]] virtual raft::Result<void> load(const Store& from) = 0;
  /// Passes the content to readers on other threads if it has changed. Returns whether it has.
  virtual bool publish() = 0;
};

/// A table that is copied for its readers after each batch that has changed it.
template <class Content>
class PublishedTable final : public AnyTable {
 public:
  using Loader = raft::Result<Content> (*)(const Store&);

  /// Adds itself to `tables`.
  PublishedTable(std::vector<AnyTable*>& tables, Loader loader) : loader_(loader) { tables.push_back(this); }

  const Content& operator*() const { return content_; }
  const Content* operator->() const { return &content_; }
  /// The content, to change it.
  Content& change() {
    changed_ = true;
    return content_;
  }
  /// The content after the last batch. Thread: any.
  [[nodiscard]] std::shared_ptr<const Content> published() const { return published_.load(); }
  [[nodiscard]] raft::Result<void> load(const Store& from) override {
    ASSIGN_OR_RETURN(change(), loader_(from));
    return {};
  }
  bool publish() override {
    if (!std::exchange(changed_, false)) return false;
    published_.store(std::make_shared<const Content>(content_));
    return true;
  }

 private:
  const Loader loader_;
  Content content_{};
  bool changed_ = false;
  Published<Content> published_;
};

inline raft::Result<AlarmTable> load_alarms(const Store& store) {
  ASSIGN_OR_RETURN(const auto rows, store.rows(kAlarmPrefix));
  return AlarmTable::from_rows(rows);
}

inline raft::Result<LeaseTable> load_leases(const Store& store) {
  LeaseTable table;
  ASSIGN_OR_RETURN(const auto rows, store.rows(kLeasePrefix));
  for (const auto& [key, value] : rows) {
    ASSIGN_OR_RETURN(const LeaseInfo lease, decode_lease(key, value));
    RAFT_CHECK(table.add(lease));  // the keys of the rows are unique
  }
  store.for_each_leased_key([&](std::string_view key, std::int64_t lease) { table.attach(lease, key); });
  return table;
}

inline raft::Result<AuthTable> load_auth(const Store& store) {
  std::vector<TableRow> all;
  for (const std::string_view prefix : {kAuthStateKey, kRolePrefix, kUserPrefix}) {
    ASSIGN_OR_RETURN(auto rows, store.rows(prefix));
    all.insert(all.end(), std::move_iterator(rows.begin()), std::move_iterator(rows.end()));
  }
  return AuthTable::from_rows(all);
}

/// The tables besides the keys are kept in memory, and stored in rows of their own. To add one, write
///
/// - the type of its content, and a function that loads it from its rows (libkv/mvcc/table_row.h),
/// - a function for each of its commands, which changes the content and, with Store::put_row() and
///   Store::remove_row(), the rows (apply_entry.cc calls it),
/// - its PublishedTable here.
///
/// Thread: the apply thread. Others may only use `view`, the published content of tables, and `auth_enabled`.
struct ReplicatedState {
  ReplicatedState(std::unique_ptr<Store> opened, const SessionLimits& session_limits,
                  std::uint32_t newest_supported_version)
      : store(std::move(opened)),
        view(store->published()),
        supported_version(newest_supported_version),
        sessions(session_limits),
        write_behind(store->applied().index) {
    store->write_through(write_behind);
  }

  /// Loads all tables. Fails with kCorruption at the first damaged row, and with kMismatch if the cluster
  /// uses commands that this program does not support.
  [[nodiscard]] raft::Result<void> load_tables(const Store& from) {
    for (AnyTable* table : tables) RETURN_IF_ERROR(table->load(from));
    ASSIGN_OR_RETURN(LeaseTable granted, load_leases(from));
    leases.replace(std::move(granted));
    ASSIGN_OR_RETURN(const auto rows, from.rows(kSessionPrefix));
    ASSIGN_OR_RETURN(sessions,
                     SessionTable::from_rows(rows, from.applied().index.value(), sessions.limits()));
    return check_supported(*command_version, supported_version);
  }
  /// Publishes users and roles. Must be called before the keys are published, so that a user who has lost a
  /// permission never sees what was written after that.
  void publish_auth() {
    if (auth.publish()) auth_enabled.store(auth->enabled());
  }
  /// Publishes the other tables. Must follow publish_auth().
  void publish_tables() {
    for (AnyTable* table : tables) table->publish();
  }

  std::unique_ptr<Store> store;
  /// Where the store publishes the keys. Remains the same when the store is replaced.
  const PublishedView view;
  const std::uint32_t supported_version;  ///< the newest command version that this program supports

  std::vector<AnyTable*> tables;  ///< the following ones, so it must be declared first
  PublishedTable<StoredMemberTable> members{tables, load_members};
  PublishedTable<AlarmTable> alarms{tables, load_alarms};
  PublishedTable<raft::Configuration> configuration{tables, load_configuration};
  PublishedTable<AuthTable> auth{tables, load_auth};
  PublishedTable<std::uint32_t> command_version{tables, load_command_version};

  SharedLeaseTable leases;  ///< not copied for readers, who lock the table instead
  SessionTable sessions;    ///< only the apply thread reads them, so they are not published

  PublishedFlag auth_enabled = false;      ///< auth.published()->enabled(), for every request
  Published<std::uint64_t> retired_bytes;  ///< of the states that were replaced, but are not deleted yet
  AbandonedTransfer abandoned;
  raft::WriteBehind write_behind;  ///< last, because what waits in it uses the other members
};

}  // namespace kv
