#include "libraft/replica/outbox.h"

#include <gtest/gtest.h>

namespace raft {
namespace {

Send send_after(std::uint64_t after, std::uint64_t term) {
  return {NodeId(2), TimeoutNow{Term(term)}, after};
}

std::vector<std::uint64_t> terms(const OutgoingMessages& outgoing) {
  std::vector<std::uint64_t> found;
  for (const auto& [to, messages] : outgoing) {
    for (const Message& message : messages) found.push_back(term_of(message).value());
  }
  return found;
}

TEST(Outbox, ReleasesMessagesThatWaitForNoWriteAtOnce) {
  Outbox outbox;
  OutgoingMessages outgoing;
  outbox.add({send_after(0, 1)}, outgoing);
  EXPECT_EQ(terms(outgoing), (std::vector<std::uint64_t>{1}));
}

TEST(Outbox, HoldsAMessageUntilItsWriteIsDurable) {
  Outbox outbox;
  OutgoingMessages outgoing;
  outbox.add({send_after(2, 7), send_after(3, 8)}, outgoing);
  EXPECT_TRUE(outgoing.empty());
  outbox.release(1, outgoing);
  EXPECT_TRUE(outgoing.empty());
  outbox.release(2, outgoing);
  EXPECT_EQ(terms(outgoing), (std::vector<std::uint64_t>{7}));
  EXPECT_EQ(outbox.size(), 1U);
}

TEST(Outbox, KeepsTheOrderOfMessagesThatWaitForTheSameWrite) {
  Outbox outbox;
  OutgoingMessages outgoing;
  outbox.add({send_after(4, 1), send_after(4, 2), send_after(4, 3)}, outgoing);
  outbox.release(9, outgoing);
  EXPECT_EQ(terms(outgoing), (std::vector<std::uint64_t>{1, 2, 3}));
}

}  // namespace
}  // namespace raft
