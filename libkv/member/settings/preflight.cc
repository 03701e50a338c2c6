#include "libkv/member/settings/preflight.h"

#include <fcntl.h>
#include <leveldb/env.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "libkv/auth/auth_rows.h"
#include "libkv/directory/member_files.h"
#include "libkv/etcd/bbolt/database.h"
#include "libkv/etcd/format.h"
#include "libkv/machine/states/state_directory.h"
#include "libkv/member/access.h"
#include "libkv/member/certificates.h"
#include "libkv/member/node_options.h"
#include "libkv/member/peer_schemes.h"
#include "libkv/move/move.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/mvcc/storage/database.h"
#include "libraft/base/durable_file.h"
#include "libraft/disk/member_env.h"
#include "libraft/disk/open_files.h"
#include "libraft/socket/tls_context.h"

namespace kv::member {
namespace {

namespace fs = std::filesystem;
using ObstacleKind = StartObstacle::Kind;

StartObstacle obstacle(ObstacleKind kind, raft::ErrorCode code, std::string where, std::string what) {
  return {kind, {code, std::move(where), std::move(what)}};
}

/// Checks the effective permissions of the process, which also apply when it opens the file.
bool has_access(const fs::path& path, int mode) {
  return ::faccessat(AT_FDCWD, path.c_str(), mode, AT_EACCESS) == 0;
}

std::optional<StartObstacle> check_readable(const std::string& option, const std::string& path) {
  if (has_access(path, R_OK)) return std::nullopt;
  const bool denied = errno == EACCES;
  return obstacle(denied ? ObstacleKind::kNoPermission : ObstacleKind::kMissingFile,
                  raft::ErrorCode::kInvalidArgument, path,
                  std::system_category().message(errno) + "; check --" + option +
                      (denied ? " and the permissions of the file" : ""));
}

/// Returns an error if a file has the wrong content, or if a private key belongs to another certificate.
std::optional<StartObstacle> check_tls_files(const Config& config) {
  const auto uses_tls = [](const std::vector<Url>& urls) { return std::ranges::any_of(urls, &Url::has_tls); };
  std::vector<raft::TlsOptions> used;
  const bool clients = uses_tls(config.listen_client_urls) || uses_tls(config.listen_client_http_urls) ||
                       uses_tls(config.listen_metrics_urls);
  if (clients && !config.creates_client_certificate) used.push_back(config.client_tls);
  if (config.uses_peer_tls && !config.creates_peer_certificate) used.push_back(config.peer_tls);
  for (const raft::TlsOptions& options : used) {
    auto loaded = raft::TlsContext::for_server(options);
    if (loaded) loaded = raft::TlsContext::for_client(options);
    if (!loaded) return StartObstacle{ObstacleKind::kWrongContent, loaded.error()};
  }
  if (const auto tls = peer_tls_of(config); tls && !config.uses_peer_tls) {
    if (const auto loaded = raft::TlsContext::for_client(*tls); !loaded)
      return StartObstacle{ObstacleKind::kWrongContent, loaded.error()};
  }
  return std::nullopt;
}

/// Returns an error if the keys for JWTs cannot be used.
std::optional<StartObstacle> check_token_keys(const Config& config) {
  if (!config.jwt) return std::nullopt;
  for (const std::string& path : {config.jwt->public_key_file, config.jwt->private_key_file}) {
    if (path.empty()) continue;
    if (auto found = check_readable("auth-token", path)) return found;
  }
  if (const auto loaded = Jwt::load(*config.jwt); !loaded) {
    const raft::Error& error = loaded.error();
    return StartObstacle{ObstacleKind::kWrongContent,
                         {error.code, "--auth-token", error.text(), error.cause}};
  }
  return std::nullopt;
}

/// Returns the directory, or if it does not exist, its nearest parent that does. The directory will be
/// created there.
fs::path nearest_existing(fs::path path) {
  std::error_code error;
  path = fs::absolute(path, error);
  while (path.has_relative_path() && !fs::exists(path, error) && !error) path = path.parent_path();
  return path;
}

std::optional<StartObstacle> check_writable(const std::string& option, const std::string& wanted) {
  const fs::path path = nearest_existing(wanted);
  std::error_code error;
  if (!error && fs::exists(path, error) && !fs::is_directory(path, error)) {
    return obstacle(ObstacleKind::kNotADirectory, raft::ErrorCode::kIo, path.string(),
                    "is not a directory; check --" + option);
  }
  if (has_access(path, R_OK | W_OK | X_OK) || (errno != EACCES && errno != EROFS)) return std::nullopt;
  return obstacle(ObstacleKind::kNoPermission, raft::ErrorCode::kIo, path.string(),
                  std::system_category().message(errno) + " for user " + std::to_string(::geteuid()) +
                      "; check --" + option + " and the owner and permissions of the directory");
}

std::optional<StartObstacle> check_own(const fs::path& path, int mode, const std::string& option) {
  if (has_access(path, mode) || errno != EACCES) return std::nullopt;
  return obstacle(ObstacleKind::kNoPermission, raft::ErrorCode::kIo, path,
                  "Permission denied for user " + std::to_string(::geteuid()) +
                      "; make this user the owner of everything in --" + option +
                      ", with chown -R, and give it access with chmod -R u+rwX");
}

/// Checks access to a tree. Skips lost+found, and directories that were set aside, whose names have a dot.
std::optional<StartObstacle> check_own_tree(const fs::path& path, const std::string& option) {
  std::error_code ignored;
  if (!fs::is_directory(path, ignored))
    return check_own(path, path.filename() == "LOCK" ? R_OK | W_OK : R_OK, option);
  if (auto found = check_own(path, R_OK | W_OK | X_OK, option)) return found;
  for (const fs::path& entry : raft::list_directory(path).value_or(raft::Paths())) {
    if (fs::is_directory(entry, ignored) &&
        (entry.has_extension() || entry.filename() == "lost+found" || fs::is_symlink(entry, ignored)))
      continue;
    if (auto found = check_own_tree(entry, option)) return found;
  }
  return std::nullopt;
}

/// The start runs the other checks of judge() later, after it has resumed any interrupted procedure.
std::optional<StartObstacle> check_directory_options(const DataDirectory& directory, bool moves) {
  auto survey = MemberFiles(directory).survey();
  if (!survey) return std::nullopt;
  if (moves) survey->is_of_etcd = survey->has_only_log_of_etcd = false;
  auto refusal = judge_options(*survey);
  // A move from etcd sets old data of kvd aside only if it has an identity. Other data would stop the start.
  if (!refusal && survey->has_etcd_database && survey->parts.identity.content == raft::Content::kMissing)
    refusal = judge_parts(*survey);
  if (!refusal) return std::nullopt;
  return StartObstacle{ObstacleKind::kWrongContent, refusal->error()};
}

/// Reads the data only if the result depends on it.
std::optional<StartObstacle> check_access(const Config& config, bool moves) {
  const DataDirectory directory = config.directory();
  const bool is_new =
      !config.joins && directory.state() == DataDirectory::State::kEmpty && !moves && !directory.is_moving();
  const auto checked = check_ports_protect(config, false, is_new);
  if (!checked && check_ports_protect(config, true, is_new) && config.environment.disk == nullptr &&
      read_stored_login(directory.resolved(), moves).value_or(std::nullopt).value_or(false))
    return std::nullopt;
  if (checked) return std::nullopt;
  return StartObstacle{ObstacleKind::kWrongContent, checked.error()};
}

}  // namespace

raft::Result<std::optional<bool>> read_stored_login(const DataDirectory& directory, bool moves) {
  const move::MoveFiles of_move(directory);
  if ((moves || directory.is_moving()) && directory.has_etcd_database()) {
    ASSIGN_OR_RETURN(const auto of_etcd,
                     bbolt::open_database(of_move.etcd_states + "/db", bbolt::Access::kBusy));
    bool is_enabled = false;
    RETURN_IF_ERROR(for_each(of_etcd, etcd::kAuthBucket, [&](std::string_view key, std::string_view value) {
      is_enabled |= key == etcd::kAuthEnabled && value == "\1";
      return raft::Result<void>();
    }));
    return is_enabled;
  }
  if (!directory.is_in_use() && !directory.is_moving()) return std::nullopt;
  const auto env = raft::make_checking_env();
  const std::string states = directory.is_moving() ? of_move.converted() : directory.states();
  ASSIGN_OR_RETURN(const auto installed, state_directories(*env, states));
  if (installed.empty()) return std::nullopt;
  ASSIGN_OR_RETURN(const auto database,
                   Database::open(env.get(), state_path(states, installed.back()), Database::Access::kRead));
  ASSIGN_OR_RETURN(const auto row, database->get(kAuthStateKey));
  if (!row) {
    // A cluster sets its command version before it serves clients.
    ASSIGN_OR_RETURN(const auto version, database->get(kCommandVersionKey));
    return version ? std::optional(false) : std::nullopt;
  }
  ASSIGN_OR_RETURN(const AuthState state, decode_auth_state(*row));
  return state.enabled;
}

std::optional<std::string> lack_of_open_files() {
  const std::size_t files = raft::open_files_limit().now;
  if (files >= kOpenFilesMin) return std::nullopt;
  return "this process may open only " + std::to_string(files) + " files, but kvd needs at least " +
         std::to_string(kOpenFilesMin) +
         "; raise the limit with ulimit -n, or with LimitNOFILE= in a unit of systemd";
}

std::optional<StartObstacle> find_obstacle(const Config& config, bool moves) {
  // Another program than kvd may run with a lower limit.
  if (const auto lack = lack_of_open_files(); lack && config.uses_etcd_defaults)
    return obstacle(ObstacleKind::kFewDescriptors, raft::ErrorCode::kLimit, "", *lack);
  for (const auto& file : certificate_files(config)) {
    if (auto found = check_readable(file.option, file.path)) return found;
  }
  if (auto found = check_tls_files(config)) return found;
  if (auto found = check_token_keys(config)) return found;
  if (auto found = check_access(config, moves)) return found;
  if (config.environment.disk != nullptr) return std::nullopt;
  const DataDirectory directory = config.directory().resolved();
  if (auto found = check_writable("data-dir", directory.top())) return found;
  if (auto found = check_directory_options(directory, moves)) return found;
  for (const std::string& file : {directory.identity_file(), directory.founding_file()}) {
    if (auto found = moves ? std::nullopt : check_own(file, R_OK, "data-dir")) return found;
  }
  return check_writable("wal-dir", directory.log());
}

std::optional<StartObstacle> find_inaccessible_file(const DataDirectory& directory) {
  if (auto found = check_own_tree(directory.log(), directory.has_separate_log() ? "wal-dir" : "data-dir"))
    return found;
  return check_own_tree(directory.home(), "data-dir");
}

}  // namespace kv::member
