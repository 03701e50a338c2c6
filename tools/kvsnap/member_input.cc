#include "tools/kvsnap/member_input.h"

#include <cstdlib>
#include <utility>

#include "libkv/client/snapshot.h"
#include "tools/common/connection.h"

namespace tools::kvsnap {
namespace {

constexpr auto kMemberOptions = concat(kServerOptions, kSecurityOptions);

class MemberInput final : public Input {
 public:
  MemberInput(kv::client::Settings settings, std::string url)
      : client_(std::move(settings)), url_(std::move(url)) {}

  Outcome<std::string> read(std::size_t bytes_max) override {
    while (unread_.empty()) {
      auto part = outcome_of(download_.next());
      if (!part) return refuse(part.error().exit, url_ + ": " + part.error().text);
      if (!*part) break;
      unread_ = std::move(*(*part)->mutable_blob());
    }
    std::string bytes = unread_.substr(0, bytes_max);
    unread_.erase(0, bytes_max);
    return bytes;
  }
  [[nodiscard]] std::uint64_t bytes_total() const override { return 0; }
  [[nodiscard]] const std::string& name() const override { return url_; }

 private:
  kv::client::Client client_;
  kv::client::SnapshotDownload download_{client_};
  std::string unread_;
  const std::string url_;
};

}  // namespace

Outcome<std::unique_ptr<Input>> open_member(const std::string& url) {
  const Environment environment = [](const std::string& name) {
    const char* const value = std::getenv(name.c_str());
    return value == nullptr ? std::nullopt : std::optional<std::string>(value);
  };
  TRY_ASSIGN(const auto parsed,
             OptionParser({}, kMemberOptions).parse({"--endpoints", url}, environment, kClientPrefixes));
  kv::client::Settings settings;
  TRY(read_connection(parsed, settings));
  TRY(read_credentials(parsed, "user", "password", read_password_from_terminal, settings));
  return std::make_unique<MemberInput>(std::move(settings), url);
}

}  // namespace tools::kvsnap
