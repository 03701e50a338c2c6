#include <gtest/gtest.h>

#include "tools/kvd/settings.h"

namespace tools::kvd {
namespace {

using Names = std::vector<std::string_view>;

TEST(Reload, DistinguishesReloadableOptionsFromThoseThatNeedARestart) {
  const Settings before{{"log-level", {"info", "kvd.conf line 1"}}, {"name", {"a", "--name"}}};
  const Settings after{{"heartbeat-interval", {"200", "kvd.conf line 1"}},
                       {"io-threads", {"2", "kvd.conf line 2"}},
                       {"log-level", {"debug", "kvd.conf line 3"}},
                       {"name", {"a", "kvd.conf line 4"}}};
  const SettingChanges changes = find_changes(before, after);
  EXPECT_EQ(changes.reloadable, Names{"log-level"});
  EXPECT_EQ(changes.needs_restart, (Names{"heartbeat-interval", "io-threads"}));
}

TEST(Reload, SettingAnOptionToItsDefaultIsNoChange) {
  const SettingChanges changes = find_changes({}, {{"heartbeat-interval", {"100", "kvd.conf line 1"}}});
  EXPECT_EQ(changes.needs_restart, Names());
}

// Administrators may remove these options from the file once the member has joined.
TEST(Reload, OptionsOfTheFirstStartAreIgnored) {
  const SettingChanges changes = find_changes(
      {{"token", {"kvd1.x", "kvd.conf line 1"}}, {"peer", {"http://h:1", "kvd.conf line 2"}}}, {});
  EXPECT_EQ(changes.needs_restart, Names());
}

}  // namespace
}  // namespace tools::kvd
