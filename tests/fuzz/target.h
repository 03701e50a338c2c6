// The parsers of foreign bytes, with valid inputs for each of them.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace fuzz {

struct Target {
  std::string_view name;
  /// Parses `input`. Whatever the input is, this must return soon, and may not allocate much more than the
  /// size of the input. Results that are wrong abort with RAFT_CHECK.
  void (*parse)(std::string_view input);
  /// Returns valid inputs, which are then changed at random.
  std::vector<std::string> (*corpus)();
};

extern const Target kApiRequests;
extern const Target kArchives;
extern const Target kBackupSettings;
extern const Target kCommands;
extern const Target kCompressedValues;
extern const Target kConfigurationFiles;
extern const Target kDatabaseFiles;
extern const Target kDatabaseRows;
extern const Target kEnvFiles;
extern const Target kEtcdLogs;
extern const Target kFoundingMessages;
extern const Target kGrpcMessages;
extern const Target kHttp1Requests;
extern const Target kHttp2Frames;
extern const Target kJsonRequests;
extern const Target kKubernetesValues;
extern const Target kKvctlInput;
extern const Target kLogRecords;
extern const Target kPeerFrames;
extern const Target kPeerHandshakes;
extern const Target kSnapshots;
extern const Target kSrvResponses;
extern const Target kStateCopies;
extern const Target kTypedText;
extern const Target kUrls;
extern const Target kWebSocketFrames;

/// All of them, in alphabetical order.
std::span<const Target* const> targets();

}  // namespace fuzz
