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
#include "libkv/machine/tables/alarm_table.h"
#include "libkv/machine/tables/member_table.h"
#include "libkv/mvcc/index/epoch.h"
#include "libkv/mvcc/rows/configuration_row.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/mvcc/store.h"
#include "libkv/session/session_table.h"
#include "libraft/base/check.h"
#include "libraft/base/result.h"

namespace kv {

/// A part of the replicated state besides the keys, for example the members or the alarms. It is kept in
/// memory, and stored in rows of its own. To add a table to the state, write
///
/// - the type of its content, and a function that loads it from its rows (libkv/mvcc/table_row.h),
/// - a function for each of its commands, which changes the content and, with Store::put_row() and
///   Store::remove_row(), the rows (apply_entry.cc calls it),
/// - a line in ReplicatedState.
///
/// Thread: the apply thread, except where noted.
class ReplicatedTable {
 public:
  /// Adds the table to `tables`.
  explicit ReplicatedTable(std::vector<ReplicatedTable*>& tables) { tables.push_back(this); }
  virtual ~ReplicatedTable() = default;
  ReplicatedTable(const ReplicatedTable&) = delete;
  ReplicatedTable& operator=(const ReplicatedTable&) = delete;

  /// Replaces the content by the rows in `store`.
  [[nodiscard]] virtual raft::Result<void> load(const Store& store) = 0;
  /// Passes the content to readers on other threads if it has changed. Returns whether it has.
  virtual bool publish() { return false; }
};

/// A table that is copied for its readers after each batch that has changed it.
template <class Content>
class PublishedTable final : public ReplicatedTable {
 public:
  using Loader = raft::Result<Content> (*)(const Store&);
  PublishedTable(std::vector<ReplicatedTable*>& tables, Loader loader)
      : ReplicatedTable(tables), loader_(loader) {}

  const Content& operator*() const { return content_; }
  const Content* operator->() const { return &content_; }
  /// The content, to change it.
  Content& change() {
    changed_ = true;
    return content_;
  }
  /// The content after the last batch. Thread: any.
  [[nodiscard]] std::shared_ptr<const Content> published() const { return published_.load(); }

  [[nodiscard]] raft::Result<void> load(const Store& store) override {
    ASSIGN_OR_RETURN(change(), loader_(store));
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

/// The leases, and the keys that are attached to them. They are not copied for readers, who lock the table
/// instead (libkv/lease/shared_lease_table.h).
class ReplicatedLeases final : public ReplicatedTable, public SharedLeaseTable {
 public:
  using ReplicatedTable::ReplicatedTable;
  [[nodiscard]] raft::Result<void> load(const Store& store) override {
    LeaseTable table;
    ASSIGN_OR_RETURN(const auto rows, store.rows(kLeasePrefix));
    for (const auto& [key, value] : rows) {
      ASSIGN_OR_RETURN(const LeaseInfo lease, decode_lease(key, value));
      RAFT_CHECK(table.add(lease));  // the keys of the rows are unique
    }
    store.for_each_leased_key([&](std::string_view key, std::int64_t lease) { table.attach(lease, key); });
    replace(std::move(table));
    return {};
  }
};

/// The results of writes in sessions. Only the apply thread reads them, so they are not published.
class ReplicatedSessions final : public ReplicatedTable, public SessionTable {
 public:
  ReplicatedSessions(std::vector<ReplicatedTable*>& tables, const SessionLimits& limits)
      : ReplicatedTable(tables), SessionTable(limits) {}
  [[nodiscard]] raft::Result<void> load(const Store& store) override {
    ASSIGN_OR_RETURN(const auto rows, store.rows(kSessionPrefix));
    ASSIGN_OR_RETURN(static_cast<SessionTable&>(*this),
                     from_rows(rows, store.applied().index.value(), limits()));
    return {};
  }
};

inline raft::Result<AuthTable> load_auth(const Store& store) {
  std::vector<TableRow> all;
  for (const std::string_view prefix : {kAuthStateKey, kRolePrefix, kUserPrefix}) {
    ASSIGN_OR_RETURN(auto rows, store.rows(prefix));
    all.insert(all.end(), std::move_iterator(rows.begin()), std::move_iterator(rows.end()));
  }
  return AuthTable::from_rows(all);
}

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
