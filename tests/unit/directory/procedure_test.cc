#include "libraft/directory/procedure.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <string>

#include "libkv/directory/member_files.h"
#include "libraft/base/random.h"
#include "libraft/base/text_record.h"
#include "tests/support/temporary_directory.h"

namespace raft::procedure_test {
namespace {

using enum Procedure::Kind;

TEST(ProcedureRecord, IsReadWholeOrNotAtAll) {
  Random random(1);
  for (int round = 0; round < 300; ++round) {
    const Procedure procedure{.kind = static_cast<Procedure::Kind>(random.below(Procedure::kNames.size())),
                              .owner = {.cluster = random.next(), .member = random.next()},
                              .aside = std::to_string(random.next()),
                              .new_cluster = random.next(),
                              .base = {Index(random.next()), Term(random.next())}};
    std::string text = encode_procedure(procedure);
    ASSERT_TRUE(decode_procedure(text).value() == procedure) << text;
    ASSERT_EQ(decode_procedure(text.substr(0, random.below(text.size()))).error().code,
              ErrorCode::kCorruption);
    ++text[random.below(text.size())];
    ASSERT_EQ(decode_procedure(text).error().code, ErrorCode::kCorruption) << text;
  }
}

class PendingProcedure : public ::testing::Test {
 protected:
  PendingProcedure() { EXPECT_TRUE(member_.claim(kOwner)); }

  static constexpr Identity kOwner{.cluster = 0xc1, .member = 0xa};
  const testing::TemporaryDirectory parent_;
  const kv::DataDirectory directory_{parent_.path() + "/data"};
  const kv::MemberFiles member_{directory_};
};

TEST_F(PendingProcedure, IsOnlyForTheMemberThatHasOrderedIt) {
  ASSERT_TRUE(member_.order_set_aside());
  EXPECT_EQ(member_.pending_procedure().value().value().aside, ".replaced-1");
  ASSERT_TRUE(directory_.replace_identity({.cluster = kOwner.cluster, .member = 0xb}));
  EXPECT_FALSE(member_.pending_procedure().value());
}

TEST_F(PendingProcedure, OneOfALaterReleaseStopsAStartButNoTool) {
  for (const char* text : {"kvd recovery, format 3\n", "kvd recovery, format 2\nkind unknown\n"}) {
    ASSERT_TRUE(member_.write(kProcedureFile, with_checksum_line(text)));
    EXPECT_EQ(std::get<kv::Refusal>(kv::judge(member_.survey().value())).fault.where,
              member_.path(kProcedureFile));
  }
}

TEST_F(PendingProcedure, OneThatTheDiskCannotReadIsRefused) {
  for (const char* name : {"set-aside", "resync", "recovery"}) {
    std::filesystem::create_symlink("/proc/self/mem", member_.path(name));  // a read of it fails with EIO
    const auto pending = member_.pending_procedure();
    ASSERT_FALSE(pending) << name;
    EXPECT_EQ(pending.error().code, ErrorCode::kCorruption) << name;
    std::filesystem::remove(member_.path(name));
  }
}

TEST_F(PendingProcedure, TheOrdersOfOlderReleasesComeFirst) {
  const auto read_as = [&](const char* name, const char* text) {
    EXPECT_TRUE(member_.order_set_aside(".older") && member_.write(name, text));
    Procedure found = member_.pending_procedure().value().value();
    EXPECT_TRUE(member_.end_procedure() && !member_.pending_procedure().value());
    return found;
  };
  EXPECT_EQ(read_as("set-aside", ".replaced-3"), (Procedure{.kind = kSetAside, .aside = ".replaced-3"}));
  EXPECT_EQ(read_as("resync", "kvd resync, format 1\naside snap-diverged-5\nfrom http://a:1\n"),
            (Procedure{.kind = kResync, .aside = "snap-diverged-5"}));
  EXPECT_EQ(read_as("recovery",
                    "kvd recovery, format 1\ncluster 00000000000000c2\nmember 000000000000000a\nindex "
                    "42\nterm 3\ncopy before-recovery-c1-2\n"),
            (Procedure{.kind = kRecovery,
                       .owner = kOwner,
                       .aside = "before-recovery-c1-2",
                       .new_cluster = 0xc2,
                       .base = {Index(42), Term(3)}}));
}

TEST_F(PendingProcedure, ARunningMemberRecordsItInItsOwnDirectoryAndNotInACopy) {
  const auto held = member_.hold();
  const std::string original = parent_.path() + "/original";
  std::filesystem::rename(directory_.root(), original);
  std::filesystem::copy(original, directory_.root(), std::filesystem::copy_options::recursive);
  ASSERT_TRUE(kv::MemberFiles(directory_).order_set_aside());
  EXPECT_TRUE(kv::MemberFiles(original).has(kProcedureFile));
  EXPECT_FALSE(member_.has(kProcedureFile));
}

}  // namespace
}  // namespace raft::procedure_test
