#include "libkv/gateway/json.h"

#include <gtest/gtest.h>

#include <random>

#include "libkv/api/proto/rpc.pb.h"

namespace kv::gateway {
namespace {

/// Parses a request body. Returns the message or the error.
template <class Message>
std::expected<Message, JsonError> read(std::string_view body) {
  RequestReader reader(*Message::descriptor(), 1 << 20, rpc::Code::kInvalidArgument);
  reader.add(body, true);
  const auto bytes = reader.next();
  if (!bytes) return std::unexpected(bytes.error().message);
  Message message;
  EXPECT_TRUE(message.ParseFromString(bytes->value_or("")));
  return message;
}

TEST(ToJson, HasTheFormatOfEtcd) {
  etcdserverpb::TxnResponse response;
  response.mutable_header()->set_cluster_id(~0ULL);
  response.mutable_header()->set_revision(5);
  response.set_succeeded(true);
  response.add_responses()->mutable_response_put()->mutable_header()->set_revision(5);
  auto& range = *response.add_responses()->mutable_response_range();
  range.add_kvs()->set_key("<&>");
  range.set_count(1);
  EXPECT_EQ(to_json(response),
            R"({"header":{"cluster_id":"18446744073709551615","revision":"5"},"succeeded":true,)"
            R"("responses":[{"response_put":{"header":{"revision":"5"}}},)"
            R"({"response_range":{"kvs":[{"key":"PCY+"}],"count":"1"}}]})");
}

TEST(ToJson, WritesEnumsAsNamesAndEscapesStrings) {
  etcdserverpb::AlarmResponse alarms;
  alarms.add_alarms()->set_alarm(etcdserverpb::CORRUPT);
  alarms.add_alarms()->set_alarm(static_cast<etcdserverpb::AlarmType>(77));
  EXPECT_EQ(to_json(alarms), R"({"alarms":[{"alarm":"CORRUPT"},{"alarm":77}]})");
  etcdserverpb::StatusResponse status;
  status.set_version("a\"\\\n\x01<");
  EXPECT_EQ(to_json(status), R"({"version":"a\"\\\n\u0001\u003c"})");
  EXPECT_EQ(to_json(etcdserverpb::DefragmentResponse()), "{}");
}

TEST(FromJson, AcceptsBothFormsOfNamesAndNumbers) {
  const auto first = read<etcdserverpb::RangeRequest>(
      R"({"key":"YQ==","range_end":"Yg==","limit":"7","sort_order":"DESCEND","countOnly":true,"other":[{}]})");
  ASSERT_TRUE(first) << first.error();
  const auto second = read<etcdserverpb::RangeRequest>(
      R"({"key":"YQ==","rangeEnd":"Yg==","limit":7,"sort_order":2,"count_only":true,"revision":null})");
  ASSERT_TRUE(second) << second.error();
  EXPECT_EQ(first->SerializeAsString(), second->SerializeAsString());
  EXPECT_EQ(first->range_end(), "b");
  EXPECT_EQ(first->limit(), 7);
}

TEST(FromJson, ReadsNestedMessages) {
  const auto txn = read<etcdserverpb::TxnRequest>(
      R"({"compare":[{"key":"YQ==","target":"VALUE","value":"YQ=="}],"success":[{"requestPut":{"key":"YQ=="}}]})");
  ASSERT_TRUE(txn) << txn.error();
  EXPECT_EQ(txn->compare(0).value(), "a");
  EXPECT_EQ(txn->success(0).request_put().key(), "a");
}

TEST(FromJson, ReturnsTheErrorsOfGo) {
  const auto fault = [](std::string_view body) {
    const auto message = read<etcdserverpb::RangeRequest>(body);
    return message ? std::string("taken") : message.error();
  };
  EXPECT_EQ(fault("{"), "unexpected EOF");
  EXPECT_EQ(fault("[]"), "json: cannot unmarshal array into Go value of type map[string]json.RawMessage");
  EXPECT_EQ(fault(R"({"limit":1.5})"), "json: cannot unmarshal number 1.5 into Go value of type int64");
  EXPECT_EQ(fault(R"({"limit":"1e-2"})"), "json: cannot unmarshal number 1e-2 into Go value of type int64");
  EXPECT_EQ(fault(R"({"limit":18446744073709551615})"),
            "json: cannot unmarshal number 18446744073709551615 into Go value of type int64");
  EXPECT_EQ(fault(R"({"serializable":"true"})"), "json: cannot unmarshal string into Go value of type bool");
  EXPECT_EQ(fault(R"({"key":7})"), "json: cannot unmarshal number into Go value of type []uint8");
  EXPECT_EQ(fault(R"({"key":"!"})"), "illegal base64 data at input byte 0");
  EXPECT_EQ(fault(R"({"sort_order":"UP"})"),
            "unknown value \"UP\" for enum etcdserverpb.RangeRequest_SortOrder");
  EXPECT_EQ(fault("null"), "taken");
  EXPECT_EQ(fault(""), "taken");
}

/// Returns the IDs of the renewals in a body that arrives in pieces of `piece_bytes`, and the error.
std::string renewals(std::string_view body, std::size_t piece_bytes) {
  RequestReader reader(*etcdserverpb::LeaseKeepAliveRequest::descriptor(), 100, rpc::Code::kUnknown);
  std::string found;
  for (std::size_t at = 0; !reader.has_ended(); at += piece_bytes) {
    reader.add(body.substr(at, piece_bytes), at + piece_bytes >= body.size());
    for (auto next = reader.next(); !next || *next; next = reader.next()) {
      if (!next) return found + next.error().message;
      etcdserverpb::LeaseKeepAliveRequest request;
      EXPECT_TRUE(request.ParseFromString(**next));
      found += std::to_string(request.id()) + " ";
    }
  }
  return found;
}

TEST(RequestReader, ReadsConsecutiveValuesFromPiecesOfAnySize) {
  for (const std::size_t bytes : {1, 2, 7, 1000}) {
    EXPECT_EQ(renewals("{\"ID\":\"7\"} {\"ID\":\n8}\n{}{}\r\n", bytes), "7 8 0 0 ");
    EXPECT_EQ(renewals("{} and more", bytes), "0 json: syntax error");
    EXPECT_EQ(renewals(R"({"ID":1}{"ID")", bytes), "1 unexpected EOF");
    EXPECT_EQ(renewals(" \n", bytes), "");
  }
}

TEST(RequestReader, ReadsIntegersExactlyInEveryNotation) {
  for (unsigned seed = 0; seed < 2000; ++seed) {
    std::mt19937_64 random(seed);
    const std::uint64_t bits = random();
    const std::string digits = std::to_string((bits >> (1 + random() % 63)) | 1U);
    const std::size_t point = 1 + random() % digits.size();
    const std::string sign = random() % 2 == 0 ? "-" : "";
    const std::string quote = random() % 2 == 0 ? "\"" : "";
    const auto parsed = [&](const std::string& number) {
      return renewals("{\"ID\":" + quote + sign + number + quote + "}", 1 + random() % 40);
    };
    const auto shifted = [&](const char* last) {
      return digits.substr(0, point) + "." + digits.substr(point) + last +
             std::to_string(digits.size() - point);
    };
    for (const std::string& number :
         {digits, digits + ".0", digits + "00e-2", shifted("0E+"), shifted("00e")})
      EXPECT_EQ(parsed(number), sign + digits + " ") << "seed " << seed << ": " << number;
    for (const std::string& number :
         {shifted("01e"), digits + "e-1", digits + "e19", digits + ".", digits + "e"})
      EXPECT_TRUE(parsed(number).starts_with("json: ")) << "seed " << seed << ": " << number;
  }
}

TEST(FromJson, RefusesToDropAPartOfARequest) {
  for (const char* body :
       {R"({"success":[{"request_put":{},"request_delete_range":{}}]})", R"({"success":[{}],"success":[{}]})",
        R"({"success":[{"request_put":{},"requestPut":{}}]})", R"({"success":[{}],"success":null})",
        R"({"compare":[{"version":5,"mod_revision":0}]})", R"({"compare":[{"value":"YQ==","lease":7}]})",
        R"({"compare":[{"range_end":"YQ==","rangeEnd":""}]})", R"({"compare":[{"key":"","key":[97]}]})"}) {
    const auto txn = read<etcdserverpb::TxnRequest>(body);
    EXPECT_TRUE(!txn && txn.error().starts_with("proto: ")) << body;
  }
}

TEST(FromJson, AcceptsRepetitionsThatLoseNothing) {
  for (const char* body : {R"({"version":5,"version":"5"})", R"({"version":null,"version":5,"lease":null})",
                           R"({"value":"","lease":0,"mod_revision":"0","version":5})",
                           R"({"other":{"version":[1]},"other":2,"version":5})"}) {
    const auto compare = read<etcdserverpb::Compare>(body);
    EXPECT_TRUE(compare && compare->version() == 5) << body;
  }
}

TEST(RequestReader, LimitsEachValueButNotTheBody) {
  EXPECT_EQ(renewals(std::string(5000, '\n') + R"({"ID":1})", 10), "1 ");
  EXPECT_EQ(renewals("{" + std::string(5000, ' '), 10),
            "grpc: received message larger than max (210 vs. 200)");
}

TEST(RequestReader, HoldsOnlyTheTextOfAnIncompleteMessage) {
  RequestReader reader(*etcdserverpb::TxnRequest::descriptor(), 100, rpc::Code::kUnknown);
  const std::string begun = R"({"compare":[{},"no object",)";
  reader.add("{}\n" + begun, false);
  EXPECT_TRUE(reader.next().value().has_value());
  EXPECT_FALSE(reader.next().value().has_value());
  EXPECT_EQ(reader.held_bytes(), begun.size());
  reader.add("{}]}", false);
  EXPECT_FALSE(reader.next().has_value());
  reader.discard();
  EXPECT_EQ(reader.held_bytes(), 0U);
}

TEST(RequestReader, LimitsTheNesting) {
  const auto nested = [](std::size_t depth) {
    return read<etcdserverpb::RangeRequest>("{\"other\":" + std::string(depth, '[') +
                                            std::string(depth, ']') + "}");
  };
  EXPECT_TRUE(nested(kJsonDepthMax - 2));
  EXPECT_FALSE(nested(100 * kJsonDepthMax));
}

void fill_randomly(etcdserverpb::TxnResponse& txn, std::mt19937& random, int depth) {
  txn.mutable_header()->set_revision(random() % 3);
  txn.set_succeeded(random() % 2 == 0);
  for (auto left = random() % 4; left > 0; --left) {
    auto& op = *txn.add_responses();
    const auto kind = random() % (depth > 0 ? 4 : 3);
    if (kind == 0) op.mutable_response_put()->mutable_prev_kv()->set_value(std::string(random() % 200, 'v'));
    if (kind == 1) op.mutable_response_delete_range()->set_deleted(random() % 2);
    if (kind == 3) fill_randomly(*op.mutable_response_txn(), random, depth - 1);
    if (kind != 2) continue;
    auto& range = *op.mutable_response_range();
    for (auto keys = random() % 4; keys > 0; --keys) range.add_kvs()->set_key(std::string(random() % 9, 'k'));
    range.set_more(random() % 2 == 0);
    range.set_count(random() % 300);
  }
}

TEST(JsonStream, WritesTheSameAsToJson) {
  for (unsigned seed = 0; seed < 300; ++seed) {
    std::mt19937 random(seed);
    etcdserverpb::TxnResponse response;
    fill_randomly(response, random, 3);
    const std::string bytes = response.SerializeAsString();
    JsonStream stream(*response.GetDescriptor(), bytes.size(), random() % 40);
    std::string text;
    for (std::size_t at = 0, step = 1 + random() % 30; at < bytes.size(); at += step) {
      EXPECT_FALSE(stream.is_complete()) << "seed " << seed;
      text += stream.convert(std::string_view(bytes).substr(at, step)).value_or("?");
    }
    EXPECT_TRUE(stream.is_complete()) << "seed " << seed;
    EXPECT_EQ(text, to_json(response)) << "seed " << seed;
  }
}

/// Sets about half of the fields.
void fill_by_reflection(google::protobuf::Message& message, std::mt19937& random, int depth) {
  using google::protobuf::FieldDescriptor;
  const auto& reflection = *message.GetReflection();
  for (int i = 0; i < message.GetDescriptor()->field_count(); ++i) {
    const FieldDescriptor* const field = message.GetDescriptor()->field(i);
    const std::uint64_t number = (std::uint64_t{random()} << 32U) >> (random() % 64);
    if (random() % 2 == 0) continue;
    if (field->type() == FieldDescriptor::TYPE_MESSAGE) {
      for (auto left = depth > 0 ? 1 + random() % 3 : 0; left > 0; --left) {
        fill_by_reflection(field->is_repeated() ? *reflection.AddMessage(&message, field)
                                                : *reflection.MutableMessage(&message, field),
                           random, depth - 1);
      }
    } else if (field->cpp_type() == FieldDescriptor::CPPTYPE_STRING) {
      reflection.SetString(&message, field, std::string(random() % 200, static_cast<char>(random() % 128)));
    } else if (field->type() == FieldDescriptor::TYPE_INT64) {
      reflection.SetInt64(&message, field, static_cast<std::int64_t>(0 - number * (random() % 3) + number));
    } else if (field->type() == FieldDescriptor::TYPE_UINT64) {
      reflection.SetUInt64(&message, field, number);
    } else if (field->type() == FieldDescriptor::TYPE_ENUM) {
      reflection.SetEnumValue(&message, field, static_cast<int>(random() % 4));
    } else {
      ASSERT_EQ(field->type(), FieldDescriptor::TYPE_BOOL) << "json_size() does not know " << field->name();
      reflection.SetBool(&message, field, true);
    }
  }
}

template <class Response>
void expect_that_the_size_is_that_of_the_text() {
  for (unsigned seed = 0; seed < 200; ++seed) {
    std::mt19937 random(seed);
    Response response;
    fill_by_reflection(response, random, 3);
    const std::string bytes = response.SerializeAsString();
    MessageParts parts;
    for (std::size_t at = 0; at < bytes.size(); at += parts.back()->size())
      parts.push_back(std::make_shared<const std::string>(bytes.substr(at, random() % 20)));
    EXPECT_EQ(json_size(*Response::descriptor(), parts), to_json(response).size())
        << "seed " << seed << ": " << to_json(response);
  }
}

TEST(JsonSize, IsThatOfTheText) {
  expect_that_the_size_is_that_of_the_text<etcdserverpb::WatchResponse>();
  expect_that_the_size_is_that_of_the_text<etcdserverpb::RangeStreamResponse>();
  expect_that_the_size_is_that_of_the_text<etcdserverpb::SnapshotResponse>();
}

TEST(JsonSize, LeavesOutZerosAndRefusesMalformedMessages) {
  const auto size = [](const std::string& bytes) {
    return json_size(*etcdserverpb::RangeResponse::descriptor(),
                     {std::make_shared<const std::string>(bytes)});
  };
  EXPECT_EQ(size(std::string("\x18\x00", 2)), 2U);
  for (const char* const bytes : {"\x12\x05", "\x18", "\x18\x80", "\x10\x01", "\x78\x01"})
    EXPECT_EQ(size(bytes), std::nullopt);
}

TEST(JsonStream, WritesRepeatedBytesAndStrings) {
  const auto expect_same = [](const google::protobuf::Message& message) {
    const std::string bytes = message.SerializeAsString();
    JsonStream stream(*message.GetDescriptor(), bytes.size());
    std::string text;
    for (const char& byte : bytes) text += stream.convert({&byte, 1}).value();
    EXPECT_EQ(text, to_json(message));
  };
  etcdserverpb::LeaseTimeToLiveResponse lease;
  lease.set_ttl(5);
  etcdserverpb::Member member;
  member.set_islearner(true);
  for (const char* item : {"a", "", "[\"b\"]"}) {
    lease.add_keys(item);
    expect_same(lease);
    member.add_peerurls(item);
    member.add_clienturls(item);
    expect_same(member);
  }
}

TEST(JsonStream, RefusesFieldsThatExceedTheirMessage) {
  EXPECT_FALSE(JsonStream(*etcdserverpb::RangeResponse::descriptor(), 4).convert("\x12\x05"));
}

TEST(ToJson, ConvertsTheDeepestTransactions) {
  etcdserverpb::TxnResponse response;
  etcdserverpb::TxnResponse* level = &response;
  for (int depth = 1; depth < 256; ++depth) level = level->add_responses()->mutable_response_txn();
  level->add_responses()->mutable_response_put()->mutable_prev_kv()->set_key("k");
  EXPECT_EQ(to_json(*response.GetDescriptor(), response.SerializeAsString()), to_json(response));
}

}  // namespace
}  // namespace kv::gateway
