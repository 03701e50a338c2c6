#include <gtest/gtest.h>

#include <atomic>

#include "libraft/net/member_list.h"
#include "libraft/net/peer_url.h"
#include "tests/support/certificates.h"
#include "tests/support/tls_client.h"
#include "tests/support/wait_limit.h"
#include "tests/unit/net/member.h"
#include "tests/unit/net/sample_messages.h"

namespace raft {
namespace {

class PeerTlsTest : public ::testing::Test {
 protected:
  static TlsOptions tls(const std::string& who, bool client_cert_auth = true) {
    return {.cert_file = testing::certificate_file(who + ".pem"),
            .key_file = testing::certificate_file(who + ".key"),
            .trusted_ca_file = testing::certificate_file("ca.pem"),
            .client_cert_auth = client_cert_auth};
  }
  static AsioTransportOptions with(std::uint64_t id, std::optional<TlsOptions> tls) {
    AsioTransportOptions options = member_options(id);
    options.tls = std::move(tls);
    return options;
  }
};

TEST_F(PeerTlsTest, CarriesMessagesBothWays) {
  Member a(with(1, tls("server")));
  Member b(with(2, tls("server")));
  a.add_peer(b);
  ASSERT_TRUE(b.transport->set_peer({a.id(), {{"localhost", a.port()}}}));
  a.start();
  b.start();
  ASSERT_TRUE(a.wait_connected(b.id()));
  ASSERT_TRUE(b.wait_connected(a.id()));
  a.send(b.id(), numbered_messages(0, 1000));
  b.send(a.id(), messages_without_snapshots());
  ASSERT_TRUE(b.wait_received(a.id(), 1000));
  ASSERT_TRUE(a.wait_received(b.id(), messages_without_snapshots().size()));
  EXPECT_TRUE(in_order_from(0, b.received(a.id())));
  EXPECT_TRUE(
      std::ranges::is_permutation(a.received(b.id()), messages_without_snapshots(),
                                  [](const Message& x, const Message& y) { return dump(x) == dump(y); }));
}

TEST_F(PeerTlsTest, CarriesALargeEntry) {
  Member a(with(1, tls("server")));
  Member b(with(2, tls("server")));
  a.add_peer(b);
  b.add_peer(a);
  a.start();
  b.start();
  ASSERT_TRUE(a.wait_connected(b.id()));
  const std::string payload(8U << 20U, 'L');
  a.send(b.id(), ForwardProposals{Term(1), {shared(payload)}});
  ASSERT_TRUE(b.wait_received(a.id(), 1));
  EXPECT_EQ(*std::get<ForwardProposals>(b.received(a.id()).front()).payloads.front(), payload);
}

TEST_F(PeerTlsTest, DetectsThatThePeerHasStopped) {
  Member a(with(1, tls("server")));
  Member b(with(2, tls("server")));
  a.add_peer(b);
  b.add_peer(a);
  a.start();
  b.start();
  ASSERT_TRUE(a.wait_connected(b.id()));
  b.transport->stop();
  EXPECT_TRUE(a.wait_logged("event=peer-disconnected peer=2"));
}

TEST_F(PeerTlsTest, APeerWithoutATrustedCertificateIsRefused) {
  Member a(with(1, tls("stranger")));
  Member b(with(2, tls("server")));
  a.add_peer(b);
  a.start();
  b.start();
  EXPECT_TRUE(b.wait_logged("TLS handshake failed: certificate verify failed"));
  EXPECT_TRUE(a.wait_until([&] { return a.counters(b.id()).connect_failures > 0; }));
  EXPECT_FALSE(a.transport->connected(b.id()));
  EXPECT_EQ(b.counters(a.id()).messages_received, 0U);
}

TEST_F(PeerTlsTest, ACertificateThatBelongsToNoMemberIsRefused) {
  std::atomic<int> unknown = 0;
  AsioTransportOptions options = with(2, tls("server"));
  options.on_unknown_peer = [&unknown] { ++unknown; };
  options.member_list = [](std::string_view) { return std::string("members"); };
  Member b(std::move(options));
  Member a(with(1, tls("elsewhere")));
  a.add_peer(b);
  b.add_peer(3, a.port());  // at 127.0.0.1
  a.start();
  b.start();
  const std::string reason =
      "the certificate of CN=elsewhere,O=tests is not valid for the host of any member's peer URL";
  EXPECT_TRUE(a.wait_logged("rejected by the peer: " + reason));
  EXPECT_TRUE(b.wait_logged("event=peer-rejected address=127.0.0.1"));
  EXPECT_GT(unknown, 0);
  const auto list = [&b](const std::string& who) {
    return request_member_list({"127.0.0.1", b.port()}, tls(who), testing::kWaitLimit);
  };
  EXPECT_FALSE(list("elsewhere"));
  EXPECT_EQ(list("client").value_or(""), "members") << "its certificate is valid for 127.0.0.1";

  ASSERT_TRUE(b.transport->set_peer({a.id(), {{"elsewhere.example", a.port()}}}));
  EXPECT_TRUE(a.wait_connected(b.id())) << "the host is now that of a member";
}

TEST_F(PeerTlsTest, AllowedNamesReplaceTheHostsOfThePeers) {
  TlsOptions options = tls("server");
  options.allowed_common_names = {"elsewhere", "server"};
  AsioTransportOptions b_options = with(2, options);
  b_options.verify_peer_hosts = false;
  Member b(std::move(b_options));
  Member a(with(1, tls("elsewhere")));
  Member c(with(3, tls("client")));
  a.add_peer(b);
  c.add_peer(b);
  for (Member* const member : {&a, &b, &c}) member->start();
  EXPECT_TRUE(a.wait_connected(b.id()));
  EXPECT_TRUE(b.wait_logged("the certificate of CN=client,O=tests: it has none of the allowed names"));
  EXPECT_FALSE(c.transport->connected(b.id()));
}

TEST_F(PeerTlsTest, ReportsPeersThatItDoesNotKnow) {
  std::atomic<int> unknown = 0;
  AsioTransportOptions options = with(2, std::nullopt);
  options.on_unknown_peer = [&unknown] { ++unknown; };
  Member b(std::move(options));
  Member a(1);
  a.add_peer(b);
  a.start();
  b.start();
  ASSERT_TRUE(a.wait_connected(b.id()));
  EXPECT_TRUE(b.wait_until([&unknown] { return unknown > 0; }));
  EXPECT_EQ(unknown, 1);
}

TEST_F(PeerTlsTest, DoesNotConnectToAPeerWithoutATrustedCertificate) {
  Member a(with(1, tls("server")));
  Member b(with(2, tls("stranger", false)));
  a.add_peer(b);
  a.start();
  b.start();
  EXPECT_TRUE(a.wait_logged("TLS handshake failed: certificate verify failed"));
  EXPECT_FALSE(a.transport->connected(b.id()));
}

TEST_F(PeerTlsTest, DoesNotConnectToAPeerWithTheCertificateOfAnotherHost) {
  Member a(with(1, tls("server")));
  Member b(with(2, tls("elsewhere")));
  a.add_peer(b);
  a.start();
  b.start();
  EXPECT_TRUE(a.wait_logged("TLS handshake failed: certificate verify failed"));
}

TEST_F(PeerTlsTest, AMemberWithTlsAndOneWithoutCannotConnect) {
  Member a(with(1, std::nullopt));
  Member b(with(2, tls("server")));
  a.add_peer(b);
  b.add_peer(a);
  a.start();
  b.start();
  EXPECT_TRUE(b.wait_logged("event=peer-connection-closed"));
  EXPECT_TRUE(a.wait_logged("it does not begin with the magic number of the peer protocol"));
  EXPECT_TRUE(a.wait_logged("event=peer-unreachable"));
  EXPECT_TRUE(b.wait_logged("event=peer-unreachable"));
}

TEST_F(PeerTlsTest, TheSchemeOfEachUrlDecidesOnBothSides) {
  AsioTransportOptions options = with(9, tls("server"));
  options.listen_urls = parse_urls("http://127.0.0.1:0,https://127.0.0.1:0").value();
  options.verify_peer_hosts = false;
  Member server(std::move(options));
  server.start();
  std::uint64_t id = 0;
  for (const bool listens_with_tls : {false, true}) {
    for (const bool dials_with_tls : {false, true}) {
      Member client(with(++id, tls("server")));
      const std::uint16_t port = server.transport->bound_ports()[listens_with_tls ? 1 : 0];
      ASSERT_TRUE(
          client.transport->set_peer_urls(server.id(), {url_at({"127.0.0.1", port}, dials_with_tls)}));
      client.start();
      EXPECT_TRUE(
          client.wait_logged(listens_with_tls == dials_with_tls ? "peer-connected" : "peer-unreachable"))
          << id;
    }
  }
}

TEST_F(PeerTlsTest, AnHttpsUrlIsNotDialledWithoutTls) {
  Member a(1);
  Member b(2);
  ASSERT_TRUE(a.transport->set_peer_urls(b.id(), {url_at({"127.0.0.1", b.port()}, true)}));
  a.start();
  b.start();
  EXPECT_TRUE(a.wait_logged(kNoPeerTls));
  EXPECT_FALSE(a.transport->connected(b.id()));
}

TEST_F(PeerTlsTest, VersionsAndCipherSuitesCanBeRestricted) {
  const auto with_policy = [](std::uint64_t id, TlsPolicy policy) {
    TlsOptions options = tls("server", false);
    options.policy = std::move(policy);
    return with(id, options);
  };
  Member older(with_policy(1, {.max = TlsVersion::kTls12, .ciphers = "ECDHE-ECDSA-AES128-GCM-SHA256"}));
  Member newer(with_policy(2, {.min = TlsVersion::kTls13}));
  Member usual(with_policy(3, {}));
  older.add_peer(usual);
  newer.add_peer(older);
  older.start();
  newer.start();
  usual.start();
  EXPECT_TRUE(older.wait_connected(usual.id()));
  EXPECT_TRUE(newer.wait_logged("TLS handshake failed"));
  EXPECT_FALSE(newer.transport->connected(older.id()));
  using testing::negotiate;
  EXPECT_EQ(negotiate(older.port(), TLS1_2_VERSION), "TLSv1.2 TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256");
  EXPECT_EQ(negotiate(older.port(), TLS1_3_VERSION), "refused");
  EXPECT_EQ(negotiate(newer.port(), TLS1_2_VERSION), "refused");
}

TEST_F(PeerTlsTest, ErrorsNameTheFileThatCannotBeUsed) {
  for (const std::string_view wrong : {"cert", "key", "ca"}) {
    TlsOptions options = tls("server");
    const std::string missing = testing::certificate_file("missing.pem");
    if (wrong == "cert") options.cert_file = missing;
    if (wrong == "key") options.key_file = missing;
    if (wrong == "ca") options.trusted_ca_file = missing;
    const auto made = AsioTransport::create(with(1, options));
    ASSERT_FALSE(made);
    EXPECT_EQ(made.error().code, ErrorCode::kInvalidArgument);
    EXPECT_EQ(made.error().where, missing);
  }
}

TEST_F(PeerTlsTest, ClientCertificatesRequireATrustedCa) {
  TlsOptions options = tls("server");
  options.trusted_ca_file.clear();
  const auto made = AsioTransport::create(with(1, options));
  ASSERT_FALSE(made);
  EXPECT_EQ(made.error().text(), "trusted_ca_file: client_cert_auth needs one");
}

}  // namespace
}  // namespace raft
