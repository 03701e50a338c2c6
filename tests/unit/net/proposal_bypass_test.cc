#include <gtest/gtest.h>

#include "libraft/net/peer.h"

namespace raft {
namespace {

std::vector<Message> forwarded_bytes(std::size_t bytes) {
  return {ForwardProposals{.term = Term(1), .payloads = {std::make_shared<const std::string>(bytes, 'x')}}};
}

TEST(ProposalBypass, SmallProposalsPassALargeOneWithAFractionOfItsBytes) {
  ProposalBypass bypass;
  EXPECT_FALSE(bypass.admits(forwarded_bytes(1000))) << "there is nothing to pass";
  EXPECT_FALSE(bypass.admits(forwarded_bytes(ProposalBypass::kFraction * 3500)));
  EXPECT_FALSE(bypass.admits({AppendEntries{}})) << "entries keep their order";
  EXPECT_FALSE(bypass.admits({ForwardProposals{.is_bound = true}})) << "so do bound proposals";
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(bypass.admits(forwarded_bytes(1000)));
  EXPECT_FALSE(bypass.admits(forwarded_bytes(1000)));
}

}  // namespace
}  // namespace raft
