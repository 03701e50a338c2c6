#include "libkv/backup/report.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

namespace kv::backup {
namespace {

class BackupReport : public ::testing::Test {
 protected:
  static constexpr std::uint64_t kTime = 1'800'000'000'000;

  BackupReport() {
    const Settings& settings =
        input.settings.emplace(parse_settings("BACKUP_DIR=/b\nREMOTE=a:b\nENCRYPT_TO=age1x"));
    input.service = {.written = kTime,
                     .archive = archive_id(settings),
                     .remote = remote_id(settings),
                     .max_loss = 60'000,
                     .steps = {{Step::kTest, {.succeeded = kTime}}}};
    input.archivers[archive_id(settings)] = {.complete_until = kTime, .uploaded_until = kTime};
  }

  [[nodiscard]] std::string alarms(std::uint64_t now = kTime) const {
    const Report report = judge(input, now);
    std::string text;
    if (report.archive && !report.is_current(*report.archive, now)) text += "archive;";
    if (report.remote && !report.is_current(*report.remote, now)) text += "remote;";
    for (const StepReport& one : report.steps) {
      if (one.is_problem())
        text += std::string(step_name(one.step)) + " " + std::string(state_name(one.state)) + ";";
    }
    return text;
  }

  ReportInput input;
};

TEST_F(BackupReport, WhatWasProvenForOtherSettingsDoesNotCount) {
  EXPECT_EQ(alarms(), "");
  input.settings->encrypt_to = "age1y";
  EXPECT_EQ(alarms(), "remote;");
  input.settings->backup_dir = "/c";
  EXPECT_EQ(alarms(), "archive;remote;");
}

TEST_F(BackupReport, DestinationsThatAreNotConfiguredRaiseNoAlarm) {
  input.archivers.begin()->second.uploaded_until = 0;
  input.archivers[1] = {};
  input.settings->remote.clear();
  EXPECT_EQ(alarms(), "");
  input.settings->backup_dir = kSettingOff;
  EXPECT_EQ(alarms(), "archive;") << "without the service, an archiver by hand counts";
  input.archivers.erase(1);
  EXPECT_EQ(alarms(2 * kTime), "");
}

TEST_F(BackupReport, AServiceThatNeverStartedIsMissedIfTheSettingsWereEdited) {
  input.service.reset();
  input.archivers.clear();
  EXPECT_EQ(alarms(), "archive;remote;service never-started;");
  input.settings = Settings();
  EXPECT_EQ(alarms(), "");
  input.archivers = {{1, {.complete_until = kTime}}, {2, {}}};
  EXPECT_EQ(alarms(), "archive;");
}

TEST_F(BackupReport, SilenceAndTimesInTheFutureAreAlarmsAlsoWithoutTheSettings) {
  input.settings.reset();
  EXPECT_EQ(alarms(kTime + 30'000), "");
  EXPECT_EQ(alarms(kTime + 60'000), "service stopped;");
  EXPECT_EQ(alarms(kTime + 60'001), "archive;remote;service stopped;");
  EXPECT_EQ(alarms(kTime - 60'000), "archive;remote;service stopped;");
}

TEST_F(BackupReport, StepsAreOverdueFailedOrHung) {
  StepRecord& step = input.service->steps[Step::kTest];
  step = {.due = kTime};
  EXPECT_EQ(alarms(), "");
  EXPECT_EQ(alarms(kTime + 1), "test overdue;");
  step = {.deadline = kTime, .error = "damaged"};
  EXPECT_EQ(alarms(), "test failed;");
  EXPECT_EQ(alarms(kTime + 1), "test hung;");
}

TEST_F(BackupReport, InvalidSettingsAreAnAlarmAndRemoveNoDestination) {
  input.settings = parse_settings("BACKUP_DIR=none\nREMOT=a:b");
  EXPECT_EQ(alarms(), "settings failed;");
  EXPECT_EQ(judge(input, kTime).remote, kTime);
}

TEST_F(BackupReport, ARecordIsReadWholeOrNotAtAll) {
  input.service->mount = "/my disk";
  input.service->steps[Step::kSave] = {1, 2, 3, "a \"b\" \\\nend\n"};
  const std::string text = encode_service_record(*input.service);
  EXPECT_EQ(decode_service_record(text), input.service);
  for (std::size_t size = 0; size + 1 < text.size(); ++size)
    EXPECT_FALSE(decode_service_record(text.substr(0, size))) << size;
}

}  // namespace
}  // namespace kv::backup
