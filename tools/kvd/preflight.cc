#include "tools/kvd/preflight.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <utility>
#include <vector>

#include "libkv/member/certificates.h"
#include "libkv/member/node_options.h"
#include "libraft/disk/open_files.h"
#include "libraft/socket/tls_context.h"
#include "tools/common/cli/exit_codes.h"

namespace tools::kvd {
namespace {

namespace fs = std::filesystem;

/// Checks the effective permissions of the process, which also apply when it opens the file.
bool has_access(const fs::path& path, int mode) {
  return ::faccessat(AT_FDCWD, path.c_str(), mode, AT_EACCESS) == 0;
}

std::optional<StartError> check_file(const std::string& option, const std::string& path) {
  if (has_access(path, R_OK)) return std::nullopt;
  const bool denied = errno == EACCES;
  return StartError{path + ": " + std::strerror(errno) + "; check --" + option +
                        (denied ? " and the permissions of the file" : ""),
                    denied ? kExitNoPermission : kExitNoInput};
}

/// Returns an error if a file has the wrong content, or if a private key belongs to another certificate.
std::optional<StartError> check_certificates(const Config& config) {
  const auto uses_tls = [](const std::vector<Url>& urls) { return std::ranges::any_of(urls, &Url::has_tls); };
  std::vector<raft::TlsOptions> used;
  const bool clients = uses_tls(config.listen_client_urls) || uses_tls(config.listen_client_http_urls) ||
                       uses_tls(config.listen_metrics_urls);
  if (clients && !config.creates_client_certificate) used.push_back(config.client_tls);
  if (config.uses_peer_tls && !config.creates_peer_certificate) used.push_back(config.peer_tls);
  for (const raft::TlsOptions& options : used) {
    auto loaded = raft::TlsContext::for_server(options);
    if (loaded) loaded = raft::TlsContext::for_client(options);
    if (!loaded) return StartError{loaded.error().text(), kExitConfig};
  }
  return std::nullopt;
}

/// Returns an error if the keys for JWTs cannot be used.
std::optional<StartError> check_token_keys(const Config& config) {
  if (!config.jwt) return std::nullopt;
  for (const std::string& path : {config.jwt->public_key_file, config.jwt->private_key_file}) {
    if (path.empty()) continue;
    if (auto start_error = check_file("auth-token", path)) return start_error;
  }
  if (const auto loaded = kv::Jwt::load(*config.jwt); !loaded)
    return StartError{"--auth-token: " + loaded.error().text(), kExitConfig};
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

std::optional<StartError> check_directory(const std::string& option, const std::string& wanted) {
  const fs::path path = nearest_existing(wanted);
  std::error_code error;
  if (!error && fs::exists(path, error) && !fs::is_directory(path, error)) {
    return StartError{path.string() + ": is not a directory; check --" + option, kExitCantCreate};
  }
  if (has_access(path, R_OK | W_OK | X_OK) || (errno != EACCES && errno != EROFS)) return std::nullopt;
  return StartError{path.string() + ": " + std::strerror(errno) + " for user " + std::to_string(::geteuid()) +
                        "; check --" + option + " and the owner and permissions of the directory",
                    kExitNoPermission};
}

/// Returns an error if the directory has the data of an etcd server. kvd would start there with an empty
/// store, which users could mistake for etcd's.
std::optional<StartError> check_for_etcd(const kv::DataDirectory& directory) {
  if (directory.state() != kv::DataDirectory::State::kOfEtcd || directory.is_moving()) return std::nullopt;
  return StartError{
      directory.root() +
          ": contains data of etcd; to take it over, run kvd move with the same options, and start kvd again",
      kExitConfig};
}

}  // namespace

std::optional<StartError> find_start_error(const Config& config, bool moves) {
  if (const std::size_t files = raft::open_files_limit().highest; files < kv::member::kOpenFilesMin) {
    return StartError{"this process may open only " + std::to_string(files) +
                          " files, but kvd needs at least " + std::to_string(kv::member::kOpenFilesMin) +
                          "; raise the limit with ulimit -n, or with LimitNOFILE= in a unit of systemd",
                      kExitOs};
  }
  for (const auto& file : certificate_files(config)) {
    if (auto start_error = check_file(file.option, file.path)) return start_error;
  }
  if (auto start_error = check_certificates(config)) return start_error;
  if (auto start_error = check_token_keys(config)) return start_error;
  if (auto start_error = check_directory("data-dir", config.data_dir)) return start_error;
  if (auto start_error = moves ? std::nullopt : check_for_etcd(config.directory())) return start_error;
  return check_directory("wal-dir", config.wal_dir);
}

}  // namespace tools::kvd
