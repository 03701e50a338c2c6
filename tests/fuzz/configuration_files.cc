#include "libraft/base/check.h"
#include "tests/fuzz/target.h"
#include "tools/common/output/setting_text.h"
#include "tools/kvd/config.h"
#include "tools/kvd/settings.h"

namespace fuzz {

/// The file of --config-file, and the values in it.
const Target kConfigurationFiles{
    .name = "configuration_files",
    .parse =
        [](std::string_view input) {
          tools::Settings written;
          if (!input.empty() && input.size() < 2000)
            RAFT_CHECK(tools::kvd::add_file(written, "name = " + tools::setting_text(input), "kvd.conf") &&
                       written.at("name").value == input);
          tools::Settings settings;
          if (tools::kvd::add_file(settings, input, "kvd.conf")) {
            static_cast<void>(tools::kvd::check_settings(settings));
          }
        },
    .corpus =
        [] {
          return std::vector<std::string>{
              "name = a\ndata-dir = /var/lib/kvd\nlisten-client-urls = http://10.0.0.1:2379\n"
              "initial-cluster = a=http://10.0.0.1:2380\n",
              "name = \"a\\x20#\" # me\r\ncors = ['a', b]\nwal-dir = 'it''s'\n",
              "name: a\nclient-transport-security: &tls\n  cert-file: "
              "c.crt\npeer-transport-security:\n  <<: *tls\n",
              "x-all: &all {name: a}\nx-more: &more {<<: *all, data-dir: d}\n<<: [*more, *all]\n",
              "log-outputs: [kvd.log]\nenable-log-rotation: true\n"
              "log-rotation-config-json: '{\"maxsize\": 100, \"maxbackups\": 3}'\n",
              "name: 'a'\nheartbeat-interval: 100\nelection-timeout: 1000\nauto-compaction-retention: "
              "\"1h\"\n"
              "quota-backend-bytes: -1\nclient-transport-security:\n  client-cert-auth: true\n"
              "  trusted-ca-file: ca.crt\n"};
        },
};

}  // namespace fuzz
