// The settings that follow from --token and --peer, and those that cannot be combined with them.
#include <gtest/gtest.h>

#include "tools/common/cluster/join_token.h"
#include "tools/kvd/config.h"

namespace tools::kvd {
namespace {

JoinToken token_for(const std::string& url) {
  return {.cluster = 7, .member = 9, .name = "d", .peer_urls = {url}};
}

CheckedConfig joined_with(std::vector<std::string> arguments,
                          const std::string& url = "http://10.0.0.4:2380") {
  arguments.insert(arguments.begin(),
                   {"--token=" + encode_join_token(token_for(url)), "--peer=http://10.0.0.1:2380"});
  const auto settings = parse_arguments(arguments);
  EXPECT_TRUE(settings);
  return settings ? check_settings(*settings) : CheckedConfig{};
}

std::string first_fault(const CheckedConfig& checked) {
  if (!checked.errors.empty()) return checked.errors.front();
  return checked.first_start_errors.empty() ? "" : checked.first_start_errors.front();
}

bool contains(const std::string& text, std::string_view part) {
  return text.find(part) != std::string::npos;
}

TEST(KvdJoin, TheTokenSetsTheOptionsOfAnAddedMember) {
  const CheckedConfig checked = joined_with({});
  EXPECT_EQ(first_fault(checked), "");
  EXPECT_EQ(checked.config.name, "d");
  EXPECT_EQ(checked.config.data_dir, "d.etcd");
  EXPECT_TRUE(checked.config.joins);
  EXPECT_EQ(texts(checked.config.initial_advertise_peer_urls),
            std::vector<std::string>{"http://10.0.0.4:2380"});
  EXPECT_EQ(checked.config.listen_peer_urls, checked.config.initial_advertise_peer_urls);
  const JoinToken token = token_for("http://10.0.0.4:2380");
  EXPECT_EQ(checked.config.join_token, (kv::Identity{token.cluster, token.member}));
  EXPECT_EQ(checked.config.join_peers, std::vector<std::string>{"http://10.0.0.1:2380"});
}

TEST(KvdJoin, ClientUrlsHaveTheHostsOfThePeerUrls) {
  using Urls = std::vector<std::string>;
  const auto client_urls = [](std::vector<std::string> arguments, const std::string& url) {
    const CheckedConfig checked = joined_with(std::move(arguments), url);
    EXPECT_EQ(first_fault(checked), "");
    return std::pair(texts(checked.config.listen_client_urls), texts(checked.config.advertise_client_urls));
  };
  const Urls usual = {"http://10.0.0.4:2379"};
  EXPECT_EQ(client_urls({}, "http://10.0.0.4:2380"), std::pair(usual, usual));
  EXPECT_EQ(client_urls({"--listen-peer-urls=http://[::]:2380,http://[::]:7001"}, "http://d.example:2380"),
            std::pair(Urls{"http://[::]:2379"}, Urls{"http://d.example:2379"}));
  const Urls secure = {"https://10.0.0.4:2379"};
  EXPECT_EQ(client_urls({"--cert-file=c", "--key-file=k"}, "http://10.0.0.4:2380"),
            std::pair(secure, secure));
  const Urls own = {"http://127.0.0.1:1"};
  EXPECT_EQ(client_urls({"--listen-client-urls=" + own[0], "--advertise-client-urls=" + own[0]},
                        "http://10.0.0.4:2380"),
            std::pair(own, own));
}

TEST(KvdJoin, ExplicitOptionsOverrideTheToken) {
  const CheckedConfig checked = joined_with({"--name=x", "--listen-peer-urls=http://0.0.0.0:2380"});
  EXPECT_EQ(first_fault(checked), "");
  EXPECT_EQ(checked.config.name, "x");
  EXPECT_EQ(checked.config.listen_peer_urls.front().host, "0.0.0.0");
}

TEST(KvdJoin, AHostNameInTheTokenRequiresListenPeerUrls) {
  EXPECT_TRUE(
      contains(first_fault(joined_with({}, "http://d.example:2380")), "--listen-peer-urls must be set"));
  EXPECT_EQ(first_fault(joined_with({"--listen-peer-urls=http://0.0.0.0:2380"}, "http://d.example:2380")),
            "");
}

TEST(KvdJoin, PeerUrlsMustBeThoseOfTheAddedMember) {
  EXPECT_TRUE(contains(first_fault(joined_with({"--initial-advertise-peer-urls=http://10.0.0.5:2380"})),
                       "but the member was added with http://10.0.0.4:2380"));
}

TEST(KvdJoin, OptionsForOtherWaysToJoinAreRejected) {
  for (const char* option : {"--initial-cluster=d=http://10.0.0.4:2380", "--initial-cluster-state=new",
                             "--initial-cluster-token=x"}) {
    EXPECT_TRUE(contains(first_fault(joined_with({option})), "must not be set together with --token"))
        << option;
  }
}

TEST(KvdJoin, TokenAndPeerRequireEachOther) {
  const auto alone = [](const std::string& argument) {
    return first_fault(check_settings(*parse_arguments(std::vector<std::string>{argument})));
  };
  EXPECT_TRUE(contains(alone("--peer=http://10.0.0.1:2380"), "--peer requires --token"));
  EXPECT_TRUE(contains(alone("--token=" + encode_join_token(token_for("http://10.0.0.4:2380"))),
                       "--peer is missing"));
  EXPECT_EQ(missing_for_join({}).value_or("").substr(0, 6), "--peer");
  EXPECT_EQ(missing_for_join({{"peer", {}}}).value_or("").substr(0, 7), "--token");
  EXPECT_FALSE(missing_for_join({{"peer", {}}, {"token", {}}}));
}

TEST(KvdJoin, AnInvalidTokenIsReportedWithItsSource) {
  const auto settings =
      parse_arguments(std::vector<std::string>{"--token=abc", "--peer=http://10.0.0.1:2380"});
  EXPECT_TRUE(contains(first_fault(check_settings(*settings)), "--token: the token is not a kvd join token"));
}

}  // namespace
}  // namespace tools::kvd
