#include "libkv/backup/settings.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <random>
#include <string>
#include <utility>
#include <vector>

namespace kv::backup {
namespace {

TEST(BackupSettings, DefaultsAskForNothing) {
  const Settings settings =
      parse_settings("DATA_DIR=/var/lib/kvd\nBACKUP_DIR=/var/lib/kvd-backup/\nKEEP_DAYS=14\n#REMOTE=a:b\n");
  EXPECT_EQ(settings, Settings{.has_keep_days = true});
  EXPECT_FALSE(settings.asks_for_backups());
  EXPECT_TRUE(parse_settings("REMOTE=a:b").asks_for_backups());
  EXPECT_TRUE(parse_settings("REMOTE=a:b\nBACKUP_DIR=none").is_off());
}

TEST(BackupSettings, EveryWayToWriteThemGivesTheSameResult) {
  const Settings expected{.data_dir = "/srv/my data",
                          .backup_dir = "/mnt/b#2",
                          .remote = "s3:bucket/kvd",
                          .encrypt_to = "ssh-rsa AAAAbc== me@host",
                          .keep_days = 3,
                          .has_keep_days = true,
                          .backup_interval = std::chrono::minutes(90),
                          .test_interval = std::chrono::days(2),
                          .environment = {{"AWS_SECRET_ACCESS_KEY", "a$b;c="}}};
  for (unsigned seed = 0; seed < 500; ++seed) {
    std::mt19937 random(seed);
    const auto any = [&](const std::vector<std::string>& all) { return all[random() % all.size()]; };
    std::vector<std::pair<std::string, std::string>> values = {
        {"DATA_DIR", expected.data_dir + any({"", "/"})},
        {"BACKUP_DIR", expected.backup_dir},
        {"REMOTE", any({"", "rclone:"}) + expected.remote},
        {"ENCRYPT_TO", expected.encrypt_to},
        {"KEEP_DAYS", "3"},
        {"BACKUP_INTERVAL", any({"90m", "1h30m"})},
        {"TEST_INTERVAL", any({"2d", "48h"})},
        {"AWS_SECRET_ACCESS_KEY", "a$b;c="}};
    std::ranges::shuffle(values, random);
    std::string text = any({"", "\ufeff"});
    for (const auto& [name, value] : values) {
      text += any({"", "  # it's a comment", "; REMOTE=x:y", name + "=earlier"}) + any({"\n", "\r\n"});
      text += any({"", "\t", "export "}) + name + any({"=", " = "});
      text += any({value, "'" + value + "'", '"' + value + '"', "\\\n" + value, quote_setting(value)});
      text += any({"", " \t", " # \"why\" $x"}) + "\n";
    }
    if (seed % 2 == 0) text.pop_back();
    ASSERT_EQ(parse_settings(text), expected) << "seed " << seed << ":\n" << text;
  }
}

TEST(BackupSettings, QuotedValuesAreReadBack) {
  constexpr std::string_view kCharacters = "aB=/ \t\n#;'\"\\$`{(:";
  for (unsigned seed = 0; seed < 2000; ++seed) {
    std::mt19937 random(seed);
    std::string value(random() % 8, ' ');
    for (char& c : value) c = kCharacters[random() % kCharacters.size()];
    ASSERT_EQ(parse_settings("RCLONE_X=" + quote_setting(value)),
              (Settings{.environment = {{"RCLONE_X", value}}}))
        << "seed " << seed << ": " << value;
  }
}

TEST(BackupSettings, MistakesAreNamedWithTheirLineAndWithoutTheValue) {
  const std::map<std::string, std::string> mistakes = {
      {"ENCRYPT_T0=age1secret", "unknown setting"},
      {"encrypt_to=age1secret", "unknown setting"},
      {"ENCRYPT_TO: age1secret", "NAME=VALUE"},
      {"age1secret", "NAME=VALUE"},
      {"ENCRYPT_TO=$secret", "not expanded"},
      {"ENCRYPT_TO=\"$(cat secret)\"", "not expanded"},
      {"RCLONE_CONFIG=$HOME/secret", "not expanded"},
      {"ENCRYPT_TO=\"age1secret", "closing quote"},
      {"REMOTE=a:secret\"", "opening quote"},
      {"ENCRYPT_TO='' age1secret", "only a comment"},
      {"ENCRYPT_TO=AGE-SECRET-KEY-secret", "private key"},
      {"ENCRYPT_TO=secret.pub", "absolute path"},
      {"REMOTE=a:b ENCRYPT_TO=age1secret", "own line"},
      {"REMOTE=a:b; secret", "comments begin"},
      {"REMOTE=secret/kvd", "colon"},
      {"REMOTE=a:secret\u00a0", "invisible"},
      {"REMOTE=\u201ca:secret\u201d", "typographic"},
      {"BACKUP_DIR=s3:secret", "belongs in REMOTE"},
      {"BACKUP_DIR=", "absolute path"},
      {"KEEP_DAYS=-1", "whole number"},
      {"BACKUP_INTERVAL=24", "with a unit"},
      {"MAX_LOSS=0s", "positive"},
  };
  for (const auto& [line, reason] : mistakes) {
    const Settings settings = parse_settings("# first\n" + line + "\nDATA_DIR=\"/found\"\n");
    ASSERT_EQ(settings.errors.size(), 1U) << line;
    const std::string& error = settings.errors.front();
    EXPECT_TRUE(error.starts_with("line 2: ") && error.contains(reason) && !error.contains("secret"))
        << error;
    EXPECT_EQ(settings.data_dir, "/found") << line;
  }
  for (const char* contradiction :
       {"BACKUP_DIR=/a\nREMOTE=/a/b", "BACKUP_DIR=/var/lib/kvd", "REMOTE=a:\nMAX_LOSS=2s"})
    EXPECT_EQ(parse_settings(contradiction).errors.size(), 1U) << contradiction;
}

TEST(BackupSettings, LinesOfTheOperatorAreWarningsWithoutTheValue) {
  for (const std::string line :
       {"HEALTHCHECK_URL=https://secret/$ID;a=1", "COPY=$BACKUP_DIR/secret", "MAX_FILES=secret",
        "HTTP_TIMEOUT=secret", "PING_INTERVAL=secret", "OFFSITE_KEEP_DAYS=secret", "REMOTE_HOST='secret'",
        "a secret note about the remote", "OWN=\"secret", "KEEP_DAYS2=secret", "PATH=/secret:$PATH",
        "AWS_REGION secret"}) {
    const Settings settings = parse_settings("KEEP_DAYS=7\n" + line + "\nDATA_DIR=/found\n");
    EXPECT_TRUE(settings.errors.empty()) << line;
    ASSERT_EQ(settings.warnings.size(), 1U) << line;
    EXPECT_TRUE(settings.warnings[0].starts_with("line 2") && !settings.warnings[0].contains("secret"))
        << line;
    EXPECT_EQ(settings.data_dir, "/found") << line;
  }
  EXPECT_EQ(parse_settings("B2_KEY=k\nKVSNAP_CONFIG=/other").environment,
            (std::map<std::string, std::string>{{"B2_KEY", "k"}}));
}

TEST(BackupSettings, TheDefaultRetentionDeletesNothingBesideAnUnknownLine) {
  EXPECT_TRUE(parse_settings("RETENTION=90").keeps_all);
  EXPECT_TRUE(parse_settings("hold them for 90 days").keeps_all);
  EXPECT_FALSE(parse_settings("RETENTION=90\nKEEP_DAYS=7").keeps_all);
  EXPECT_FALSE(parse_settings("AWS_REGION=x").keeps_all);
}

TEST(BackupSettings, ALineThatSeemsMeantAsAVitalSettingIsAnError) {
  for (const char* line : {"KEEP_DAY=90",
                           "KEEP_DAYS=14\nkeep_days=90",
                           "KEEP-DAYS=90",
                           "KEEP DAYS=90",
                           "REMOTES=a:b",
                           "RECIPIENT=age1key",
                           "export keep_days 90",
                           "OWN=1 REMOTE=a:b",
                           "Environment=KEEP_DAYS=90",
                           "OWN=x;KEEP_DAYS=90",
                           "OWN=xENCRYPT_TO=age1key",
                           "Environment=\"REMOTE=a:b\"",
                           "ENCRYPT_TO=none\nKEY=age1key",
                           "AWS_REGION=x;KEEP_DAYS=90",
                           "AWS_REGION=xENCRYPT_TO=age1key",
                           "MAX_LOS=10s",
                           "BACKUP_INTERVALL=1h",
                           "KVD_BACKUP_DIR=/mnt",
                           "BACKUP_REMOTE=a:b",
                           "RCLONE_REMOTE=a:b",
                           "ENCRYPT_TO=age1key\nDESTINATION=a:b"})
    EXPECT_EQ(parse_settings(line).errors.size(), 1U) << line;
  for (const char* line : {"RCLONE_CONFIG_FAR_REMOTE=a:b", "REMOTE=a:b\nGIT_REMOTE=origin",
                           "ENCRYPT_TO=age1key\nPING=https://monitor"})
    EXPECT_TRUE(parse_settings(line).errors.empty()) << line;
}

}  // namespace
}  // namespace kv::backup
