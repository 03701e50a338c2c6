// The interface of the tables in the replicated state.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "libkv/mvcc/index/epoch.h"
#include "libraft/base/result.h"

namespace kv {

class Store;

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
  bool publish() {
    if (!std::exchange(changed_, false)) return false;
    publish_content();
    return true;
  }

 protected:
  void set_changed() { changed_ = true; }

 private:
  virtual void publish_content() {}

  bool changed_ = false;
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
    set_changed();
    return content_;
  }
  /// The content after the last batch. Thread: any.
  [[nodiscard]] std::shared_ptr<const Content> published() const { return published_.load(); }

  [[nodiscard]] raft::Result<void> load(const Store& store) override {
    ASSIGN_OR_RETURN(change(), loader_(store));
    return {};
  }

 private:
  void publish_content() override { published_.store(std::make_shared<const Content>(content_)); }

  const Loader loader_;
  Content content_{};
  Published<Content> published_;
};

}  // namespace kv
