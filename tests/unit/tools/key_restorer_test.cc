// How restore-keys treats keys that change while it runs.
#include "tools/kvctl/transfer/key_restorer.h"

#include <gtest/gtest.h>

#include "tests/unit/tools/kvctl_fixture.h"

namespace tools::kvctl {
namespace {

KeyState key_value(const std::string& key, const std::string& value, std::int64_t revision) {
  return {.key = key, .value = value, .mod_revision = revision};
}

TEST_F(Kvctl, KeysThatChangeDuringARestoreAreNotOverwritten) {
  Settings settings;
  settings.endpoints = {parse_endpoint(etcd.endpoint()).value()};
  Client client(settings);
  KeyRestorer restorer(client, false);
  run({"put", "changed", "now"});    // revision 2
  run({"put", "created", "now"});    // revision 3
  run({"put", "restored", "now"});   // revision 4
  run({"put", "unwanted", "now"});   // revision 5
  run({"put", "unwanted", "used"});  // revision 6
  ASSERT_TRUE(restorer.add(key_value("changed", "then", 1), key_value("changed", "meanwhile", 1)));
  ASSERT_TRUE(restorer.add(key_value("created", "then", 1), std::nullopt));
  ASSERT_TRUE(restorer.add(key_value("deleted", "then", 1), std::nullopt));
  ASSERT_TRUE(restorer.add(key_value("restored", "then", 1), key_value("restored", "now", 4)));
  ASSERT_TRUE(restorer.add(std::nullopt, key_value("unwanted", "now", 5)));
  ASSERT_TRUE(restorer.flush());
  EXPECT_EQ(run({"get", "", "--prefix"}).out,
            "changed\nnow\ncreated\nnow\ndeleted\nthen\nrestored\nthen\nunwanted\nused\n");
  const RestoreCounts& counts = restorer.counts();
  EXPECT_EQ(counts.created, 1U);
  EXPECT_EQ(counts.changed, 1U);
  EXPECT_EQ(counts.deleted, 0U);
  EXPECT_EQ(counts.conflicts, 3U);
  EXPECT_EQ(counts.first_conflict, "changed");
}

}  // namespace
}  // namespace tools::kvctl
