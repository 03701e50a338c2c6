// Carries out the repair of a damaged data directory (libraft/repair/README.md).
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/log_sink.h"
#include "libraft/cluster/config.h"
#include "libraft/export.h"
#include "libraft/repair/plan.h"

namespace raft {

/// Encodes the response to PeerRequest::kReport.
RAFT_EXPORT std::string encode_peer_report(const MemberCodec& codec, const PeerReport& report);
/// Returns nothing if `bytes` is malformed.
RAFT_EXPORT std::optional<PeerReport> decode_peer_report(const MemberCodec& codec, std::string_view bytes);

/// What a start has learned about the log and the state before it has failed.
struct OpenAttempt {
  std::optional<DamagedPart> opening;  ///< the part that was being opened
  std::optional<OpenedParts> opened;   ///< until the state is open, `applied` is the base of the log
};

/// Returns the damage that has made a start fail with `error`, if that is the cause.
RAFT_EXPORT std::optional<Damage> find_damage(const MemberDirectory& directory, const Error& error,
                                              const OpenAttempt& attempt);

struct RepairRequest {
  Damage damage;
  std::vector<std::string> peer_urls;  ///< besides those in the settings
  bool is_starting = false;            ///< if so, the others get some seconds to start too
  bool has_failed = false;             ///< the replica has stopped and cannot ask later, so it waits too
  /// Set by a member that still works, and so has something to lose. Another member then counts only if
  /// it has checked its files for this nonce, which must stay the same for as long as the damage lasts.
  std::optional<std::uint64_t> check_nonce = std::nullopt;
  std::stop_token stop;
  /// Called when the repair may begin, before it is ordered. May be null.
  std::function<Result<void>(const RepairRecord&)> prepare = nullptr;
  /// Receives the reports of the others, even if there is no repair. May be null.
  std::function<void(const PeerReport&)> report = nullptr;
};

/// Asks the other members whether the damage can be repaired. If so, records the repair for the next start.
/// Otherwise changes nothing, and returns why not: kNotFound if no other member is known, kUnavailable
/// if too few of them respond for now, and kTimeout if they are still checking their files.
RAFT_EXPORT Result<void> order_repair(const ClusterConfig& config, const RepairRequest& request,
                                      const LogSink& log);

/// Logs why order_repair() has refused, unless there is no other member.
RAFT_EXPORT void log_refused_repair(const LogSink& log, const Error& refusal);

/// Carries out a recorded repair during a start, and completes it once the member has caught up. Used by one
/// thread at a time.
class RAFT_EXPORT Repairs {
 public:
  /// Reads the record of the last repair. The directory of `config` must outlive this object.
  Result<void> load(const ClusterConfig& config);

  // The steps of a start, in this order.
  void opening_log() { attempt_ = {.opening = DamagedPart::kLog, .opened = {}}; }
  /// Moves damaged files to the repair's folder. The state was kept until the log proved to be sound.
  Result<void> opening_state(const Identity& owner, OpenedParts log);
  /// Returns what accept_parts() needs.
  OpenedParts opened(EntryId applied);

  [[nodiscard]] const OpenAttempt& attempt() const { return attempt_; }
  [[nodiscard]] const RepairRecord& record() const { return record_; }
  /// Whether the state may be empty, although the log lacks the first entries.
  [[nodiscard]] bool fetches_state() const { return fetches_state_; }
  /// Returns the members that may be asked for a snapshot, for DriverParts::state_sources.
  [[nodiscard]] std::vector<NodeId> state_sources() const;
  /// The size of the damaged files that are kept.
  [[nodiscard]] std::uint64_t damaged_bytes() const { return damaged_bytes_; }

  /// Ends the repair, and removes the damaged files. The member must be a voter with a verified state.
  void complete(const LogSink& log);
  /// Whether complete() could not record the end, for example because the disk was full.
  [[nodiscard]] bool has_unrecorded_end() const { return has_unrecorded_end_; }
  /// Tries that again, and then removes the damaged files.
  Result<void> record_end();

 private:
  [[nodiscard]] std::vector<std::string> damaged_paths() const;
  [[nodiscard]] std::string place_of_damaged_state() const;
  Result<void> move_damaged_files() const;

  const MemberDirectory* directory_ = nullptr;
  RepairRecord record_;
  OpenAttempt attempt_;
  bool fetches_state_ = false;
  bool has_unrecorded_end_ = false;
  std::uint64_t damaged_bytes_ = 0;
};

}  // namespace raft
