// The metrics for /metrics, under etcd's names (ETCD_API.md#metrics).
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/export.h"
#include "libkv/rpc/server.h"
#include "libkv/server/server.h"
#include "libraft/disk/disk_env.h"

namespace kv::api {

struct ApiOptions;

/// Statistics of the connection to one peer.
struct PeerMetrics {
  std::string peer;  ///< member ID in hexadecimal
  bool connected = false;
  std::uint64_t bytes_sent = 0;
  std::uint64_t send_failures = 0;
  std::uint64_t bytes_received = 0;
};

/// When a file with certificates expires.
struct CertificateMetrics {
  std::string option;  ///< the option that names the file
  std::string file;
  // In seconds since 1970-01-01 00:00 UTC:
  std::int64_t expires = 0;
  std::int64_t renewal = 0;  ///< from then on, the file should be replaced
};

/// A step of the backup service.
struct BackupStepMetrics {
  std::string step;
  std::string state;
  std::uint64_t succeeded = 0;  ///< in milliseconds since 1970; 0: never
};

/// The times up to which all writes can be restored, in milliseconds since 1970. Not set: there is no such
/// place.
struct BackupMetrics {
  std::optional<std::uint64_t> archive;
  std::optional<std::uint64_t> remote;
};

/// The repairs of the data directory, and files that are not part of the database.
struct RepairMetrics {
  std::uint64_t count = 0;
  std::uint64_t last_began = 0;  ///< in seconds since 1970; 0: never
  bool is_under_way = false;
  std::uint64_t damaged_bytes = 0;   ///< kept until the repair is complete
  std::uint64_t snapshot_bytes = 0;  ///< of an incomplete snapshot
};

/// Operations whose duration is measured.
enum class Timed : std::uint8_t {
  kLogSync,     ///< one write to the Raft log, including fsync
  kApply,       ///< applying one batch of committed entries
  kStateSync,   ///< writing the state to disk, before the log is compacted
  kDefragment,  ///< one defragmentation of the database
};

/// Thread-safe.
class Metrics {
 public:
  KV_EXPORT static std::unique_ptr<Metrics> create();
  virtual ~Metrics() = default;

  /// The observer to pass to rpc::Server::create. It counts calls and bytes. All methods must be registered
  /// before page() is called for the first time.
  virtual rpc::ServerObserver observer() = 0;
  /// Counts one request by the API version that the client reports; empty if it reports none.
  virtual void count_client(std::string_view api_version) = 0;
  /// The same for a call of a method with streams.
  virtual void count_stream_client(std::string_view api_version) = 0;
  /// Counts one request of /health.
  virtual void count_health(bool healthy) = 0;
  /// Counts one of the fixed checks of a page, which is "livez" or "readyz".
  virtual void count_check(const std::string& page, const std::string& check, bool passed) = 0;
  virtual void observe(Timed what, std::chrono::nanoseconds took) = 0;
  /// Adds a measured round-trip time to `peer`.
  virtual void observe_round_trip(const std::string& peer, std::chrono::nanoseconds took) = 0;
  /// Replaces the values for all files.
  virtual void set_certificates(std::vector<CertificateMetrics> certificates) = 0;
  /// Sets the space on the disk of this member. Until then, the page does not contain it.
  virtual void set_disk_space(const raft::DiskSpace& space) = 0;
  virtual void set_backups(const BackupMetrics& backups) = 0;
  /// `max_loss`: how far the backups may be behind.
  virtual void set_backup_service(std::chrono::milliseconds max_loss,
                                  const std::vector<BackupStepMetrics>& steps) = 0;
  /// Sets whether the data directory still has the flat layout, although the upgrade is
  /// confirmed.
  virtual void set_migration_postponed(bool is_postponed) = 0;
  virtual void set_repairs(const RepairMetrics& repairs) = 0;
  /// Counts a transfer of a snapshot to `peer` that has ended.
  virtual void count_snapshot(const std::string& peer, bool has_succeeded) = 0;

  /// Returns the page in Prometheus' text format. Gauges have the current values of `server` and `peers`.
  virtual std::string page(KvServer& server, const std::vector<PeerMetrics>& peers,
                           const ApiOptions& options) = 0;
};

}  // namespace kv::api
