#include "libkv/client/error_class.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace kv::client {
namespace {

using rpc::Code;

struct Row {
  Code code;
  std::string text;
  bool sent;
  ErrorClass read;
  ErrorClass write;
};

constexpr ErrorClass kTryLater{ErrorCode::kTemporary, Retry::kAnywhere};
constexpr ErrorClass kOutcomeUnknown{ErrorCode::kOutcomeUnknown};

/// The same result for reads and writes.
Row same(Code code, std::string text, ErrorClass error_class) {
  return {code, std::move(text), true, error_class, error_class};
}

const std::vector<Row>& table() {
  static const std::vector<Row> rows = {
      // The call was not sent.
      {Code::kUnavailable,
       "connection closed",
       false,
       {ErrorCode::kUnreachable, Retry::kAnywhere},
       {ErrorCode::kUnreachable, Retry::kAnywhere}},
      {Code::kDeadlineExceeded,
       "context deadline exceeded",
       false,
       {ErrorCode::kTimeout, Retry::kAnywhere},
       {ErrorCode::kTimeout, Retry::kAnywhere}},
      // Refused by the server and certainly not applied; may succeed later or at another member.
      same(Code::kUnavailable, "etcdserver: no leader", kTryLater),
      same(Code::kUnavailable, "etcdserver: leader changed", kTryLater),
      same(Code::kResourceExhausted, "etcdserver: too many requests", kTryLater),
      same(Code::kUnknown, "etcdserver: too many requests", kTryLater),
      same(Code::kFailedPrecondition, "etcdserver: rpc not supported for learner",
           {ErrorCode::kTemporary, Retry::kElsewhere}),
      same(Code::kUnavailable, "etcdserver: unhealthy cluster", {ErrorCode::kTemporary, Retry::kLater}),
      // May have been applied.
      {Code::kUnavailable, "etcdserver: request timed out", true, kTryLater, kOutcomeUnknown},
      {Code::kUnavailable, "etcdserver: request timed out, possibly due to connection lost", true, kTryLater,
       kOutcomeUnknown},
      {Code::kUnavailable, "etcdserver: server stopped", true, kTryLater, kOutcomeUnknown},
      {Code::kUnavailable, "127.0.0.1:1: connection lost: reset", true, kTryLater, kOutcomeUnknown},
      {Code::kDeadlineExceeded,
       "context deadline exceeded",
       true,
       {ErrorCode::kTimeout, Retry::kAnywhere},
       kOutcomeUnknown},
      {Code::kUnknown,
       "context deadline exceeded",
       true,
       {ErrorCode::kTimeout, Retry::kAnywhere},
       kOutcomeUnknown},
      {Code::kInternal,
       "stream terminated by RST_STREAM with error code: INTERNAL_ERROR",
       true,
       {ErrorCode::kInternal},
       kOutcomeUnknown},
      {Code::kResourceExhausted,
       "stream terminated by RST_STREAM with error code: ENHANCE_YOUR_CALM",
       true,
       {ErrorCode::kTemporary},
       kOutcomeUnknown},
      {Code::kUnknown, "etcdserver: request cancelled", true, {ErrorCode::kInternal}, kOutcomeUnknown},
      // The response of the server is final.
      same(Code::kInvalidArgument, "etcdserver: key is not provided", {ErrorCode::kInvalidArgument}),
      same(Code::kInvalidArgument, "etcdserver: request is too large", {ErrorCode::kLimit}),
      same(Code::kInvalidArgument, "etcdserver: too many operations in txn request", {ErrorCode::kLimit}),
      same(Code::kInvalidArgument, "etcdserver: key not found", {ErrorCode::kNotFound}),
      same(Code::kNotFound, "etcdserver: requested lease not found", {ErrorCode::kNotFound}),
      same(Code::kOutOfRange, "etcdserver: mvcc: required revision has been compacted",
           {ErrorCode::kCompacted}),
      same(Code::kOutOfRange, "etcdserver: mvcc: required revision is a future revision",
           {ErrorCode::kLimit}),
      same(Code::kResourceExhausted, "etcdserver: mvcc: database space exceeded", {ErrorCode::kLimit}),
      same(Code::kResourceExhausted, "grpc: received message larger than max (3 vs. 2)", {ErrorCode::kLimit}),
      same(Code::kFailedPrecondition, "etcdserver: lease already exists", {ErrorCode::kConflict}),
      same(Code::kFailedPrecondition, "etcdserver: not leader", {ErrorCode::kTemporary}),
      same(Code::kUnknown, "etcdserver: request timed out, leader transfer took too long",
           {ErrorCode::kTemporary}),
      same(Code::kFailedPrecondition, "etcdserver: not capable", {ErrorCode::kProtocol}),
      same(Code::kFailedPrecondition, "etcdserver: not capable: it needs version 7", {ErrorCode::kProtocol}),
      same(Code::kUnavailable, "etcdserver: not capable: it needs version 3", kTryLater),
      same(Code::kPermissionDenied, "etcdserver: permission denied", {ErrorCode::kNoPermission}),
      same(Code::kUnauthenticated, "etcdserver: invalid auth token", {ErrorCode::kNoPermission}),
      same(Code::kInvalidArgument, "etcdserver: user name is empty", {ErrorCode::kNoPermission}),
      same(Code::kInvalidArgument, "etcdserver: authentication failed, invalid user ID or password",
           {ErrorCode::kNoPermission}),
      same(Code::kUnknown, "auth: authentication failed, password was given for no password user",
           {ErrorCode::kNoPermission}),
      same(Code::kFailedPrecondition, "etcdserver: user name not found", {ErrorCode::kNotFound}),
      same(Code::kFailedPrecondition, "etcdserver: user name already exists", {ErrorCode::kConflict}),
      same(Code::kUnknown, "bcrypt: password length exceeds 72 bytes", {ErrorCode::kLimit}),
      same(Code::kResourceExhausted, "kvd: too many users", {ErrorCode::kLimit}),
      same(Code::kUnimplemented, "unknown service", {ErrorCode::kProtocol}),
      // The state of this member has diverged; the others can respond.
      same(Code::kDataLoss, "etcdserver: corrupt cluster", {ErrorCode::kCorruption, Retry::kElsewhere}),
  };
  return rows;
}

TEST(ErrorClass, ClassifiesEveryError) {
  for (const Row& row : table()) {
    const rpc::Status status{row.code, row.text};
    EXPECT_EQ(classify(status, row.sent, Idempotency::kIdempotent), row.read) << row.text;
    EXPECT_EQ(classify(status, row.sent, Idempotency::kNotIdempotent), row.write) << row.text;
    const ErrorClass once =
        row.write == kOutcomeUnknown ? ErrorClass{ErrorCode::kOutcomeUnknown, Retry::kAnywhere} : row.write;
    EXPECT_EQ(classify(status, row.sent, Idempotency::kDeduplicated), once) << row.text;
  }
}

TEST(ErrorClass, RecognizesARefusedToken) {
  EXPECT_TRUE(is_refused_token("etcdserver: invalid auth token", "t"));
  EXPECT_TRUE(is_refused_token("etcdserver: revision of auth store is old", "t"));
  EXPECT_TRUE(
      is_refused_token("rpc error: code = Unauthenticated desc = etcdserver: invalid auth token", "t"));
  EXPECT_TRUE(is_refused_token("etcdserver: user name is empty", ""));
  // With a token, this message refers to the request, for example one that creates a user without a name.
  EXPECT_FALSE(is_refused_token("etcdserver: user name is empty", "t"));
  EXPECT_FALSE(is_refused_token("etcdserver: permission denied", "t"));
}

TEST(ErrorClass, AForgottenResultIsUnknownAndNotRetried) {
  for (const char* text : {"kvd: session expired: nothing is known", "kvd: session sequence forgotten: it",
                           "kvd: applied before, but the result was too large"}) {
    EXPECT_EQ(classify({Code::kFailedPrecondition, text}, true, Idempotency::kDeduplicated), kOutcomeUnknown)
        << text;
  }
}

TEST(ClientError, OnlyAShortageOfThisProcessIsNoOutage) {
  const auto before = raft::descriptor_wait();
  const Error own{ErrorCode::kUnreachable, "in any words", raft::Cause::kNoDescriptor};
  EXPECT_TRUE(is_outage(own));
  raft::set_descriptor_wait({});
  EXPECT_FALSE(is_outage(own));
  EXPECT_TRUE(is_outage({ErrorCode::kTemporary, "the server has: Too many open files"}));
  raft::set_descriptor_wait(before);
}

}  // namespace
}  // namespace kv::client
