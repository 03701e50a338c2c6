#include "libkv/client/client.h"

#include <gtest/gtest.h>

#include <deque>
#include <functional>
#include <sstream>
#include <utility>

#include "libkv/api/proto/rpc.pb.h"
#include "libkv/api/proto/sessions.pb.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {
namespace {

using kv::rpc::Code;
using kv::rpc::UnaryResult;
using std::chrono::milliseconds;

/// A clock that advances only when the client waits.
struct VirtualTime {
  std::chrono::steady_clock::time_point now{std::chrono::hours(1)};
};

/// The behavior of one endpoint. It returns these responses in turn, and repeats the last one. Without
/// responses, the connection is refused.
struct EndpointScript {
  std::deque<UnaryResult> answers;
  std::deque<std::string>
      sessions;  // IDs of the sessions that it opens in turn; empty: it does not support sessions
  bool opens_in_time = true;
  bool answers_probes = true;
  std::vector<milliseconds> timeouts;  // of the received calls
  std::vector<kv::rpc::Metadata> metadata;
  int dials = 0;
  raft::Cause cause = raft::Cause::kOther;   // of a refused connection
  std::function<void(UnaryResult)> respond;  // set while a call is open
  std::function<void()> on_response;

  void finish(UnaryResult result) { std::exchange(respond, nullptr)(std::move(result)); }
};

class ScriptedChannel final : public kv::rpc::Channel {
 public:
  ScriptedChannel(EndpointScript& script, VirtualTime& time) : script_(script), time_(time) {}
  UnaryResult call(std::string_view path, std::string, kv::rpc::CallOptions options) override {
    const milliseconds timeout = options.timeout.value_or(milliseconds(0));
    if (path == ::kvd::Sessions::Open.path) return open(timeout);
    script_.timeouts.push_back(timeout);
    script_.metadata.push_back(options.metadata);
    UnaryResult answer = script_.answers.front();
    if (script_.answers.size() > 1) script_.answers.pop_front();
    if (answer.status.code == Code::kDeadlineExceeded) time_.now += timeout;
    return answer;
  }
  /// A call without a response stays open until it is cancelled.
  std::function<void()> start_call(std::string_view path, std::string request, kv::rpc::CallOptions options,
                                   const std::function<void(UnaryResult)>& done) override {
    const auto began = time_.now;
    const UnaryResult result = call(path, std::move(request), std::move(options));
    if (result.status.code != Code::kDeadlineExceeded || !result.sent) {
      if (script_.on_response) script_.on_response();
      done(result);
      return [] {};
    }
    time_.now = began;
    script_.respond = done;
    return [&script = script_] {
      if (script.respond)
        script.finish({.status = {Code::kCancelled, "context canceled"}, .response = {}, .sent = true});
    };
  }
  void unary(std::string_view, std::string, kv::rpc::CallOptions,
             std::function<void(UnaryResult)> done) override {
    if (script_.answers_probes) done({});
  }
  std::shared_ptr<kv::rpc::ClientStream> stream(std::string_view, kv::rpc::CallOptions,
                                                kv::rpc::StreamEvents) override {
    return nullptr;
  }
  [[nodiscard]] bool connected() const override { return true; }

 private:
  UnaryResult open(milliseconds timeout) {
    if (!script_.opens_in_time) {
      time_.now += timeout;
      return {.status = {Code::kDeadlineExceeded, "context deadline exceeded"}, .response = {}, .sent = true};
    }
    if (script_.sessions.empty()) {
      return {.status = {Code::kUnimplemented, "unknown service kvd.Sessions"}, .response = {}, .sent = true};
    }
    kvd::OpenSessionResponse response;
    response.set_session(script_.sessions.front());
    script_.sessions.pop_front();
    return {.status = {}, .response = response.SerializeAsString(), .sent = true};
  }

  EndpointScript& script_;
  VirtualTime& time_;
};

class ScriptedDialer {
 public:
  explicit ScriptedDialer(VirtualTime& time) : time_(time) {}
  ClientHooks hooks() {
    return {.now = [this] { return time_.now; },
            .pause = [this](milliseconds time) { time_.now += time; },
            .dial = [this](const Endpoint& endpoint) { return dial(endpoint); }};
  }

  raft::Result<std::shared_ptr<kv::rpc::Channel>> dial(const Endpoint& endpoint) {
    EndpointScript& script = scripts[endpoint.text];
    ++script.dials;
    if (on_dial) on_dial(script.dials);
    if (script.answers.empty()) return raft::fail(error_code, endpoint.text, error_text, script.cause);
    return std::make_shared<ScriptedChannel>(script, time_);
  }
  std::map<std::string, EndpointScript> scripts;
  raft::ErrorCode error_code = raft::ErrorCode::kUnavailable;
  std::string error_text = "Connection refused";
  std::function<void(int dials)> on_dial;

 private:
  VirtualTime& time_;
};

UnaryResult answer(std::string bytes) {
  return {.status = {}, .response = std::move(bytes), .sent = true};
}
UnaryResult failure(Code code, std::string text, bool sent = true) {
  return {.status = {code, std::move(text)}, .response = {}, .sent = sent};
}
UnaryResult no_response() {
  return failure(Code::kDeadlineExceeded, "context deadline exceeded");
}

UnaryResult redirect() {
  return failure(Code::kUnavailable, "there is no connection available");
}

const std::pair<std::string, std::string> kRetries{"kvd-retries", "true"};

/// Returns the response, or the error as kvctl reports it.
Outcome<std::string> call_method(Client& client, const auto& method, const Until& until = {}) {
  return outcome_of(client.call_serialized(method, method.idempotency, "q", until));
}

class ClientTest : public ::testing::Test {
 protected:
  ClientTest() {
    const Environment nothing = [](const std::string&) { return std::nullopt; };
    settings = read_settings(parse_options({{}, common_options()}, {}, nothing).value()).value();
    settings.endpoints = {{.text = "a"}, {.text = "b"}};
  }

  Client& client() {
    if (!client_) client_.emplace(settings, &log, dialer.hooks());
    return *client_;
  }
  Outcome<std::string> read() { return call_method(client(), etcdserverpb::KV::Range); }
  Outcome<std::string> write() { return call_method(client(), etcdserverpb::KV::Put); }

  VirtualTime time;
  ScriptedDialer dialer{time};
  Settings settings;
  std::ostringstream log;

 private:
  std::optional<Client> client_;
};

TEST_F(ClientTest, TriesTheNextEndpointIfTheFirstIsDown) {
  dialer.scripts["b"].answers = {answer("yes")};
  EXPECT_EQ(write().value(), "yes");
  EXPECT_EQ(log.str(),
            "debug: /kvd.Sessions/Open to a: could not connect: Connection refused\n"
            "debug: /kvd.Sessions/Open to b: unknown service kvd.Sessions\n"
            "debug: /etcdserverpb.KV/Put to b: OK\n");
}

TEST_F(ClientTest, PrefersTheEndpointThatRespondedLast) {
  dialer.scripts["b"].answers = {answer("yes")};
  ASSERT_TRUE(write());
  ASSERT_TRUE(write());
  EXPECT_EQ(dialer.scripts["a"].dials, 1);
  EXPECT_EQ(dialer.scripts["b"].dials, 1);
}

TEST_F(ClientTest, FailsAfterTheDialTimeoutIfNoEndpointCanBeReached) {
  const auto began = time.now;
  const auto outcome = write();
  ASSERT_FALSE(outcome);
  EXPECT_EQ(outcome.error().exit, kExitUnavailable);
  EXPECT_EQ(outcome.error().text,
            "no endpoint could be reached: a: could not connect: Connection refused; "
            "b: could not connect: Connection refused");
  EXPECT_GT(time.now - began, milliseconds(1000));
  EXPECT_LT(time.now - began, milliseconds(2001));
}

TEST_F(ClientTest, WaitsForServersUnlessAllOfThemRefuseItsTls) {
  settings.waits_for_servers = true;
  const auto time_to_fail = [this] {
    const auto began = time.now;
    EXPECT_EQ(read().error().exit, kExitUnavailable);
    return time.now - began;
  };
  dialer.scripts["a"].cause = raft::Cause::kTlsMismatch;
  EXPECT_GT(time_to_fail(), settings.timeout - milliseconds(1000));
  dialer.scripts["b"].cause = raft::Cause::kTlsMismatch;
  EXPECT_LE(time_to_fail(), settings.dial_timeout);
}

TEST_F(ClientTest, ExplainsThatTheServerDoesNotUseTls) {
  settings.endpoints = {{.text = "https://a", .host = "a", .port = 1, .tls = true}};
  dialer.error_text = "a:1: connection lost: wrong version number (SSL routines)";
  EXPECT_EQ(
      read().error().text,
      "no endpoint could be reached: https://a: could not connect: connection lost: wrong version number "
      "(SSL routines) (the server does not use TLS; use http://)");
}

TEST_F(ClientTest, KeepsTheReasonIfTheDeadlineCutsTheLastAttemptToConnectShort) {
  settings.endpoints.resize(1);
  dialer.on_dial = [this](int dials) {
    if (dials == 1) return;
    time.now += settings.timeout;
    dialer.error_text = "Connection timed out";
  };
  EXPECT_EQ(read().error().text, "no endpoint could be reached: a: could not connect: Connection refused");
  EXPECT_EQ(dialer.scripts["a"].dials, 2);
}

TEST_F(ClientTest, RetriesAWriteThatWasNotApplied) {
  dialer.scripts["a"].answers = {failure(Code::kUnavailable, "etcdserver: no leader")};
  dialer.scripts["b"].answers = {failure(Code::kUnavailable, "etcdserver: leader changed"),
                                 failure(Code::kUnavailable, "gone", false), answer("yes")};
  EXPECT_EQ(write().value(), "yes");
}

TEST_F(ClientTest, DoesNotRetryAWriteWithAnUnknownOutcome) {
  dialer.scripts["a"].answers = {failure(Code::kUnavailable, "a: connection lost: closed by the peer")};
  dialer.scripts["b"].answers = {answer("never asked")};
  const auto outcome = write();
  ASSERT_FALSE(outcome);
  EXPECT_EQ(outcome.error(),
            (Failure{kExitUnknown,
                     "outcome unknown: the request was sent, and may or may not have been applied; "
                     "a: connection lost: closed by the peer"}));
  EXPECT_EQ(dialer.scripts["b"].dials, 0);
}

TEST_F(ClientTest, AWriteWithoutAResponseHasAnUnknownOutcome) {
  dialer.scripts["a"].answers = {no_response()};
  dialer.scripts["b"].answers = {answer("never asked")};
  const auto outcome = write();
  ASSERT_FALSE(outcome);
  EXPECT_EQ(outcome.error().exit, kExitUnknown);
  EXPECT_NE(outcome.error().text.find("a: no response within 5s"), std::string::npos);
  EXPECT_EQ(dialer.scripts["a"].timeouts, (std::vector<milliseconds>{settings.timeout}));
}

TEST_F(ClientTest, AReadLeavesTimeForTheNextEndpoint) {
  dialer.scripts["a"].answers = {no_response()};
  dialer.scripts["b"].answers = {answer("yes")};
  EXPECT_EQ(read().value(), "yes");
  EXPECT_EQ(dialer.scripts["a"].timeouts, (std::vector<milliseconds>{settings.timeout}));
  EXPECT_EQ(dialer.scripts["b"].timeouts, (std::vector<milliseconds>{milliseconds(2500)}));
  EXPECT_FALSE(dialer.scripts["a"].respond) << "the first attempt is cancelled";
}

TEST_F(ClientTest, WithoutATimeoutAReadStillLeavesAVanishedEndpoint) {
  settings.timeout = milliseconds(0);
  dialer.scripts["a"].answers = {no_response()};
  dialer.scripts["a"].answers_probes = false;
  dialer.scripts["b"].answers = {answer("yes")};
  const auto began = time.now;
  EXPECT_EQ(read().value(), "yes");
  EXPECT_EQ(time.now - began, milliseconds(3500));
}

TEST_F(ClientTest, ABusyEndpointKeepsItsShareOfTheTime) {
  settings.timeout = std::chrono::seconds(60);
  dialer.scripts["a"].answers = {no_response()};
  dialer.scripts["b"].answers = {answer("yes")};
  EXPECT_EQ(read().value(), "yes");
  EXPECT_EQ(dialer.scripts["b"].timeouts, (std::vector<milliseconds>{std::chrono::seconds(30)}));
}

TEST_F(ClientTest, AWriteWithoutASessionStaysAtAVanishedEndpoint) {
  settings.timeout = std::chrono::seconds(60);
  dialer.scripts["a"].answers = {no_response()};
  dialer.scripts["a"].answers_probes = false;
  dialer.scripts["b"].answers = {answer("never asked")};
  EXPECT_EQ(write().error().exit, kExitUnknown);
  EXPECT_EQ(dialer.scripts["b"].dials, 0);
}

TEST_F(ClientTest, ALateResponseCountsAlthoughTheNextEndpointWasTried) {
  dialer.scripts["a"].answers = {no_response()};
  dialer.scripts["b"].answers = {failure(Code::kUnavailable, "etcdserver: no leader")};
  dialer.scripts["b"].on_response = [this] {
    if (dialer.scripts["b"].timeouts.size() == 2) dialer.scripts["a"].finish(answer("late"));
  };
  EXPECT_EQ(read().value(), "late");
  EXPECT_EQ(dialer.scripts["a"].timeouts.size(), 1U);
}

TEST_F(ClientTest, EveryAttemptLastsUntilTheTimeout) {
  dialer.scripts["a"].answers = dialer.scripts["b"].answers = {no_response()};
  EXPECT_EQ(read().error().text, "timed out after 5s: a: no response within 5s; b: no response within 2.5s");
}

TEST_F(ClientTest, AReadWithoutAResponseTimesOut) {
  dialer.scripts["a"].answers = {no_response()};
  const auto outcome = read();
  ASSERT_FALSE(outcome);
  EXPECT_EQ(outcome.error().exit, kExitTimeout);
  EXPECT_EQ(outcome.error().text.find("timed out after 5s: a: no response within "), 0U);
  EXPECT_NE(outcome.error().text.find("b: could not connect: Connection refused"), std::string::npos);
}

TEST_F(ClientTest, AWriteWithoutALeaderFailsTemporarily) {
  settings.endpoints = {{.text = "a"}};
  dialer.scripts["a"].answers = {failure(Code::kUnavailable, "etcdserver: no leader")};
  const auto outcome = write();
  ASSERT_FALSE(outcome);
  EXPECT_EQ(
      outcome.error(),
      (Failure{kExitTemporary, "gave up after 5s (the request was not applied): a: etcdserver: no leader"}));
}

TEST_F(ClientTest, ARepeatableRequestThatWasInterruptedIsNotSaidToBeWithoutEffect) {
  settings.endpoints = {{.text = "a"}};
  const auto defragment = [this] { return call_method(client(), etcdserverpb::Maintenance::Defragment); };
  const UnaryResult lost = failure(Code::kUnavailable, "connection lost");
  dialer.scripts["a"].answers = {lost};
  EXPECT_EQ(defragment().error(),
            (Failure{kExitTemporary, "gave up after 5s (the request was interrupted): a: connection lost"}));
  dialer.scripts["a"].answers = {lost, failure(Code::kUnavailable, "refused", false)};
  EXPECT_EQ(defragment().error().text,
            "gave up after 5s (the request was interrupted: a: connection lost): a: refused");
}

// Another member would respond in the same way. If it were just leaving the cluster, the outcome would be
// unknown.
TEST_F(ClientTest, MembershipChangesAreRetriedWhileTheClusterIsUnhealthy) {
  dialer.scripts["b"].answers = {answer("never asked")};
  const auto add = [this] { return call_method(client(), etcdserverpb::Cluster::MemberAdd); };
  const UnaryResult refusal = failure(Code::kUnavailable, "etcdserver: unhealthy cluster");
  dialer.scripts["a"].answers = {refusal, refusal, refusal, answer("added")};
  EXPECT_EQ(add().value(), "added");
  dialer.scripts["a"].answers = {refusal};
  EXPECT_EQ(
      add().error(),
      (Failure{
          kExitTemporary,
          "gave up after 5s (the request was not applied): a: etcdserver: unhealthy cluster (a member is "
          "healthy once it has been connected to the others for 4s; to find members that do not respond, "
          "run: kvctl endpoint health --cluster)"}));
}

TEST_F(ClientTest, AWriteThatWasNotSentFailsTemporarily) {
  dialer.scripts["a"].answers = {failure(Code::kDeadlineExceeded, "context deadline exceeded", false)};
  const auto outcome = write();
  ASSERT_FALSE(outcome);
  EXPECT_EQ(outcome.error().exit, kExitTemporary);
  EXPECT_TRUE(outcome.error().text.starts_with("the request was not applied: ")) << outcome.error().text;
}

TEST_F(ClientTest, DoesNotRetryAtLearnersAndDivergedMembers) {
  const auto began = time.now;
  dialer.scripts["a"].answers = {failure(Code::kUnavailable, "etcdserver: rpc not supported for learner")};
  dialer.scripts["b"].answers = {failure(Code::kDataLoss, "etcdserver: corrupt cluster")};
  EXPECT_EQ(read().error().exit, kExitData);
  EXPECT_EQ(write().error().exit, kExitData);
  EXPECT_EQ(time.now, began);
  EXPECT_TRUE(read().error().text.starts_with("gave up (the request was not applied): "));
}

TEST_F(ClientTest, WritesRequireALeader) {
  dialer.scripts["a"].answers = {answer("yes")};
  ASSERT_TRUE(write());
  ASSERT_TRUE(read());
  const auto& metadata = dialer.scripts["a"].metadata;
  EXPECT_EQ(metadata[0], (kv::rpc::Metadata{{"hasleader", "true"}, kRetries}));
  EXPECT_EQ(metadata[1], kv::rpc::Metadata{kRetries});
}

TEST_F(ClientTest, WithOneEndpointItAsksForNoRedirects) {
  settings.endpoints.resize(1);
  dialer.scripts["a"].answers = {answer("yes")};
  ASSERT_TRUE(read());
  EXPECT_EQ(dialer.scripts["a"].metadata.at(0), kv::rpc::Metadata());
}

TEST_F(ClientTest, ARedirectedWriteGoesToTheNextEndpointAndLaterCallsBeginThere) {
  dialer.scripts["a"].answers = {redirect()};
  dialer.scripts["b"].answers = {answer("yes")};
  EXPECT_EQ(write().value(), "yes");
  EXPECT_EQ(read().value(), "yes");
  EXPECT_EQ(dialer.scripts["a"].metadata.size(), 1U);
}

TEST_F(ClientTest, IfNoMemberCanServeAReadTimesOutAndAWriteFailsTemporarily) {
  for (const char* name : {"a", "b"}) {
    EndpointScript& script = dialer.scripts[name];
    script.answers = {redirect()};
    script.on_response = [this] { time.now += milliseconds(110); };
  }
  const auto began = time.now;
  const Failure of_read = read().error();
  EXPECT_EQ(of_read.exit, kExitTimeout);
  EXPECT_TRUE(of_read.text.starts_with("timed out after 5s: a: the member cannot serve now")) << of_read.text;
  EXPECT_GT(time.now - began, settings.timeout - milliseconds(50));

  EXPECT_EQ(write().error().exit, kExitTemporary);
  for (const char* name : {"a", "b"})
    EXPECT_GT(dialer.scripts[name].timeouts.back(), milliseconds(150)) << "no time to wait for the redirect";
}

TEST_F(ClientTest, AfterAWriteWithoutAResponseTheNextOneGoesElsewhere) {
  dialer.scripts["a"].answers = {no_response()};
  dialer.scripts["b"].answers = {answer("yes")};
  EXPECT_EQ(write().error().exit, kExitUnknown);
  EXPECT_TRUE(dialer.scripts["b"].metadata.empty());
  EXPECT_EQ(write().value(), "yes");
}

TEST_F(ClientTest, ReturnsTheErrorMessageOfTheServer) {
  dialer.scripts["a"].answers = {failure(Code::kInvalidArgument, "etcdserver: key is not provided")};
  EXPECT_EQ(write().error(), (Failure{kExitUsage, "etcdserver: key is not provided"}));
  EXPECT_EQ(dialer.scripts["a"].timeouts.size(), 1U);
}

TEST_F(ClientTest, DoesNotRetryIfTheCertificateCannotBeRead) {
  dialer.error_code = raft::ErrorCode::kInvalidArgument;
  EXPECT_EQ(write().error(), (Failure{kExitNoPermission, "a: Connection refused"}));
  EXPECT_EQ(dialer.scripts["b"].dials, 0);
}

TEST_F(ClientTest, WithoutATimeoutCallsHaveNoDeadline) {
  settings.timeout = milliseconds(0);
  dialer.scripts["a"].answers = {answer("yes")};
  ASSERT_TRUE(read());
  EXPECT_EQ(dialer.scripts["a"].timeouts, (std::vector<milliseconds>{milliseconds(0)}));
}

TEST_F(ClientTest, AnInvalidResponseIsAProtocolError) {
  dialer.scripts["a"].answers = {answer("\xff\xff")};
  const auto outcome = outcome_of(client().call(etcdserverpb::RangeRequest()));
  EXPECT_EQ(outcome.error().exit, kExitProtocol);
}

TEST_F(ClientTest, ADeadlineShortensTheTimeout) {
  dialer.scripts["a"].answers = {no_response()};
  EXPECT_EQ(call_method(client(), etcdserverpb::KV::Range, {time.now + milliseconds(300)}).error(),
            (Failure{kExitTimeout, "timed out after 300ms: a: no response within 300ms"}));
}

TEST_F(ClientTest, NothingIsSentAfterTheDeadlineOrAStop) {
  dialer.scripts["a"].answers = {answer("")};
  std::stop_source stop;
  stop.request_stop();
  EXPECT_EQ(client().get("k", {time.now}).error().code, ErrorCode::kTimeout);
  EXPECT_EQ(client().put("k", "v", {time.now}).error().code, ErrorCode::kTemporary);
  EXPECT_EQ(client().put("k", "v", {.stop = stop.get_token()}).error().code, ErrorCode::kCancelled);
  EXPECT_EQ(dialer.scripts["a"].dials, 0);
  dialer.scripts["a"].sessions = {"s"};  // the client has not concluded that there are no sessions
  ASSERT_TRUE(write());
  EXPECT_EQ(dialer.scripts["a"].metadata.at(0).at(0).second, "s");
}

class ClientAuthentication : public ClientTest {
 protected:
  ClientAuthentication() {
    settings.user = "root";
    settings.password = "secret";
  }
  static UnaryResult token(std::string text) {
    etcdserverpb::AuthenticateResponse response;
    response.set_token(std::move(text));
    return answer(response.SerializeAsString());
  }
  static UnaryResult token_refused() {
    return failure(Code::kUnauthenticated, "etcdserver: invalid auth token");
  }
};

TEST_F(ClientAuthentication, AuthenticatesOnceAndSendsTheToken) {
  dialer.scripts["a"].answers = {token("t1"), answer("yes")};
  ASSERT_TRUE(read());
  ASSERT_TRUE(read());
  const auto& metadata = dialer.scripts["a"].metadata;
  ASSERT_EQ(metadata.size(), 3U);
  EXPECT_EQ(metadata[0], kv::rpc::Metadata{kRetries});
  EXPECT_EQ(metadata[2], (kv::rpc::Metadata{{"token", "t1"}, kRetries}));
}

TEST_F(ClientAuthentication, ReplacesARefusedToken) {
  dialer.scripts["a"].answers = {
      token("t1"), token_refused(),
      token("t2"), failure(Code::kInvalidArgument, "etcdserver: revision of auth store is old"),
      token("t3"), answer("yes")};
  EXPECT_EQ(read().value(), "yes");
  EXPECT_EQ(dialer.scripts["a"].metadata.back(), (kv::rpc::Metadata{{"token", "t3"}, kRetries}));
}

TEST_F(ClientAuthentication, FailsIfEveryTokenIsRefused) {
  dialer.scripts["a"].answers = {token("1"), token_refused(), token("2"), token_refused(),
                                 token("3"), token_refused(), token("4"), token_refused()};
  EXPECT_EQ(read().error(), (Failure{kExitNoPermission, "etcdserver: invalid auth token"}));
}

TEST_F(ClientAuthentication, AuthenticatesWhenAuthenticationIsEnabledLater) {
  dialer.scripts["a"].answers = {
      failure(Code::kFailedPrecondition, "etcdserver: authentication is not enabled"),
      failure(Code::kInvalidArgument, "etcdserver: user name is empty"), token("t"), answer("yes")};
  EXPECT_EQ(read().value(), "yes");
}

TEST_F(ClientAuthentication, LogsInAtTheNextEndpointAfterARedirect) {
  dialer.scripts["a"].answers = {redirect()};
  dialer.scripts["b"].answers = {token("t"), answer("yes")};
  EXPECT_EQ(read().value(), "yes");
  EXPECT_EQ(dialer.scripts["a"].metadata.size(), 1U);
}

TEST_F(ClientAuthentication, FailsWithTheWrongPassword) {
  const std::string text = "etcdserver: authentication failed, invalid user ID or password";
  dialer.scripts["a"].answers = {failure(Code::kInvalidArgument, text)};
  EXPECT_EQ(write().error(), (Failure{kExitNoPermission, text}));
  EXPECT_EQ(dialer.scripts["a"].metadata.size(), 1U);
}

TEST_F(ClientAuthentication, SharesTheTokenWithAnotherClient) {
  dialer.scripts["a"].answers = {token("t"), answer("yes")};
  ASSERT_TRUE(read());
  Client other(client(), settings);
  ASSERT_TRUE(call_method(other, etcdserverpb::KV::Range));
  EXPECT_EQ(dialer.scripts["a"].metadata.back(), (kv::rpc::Metadata{{"token", "t"}, kRetries}));
}

TEST_F(ClientAuthentication, IgnoresTheUserIfAuthenticationIsDisabled) {
  dialer.scripts["a"].answers = {
      failure(Code::kFailedPrecondition, "etcdserver: authentication is not enabled"), answer("yes")};
  EXPECT_EQ(read().value(), "yes");
}

class ClientInSession : public ClientTest {
 protected:
  static kv::rpc::Metadata session_metadata(const std::string& session, int sequence, int acknowledged) {
    return {{"kvd-session", session},
            {"kvd-sequence", std::to_string(sequence)},
            {"kvd-acknowledged", std::to_string(acknowledged)},
            {"hasleader", "true"},
            kRetries};
  }
  static UnaryResult connection_lost() { return failure(Code::kUnavailable, "connection lost"); }

  EndpointScript& a = dialer.scripts["a"];
  EndpointScript& b = dialer.scripts["b"];
};

TEST_F(ClientInSession, RetriesAWriteWithTheSameSequenceNumber) {
  a.sessions = {"s"};
  a.answers = {connection_lost(), answer("two")};
  b.answers = {failure(Code::kUnavailable, "etcdserver: request timed out"), answer("one")};
  EXPECT_EQ(write().value(), "two");
  ASSERT_EQ(a.metadata.size() + b.metadata.size(), 3U);
  EXPECT_EQ(a.metadata[0], session_metadata("s", 1, 0));
  EXPECT_EQ(b.metadata[0], session_metadata("s", 1, 0));
  ASSERT_TRUE(write());
  EXPECT_EQ(a.metadata.back(), session_metadata("s", 2, 1));
}

TEST_F(ClientInSession, RetriesAWriteUntilTheTimeout) {
  a.sessions = {"s"};
  a.answers = {connection_lost()};
  b.answers = {failure(Code::kUnavailable, "etcdserver: no leader")};
  const auto began = time.now;
  EXPECT_EQ(write().error().exit, kExitUnknown);
  EXPECT_GT(time.now - began, milliseconds(4000));
  EXPECT_GT(b.metadata.size(), 5U);
}

TEST_F(ClientInSession, ARedirectSaysNothingAboutAnEarlierAttempt) {
  a.sessions = {"s"};
  a.answers = {connection_lost(), redirect()};
  b.answers = {redirect()};
  EXPECT_EQ(write().error().exit, kExitUnknown);
  EXPECT_EQ(b.metadata.back(), a.metadata.front());
}

TEST_F(ClientInSession, AnUnresponsiveEndpointLeavesTimeForTheOthers) {
  a.sessions = {"s"};
  a.answers = {no_response()};
  b.answers = {answer("yes")};
  EXPECT_EQ(write().value(), "yes");
  EXPECT_EQ(a.timeouts, (std::vector<milliseconds>{settings.timeout}));
  EXPECT_EQ(b.timeouts, (std::vector<milliseconds>{milliseconds(2500)}));
  EXPECT_EQ(a.metadata, b.metadata);
}

TEST_F(ClientInSession, KeepsTheSequenceNumberWhenTheTokenIsReplaced) {
  settings.user = "root";
  settings.password = "secret";
  etcdserverpb::AuthenticateResponse token;
  token.set_token("t");
  a.sessions = {"s"};
  b.answers = {failure(Code::kUnauthenticated, "etcdserver: invalid auth token"), answer("done")};
  a.answers = {answer(token.SerializeAsString()), connection_lost(), answer(token.SerializeAsString())};
  EXPECT_EQ(write().value(), "done");
  EXPECT_EQ(b.metadata[0], b.metadata[1]);
  EXPECT_EQ(b.metadata[1][1], (std::pair<std::string, std::string>{"kvd-sequence", "1"}));
}

TEST_F(ClientInSession, AnErrorFromTheLogIsTheOutcomeOfAllAttempts) {
  a.sessions = {"s"};
  a.answers = {connection_lost()};
  b.answers = {failure(Code::kNotFound, "etcdserver: requested lease not found")};
  EXPECT_EQ(write().error(), (Failure{kExitNo, "etcdserver: requested lease not found"}));
}

TEST_F(ClientInSession, ARefusalByOneMemberLeavesTheOutcomeUnknown) {
  for (const auto& refusal : {failure(Code::kPermissionDenied, "etcdserver: permission denied"),
                              failure(Code::kInvalidArgument, "etcdserver: request is too large"),
                              failure(Code::kDataLoss, "etcdserver: corrupt cluster"),
                              failure(Code::kFailedPrecondition, "kvd: session expired: nothing is known"),
                              failure(Code::kFailedPrecondition, "kvd: session sequence forgotten: an"),
                              failure(Code::kFailedPrecondition, "kvd: applied before, but")}) {
    a.sessions = {"s", "another"};
    a.answers = {connection_lost()};
    b.answers = {refusal};
    Client fresh(settings, nullptr, dialer.hooks());
    EXPECT_EQ(call_method(fresh, etcdserverpb::KV::Put).error().exit, kExitUnknown) << refusal.status.message;
    a.sessions.clear();
  }
}

TEST_F(ClientInSession, FailsTemporarilyIfNoSessionCanBeOpened) {
  a.opens_in_time = false;
  a.answers = {answer("never asked")};
  EXPECT_EQ(write().error().exit, kExitTemporary);
  EXPECT_TRUE(a.metadata.empty());
}

TEST_F(ClientInSession, FailsTemporarilyIfEverySessionExpires) {
  a.sessions = {"1", "2", "3"};
  a.answers = {failure(Code::kFailedPrecondition, "kvd: session expired: nothing is known")};
  EXPECT_EQ(write().error().exit, kExitTemporary);
  EXPECT_EQ(a.metadata.size(), 3U);
}

TEST_F(ClientInSession, RepeatsAWriteWhoseOnlyAttemptWasOvertakenByTooManyOthers) {
  a.sessions = {"old", "new"};
  a.answers = {failure(Code::kFailedPrecondition, "kvd: session sequence forgotten: an"), answer("done")};
  EXPECT_EQ(write().value(), "done");
  EXPECT_EQ(a.metadata.back(), session_metadata("new", 1, 0));
}

TEST_F(ClientInSession, ReplacesAnExpiredSession) {
  a.sessions = {"old", "new"};
  a.answers = {answer("one"), failure(Code::kFailedPrecondition, "kvd: session expired: nothing"),
               answer("two")};
  ASSERT_TRUE(write());
  EXPECT_EQ(write().value(), "two");
  EXPECT_EQ(a.metadata.back(), session_metadata("new", 1, 0));
}

}  // namespace
}  // namespace tools::kvctl
