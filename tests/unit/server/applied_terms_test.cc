#include "libkv/server/requests/applied_terms.h"

#include <gtest/gtest.h>

namespace kv {
namespace {

TEST(AppliedTerms, DataHasANewTermOnlyWithAllWritesOfTheEarlierOnes) {
  AppliedTerms terms(raft::Term(2), 10);
  terms.on_applied(raft::Term(2), raft::Term(2), 20);
  terms.on_applied(raft::Term(3), raft::Term(3), 30);
  terms.on_applied(raft::Term(3), raft::Term(5), 40);
  EXPECT_EQ(terms.at(19).value(), 2U);
  EXPECT_EQ(terms.at(20).value(), 3U);
  EXPECT_EQ(terms.at(39).value(), 3U) << "revision 40 may be of term 3";
  EXPECT_EQ(terms.at(40).value(), 5U);
  terms.on_applied(raft::Term(6), raft::Term(6), 40);
  EXPECT_EQ(terms.at(40).value(), 6U) << "an election without a write";
}

TEST(AppliedTerms, ForgottenTermsCountAsTheOldest) {
  AppliedTerms terms(raft::Term(2), 2);
  for (unsigned term = 3; term < 10 + AppliedTerms::kTermsMax; ++term)
    terms.on_applied(raft::Term(term), raft::Term(term), term);
  EXPECT_EQ(terms.at(3).value(), 1U);
}

}  // namespace
}  // namespace kv
