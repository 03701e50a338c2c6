// Tests that members send each other their sealed generations as files.
#include <gtest/gtest.h>

#include <algorithm>

#include "libkv/mvcc/storage/catalog.h"
#include "libkv/snapshot/copy/copy_format.h"
#include "libraft/base/random.h"
#include "tests/support/fault_env.h"
#include "tests/unit/machine/copy_fixture.h"

namespace kv::copying {
namespace {

using raft::testing::FaultEnv;
using raft::testing::Loss;

bool always() {
  return true;
}

struct Peer {
  FaultEnv disk{FaultEnv::Background::kThread};
  std::unique_ptr<KvStateMachine> machine = open_member(disk);
  raft::Random random{1};

  void restart(std::optional<Loss> loss = {}, raft::Index log_base = raft::Index(1)) {
    machine.reset();
    loss ? disk.power_on(*loss, random) : disk.restart_process();
    machine = open_member(disk, log_base);
  }
  [[nodiscard]] Chunks backup() const { return chunks_of(*machine->open_snapshot().value()).value(); }
  [[nodiscard]] raft::Result<Chunks> send() const {
    ASSIGN_OR_RETURN(const auto source, machine->open_snapshot_for_member());
    auto chunks = chunks_of(*source);
    if (chunks) source->confirm();
    return chunks;
  }
  [[nodiscard]] std::vector<std::string> files_with(std::string_view text) const {
    auto paths = disk.files();
    std::erase_if(paths, [&](const std::string& path) { return !path.contains(text); });
    return paths;
  }
};

void work_at_random(KvStateMachine& machine, raft::Random& random, std::uint64_t steps) {
  for (; steps > 0; --steps) {
    const std::string key = std::to_string(random.below(60));
    switch (random.below(16)) {
      case 0:
        execute(machine, DeleteRangeOp{.key = key, .range_end = key + "3"});
        break;
      case 1:
        execute(machine, CompactOp{.revision = machine.view().revision() - 5});
        break;
      case 2:
        execute(machine, LeaseGrantOp{.lease = machine.view().revision(), .ttl = 60});
        break;
      case 3:
        ASSERT_TRUE(machine.compact_some());
        break;
      case 4:
        ASSERT_TRUE(machine.collect_garbage(always));
        break;
      case 5:
        ASSERT_TRUE(machine.sync());
        break;
      default:
        execute(machine, PutOp{.key = key, .value = std::string(random.below(900), 'r')});
    }
  }
}

class Copy : public ::testing::Test {
 protected:
  void SetUp() override {
    populate(*sender_.machine, 30);
    chunks_ = sender_.send().value();
    last_ = sender_.machine->applied();
    ASSERT_TRUE(chunks_.front().starts_with(kCopyPrelude));
  }
  void expect_durable_state(Peer& receiver) {
    EXPECT_TRUE(receiver.files_with("partial").empty());
    receiver.restart(Loss::kEverything, last_.index);
    EXPECT_EQ(receiver.backup(), sender_.backup());
  }

  Peer sender_;
  Chunks chunks_;
  raft::EntryId last_;
};

TEST_F(Copy, OfARandomStateEqualsItAlthoughTheSenderGoesOn) {
  int copies = 0;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    raft::Random random(seed);
    Peer from;
    Peer to;
    populate(*from.machine, 10);
    work_at_random(*from.machine, random, random.below(150));
    if (seed % 3 == 0) from.restart();
    const Chunks backup = from.backup();
    const auto source = from.machine->open_snapshot_for_member().value();
    const auto go_on = [seed](Peer& peer) {
      raft::Random same(~seed);
      work_at_random(*peer.machine, same, 40);
      while (peer.machine->compact_some().value()) {
      }
      ASSERT_TRUE(peer.machine->defragment(always));
    };
    go_on(from);
    const Chunks chunks = chunks_of(*source, kCopyPrelude.size() + random.below(2000)).value();
    copies += chunks.front().starts_with(kCopyPrelude) ? 1 : 0;
    const auto installed = install_chunks(*to.machine, source->info().last, chunks);
    ASSERT_TRUE(installed) << installed.error().text();
    EXPECT_EQ(to.backup(), backup);
    Peer third;
    ASSERT_TRUE(install_chunks(*third.machine, source->info().last, to.send().value()));
    EXPECT_EQ(third.backup(), backup);
    go_on(to);
    EXPECT_EQ(to.machine->state_hash().hash, from.machine->state_hash().hash);
    to.restart({}, source->info().last.index);
    EXPECT_EQ(to.backup(), from.backup());
  }
  EXPECT_GE(copies, 10);
}

TEST_F(Copy, IsNotSentBeforeAllMembersCanReadIt) {
  Peer old;
  populate(*old.machine, 30, kCopyVersion - 1);
  EXPECT_EQ(old.send().value(), old.backup());
}

TEST_F(Copy, IsNotSentIfMostRowsAreDead) {
  execute(*sender_.machine, DeleteRangeOp{.key = "0", .range_end = "9"});
  execute(*sender_.machine, CompactOp{.revision = sender_.machine->view().revision()});
  while (sender_.machine->compact_some().value()) {
  }
  EXPECT_EQ(sender_.send().value(), sender_.backup());
}

TEST_F(Copy, ContinuesAfterARestartAtAnyChunk) {
  for (std::size_t count = 1; count <= chunks_.size(); ++count) {
    SCOPED_TRACE("chunk " + std::to_string(count));
    Peer to;
    ASSERT_TRUE(deliver(*to.machine, last_, std::span(chunks_).first(count)));
    for (int i = 0; i < 2; ++i) {
      to.restart();
      ASSERT_EQ(deliver(*to.machine, last_, {}).value()->kept_chunks(), count);
    }
    ASSERT_TRUE(install_chunks(*to.machine, last_, chunks_));
    expect_durable_state(to);
  }
}

TEST_F(Copy, ContinuesOrBeginsAgainAfterAPowerFailureAtAnyChunk) {
  for (std::size_t count = 1; count <= chunks_.size(); ++count) {
    SCOPED_TRACE("chunk " + std::to_string(count));
    Peer to;
    to.random = raft::Random(count);
    ASSERT_TRUE(deliver(*to.machine, last_, std::span(chunks_).first(count)));
    to.restart(count % 2 == 0 ? Loss::kSuffix : Loss::kSectors);
    ASSERT_TRUE(install_chunks(*to.machine, last_, chunks_) ||
                install_chunks(*to.machine, last_, chunks_, 2));
    expect_durable_state(to);
  }
}

TEST_F(Copy, ContinuesAfterASecondKillAtAnyStepOfTheResumption) {
  const std::size_t count = chunks_.size() / 2;
  for (std::uint64_t step = 0;; ++step) {
    Peer to;
    ASSERT_TRUE(deliver(*to.machine, last_, std::span(chunks_).first(count)));
    to.restart();
    to.disk.cut_power(step);
    if (deliver(*to.machine, last_, std::span(chunks_).first(count + 1))) break;
    to.restart(Loss::kNothing);
    const auto sink = deliver(*to.machine, last_, {});
    ASSERT_TRUE(sink) << "step " << step << ": " << sink.error().text();
    ASSERT_GE((*sink)->kept_chunks(), count) << "step " << step;
  }
}

TEST_F(Copy, ThatIsGivenUpTwiceIsFollowedByOnePortableSnapshot) {
  for (int i = 0; i < 2; ++i)
    EXPECT_EQ(sender_.machine->open_snapshot_for_member().value()->read(300).value(), chunks_.front());
  EXPECT_EQ(sender_.send().value(), sender_.backup());
  EXPECT_EQ(sender_.send().value().front(), chunks_.front());
}

TEST_F(Copy, ThatIsSentToItsEndHasFailedUnlessTheReceiverConfirmsIt) {
  for (int i = 0; i < 2; ++i)
    EXPECT_EQ(chunks_of(*sender_.machine->open_snapshot_for_member().value()).value().front(),
              chunks_.front());
  EXPECT_EQ(sender_.send().value(), sender_.backup());
}

TEST_F(Copy, AWrongSizeOfAGenerationDoesNotSpread) {
  raft::ByteReader fields(std::string_view(chunks_[1]).substr(kCopyFrameHeadBytes));
  GenerationUsage usage;
  ASSERT_TRUE(usage.add_row(numbered_key("g/", 0), fields.bytes()));
  usage.add({.bytes = 10, .dead = 3});
  std::string content;
  raft::ByteWriter(content).bytes(usage.take_changed_row(0)->second);
  chunks_[1] = copy_frame(content.append(fields.rest()));
  Peer to;
  ASSERT_TRUE(install_chunks(*to.machine, last_, chunks_));
  EXPECT_TRUE(to.machine->defragment(always));
}

TEST_F(Copy, LeavesNoTablesWhenItIsGivenUp) {
  Peer to;
  ASSERT_TRUE(deliver(*to.machine, last_, chunks_));
  EXPECT_FALSE(to.files_with("partial-").empty());
  ASSERT_TRUE(deliver(*to.machine, last_, {}, 2));
  EXPECT_TRUE(to.files_with("partial-").empty());
  deliver(*to.machine, last_, chunks_, 3).value()->discard();
  EXPECT_TRUE(to.files_with("partial").empty());
}

TEST_F(Copy, WithAFlippedBitOrAMissingChunkIsRejected) {
  Peer to;
  raft::TransferId transfer = 0;
  for (std::size_t at = 0; at < chunks_.size(); ++at) {
    for (int i = 0; i < 12; ++i) {
      Chunks changed = chunks_;
      const std::size_t bit = to.random.below(8 * changed[at].size());
      changed[at][bit / 8] = static_cast<char>(changed[at][bit / 8] ^ (1 << (bit % 8)));
      if (i == 0) changed.erase(changed.begin() + static_cast<std::ptrdiff_t>(at));
      if (i == 1) changed.resize(at);
      const auto installed = install_chunks(*to.machine, last_, changed, ++transfer);
      ASSERT_FALSE(installed) << "chunk " << at << ", bit " << bit;
      EXPECT_NE(installed.error().code, raft::ErrorCode::kIo) << "this would stop the member";
    }
  }
  ASSERT_TRUE(install_chunks(*to.machine, last_, chunks_, ++transfer));
  expect_durable_state(to);
}

TEST_F(Copy, ADamagedFileOfTheSenderIsReplacedByItsRows) {
  ASSERT_FALSE(sender_.backup().empty());  // opens all tables
  const auto directories = sender_.machine->directories();
  const std::string manifest = sender_.files_with(directories.at(3) + "/MANIFEST").at(0);
  sender_.disk.set_content(manifest, "damaged");
  const auto paths = sender_.files_with(directories.at(2));
  const std::string table =
      *std::ranges::find_if(paths, [](const std::string& path) { return path.ends_with(".ldb"); });
  Peer first;
  ASSERT_TRUE(install_chunks(*first.machine, last_, sender_.send().value()));
  expect_durable_state(first);

  std::string bytes = sender_.disk.content(table);
  bytes.back() ^= 1;
  sender_.disk.set_content(table, bytes);
  const auto failed = sender_.send();
  ASSERT_FALSE(failed);
  EXPECT_EQ(failed.error().where, table);
  ASSERT_FALSE(sender_.send());
  Peer second;
  ASSERT_TRUE(install_chunks(*second.machine, last_, sender_.send().value()));
  expect_durable_state(second);
}

}  // namespace
}  // namespace kv::copying
