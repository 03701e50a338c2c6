#include "libkv/member/resync.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <future>
#include <memory>
#include <optional>
#include <thread>

#include "libkv/client/snapshot.h"
#include "libkv/machine/state_directory.h"
#include "libkv/member/node_options.h"
#include "libkv/snapshot/state_sink.h"
#include "libraft/base/detached.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/units.h"

namespace kv::member {
namespace {

using raft::ErrorCode;
using raft::fail;

namespace fs = std::filesystem;

constexpr const char* kResyncFormat = "kvd resync, format 1";
constexpr std::string_view kDivergedStatePrefix = "snap-diverged-";

constexpr std::chrono::milliseconds kSnapshotRetryInterval{500};
/// A snapshot is given up if no data arrives for this time.
constexpr std::chrono::seconds kReceiveTimeout{20};
constexpr std::chrono::seconds kProgressInterval{1};

using Progress = std::function<void(const std::string&)>;

struct ResyncOrder {
  std::string diverged_state;  // the name of a directory in the data directory
  std::vector<std::string> from;
  std::string token;  // may be empty
};

raft::Result<std::optional<ResyncOrder>> read_order(const std::string& data_dir) {
  const std::string path = DataDirectory(data_dir).resync_file();
  std::ifstream in(path);
  if (!in) return std::optional<ResyncOrder>();
  ResyncOrder order;
  std::string line;
  if (!std::getline(in, line) || line != kResyncFormat) {
    return fail(ErrorCode::kMismatch, path, "has a format that this version does not support");
  }
  while (std::getline(in, line)) {
    if (line.starts_with("aside ")) order.diverged_state = line.substr(6);
    if (line.starts_with("from ")) order.from.push_back(line.substr(5));
    if (line.starts_with("token ")) order.token = line.substr(6);
  }
  if (!order.diverged_state.starts_with(kDivergedStatePrefix) ||
      order.diverged_state.find('/') != std::string::npos) {
    return fail(ErrorCode::kCorruption, path, "does not name the directory for the diverged state");
  }
  return std::optional(std::move(order));
}

/// Moves the diverged state away, if this has not been done yet. If it has, an earlier attempt crashed, and
/// the state in its place is an incomplete snapshot, which is deleted.
raft::Result<void> move_diverged_state(const std::string& data_dir, const ResyncOrder& order) {
  const std::string state = DataDirectory(data_dir).states();
  const std::string diverged_state = data_dir + "/" + order.diverged_state;
  std::error_code error;
  if (!fs::exists(diverged_state, error)) RETURN_IF_ERROR(raft::rename_durably(state, diverged_state));
  fs::remove_all(state, error);
  if (!error) fs::create_directory(state, error);
  if (error) return fail(ErrorCode::kIo, state, error.message());
  return raft::sync_path(data_dir);
}

raft::Result<client::Settings> client_settings(const Config& config, const std::string& text,
                                               const std::string& token) {
  ASSIGN_OR_RETURN(const Url url, raft::parse_url(text, raft::UrlUse::kClients));
  const raft::TlsOptions& tls = config.client_tls;
  const bool own = !tls.client_cert_file.empty();
  return client::Settings{.endpoints = {{text, url.host, url.port, url.has_tls(), url.unix_path}},
                          .tls = {.trusted_ca_file = tls.trusted_ca_file,
                                  .cert_file = own ? tls.client_cert_file : tls.cert_file,
                                  .key_file = own ? tls.client_key_file : tls.key_file,
                                  .skip_verify = config.creates_client_certificate},
                          .token = token};
}

/// Receives a snapshot from `url` into a database at `path`, verifies it, and closes the database.
raft::Result<raft::EntryId> fetch(const Config& config, std::uint64_t cluster, leveldb::Env& env,
                                  const std::string& path, const std::string& url, const std::string& token,
                                  const Progress& progress) {
  ASSIGN_OR_RETURN(client::Settings settings, client_settings(config, url, token));
  client::Client source(std::move(settings));
  client::SnapshotDownload download(
      source, {.idle_timeout = std::chrono::ceil<std::chrono::seconds>(scaled(config, kReceiveTimeout))});
  kv::StateSink sink(
      {.env = &env, .path = path, .cluster_id = cluster, .file_checksum = kv::FileChecksum::kAllowed});
  auto reported_at = std::chrono::steady_clock::now();
  for (std::uint64_t received = 0;;) {
    const auto part = download.next();
    if (!part) return fail(ErrorCode::kUnavailable, "the snapshot", part.error().text);
    if (!*part) break;
    RETURN_IF_ERROR(sink.write((*part)->blob()));
    received += (*part)->blob().size();
    if (std::chrono::steady_clock::now() - reported_at < kProgressInterval) continue;
    reported_at = std::chrono::steady_clock::now();
    progress("replacing a diverged state: received " + raft::format_bytes(received) + " of " +
             raft::format_bytes(received + (*part)->remaining_bytes()) + " from " + url);
  }
  ASSIGN_OR_RETURN(const kv::SnapshotHeader header, sink.finish());
  sink.take().reset();
  return header.last;
}

/// Tries all members until one of them sends a snapshot that the log can continue from.
raft::Result<raft::EntryId> fetch_from_any(const Config& config, std::uint64_t cluster, leveldb::Env& env,
                                           const ResyncOrder& order, raft::Index base,
                                           const raft::LogSink& log, const Progress& progress) {
  const std::string path = config.directory().states() + "/incoming";
  const auto until = std::chrono::steady_clock::now() + scaled(config, kResyncTimeout);
  for (;;) {
    std::string errors;
    for (const std::string& url : order.from) {
      progress("replacing a diverged state: requesting a snapshot from " + url);
      auto last = fetch(config, cluster, env, path, url, order.token, progress);
      if (last && last->index >= base) {
        log_event(log, raft::LogLevel::kInfo, "state-snapshot-fetched",
                  {{"from", url}, {"index", std::to_string(last->index.value())}});
        return last;
      }
      errors +=
          "; " + url + ": " +
          (last ? "its snapshot does not reach index " + std::to_string(base.value()) : last.error().text());
    }
    if (std::chrono::steady_clock::now() >= until) {
      return fail(ErrorCode::kUnavailable, config.directory().resync_file(),
                  "no other member sent a snapshot" + errors + "; restart this member to try again");
    }
    std::this_thread::sleep_for(kSnapshotRetryInterval);
  }
}

/// Writes an order to replace the state to the data directory, durably. Returns kAlreadyExists if an earlier
/// diverged state is still there: the cause must be investigated before the state is replaced again.
raft::Result<void> order_resync(const std::string& data_dir, raft::Index applied,
                                const std::vector<std::string>& from, const std::string& token) {
  std::error_code error;
  for (const auto& entry : fs::directory_iterator(data_dir, error)) {
    if (!entry.path().filename().string().starts_with(kDivergedStatePrefix)) continue;
    return fail(ErrorCode::kAlreadyExists, entry.path().string(),
                "an earlier diverged state is still here; find out why it diverged, remove this directory, "
                "and restart this member");
  }
  if (from.empty())
    return fail(ErrorCode::kNotFound, data_dir, "no other member has published its client URLs");
  std::string order = std::string(kResyncFormat) + "\naside " + std::string(kDivergedStatePrefix) +
                      std::to_string(applied.value()) + "\n";
  for (const std::string& url : from) order += "from " + url + "\n";
  if (!token.empty()) order += "token " + token + "\n";
  return raft::write_durably(DataDirectory(data_dir).resync_file(), order);
}

/// Creates a token for requests to other members. The result is nothing if the request should be repeated,
/// and an empty string if no token can be created.
std::future<std::optional<std::string>> request_own_token(kv::ReplicaServer& server) {
  const auto promise = std::make_shared<std::promise<std::optional<std::string>>>();
  auto token = promise->get_future();
  server.make_own_token([promise](const std::expected<std::string, kv::AuthRefusal>& made) {
    if (made) return promise->set_value(*made);
    // If authentication rejects the request, e.g. because root has no password, the other members may still
    // accept a certificate.
    const bool refused = std::holds_alternative<kv::KvError>(made.error());
    promise->set_value(refused ? std::optional<std::string>("") : std::nullopt);
  });
  return token;
}

}  // namespace

void StateRecovery::on_diverged(const kv::Divergence& found) {
  const std::lock_guard lock(mutex_);
  divergence_ = found;
}

bool StateRecovery::must_restart(kv::ReplicaServer& server, const std::string& data_dir,
                                 const raft::LogSink& log) {
  std::unique_lock lock(mutex_);
  const std::optional<kv::Divergence> found = divergence_;
  lock.unlock();
  if (!found) return false;
  if (!token_.valid() && server.auth_enabled()) token_ = request_own_token(server);
  if (token_.valid() && !raft::is_ready(token_)) return false;
  const auto token = token_.valid() ? token_.get() : std::string();
  if (!token) return false;  // the next call tries again
  lock.lock();
  divergence_.reset();
  lock.unlock();
  const kv::ServerStatus status = server.status();
  std::vector<std::string> from;
  for (const kv::MemberInfo& member : server.members()) {
    if (std::ranges::count(found->majority, member.id) == 0) continue;
    from.insert(member.id == status.leader ? from.begin() : from.end(), member.client_urls.begin(),
                member.client_urls.end());
  }
  const auto ordered = order_resync(data_dir, status.applied, from, *token);
  if (!ordered) {
    log_event(log, raft::LogLevel::kError, "state-recovery-failed",
              {{"error", ordered.error().text()}, {"action", "this member continues to reject requests"}});
  }
  return ordered.has_value();
}

raft::Result<bool> resync_if_ordered(const Config& config, std::uint64_t cluster, leveldb::Env& env,
                                     raft::LogStore& wal, const raft::LogSink& log,
                                     const Progress& progress) {
  const std::string& data_dir = config.data_dir;
  ASSIGN_OR_RETURN(const auto order, read_order(data_dir));
  if (!order) return false;
  RETURN_IF_ERROR(move_diverged_state(data_dir, *order));
  log_event(log, raft::LogLevel::kWarning, "state-recovery-started",
            {{"diverged_state", data_dir + "/" + order->diverged_state},
             {"action", "fetching a snapshot from another member"}});
  ASSIGN_OR_RETURN(const raft::EntryId last, fetch_from_any(config, cluster, env, *order,
                                                            wal.initial_state().base.index, log, progress));
  const std::string states = DataDirectory(data_dir).states();
  RETURN_IF_ERROR(raft::rename_durably(states + "/incoming", kv::state_path(states, last.index)));
  // As after a snapshot from a leader, the log continues after the last entry that the state covers.
  RETURN_IF_ERROR(wal.truncate_prefix(last));
  std::error_code error;
  fs::remove(DataDirectory(data_dir).resync_file(), error);
  if (error) return fail(ErrorCode::kIo, DataDirectory(data_dir).resync_file(), error.message());
  RETURN_IF_ERROR(raft::sync_path(data_dir));
  return true;
}

}  // namespace kv::member
