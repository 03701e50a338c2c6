#include "libraft/socket/tls_context.h"

#include <gtest/gtest.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <boost/asio/io_context.hpp>
#include <filesystem>
#include <fstream>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "libraft/socket/certificate_files.h"
#include "libraft/socket/new_certificate.h"
#include "libraft/socket/stream.h"
#include "libraft/socket/uri_pattern.h"
#include "tests/support/certificates.h"
#include "tests/support/temporary_directory.h"
#include "tests/support/wait_limit.h"

namespace raft {
namespace {

using boost::system::error_code;
using testing::certificate_file;

TlsOptions options_for(const std::string& who) {
  return {.cert_file = certificate_file(who + ".pem"),
          .key_file = certificate_file(who + ".key"),
          .trusted_ca_file = certificate_file("ca.pem"),
          .client_cert_auth = true};
}

TlsContext server_with(const TlsOptions& options, LogSink log = nullptr) {
  return TlsContext::for_server(options, nullptr, std::move(log)).value();
}
TlsContext client_with(const TlsOptions& options) {
  return TlsContext::for_client(options).value();
}

/// Connects both sides. Returns the common name that `observer` sees, or why its handshake has failed.
enum class Observer { kClient, kServer };
std::string connect(const TlsContext& server_context, const TlsContext& client_context, Observer observer) {
  std::array<int, 2> ends{};
  EXPECT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
  boost::asio::io_context io;
  Stream client{StreamSocket(io)};
  Stream server{StreamSocket(io)};
  client.socket().assign({AF_UNIX, 0}, ends[0]);
  server.socket().assign({AF_UNIX, 0}, ends[1]);
  client.use_tls(client_context, "localhost");
  server.use_tls(server_context, "");
  std::string client_sees;
  std::string server_sees;
  const auto note = [](Stream& stream, Stream& other, std::string& seen) {
    return [&](const error_code& error) {
      seen = error ? stream.describe_handshake_error(error) : stream.certificate_name();
      if (error) other.close();
    };
  };
  client.async_handshake(note(client, server, client_sees));
  server.async_handshake(note(server, client, server_sees));
  io.run();
  return observer == Observer::kClient ? client_sees : server_sees;
}

std::string refusal(const std::string& subject, const std::string& reason) {
  return "TLS handshake failed: certificate verify failed (SSL routines); the certificate of CN=" + subject +
         ",O=tests: " + reason;
}

/// Copies of certificates that a test can replace.
class ReplacedFilesTest : public ::testing::Test {
 protected:
  ReplacedFilesTest() {
    options_.cert_file = directory_.path() + "/cert.pem";
    options_.key_file = directory_.path() + "/key.pem";
    options_.client_cert_auth = true;
    install("server");
  }
  void install(const std::string& who) {
    copy(who + ".pem", options_.cert_file);
    copy(who + ".key", options_.key_file);
  }
  static void copy(const std::string& from, const std::string& to) {
    std::filesystem::copy_file(certificate_file(from), to + ".new",
                               std::filesystem::copy_options::overwrite_existing);
    std::filesystem::rename(to + ".new", to);
  }
  LogSink log() {
    return [this](LogLevel, std::string_view line) { lines_.emplace_back(line); };
  }
  /// Lets the contexts check their files again.
  void pass_time(const std::vector<TlsContext>& contexts) {
    now_ += std::chrono::seconds(10);
    for (const TlsContext& context : contexts) EXPECT_TRUE(context.begin("", now_, testing::kWaitLimit));
  }

  testing::TemporaryDirectory directory_;
  TlsOptions options_ = options_for("server");
  std::vector<std::string> lines_;
  TlsContext::Clock::time_point now_ = TlsContext::Clock::now();
};

TEST_F(ReplacedFilesTest, NewConnectionsUseThemOnBothSides) {
  const TlsContext server = server_with(options_, log());
  const TlsContext client = client_with(options_);
  EXPECT_EQ(connect(server, client, Observer::kClient), "server");
  EXPECT_EQ(connect(server, client, Observer::kServer), "server");
  install("client");
  pass_time({server, client});
  EXPECT_EQ(connect(server, client, Observer::kClient), "client");
  EXPECT_EQ(connect(server, client, Observer::kServer), "client");
  ASSERT_EQ(lines_.size(), 1U);
  EXPECT_EQ(lines_.front(), "event=certificates-reloaded files=" + options_.cert_file + "," +
                                options_.key_file + "," + options_.trusted_ca_file);
}

TEST_F(ReplacedFilesTest, AFileThatIsNotUsableLeavesTheOldOnesInUse) {
  const TlsContext server = server_with(options_, log());
  const TlsContext client = client_with(options_for("client"));
  std::ofstream(options_.cert_file) << "-----BEGIN CERTIFICATE-----\nMIIB";
  pass_time({server});
  EXPECT_TRUE(lines_.empty()) << "the file may still be being written";
  for (int i = 0; i < 3; ++i) pass_time({server});
  EXPECT_EQ(connect(server, client, Observer::kClient), "server");
  ASSERT_EQ(lines_.size(), 1U);
  EXPECT_NE(lines_.front().find("event=certificates-not-reloaded error=\"" + options_.cert_file + ": "),
            std::string::npos)
      << lines_.front();
  install("client");
  pass_time({server});
  EXPECT_EQ(connect(server, client, Observer::kClient), "client");
  EXPECT_EQ(lines_.size(), 2U);
}

TEST_F(ReplacedFilesTest, TheFirstLoadWaitsForTheKeyOfANewCertificate) {
  copy("client.pem", options_.cert_file);
  EXPECT_FALSE(TlsContext::for_client(options_, nullptr, nullptr, {}));
  auto loaded = std::async(std::launch::async, [this] {
    return TlsContext::for_client(options_, nullptr, nullptr, testing::kWaitLimit);
  });
  EXPECT_EQ(loaded.wait_for(std::chrono::milliseconds(100)), std::future_status::timeout);
  copy("client.key", options_.key_file);
  EXPECT_TRUE(loaded.get());
}

TEST_F(ReplacedFilesTest, AFileThatHangsDelaysNoConnection) {
  const TlsContext server = server_with(options_, log());
  const TlsContext client = client_with(options_for("client"));
  std::filesystem::remove(options_.cert_file);
  ASSERT_EQ(mkfifo(options_.cert_file.c_str(), 0600), 0);  // open() waits for a writer
  EXPECT_TRUE(server.begin("", now_ += std::chrono::seconds(10)));
  EXPECT_EQ(connect(server, client, Observer::kClient), "server");
  std::ofstream writer(options_.cert_file);
  install("client");
  writer.close();
  const auto deadline = TlsContext::Clock::now() + testing::kWaitLimit;
  while (lines_.empty() && TlsContext::Clock::now() < deadline) pass_time({server});
  EXPECT_EQ(connect(server, client, Observer::kClient), "client");
}

TEST_F(ReplacedFilesTest, AnAuthorityThatWasReplacedIsNoLongerTrusted) {
  options_.trusted_ca_file = directory_.path() + "/ca.pem";
  copy("ca.pem", options_.trusted_ca_file);
  const TlsContext server = server_with(options_);
  const TlsContext client = client_with(options_for("client"));
  EXPECT_EQ(connect(server, client, Observer::kServer), "client");
  copy("stranger.pem", options_.trusted_ca_file);
  pass_time({server});
  EXPECT_EQ(connect(server, client, Observer::kServer),
            refusal("client", "unable to get local issuer certificate"));
}

TEST_F(ReplacedFilesTest, AnAuthorityIsReplacedWhileTheKeyIsWrongOrMissing) {
  options_.trusted_ca_file = directory_.path() + "/ca.pem";
  copy("ca.pem", options_.trusted_ca_file);
  const TlsContext server = server_with(options_);
  const TlsContext client = client_with(options_for("client"));
  copy("client.pem", options_.cert_file);
  copy("stranger.pem", options_.trusted_ca_file);
  pass_time({server});
  EXPECT_EQ(connect(server, client, Observer::kServer),
            refusal("client", "unable to get local issuer certificate"));
  std::filesystem::remove(options_.key_file);
  copy("ca.pem", options_.trusted_ca_file);
  pass_time({server});
  EXPECT_EQ(connect(server, client, Observer::kClient), "server");
}

TEST_F(ReplacedFilesTest, ACertificateCanBeRevoked) {
  options_.crl_file = directory_.path() + "/ca.crl";
  const auto made = TlsContext::for_server(options_);
  ASSERT_FALSE(made);
  EXPECT_EQ(made.error().text(), options_.crl_file + ": No such file or directory");
  copy("ca.crl", options_.crl_file);
  const TlsContext server = server_with(options_);
  EXPECT_EQ(connect(server, client_with(options_for("client")), Observer::kServer), "client");
  EXPECT_EQ(connect(server, client_with(options_for("revoked")), Observer::kServer),
            refusal("revoked", "certificate revoked"));
}

TEST_F(ReplacedFilesTest, AnEmptyRevocationFileKeepsItsListAndDelaysNoOtherFile) {
  options_.crl_file = directory_.path() + "/ca.crl";
  options_.trusted_ca_file = directory_.path() + "/ca.pem";
  copy("ca.crl", options_.crl_file);
  copy("ca.pem", options_.trusted_ca_file);
  const TlsContext server = server_with(options_);
  std::filesystem::resize_file(options_.crl_file, 0);
  pass_time({server});
  EXPECT_EQ(connect(server, client_with(options_for("revoked")), Observer::kServer),
            refusal("revoked", "certificate revoked"));
  copy("stranger.pem", options_.trusted_ca_file);
  pass_time({server});
  EXPECT_EQ(connect(server, client_with(options_for("client")), Observer::kServer),
            refusal("client", "unable to get local issuer certificate"));
}

class PeerFilesTest : public ReplacedFilesTest {
 protected:
  TlsContext member() {
    return TlsContext::for_peers({.tls = options_, .listens = true, .hosts = {"localhost"}}, log()).value();
  }
  /// Returns the names that another member sees in the two directions.
  static std::string presented_by(const TlsContext& context) {
    const TlsOptions other = options_for("client");
    return connect(context, client_with(other), Observer::kClient) + " " +
           connect(server_with(other), context, Observer::kServer);
  }
};

TEST_F(PeerFilesTest, ACertificateThatIsUselessToAllOthersDoesNotReplaceAWorkingOne) {
  options_.crl_file = certificate_file("ca.crl");
  const TlsContext context = member();
  EXPECT_TRUE(lines_.empty());
  for (const auto& [who, reason] :
       {std::pair("server-only", "lacks the extended key usage clientAuth"),
        std::pair("expired", "has expired"), std::pair("revoked", "certificate revoked")}) {
    lines_.clear();
    install(who);
    for (int i = 0; i < 3; ++i) pass_time({context});
    EXPECT_EQ(presented_by(context), "server server") << who;
    ASSERT_EQ(lines_.size(), 1U) << who;
    EXPECT_TRUE(lines_[0].starts_with("event=certificates-not-reloaded") && lines_[0].contains(reason))
        << lines_[0];
  }
  install("client");
  pass_time({context});
  EXPECT_EQ(presented_by(context), "client client");
}

TEST_F(PeerFilesTest, ACertificateForAnotherHostOrFromAnotherAuthorityIsUsedWithAWarning) {
  const TlsContext context = member();
  for (const auto& [who, reason] :
       {std::pair("elsewhere", "is not valid for localhost"), std::pair("stranger", "no trusted CA")}) {
    lines_.clear();
    install(who);
    pass_time({context});
    ASSERT_EQ(lines_.size(), 2U) << who;
    EXPECT_TRUE(lines_[0].starts_with("event=certificates-reloaded")) << lines_[0];
    EXPECT_TRUE(lines_[1].contains(reason)) << lines_[1];
  }
}

TEST_F(PeerFilesTest, AtTheStartAnyCertificateIsUsedWithAWarning) {
  install("server-only");
  const TlsContext context = member();
  EXPECT_TRUE(presented_by(context).starts_with("server-only TLS handshake failed"));
  ASSERT_EQ(lines_.size(), 1U);
  EXPECT_TRUE(lines_[0].starts_with("event=peer-certificate-unusable")) << lines_[0];
  options_.client_cert_auth = false;
  EXPECT_EQ(find_refusal_by_peers({.tls = options_, .listens = true}), "") << "nobody asks for it";
}

TEST_F(PeerFilesTest, AnAuthorityIsRemovedAlthoughItHasSignedTheOwnCertificate) {
  options_.trusted_ca_file = directory_.path() + "/ca.pem";
  copy("ca.pem", options_.trusted_ca_file);
  const TlsContext context = member();
  copy("stranger.pem", options_.trusted_ca_file);
  pass_time({context});
  EXPECT_EQ(connect(context, client_with(options_for("client")), Observer::kServer),
            refusal("client", "unable to get local issuer certificate"));
  ASSERT_EQ(lines_.size(), 2U);
  EXPECT_TRUE(lines_[1].starts_with("event=peer-certificate-unusable")) << lines_[1];
}

TEST(TlsContextTest, BothSidesRefuseExpiredCertificates) {
  const std::string reason = refusal("expired", "certificate has expired");
  const TlsOptions usual = options_for("server");
  const TlsOptions expired = options_for("expired");
  EXPECT_EQ(connect(server_with(usual), client_with(expired), Observer::kServer), reason);
  EXPECT_EQ(connect(server_with(expired), client_with(usual), Observer::kClient), reason);
}

TEST(TlsContextTest, OnlyAllowedNamesAreAccepted) {
  const TlsContext client = client_with(options_for("client"));
  const std::string refused = refusal("client", "it has none of the allowed names");
  const auto outcome = [&](const std::vector<std::string>& names, const std::vector<std::string>& hosts) {
    TlsOptions options = options_for("server");
    options.allowed_common_names = names;
    options.allowed_hosts = hosts;
    return connect(server_with(options), client, Observer::kServer);
  };
  EXPECT_EQ(outcome({"a", "client"}, {}), "client");
  EXPECT_EQ(outcome({"a", "lient"}, {}), refused);
  EXPECT_EQ(outcome({}, {"a.example", "127.0.0.1"}), "client");
  EXPECT_EQ(outcome({}, {"localhost"}), "client");
  EXPECT_EQ(outcome({}, {"client", "127.0.0.2"}), refused) << "the common name is no host name";
}

TEST(TlsContextTest, AnAllowedUriReplacesTheHostOfAServer) {
  const auto outcome = [](const std::string& server, const std::vector<std::string>& uris) {
    TlsOptions options = options_for("client");
    options.allowed_uris = uris;
    options.allowed_common_names = {"elsewhere"};
    return connect(server_with(options_for(server)), client_with(options), Observer::kClient);
  };
  EXPECT_EQ(outcome("two-uris", {"urn:test:two"}), "two-uris");
  EXPECT_TRUE(outcome("two-uris", {"spiffe://test/one"}).ends_with("it has several URIs"));
  EXPECT_TRUE(outcome("workload", {}).ends_with("URI:spiffe://test/kvd/a: hostname mismatch"));
  EXPECT_TRUE(outcome("workload", {"spiffe://test/kvd"}).ends_with("none of the allowed names"));
  EXPECT_EQ(outcome("server", {"spiffe://test/*"}), refusal("server", "it has none of the allowed names"));
  EXPECT_EQ(outcome("elsewhere", {"spiffe://test/*"}), refusal("elsewhere", "hostname mismatch"));
}

TEST(TlsContextTest, AllowedUrisAreNeverWithoutEffect) {
  TlsOptions options = options_for("server");
  options.client_cert_auth = false;
  options.allowed_uris = {"spiffe://test/*"};
  const TlsContext anonymous = client_with({.trusted_ca_file = options.trusted_ca_file});
  EXPECT_TRUE(
      connect(server_with(options), anonymous, Observer::kServer).contains("did not return a certificate"));
  options.skip_verification = true;
  EXPECT_FALSE(TlsContext::for_client(options));
  options.trusted_ca_file.clear();
  EXPECT_FALSE(TlsContext::for_server(options));
}

TEST(TlsContextTest, AClientIsNamedByItsOnlyUriOnRequest) {
  const auto names = [](CertificateName selected) {
    TlsOptions options = options_for("server");
    options.client_name = selected;
    std::string all;
    for (const char* const who : {"client", "workload", "two-uris"})
      all += connect(server_with(options), client_with(options_for(who)), Observer::kServer) + ";";
    return all;
  };
  EXPECT_EQ(names(CertificateName::kCommonName), "client;;two-uris;");
  EXPECT_EQ(names(CertificateName::kUri), ";spiffe://test/kvd/a;;");
  EXPECT_EQ(names(CertificateName::kUriOrCommonName), "client;spiffe://test/kvd/a;;");
}

TEST(UriPatternTest, AnAsteriskStandsOnlyForWhatIsBelowAPath) {
  for (const char* const valid : {"spiffe://a/b", "spiffe://a/*", "urn:a:b"})
    EXPECT_TRUE(is_uri_pattern(valid)) << valid;
  for (const char* const invalid :
       {"", "*", "/*", "a.org", ":a", "a/b:c", "spiffe://*", "spiffe://a*", "spiffe://a/*/b", "a:b c"})
    EXPECT_FALSE(is_uri_pattern(invalid)) << invalid;
  EXPECT_TRUE(matches_uri("spiffe://a/b/*", "spiffe://a/b/c/d"));
  for (const char* const other :
       {"spiffe://a/b", "spiffe://a/b/", "spiffe://a/bc/d", "spiffe://a/B/c", "spiffe://a/*"})
    EXPECT_FALSE(matches_uri("spiffe://a/b/*", other)) << other;
  EXPECT_FALSE(matches_uri("a:b", std::string_view("a:b\0c", 5)));
}

TEST(UriPatternTest, ADotSegmentIsNotBelowAPath) {
  for (const std::string rest : {"..", "../c", "c/../../d", "%2e%2E/c", "./", "..?c"})
    EXPECT_FALSE(matches_uri("https://a/b/*", "https://a/b/" + rest)) << rest;
  EXPECT_TRUE(matches_uri("https://a/b/*", "https://a/b/.c/.../d.."));
}

TEST(UriPatternTest, AWorkloadIdHasOnlyATrustDomainAndAPath) {
  EXPECT_TRUE(is_workload_id("spiffe://a.org/B-1/c_.d"));
  for (const std::string rest :
       {"", "a", "a/", "/b", "a//b", "a/b/", "a/./b", "a/%62", "a/b?c", "a/b#c", "u@a/b", "a:1/b", "a/b c"})
    EXPECT_FALSE(is_workload_id("spiffe://" + rest)) << rest;
}

TEST(TlsContextTest, AClientPresentsItsOwnCertificateIfThereIsOne) {
  TlsOptions options = options_for("server");
  options.client_cert_file = certificate_file("client.pem");
  options.client_key_file = certificate_file("client.key");
  EXPECT_EQ(connect(server_with(options), client_with(options), Observer::kServer), "client");
  EXPECT_EQ(connect(server_with(options), client_with(options), Observer::kClient), "server");
}

using Ticket = std::shared_ptr<SSL_SESSION>;

/// A connection of a client that resumes sessions, as ours do not. It ends without close_notify.
class Visit {
 public:
  Visit(const TlsContext& server, const TlsContext& client, const Ticket& ticket = nullptr)
      : client_(client.begin("localhost")) {
    EXPECT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends_.data()), 0);
    SSL_set_fd(client_.get(), ends_[0]);
    if (ticket) SSL_set_session(client_.get(), Ticket(SSL_SESSION_dup(ticket.get()), SSL_SESSION_free).get());
    server_ = server.sessions().open("", ends_[1], refusal_);
    error_code error;
    TlsSession::Wait ignored{};
    for (int flights = 0; flights < 10 && !is_complete_ && !error; ++flights) {
      SSL_do_handshake(client_.get());
      steps_ += server_->has_done_costly_steps() ? " cheap" : " costly";
      is_complete_ = server_->handshake(error, ignored);
    }
    char byte = 0;
    if (is_complete_ && is_served()) {
      EXPECT_EQ(SSL_read(client_.get(), &byte, 1), 1);  // and with it the ticket
    }
  }
  Visit(const Visit&) = delete;
  Visit& operator=(const Visit&) = delete;
  ~Visit() {
    for (const int end : ends_) ::close(end);
  }

  bool is_served() {
    error_code error;
    TlsSession::Wait ignored{};
    return server_->write("x", error, ignored) == 1;
  }
  [[nodiscard]] std::string outcome() const {
    if (!is_complete_) return "refused";
    return (SSL_session_reused(client_.get()) == 1 ? "resumed as " : "verified as ") +
           server_->certificate_name();
  }
  [[nodiscard]] Ticket ticket() const {
    return {SSL_SESSION_dup(SSL_get0_session(client_.get())), SSL_SESSION_free};
  }
  [[nodiscard]] const std::string& steps_of_server() const { return steps_; }
  [[nodiscard]] const TlsSession& at_server() const { return *server_; }
  [[nodiscard]] int certificates_of_server() const {
    return sk_X509_num(SSL_get_peer_cert_chain(client_.get()));
  }

 private:
  std::array<int, 2> ends_{};
  std::string refusal_;
  std::string steps_;
  TlsConnection client_;
  std::unique_ptr<TlsSession> server_;
  bool is_complete_ = false;
};

class ResumptionTest : public ReplacedFilesTest, public ::testing::WithParamInterface<TlsVersion> {
 protected:
  ResumptionTest() {
    options_.policy = {.min = GetParam(), .max = GetParam()};
    options_.trusted_ca_file = directory_.path() + "/ca.pem";
    copy("ca.pem", options_.trusted_ca_file);
  }

  /// Returns the ticket from a resumption, and so proves that one was possible.
  static Ticket resumable(const TlsContext& server, const TlsContext& client) {
    const Visit second(server, client, Visit(server, client).ticket());
    EXPECT_TRUE(second.outcome().starts_with("resumed")) << second.outcome();
    return second.ticket();
  }

  void write_list_that_revokes(const std::string& who) {
    const OwnedCertificate ca = certificate_of("ca");
    const RevocationList list(X509_CRL_new(), X509_CRL_free);
    X509_CRL_set_issuer_name(list.get(), X509_get_subject_name(ca.get()));
    X509_CRL_set1_lastUpdate(list.get(), X509_get0_notBefore(ca.get()));
    X509_REVOKED* const entry = X509_REVOKED_new();
    X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(certificate_of(who).get()));
    X509_REVOKED_set_revocationDate(entry, X509_getm_notBefore(ca.get()));
    X509_CRL_add0_revoked(list.get(), entry);
    EXPECT_GT(X509_CRL_sign(list.get(), key_of("ca").get(), EVP_sha256()), 0);
    options_.crl_file = directory_.path() + "/ca.crl";
    EXPECT_EQ(PEM_write_bio_X509_CRL(new_file(options_.crl_file).get(), list.get()), 1);
  }

  static OwnedCertificate certificate_of(const std::string& who) {
    return std::move(read_certificates(certificate_file(who + ".pem")).value().certificates.front());
  }
  static OwnedPrivateKey key_of(const std::string& who) {
    return read_private_key(certificate_file(who + ".key")).value();
  }
  static std::shared_ptr<BIO> new_file(const std::string& path) {
    std::filesystem::remove(path);
    return {BIO_new_file(path.c_str(), "w"), BIO_free};
  }

  /// Returns the path of a copy of a certificate that expires at `end`.
  std::string expiring(const std::string& who, std::time_t end) {
    const OwnedCertificate certificate = certificate_of(who);
    ASN1_TIME_set(X509_getm_notAfter(certificate.get()), end);
    EXPECT_GT(X509_sign(certificate.get(), key_of("ca").get(), EVP_sha256()), 0);
    std::string path = directory_.path() + "/expiring-" + who + ".pem";
    EXPECT_EQ(PEM_write_bio_X509(new_file(path).get(), certificate.get()), 1);
    return path;
  }

  const TlsContext client_ = client_with(options_for("client"));
};

INSTANTIATE_TEST_SUITE_P(Versions, ResumptionTest, ::testing::Values(TlsVersion::kTls12, TlsVersion::kTls13));

TEST_P(ResumptionTest, AResumedSessionHasTheIdentityOfItsFullHandshake) {
  options_.client_name = CertificateName::kUriOrCommonName;
  options_.allowed_common_names = {"client", "elsewhere"};
  options_.allowed_uris = {"spiffe://test/kvd/*"};
  const TlsContext server = server_with(options_);
  const TlsContext anonymous = client_with({.trusted_ca_file = certificate_file("ca.pem")});
  for (const auto& [who, name] : {std::pair("client", "client"), std::pair("elsewhere", "elsewhere"),
                                  std::pair("workload", "spiffe://test/kvd/a")}) {
    const TlsContext client = client_with(options_for(who));
    const Visit full(server, client);
    const Visit resumed(server, anonymous, resumable(server, client));
    EXPECT_EQ(full.outcome(), std::string("verified as ") + name);
    EXPECT_EQ(resumed.outcome(), std::string("resumed as ") + name);
    EXPECT_EQ(resumed.at_server().certificate_subject(), full.at_server().certificate_subject());
    EXPECT_EQ(resumed.at_server().certificate_is_valid_for("elsewhere.example"),
              who == std::string("elsewhere"));
  }
}

TEST_P(ResumptionTest, OnlyTheLastStepOfAResumedHandshakeIsCheap) {
  const TlsContext server = server_with(options_);
  const Visit full(server, client_);
  EXPECT_EQ(full.steps_of_server(), " costly costly");
  EXPECT_EQ(Visit(server, client_, full.ticket()).steps_of_server(), " costly cheap");
  if (GetParam() != TlsVersion::kTls13) return;
  // The server refuses the client's first key share, so the key exchange happens in its second step.
  ASSERT_EQ(SSL_CTX_set1_groups_list(SSL_get_SSL_CTX(server.begin("").get()), "P-521"), 1);
  const Visit retried(server, client_, full.ticket());
  EXPECT_EQ(retried.outcome(), "resumed as client");
  EXPECT_EQ(retried.steps_of_server(), " costly costly cheap");
}

TEST_P(ResumptionTest, AClientWithoutACertificateStaysAnonymous) {
  options_.client_cert_auth = false;
  const TlsContext server = server_with(options_);
  const TlsContext anonymous = client_with({.trusted_ca_file = certificate_file("ca.pem")});
  EXPECT_EQ(Visit(server, anonymous, resumable(server, anonymous)).outcome(), "resumed as ");
}

TEST_P(ResumptionTest, ASessionIsUnknownToOtherListeners) {
  const TlsContext server = server_with(options_);
  const Ticket ticket = resumable(server, client_);
  EXPECT_EQ(Visit(server_with(options_), client_, ticket).outcome(), "verified as client");
  options_.allowed_common_names = {"server"};
  EXPECT_EQ(Visit(server_with(options_), client_, ticket).outcome(), "refused");
  EXPECT_EQ(Visit(server, client_, ticket).outcome(), "resumed as client");
}

TEST_P(ResumptionTest, MembersResumeNoSessions) {
  const TlsContext member = TlsContext::for_peers({.tls = options_, .listens = true}, nullptr).value();
  EXPECT_EQ(Visit(member, client_, Visit(member, client_).ticket()).outcome(), "verified as client");
}

TEST_P(ResumptionTest, ASessionEndsWhenTheCertificateOrTheCaIsReplaced) {
  const TlsContext server = server_with(options_);
  Ticket ticket = resumable(server, client_);
  install("client");
  pass_time({server});
  EXPECT_EQ(Visit(server, client_, ticket).outcome(), "verified as client");
  ticket = resumable(server, client_);
  copy("stranger.pem", options_.trusted_ca_file);
  pass_time({server});
  EXPECT_EQ(Visit(server, client_, ticket).outcome(), "refused");
}

TEST_P(ResumptionTest, ARevocationEndsSessionsAndResumedConnectionsEvenIfTheOtherFilesAreUnusable) {
  for (const std::string who : {"client", "ca", "server"}) {
    install("server");
    write_list_that_revokes("elsewhere");
    const TlsContext server = server_with(options_);
    const Ticket ticket = resumable(server, client_);
    Visit open(server, client_, ticket);
    EXPECT_EQ(open.outcome(), "resumed as client");
    std::filesystem::resize_file(options_.key_file, 0);
    write_list_that_revokes(who);
    pass_time({server});
    EXPECT_EQ(Visit(server, client_, ticket).outcome(), who == "server" ? "verified as client" : "refused")
        << who;
    EXPECT_EQ(open.is_served(), who == "server") << who;
  }
}

TEST_P(ResumptionTest, ASessionEndsWhenACertificateOfEitherSideOrTheCaExpires) {
  struct Pair {
    TlsContext server;
    TlsContext client;
    Ticket ticket = nullptr;
  };
  std::vector<Pair> pairs;
  std::time_t end = 0;
  const auto now = [] { return std::chrono::system_clock::to_time_t(std::chrono::system_clock::now()); };
  bool are_resumed = false;
  // On a slow machine, the certificates may expire before the sessions have begun.
  for (std::time_t lifetime = 2; now() >= end; lifetime *= 2) {
    end = now() + lifetime;
    TlsOptions client = options_for("client");
    TlsOptions server = options_;
    TlsOptions authority = options_;
    client.cert_file = expiring("client", end);
    server.cert_file = expiring("server", end);
    authority.trusted_ca_file = expiring("ca", end);
    pairs = {{server_with(options_), client_with(client)},
             {server_with(server), client_},
             {server_with(authority), client_}};
    are_resumed = true;
    for (Pair& pair : pairs) {
      const Visit second(pair.server, pair.client, Visit(pair.server, pair.client).ticket());
      are_resumed = are_resumed && second.outcome() == "resumed as client";
      pair.ticket = second.ticket();
    }
  }
  ASSERT_TRUE(are_resumed);
  while (std::time(nullptr) <= end) std::this_thread::sleep_for(std::chrono::milliseconds(20));
  for (const Pair& pair : pairs) EXPECT_EQ(Visit(pair.server, pair.client, pair.ticket).outcome(), "refused");
}

TEST_P(ResumptionTest, ASessionIsDroppedForNewerOnes) {
  const TlsContext server = server_with(options_);
  const Ticket oldest = resumable(server, client_);
  TlsOptions verbose = options_for("client");
  verbose.cert_file = directory_.path() + "/long-chain.pem";
  {
    std::ofstream chain(verbose.cert_file);
    for (int i = 0; i < 100; ++i)
      chain << std::ifstream(certificate_file(i == 0 ? "client.pem" : "elsewhere.pem")).rdbuf();
  }
  const TlsContext client = client_with(verbose);
  Ticket newest;
  for (int i = 0; i < 12; ++i) newest = Visit(server, client).ticket();
  EXPECT_EQ(Visit(server, client, newest).outcome(), "resumed as client");
  EXPECT_EQ(Visit(server, client_, oldest).outcome(), "verified as client");
}

TEST_F(ReplacedFilesTest, AnIntermediateCaIsSentAlthoughOnlyTheCaFileHasIt) {
  const std::chrono::days life(2);
  const NewCertificate root = create_certificate({"root", {}, true}, life).value();
  const NewCertificate middle = create_certificate({"middle", {}, true}, life, &root).value();
  const NewCertificate own = create_certificate({"own", {"localhost"}, false}, life, &middle).value();
  const std::string only_root = directory_.path() + "/root.pem";
  options_.trusted_ca_file = directory_.path() + "/both.pem";
  options_.client_cert_auth = false;
  std::ofstream(only_root) << root.certificate;
  std::ofstream(options_.trusted_ca_file) << root.certificate << middle.certificate;
  std::ofstream(options_.cert_file) << own.certificate;
  std::ofstream(options_.key_file) << own.key;
  EXPECT_EQ(connect(server_with(options_), client_with({.trusted_ca_file = only_root}), Observer::kClient),
            "own");
}

TEST(TlsContextTest, TheRootIsNotSent) {
  EXPECT_EQ(
      Visit(server_with(options_for("server")), client_with(options_for("client"))).certificates_of_server(),
      1);
}

}  // namespace
}  // namespace raft
