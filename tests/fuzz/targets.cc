#include <array>

#include "tests/fuzz/target.h"

namespace fuzz {

std::span<const Target* const> targets() {
  static constexpr std::array kAll{
      &kApiRequests,        &kArchives,      &kBackupSettings, &kCommands,    &kCompressedValues,
      &kConfigurationFiles, &kDatabaseFiles, &kDatabaseRows,   &kEnvFiles,    &kEtcdLogs,
      &kFoundingMessages,   &kGrpcMessages,  &kHttp1Requests,  &kHttp2Frames, &kJsonRequests,
      &kKubernetesValues,   &kKvctlInput,    &kLogRecords,     &kPeerFrames,  &kPeerHandshakes,
      &kSnapshots,          &kSrvResponses,  &kStateCopies,    &kTypedText,   &kUrls,
      &kWebSocketFrames};
  return kAll;
}

}  // namespace fuzz
