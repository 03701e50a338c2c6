#include "libkv/session/session_table.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

namespace kv {
namespace {

constexpr SessionId kOne{.opened_index = 10, .nonce = 1};
constexpr SessionId kTwo{.opened_index = 10, .nonce = 2};

/// A table, and the rows that the state would contain.
class SessionTableTest : public ::testing::Test {
 protected:
  void use(const SessionLimits& limits) { table_ = SessionTable(limits); }

  void write(const SessionTag& tag, const std::string& result = "r") {
    ASSERT_EQ(status(tag), "new");
    RowChanges changes = table_.add_result(tag, next_++, result);
    for (const std::string& key : changes.removed) EXPECT_EQ(rows_.erase(key), 1U);
    for (auto& [key, value] : changes.put) rows_[key] = value;
  }

  std::string status(const SessionTag& tag) { return status_in(table_, tag); }

  std::string status_in(const SessionTable& table, const SessionTag& tag) {
    const auto found = table.status_of(tag, next_);
    if (const auto* known = std::get_if<SessionTable::Completed>(&found)) return std::string(known->result);
    if (std::holds_alternative<SessionTable::Discarded>(found)) return "discarded";
    return std::holds_alternative<SessionTable::Expired>(found) ? "expired" : "new";
  }

  SessionTable loaded() {
    const std::vector<TableRow> rows(rows_.begin(), rows_.end());
    auto table = SessionTable::from_rows(rows, next_ - 1, table_.limits());
    EXPECT_TRUE(table) << table.error().text();
    return std::move(*table);
  }

  SessionTable table_;
  std::map<std::string, std::string> rows_;
  std::uint64_t next_ = 11;
};

TEST_F(SessionTableTest, ARetryGetsTheFirstResult) {
  write({kOne, 1}, "first");
  write({kOne, 2}, "second");
  write({kTwo, 1}, "other");
  EXPECT_EQ(status({kOne, 1}), "first");
  EXPECT_EQ(status({kOne, 2}), "second");
  EXPECT_EQ(status({kTwo, 1}), "other");
  EXPECT_EQ(status({kTwo, 2}), "new");
}

TEST_F(SessionTableTest, WritesOfOneSessionMayComeInAnyOrder) {
  write({kOne, 3}, "third");
  write({kOne, 1}, "first");
  write({kOne, 2}, "second");
  EXPECT_EQ(status({kOne, 1}), "first");
  EXPECT_EQ(status({kOne, 3}), "third");
}

TEST_F(SessionTableTest, AcknowledgedResultsAreDiscardedAndTheWritesAreNotRepeated) {
  write({kOne, 1});
  write({kOne, 2});
  write({kOne, 3, 2}, "third");
  EXPECT_EQ(status({kOne, 1}), "discarded");
  EXPECT_EQ(status({kOne, 2}), "discarded");
  EXPECT_EQ(status({kOne, 3, 2}), "third");
  EXPECT_EQ(rows_.size(), 1U);
}

TEST_F(SessionTableTest, ResultsOfOldSequenceNumbersAreDiscarded) {
  use({.sequences_max = 4});
  for (std::uint64_t sequence : {1, 2, 4, 5, 6}) write({kOne, sequence}, std::to_string(sequence));
  EXPECT_EQ(status({kOne, 2}), "discarded");
  EXPECT_EQ(status({kOne, 3}), "new");
  EXPECT_EQ(status({kOne, 4}), "4");
  write({kOne, 100}, "100");
  EXPECT_EQ(status({kOne, 6}), "discarded");
  EXPECT_EQ(status({kOne, 96}), "discarded");
  EXPECT_EQ(rows_.size(), 1U);
}

TEST_F(SessionTableTest, TheLeastRecentlyUsedSessionIsRemovedFirst) {
  use({.sessions_max = 2});
  write({kOne, 1});
  write({kTwo, 1});
  write({kOne, 2});
  const SessionId three{.opened_index = 12, .nonce = 3};
  write({three, 1});
  EXPECT_EQ(status({kTwo, 1}), "expired");
  EXPECT_EQ(status({kTwo, 2}), "expired");
  EXPECT_EQ(status({kOne, 1}), "r");
  EXPECT_EQ(status({three, 1}), "r");
  EXPECT_EQ(table_.sessions(), 2U);
}

TEST_F(SessionTableTest, AnUnknownSessionIsNewIfItWasOpenedAfterTheHorizon) {
  use({.sessions_max = 1});
  write({kOne, 1});  // entry 11
  write({kTwo, 1});
  EXPECT_EQ(status({{.opened_index = 10, .nonce = 3}, 1}), "expired");
  EXPECT_EQ(status({{.opened_index = 11, .nonce = 3}, 1}), "new");
}

TEST_F(SessionTableTest, ASessionThatWasOpenedAfterTheEntryIsRejected) {
  EXPECT_EQ(status({{.opened_index = next_, .nonce = 3}, 1}), "expired");
  EXPECT_EQ(status({{.opened_index = next_ - 1, .nonce = 3}, 1}), "new");
}

TEST_F(SessionTableTest, TheTotalSizeOfTheResultsIsLimited) {
  use({.bytes_max = 2000});
  for (std::uint64_t nonce = 0; nonce < 100; ++nonce) {
    write({{.opened_index = next_ - 1, .nonce = nonce}, 1}, std::string(300, 'x'));
    EXPECT_LE(table_.bytes(), 2000U);
  }
  EXPECT_EQ(table_.sessions(), 4U);
  EXPECT_EQ(rows_.size(), 5U);  // one of them is the horizon
}

TEST_F(SessionTableTest, TheTableIsTheSameWhenItIsLoadedFromItsRows) {
  use({.sessions_max = 2, .sequences_max = 4});
  const SessionId three{.opened_index = 14, .nonce = 3};
  std::vector<SessionTag> tags{{kOne, 1},  {kTwo, 1},  {kTwo, 4}, {kTwo, 3, 1},
                               {three, 7}, {three, 2}, {three, 5}};
  for (const SessionTag& tag : tags) {
    if (status(tag) == "new") write(tag, std::to_string(tag.sequence));
    const SessionTable again = loaded();
    EXPECT_EQ(again.bytes(), table_.bytes());
    EXPECT_TRUE(again == table_);
    for (const SessionId& id : {kOne, kTwo, three}) {
      for (std::uint64_t sequence = 1; sequence < 9; ++sequence) {
        EXPECT_EQ(status_in(again, {id, sequence}), status({id, sequence})) << id.nonce << " " << sequence;
      }
    }
  }
  EXPECT_EQ(status({kOne, 1}), "expired");
}

TEST_F(SessionTableTest, InconsistentRowsAreRejected) {
  const auto rows_of = [](const SessionRow& a, const SessionRow& b) {
    return std::vector<TableRow>{session_row(a), session_row(b)};
  };
  const SessionRow one{.session = kOne, .sequence = 1, .write_index = 20};
  EXPECT_FALSE(
      SessionTable::from_rows(rows_of(one, {.session = kTwo, .sequence = 1, .write_index = 20}), 30));
  EXPECT_FALSE(
      SessionTable::from_rows(rows_of(one, {.session = kTwo, .sequence = 1, .write_index = 31}), 30));
  EXPECT_TRUE(SessionTable::from_rows(rows_of(one, {.session = kTwo, .sequence = 1, .write_index = 30}), 30));
}

}  // namespace
}  // namespace kv
