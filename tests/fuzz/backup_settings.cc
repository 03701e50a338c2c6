#include <string>
#include <string_view>
#include <vector>

#include "libkv/backup/report.h"
#include "libraft/base/check.h"
#include "tests/fuzz/target.h"

namespace fuzz {

/// The settings of the backup service, and its record in the data directory.
const Target kBackupSettings{
    .name = "backup_settings",
    .parse =
        [](std::string_view input) {
          using namespace kv::backup;
          const Settings settings = parse_settings(input);
          const Report report = judge({.settings = settings, .service = decode_service_record(input)}, 1);
          RAFT_CHECK(report.archive.value_or(0) == 0 && report.remote.value_or(0) == 0);
          RAFT_CHECK(settings.data_dir.starts_with('/'));
          constexpr std::size_t kQuotedBytesMax = 16U << 10U;  // quoting makes a file longer
          if (input.size() > kQuotedBytesMax) return;
          std::string text = "ENCRYPT_TO=" + quote_setting(settings.encrypt_to) + "\n";
          for (const auto& [name, value] : settings.environment)
            text += name + "=" + quote_setting(value) + "\n";
          const Settings again = parse_settings(text);
          RAFT_CHECK(again.encrypt_to == settings.encrypt_to);
          // A name like that of a setting needs that setting beside it.
          RAFT_CHECK(again.environment == settings.environment || !again.errors.empty());
        },
    .corpus =
        [] {
          using namespace kv::backup;
          return std::vector<std::string>{
              "# backups\nDATA_DIR=/var/lib/kvd\nBACKUP_DIR='/mnt/my disk/'\nKEEP_DAYS = 14 # two weeks\n",
              "export REMOTE=\"rclone:s3:bucket/kvd\"\r\nENCRYPT_TO=age1a,\\\nage1b\r\nTEST_INTERVAL=7d",
              "MAX_LOSS=1m30s\nRCLONE_CONFIG_S3_TOKEN=\"{\\\"a\\\":\n1}\"\nAWS_SECRET_ACCESS_KEY=a$b\n",
              encode_service_record(
                  {.written = 1, .max_loss = 5, .mount = "/", .steps = {{Step::kSave, {1, 2, 3, "full"}}}})};
        },
};

}  // namespace fuzz
