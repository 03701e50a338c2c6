#include "tools/backups/member_input.h"

#include <utility>

#include "libkv/client/snapshot.h"
#include "tools/common/cluster/connection.h"

namespace tools {
namespace {

constexpr auto kMemberOptions = concat(kServerOptions, kSecurityOptions);

class MemberInput final : public Input {
 public:
  MemberInput(kv::client::Settings settings, std::string url)
      : Input(std::move(url)), client_(std::move(settings)) {}

  Outcome<std::string> read(std::size_t bytes_max) override {
    while (unread_.empty()) {
      auto part = outcome_of(download_.next());
      if (!part) return refuse(part.error().exit, name() + ": " + part.error().text);
      if (!*part) break;
      unread_ = std::move(*(*part)->mutable_blob());
    }
    std::string bytes = unread_.substr(0, bytes_max);
    unread_.erase(0, bytes_max);
    return bytes;
  }

 private:
  kv::client::Client client_;
  kv::client::SnapshotDownload download_{client_};
  std::string unread_;
};

}  // namespace

Outcome<std::unique_ptr<Input>> open_member(const std::string& url) {
  TRY_ASSIGN(
      const auto parsed,
      OptionParser({}, kMemberOptions).parse({"--endpoints", url}, process_environment, kClientPrefixes));
  kv::client::Settings settings;
  TRY(read_connection(parsed, settings));
  TRY(read_credentials(parsed, "user", "password", read_password_from_terminal, settings));
  return std::make_unique<MemberInput>(std::move(settings), url);
}

}  // namespace tools
