#include "libraft/base/url_spelling.h"

#include <gtest/gtest.h>

#include "libraft/membership/reconfiguration.h"

namespace raft {
namespace {

TEST(UrlSpelling, ZerosCaseAndOrderDoNotCount) {
  const std::vector<MemberInfo> members{{.peer_urls = {"http://[2001:DB8:0:0::0a]:1", "http://Host:1"}}};
  EXPECT_NE(find_lost_member(members, std::vector<std::string>{"http://host:1", "http://[2001:db8::a]:1"}),
            nullptr);
  EXPECT_TRUE(share_url(members[0].peer_urls, {"http://HOST:1"}));
  EXPECT_FALSE(same_urls(members[0].peer_urls, {"http://Host:1"}));
}

TEST(UrlSpelling, SchemesAddressesZonesAndPortsCount) {
  EXPECT_TRUE(same_urls({"http://[fe80::1%a]:1"}, {"http://[FE80:0::1%a]:1"}));
  for (const char* other : {"https://[fe80::1%a]:1", "http://[fe80::10%a]:1", "http://[fe80::1%A]:1",
                            "http://[fe80::1]:1", "http://[fe80::1%a]:2", "invalid"})
    EXPECT_FALSE(share_url({"http://[fe80::1%a]:1"}, {other})) << other;
}

TEST(UrlSpelling, OnlyAnIpv6AddressHasAZone) {
  EXPECT_EQ(parse_url("http://[fe80::1%eth0]:1").value().text(), "http://[fe80::1%eth0]:1");
  EXPECT_EQ(parse_url("http://[10.0.0.1]:1").value().text(), "http://10.0.0.1:1");
  for (const char* url : {"http://[10.0.0.1%eth0]:1", "http://[host%eth0]:1", "http://fe80::1%eth0:1"})
    EXPECT_FALSE(parse_url(url)) << url;
}

}  // namespace
}  // namespace raft
