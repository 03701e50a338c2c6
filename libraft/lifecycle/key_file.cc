#include "libraft/lifecycle/key_file.h"

#include <cstdint>

#include "libraft/base/base64.h"
#include "libraft/base/bytes.h"
#include "libraft/base/format.h"
#include "libraft/base/text_record.h"
#include "libraft/net/member_key.h"

namespace raft {
namespace {

std::string encode_key_file(const std::string& secret) {
  return with_checksum_line(formatted("kvd member key, format 1\nsecret {}\n", base64_encode(secret)));
}

}  // namespace

Result<std::optional<std::string>> read_key_file(const MemberDirectory& directory) {
  ASSIGN_OR_RETURN(const auto text, directory.read(kMemberKeyFile));
  if (!text) return std::nullopt;
  const TextRecord record(*text);
  std::string secret = base64_decode(record.first("secret").word(1)).value_or("");
  const auto checked = record.check(encode_key_file(secret), directory.path(kMemberKeyFile));
  if (!checked && checked.error().code == ErrorCode::kMismatch) return fail(checked.error());
  return checked && secret.size() == kMemberKeyBytes ? std::optional(std::move(secret)) : std::nullopt;
}

Result<void> write_key_file(const MemberDirectory& directory, const std::string& secret) {
  return directory.write(kMemberKeyFile, encode_key_file(secret));
}

std::string draw_secret(const ClusterConfig& config) {
  std::string secret;
  while (secret.size() < kMemberKeyBytes) ByteWriter(secret).u64(config.random());
  return secret;
}

}  // namespace raft
