// Which address and which credentials result from a command line, the environment and the contexts.
#include "tools/common/cluster/sources.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <random>
#include <sstream>

#include "tests/support/temporary_directory.h"
#include "tools/common/cluster/connection.h"

namespace tools {
namespace {

class Sources : public testing::Test {
 protected:
  Sources() { save(""); }

  void save(const std::string& head) {
    std::ofstream(file_) << head << "\n[a]\nendpoints = a:1,a:2\nuser = ann\npassword = for-a\n"
                         << "[tls]\nendpoints = t:1\ncert = /t\n[asks]\nendpoints = s:1\nuser = sam\n"
                         << "[local]\nuser = lee:for-127\n";
    std::filesystem::permissions(file_, std::filesystem::perms::owner_all);
  }

  void save_only(const std::string& text) { std::ofstream(file_) << text; }

  /// `line` has variables and options. Returns the resulting values, or the exit code.
  std::string chosen(const std::string& line, bool as_etcdctl = false) {
    static constexpr auto kOptions =
        concat(kServerOptions, kSecurityOptions,
               std::array{text_option("context", "", ""), text_option("auth-jwt-token", "", ""),
                          text_option("discovery-srv", "", ""), text_option("discovery-srv-name", "", ""),
                          OptionSpec{.name = "insecure-transport", .default_value = "true"}});
    std::map<std::string, std::string> variables = {{"KVCTL_CONFIG", file_}};
    std::vector<std::string> words;
    std::istringstream in(line);
    for (std::string word; in >> word;) {
      if (word.starts_with('-')) {
        words.push_back(word);
      } else {
        variables[word.substr(0, word.find('='))] = word.substr(word.find('=') + 1);
      }
    }
    const auto environment = [&](const std::string& name) {
      return variables.contains(name) ? std::optional(variables.at(name)) : std::nullopt;
    };
    const auto parsed = parse_client_options({{}, kOptions}, words, environment, as_etcdctl, list_members);
    if (!parsed) return std::to_string(parsed.error().exit);
    std::string text = parsed->text(
        parsed->is_set("discovery-srv") && !parsed->is_set("endpoints") ? "discovery-srv" : "endpoints");
    for (const char* const name : {"user", "password", "auth-jwt-token", "cert", "timeout"}) {
      if (parsed->is_set(name)) text.append(" ").append(parsed->text(name));
    }
    return text;
  }

  ListMembers list_members;

 private:
  raft::testing::TemporaryDirectory directory_;
  const std::string file_ = std::filesystem::path(directory_.path()) / "kvctl.conf";
};

TEST_F(Sources, OnlyTheCommandLineAmendsAContextThatItNames) {
  EXPECT_EQ(chosen("KVCTL_ENDPOINTS=b:1 ETCDCTL_USER=root:x KVCTL_CERT=/b KVCTL_TIMEOUT=9s --context=a"),
            "a:1,a:2 ann for-a 9s");
  EXPECT_EQ(chosen("KVCTL_AUTH_JWT_TOKEN=x KVCTL_DISCOVERY_SRV=b --context=tls"), "t:1 /t");
  EXPECT_EQ(chosen("--context=a --user=bob"), "a:1,a:2 bob");
  EXPECT_EQ(chosen("--context=a --endpoints=a:3"), "a:3 ann for-a");
  EXPECT_EQ(chosen("KVCTL_ENDPOINTS=b:1 --context=local"), "78");
}

TEST_F(Sources, APasswordByItselfTakesThePlaceOfThePrompt) {
  EXPECT_EQ(chosen("KVCTL_PASSWORD=x --context=asks"), "s:1 sam x");
  EXPECT_EQ(chosen("KVCTL_PASSWORD=x --context=a"), "a:1,a:2 ann for-a");
  for (const std::string other : {"KVCTL_USER=root", "ETCDCTL_ENDPOINTS=b:1", "KVCTL_CONTEXT=a"})
    EXPECT_EQ(chosen(other + " KVCTL_PASSWORD=x --context=asks"), "s:1 sam");
  save("context = asks");
  EXPECT_EQ(chosen("KVCTL_PASSWORD=x"), "s:1 sam x");
  EXPECT_EQ(chosen("KVCTL_PASSWORD=x --endpoints=b:1"), "b:1");
  EXPECT_EQ(chosen("KVCTL_PASSWORD=x --endpoints=b:1 --user=bob"), "b:1 bob x");
}

TEST_F(Sources, VariablesThatConflictWithAContextAreRefused) {
  EXPECT_EQ(chosen("KVCTL_CONTEXT=a KVCTL_ENDPOINTS=b:1"), "78");
  EXPECT_EQ(chosen("KVCTL_CONTEXT=a KVCTL_USER=root:x"), "78");
  EXPECT_EQ(chosen("KVCTL_CONTEXT=tls ETCDCTL_USER=root:x"), "78");
  EXPECT_EQ(chosen("KVCTL_CONTEXT=tls KVCTL_CERT=/root"), "78");
  save("context = tls");
  EXPECT_EQ(chosen("KVCTL_USER=root:x"), "78");
}

TEST_F(Sources, SourcesForTheSameServersWorkTogether) {
  EXPECT_EQ(chosen("KVCTL_CONTEXT=a KVCTL_ENDPOINTS=a:2"), "a:2 ann for-a");
  EXPECT_EQ(chosen("KVCTL_CONTEXT=tls KVCTL_USER=root:x"), "t:1 root:x /t");
  EXPECT_EQ(chosen("KVCTL_ENDPOINTS=b:1 KVCTL_CERT=/b --endpoints=b:2"), "b:2 /b");
  EXPECT_EQ(chosen("KVCTL_ENDPOINTS=localhost:1 ETCDCTL_USER=root:x --endpoints=127.0.0.1:1"),
            "127.0.0.1:1 root:x");
  save("endpoints = d:1\ncert = /d");
  EXPECT_EQ(chosen("KVCTL_USER=root:x"), "d:1 root:x /d");
  EXPECT_EQ(chosen("KVCTL_USER=root:x --endpoints=b:1"), "b:1 root:x");
}

TEST_F(Sources, AnEmptyValueIsOnlyRefusedWhereItMatters) {
  for (const std::string empty :
       {"KVCTL_CONTEXT=", "KVCTL_ENDPOINTS=", "ETCDCTL_ENDPOINTS=", "KVCTL_DISCOVERY_SRV="}) {
    EXPECT_EQ(chosen(empty), "64");
    EXPECT_EQ(chosen(empty + " --context=tls"), "t:1 /t");
    EXPECT_EQ(chosen(empty + " --endpoints=b:1"), "b:1");
    EXPECT_EQ(chosen(empty, true), "127.0.0.1:2379");
  }
  EXPECT_EQ(chosen("KVCTL_ENDPOINTS= ETCDCTL_ENDPOINTS=b:1"), "64");
  EXPECT_EQ(chosen("KVCTL_ENDPOINTS=b:1 ETCDCTL_ENDPOINTS="), "b:1");
}

TEST_F(Sources, WithoutContextsAnEmptyValueIsNotSet) {
  for (const char* const text : {"", "context =\n"}) {
    save_only(text);
    for (const std::string empty : {"KVCTL_CONTEXT=", "KVCTL_ENDPOINTS=", "ETCDCTL_ENDPOINTS=", "--context="})
      EXPECT_EQ(chosen(empty), "127.0.0.1:2379") << empty;
    EXPECT_EQ(chosen("KVCTL_ENDPOINTS= ETCDCTL_ENDPOINTS=b:1"), "b:1");
    EXPECT_EQ(chosen("KVCTL_ENDPOINTS=b:1 KVCTL_USER=root:x --context="), "b:1 root:x");
  }
  save("context =");
  EXPECT_EQ(chosen(""), "78");
}

TEST_F(Sources, ALoginIsAlsoForTheMembersThatItsClusterLists) {
  std::vector<kv::client::Settings> asked;
  list_members = [&asked](const kv::client::Settings& cluster) {
    asked.push_back(cluster);
    if (cluster.endpoints.at(0).host == "down") return std::vector<std::string>();
    return std::vector<std::string>{"https://m:1", "http://m:2", "http://localhost:3", "http://localhost:4"};
  };
  EXPECT_EQ(chosen("KVCTL_CONTEXT=a --endpoints=a:2"), "a:2 ann for-a");
  EXPECT_EQ(chosen("--endpoints=m:2"), "m:2");
  EXPECT_EQ(chosen("KVCTL_DISCOVERY_SRV=d KVCTL_USER=root:x --endpoints=m:2"), "m:2");
  EXPECT_TRUE(asked.empty());
  EXPECT_EQ(chosen("KVCTL_CONTEXT=a --endpoints=https://m:1,m:2,a:1"), "https://m:1,m:2,a:1 ann for-a");
  EXPECT_EQ(chosen("KVCTL_CONTEXT=a --endpoints=m:1 --insecure-skip-tls-verify"), "m:1 ann for-a");
  EXPECT_FALSE(asked.back().tls.skip_verify);
  const auto gets_login = [&](const std::string& usual, const std::string& typed) {
    return chosen("KVCTL_USER=root:x KVCTL_ENDPOINTS=" + usual + " --endpoints=" + typed).ends_with("root:x");
  };
  EXPECT_TRUE(gets_login("127.0.0.1:9", "m:2") && gets_login("127.0.0.1:3", "localhost:4"));
  EXPECT_TRUE(gets_login("a:9 KVCTL_INSECURE_TRANSPORT=false", "m:1"));
  EXPECT_EQ(asked.back().endpoints.at(0).tls, true);
  const std::vector<std::pair<std::string, std::string>> withheld = {
      {"a:9", "b:1"},
      {"a:9", "m:2,b:1"},
      {"down:1", "m:2"},
      // Without TLS, or at an address that means something else on this machine.
      {"a:9", "m:1"},
      {"a:9", "http://m:1"},
      {"https://a:9", "http://m:2"},
      {"a:9", "localhost:4"},
      {"127.0.0.1:9", "localhost:4"}};
  for (const auto& [usual, typed] : withheld) EXPECT_FALSE(gets_login(usual, typed)) << usual << " " << typed;
}

TEST_F(Sources, AnotherServiceSchemeOrContextGetsNoPassword) {
  const std::string set = "ETCDCTL_DISCOVERY_SRV=d ETCDCTL_DISCOVERY_SRV_NAME=one ETCDCTL_USER=root:x ";
  EXPECT_EQ(chosen(set + "--discovery-srv=d"), "d root:x");
  EXPECT_EQ(chosen(set + "--discovery-srv-name=two"), "d");
  EXPECT_EQ(chosen(set + "KVCTL_DISCOVERY_SRV=d KVCTL_DISCOVERY_SRV_NAME=two"), "d");
  EXPECT_EQ(chosen("KVCTL_ENDPOINTS=https://b:1 KVCTL_USER=root:x --endpoints=http://b:1"), "http://b:1");
  EXPECT_EQ(chosen("KVCTL_CONTEXT=asks ETCDCTL_CONTEXT=a ETCDCTL_PASSWORD=x"), "s:1 sam");
}

TEST_F(Sources, EtcdctlAppliesItsVariablesToAnyEndpoints) {
  EXPECT_EQ(chosen("ETCDCTL_ENDPOINTS=b:1 ETCDCTL_USER=root:x --endpoints=c:1", true), "c:1 root:x");
  EXPECT_EQ(chosen("ETCDCTL_USER=root ETCDCTL_PASSWORD=x --user=bob", true), "127.0.0.1:2379 bob x");
}

TEST_F(Sources, NoCombinationSendsASecretToOtherServers) {
  for (unsigned seed = 0; seed < 1000; ++seed) {
    std::mt19937 random(seed);
    const auto one_of = [&random](const std::vector<std::string>& texts) {
      return texts[random() % texts.size()] + " ";
    };
    const std::string head = one_of({"", "context = a", "context = local", "context = asks"});
    save(head);
    std::string line = one_of({"", "", "KVCTL_CONTEXT=a", "KVCTL_CONTEXT=local", "KVCTL_CONTEXT=asks"});
    line += one_of({"", "KVCTL_ENDPOINTS=a:1", "KVCTL_ENDPOINTS=b:1 KVCTL_USER=sam KVCTL_PASSWORD=for-b",
                    "KVCTL_DISCOVERY_SRV=c KVCTL_AUTH_JWT_TOKEN=for-c"});
    line += one_of(
        {"", "ETCDCTL_ENDPOINTS=e:1 ETCDCTL_USER=eve:for-e", "ETCDCTL_ENDPOINTS=s:1 ETCDCTL_PASSWORD=for-s"});
    line += one_of(
        {"", "--context=a", "--context=asks", "--endpoints=e:1", "--endpoints=x:1,a:1", "--discovery-srv=x"});
    line += one_of({"", "--user=sam", "--user=ann"});
    const std::string result = chosen(line);
    const auto secret = result.find("for-");
    EXPECT_TRUE(secret == std::string::npos || result[secret + 4] == result[0])
        << "seed " << seed << ": " << head << line << "gives " << result;
  }
}

}  // namespace
}  // namespace tools
