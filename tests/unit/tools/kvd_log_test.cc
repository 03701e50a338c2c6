#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <boost/json.hpp>
#include <string>
#include <vector>

#include "tests/support/temporary_directory.h"
#include "tools/kvd/log.h"

namespace tools::kvd {
namespace {

std::string written(const LogOptions& options, std::string_view event, const raft::LogFields& given = {}) {
  ::testing::internal::CaptureStderr();
  log_event(Log(options).sink(), raft::LogLevel::kInfo, event, given);
  return ::testing::internal::GetCapturedStderr();
}

boost::json::object fields(std::string_view event, const raft::LogFields& given = {}) {
  boost::json::object found = boost::json::parse(written({.json = true}, event, given)).as_object();
  EXPECT_EQ(found.at("level"), "info");
  EXPECT_EQ(found.at("ts").as_string().size(), 24U);
  found.erase("level");
  found.erase("ts");
  return found;
}

// Scripts written for etcd wait for this message.
TEST(KvdLog, TheMsgFieldIsTheMessageInJson) {
  EXPECT_EQ(
      fields("serving", {{"msg", "ready to serve client requests"}, {"name", "a"}}),
      (boost::json::object{{"msg", "ready to serve client requests"}, {"event", "serving"}, {"name", "a"}}));
  EXPECT_EQ(fields("peer-disconnected", {{"peer", ""}, {"reason", "no route to host"}}),
            (boost::json::object{{"msg", "peer-disconnected"},
                                 {"event", "peer-disconnected"},
                                 {"peer", ""},
                                 {"reason", "no route to host"}}));
}

TEST(KvdLog, AnyValueIsOneFieldInJson) {
  for (const char* value : {"/my data", "", "a=\"b", "=b", "two\nlines", R"(it said "no" event=y \)"}) {
    EXPECT_EQ(fields("x", {{"path", value}, {"next", "1"}}),
              (boost::json::object{{"msg", "x"}, {"event", "x"}, {"path", value}, {"next", "1"}}));
  }
}

TEST(KvdLog, ASinkOfLinesReceivesEachEventAsOneLine) {
  std::string line;
  const raft::LogSink sink = [&](raft::LogLevel, std::string_view text) { line = text; };
  log_event(sink, raft::LogLevel::kInfo, "x", {{"a", "1"}, {"path", "/my data"}, {"reason", "\"no\"\n"}});
  EXPECT_EQ(line, R"(event=x a=1 path="/my data" reason="\x22no\x22\x0a")");
}

TEST(KvdLog, LinesForTheJournalBeginWithThePriority) {
  EXPECT_EQ(written({.journal = true}, "x"), "<6>event=x\n");
}

std::vector<std::string> sent;

int record(const iovec* fields, int count) {
  sent.clear();
  for (int i = 0; i < count; ++i)
    sent.emplace_back(static_cast<const char*>(fields[i].iov_base), fields[i].iov_len);
  return 0;
}

TEST(KvdLog, JournalEntriesHaveTheFieldsOfTheLine) {
  const std::string line = R"(event=peer-refused peer=a leader-changes=2 error="no route to host")";
  EXPECT_EQ(written({.journal = true, .send_to_journal = record}, "peer-refused",
                    {{"peer", "a"}, {"leader-changes", "2"}, {"error", "no route to host"}}),
            "");
  EXPECT_EQ(sent, (std::vector<std::string>{"MESSAGE=" + line, "PRIORITY=6", "SYSLOG_IDENTIFIER=kvd",
                                            "KVD_EVENT=peer-refused", "KVD_PEER=a", "KVD_LEADER_CHANGES=2",
                                            "KVD_ERROR=no route to host"}));
}

TEST(KvdLog, APlainLineIsTheMessageOfAnEvent) {
  Log({.journal = true, .send_to_journal = record}).sink()(raft::LogLevel::kInfo, "a=1 and more");
  ASSERT_EQ(sent.size(), 5U);
  EXPECT_EQ(sent[3], "KVD_EVENT=message");
  EXPECT_EQ(sent[4], "KVD_MSG=a=1 and more");
}

TEST(KvdLog, EntriesThatTheJournalRejectsAreWrittenAsLines) {
  const auto refuse = [](const iovec*, int) { return -1; };
  EXPECT_EQ(written({.journal = true, .send_to_journal = refuse}, "x"), "<6>event=x\n");
}

TEST(KvdLog, TheLogLevelCanBeChanged) {
  const Log log({.journal = true, .send_to_journal = record});
  const raft::LogSink sink = log.sink();
  const auto passes = [&](raft::LogLevel level) {
    sent.clear();
    sink(level, "event=x");
    log.flush();
    return !sent.empty();
  };
  EXPECT_FALSE(passes(raft::LogLevel::kDebug));
  log.set_level(raft::LogLevel::kDebug);
  EXPECT_TRUE(passes(raft::LogLevel::kDebug));
  log.set_level(raft::LogLevel::kError);
  EXPECT_FALSE(passes(raft::LogLevel::kWarning));
}

TEST(KvdLog, ALineThatIsCutShortIsAnErrorAndSpoilsNoOther) {
  const raft::testing::TemporaryDirectory directory;
  const std::string path = directory.path() + "/pipe";
  ASSERT_EQ(::mkfifo(path.c_str(), S_IRUSR | S_IWUSR), 0);
  const int reader = ::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
  ASSERT_GE(reader, 0);
  std::string bytes(4U << 20U, 'x');  // more than a pipe holds
  LogFile file(path, std::nullopt);
  EXPECT_EQ(file.append(bytes + '\n'), std::errc::resource_unavailable_try_again);
  EXPECT_GT(::read(reader, bytes.data(), bytes.size()), 0);
  EXPECT_FALSE(file.append("next\n"));
  EXPECT_EQ(::read(reader, bytes.data(), bytes.size()), 6);
  EXPECT_TRUE(bytes.starts_with("\nnext\n"));
  ::close(reader);
}

}  // namespace
}  // namespace tools::kvd
