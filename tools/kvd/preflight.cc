// Checks whether this member can start, without changing anything.
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <string>
#include <vector>

#include "libkv/member/certificates.h"
#include "libkv/member/node_options.h"
#include "libkv/member/peer_schemes.h"
#include "libraft/disk/open_files.h"
#include "libraft/socket/tls_context.h"
#include "tools/common/cluster/url.h"
#include "tools/kvd/config.h"
#include "tools/kvd/options.h"

namespace tools::kvd {
namespace {

namespace fs = std::filesystem;

/// Checks the effective permissions of the process, which also apply when it opens the file.
bool has_access(const fs::path& path, int mode) {
  return ::faccessat(AT_FDCWD, path.c_str(), mode, AT_EACCESS) == 0;
}

std::optional<Failure> check_file(const std::string& option, const std::string& path) {
  if (has_access(path, R_OK)) return std::nullopt;
  const bool denied = errno == EACCES;
  return Failure{denied ? kExitNoPermission : kExitNoInput,
                 path + ": " + std::strerror(errno) + "; check --" + option +
                     (denied ? " and the permissions of the file" : "")};
}

/// Returns an error if a file has the wrong content, or if a private key belongs to another certificate.
std::optional<Failure> check_certificates(const Config& config) {
  const auto uses_tls = [](const std::vector<Url>& urls) { return std::ranges::any_of(urls, &Url::has_tls); };
  std::vector<raft::TlsOptions> used;
  const bool clients = uses_tls(config.listen_client_urls) || uses_tls(config.listen_client_http_urls) ||
                       uses_tls(config.listen_metrics_urls);
  if (clients && !config.creates_client_certificate) used.push_back(config.client_tls);
  if (config.uses_peer_tls && !config.creates_peer_certificate) used.push_back(config.peer_tls);
  for (const raft::TlsOptions& options : used) {
    auto loaded = raft::TlsContext::for_server(options);
    if (loaded) loaded = raft::TlsContext::for_client(options);
    if (!loaded) return Failure{kExitConfig, loaded.error().text()};
  }
  if (const auto tls = kv::member::peer_tls_of(config); tls && !config.uses_peer_tls) {
    if (const auto loaded = raft::TlsContext::for_client(*tls); !loaded)
      return Failure{kExitConfig, loaded.error().text()};
  }
  return std::nullopt;
}

/// Returns an error if the keys for JWTs cannot be used.
std::optional<Failure> check_token_keys(const Config& config) {
  if (!config.jwt) return std::nullopt;
  for (const std::string& path : {config.jwt->public_key_file, config.jwt->private_key_file}) {
    if (path.empty()) continue;
    if (auto start_error = check_file("auth-token", path)) return start_error;
  }
  if (const auto loaded = kv::Jwt::load(*config.jwt); !loaded)
    return Failure{kExitConfig, "--auth-token: " + loaded.error().text()};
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

std::optional<Failure> check_directory(const std::string& option, const std::string& wanted) {
  const fs::path path = nearest_existing(wanted);
  std::error_code error;
  if (!error && fs::exists(path, error) && !fs::is_directory(path, error)) {
    return Failure{kExitCantCreate, path.string() + ": is not a directory; check --" + option};
  }
  if (has_access(path, R_OK | W_OK | X_OK) || (errno != EACCES && errno != EROFS)) return std::nullopt;
  return Failure{kExitNoPermission, path.string() + ": " + std::strerror(errno) + " for user " +
                                        std::to_string(::geteuid()) + "; check --" + option +
                                        " and the owner and permissions of the directory"};
}

/// Returns an error if the directory has the data of an etcd server. kvd would start there with an empty
/// store, which users could mistake for etcd's.
std::optional<Failure> check_for_etcd(const kv::DataDirectory& directory) {
  if (directory.state() != kv::DataDirectory::State::kOfEtcd || directory.is_moving()) return std::nullopt;
  return Failure{kExitConfig, directory.root() +
                                  ": contains data of etcd; to take it over, run kvd move with the same "
                                  "options, and start kvd again"};
}

constexpr const char* kRemedy = "; remove the variable, or change the file";

/// Reports an error if the data is where the file alone leads to.
void check_data_directory(const Settings& settings, const Settings& of_file, CheckedConfig& checked) {
  auto cause = settings.find("data-dir");
  if (cause == settings.end()) cause = settings.find("name");
  if (cause == settings.end() || !is_from_environment(cause->second)) return;
  Settings without = settings;
  without.erase(cause->first);
  if (const auto set = of_file.find(cause->first); set != of_file.end()) without.insert(*set);
  const std::string other = check_settings(without).config.data_dir;
  using enum kv::DataDirectory::State;
  if (checked.config.directory().state() != kEmpty || kv::DataDirectory(other).state() == kEmpty) return;
  checked.first_start_errors.push_back(cause->second.origin + " leads to the empty data directory " +
                                       checked.config.data_dir + ", but the configuration file to " + other +
                                       ", which has data" + kRemedy);
}

}  // namespace

std::optional<Failure> find_start_error(const Config& config, bool moves) {
  if (const std::size_t files = raft::open_files_limit().highest; files < kv::member::kOpenFilesMin) {
    return Failure{kExitOs,
                   "this process may open only " + std::to_string(files) + " files, but kvd needs at least " +
                       std::to_string(kv::member::kOpenFilesMin) +
                       "; raise the limit with ulimit -n, or with LimitNOFILE= in a unit of systemd"};
  }
  for (const auto& file : certificate_files(config)) {
    if (auto start_error = check_file(file.option, file.path)) return start_error;
  }
  if (auto start_error = check_certificates(config)) return start_error;
  if (auto start_error = check_token_keys(config)) return start_error;
  if (auto start_error = check_directory("data-dir", config.directory().top())) return start_error;
  if (auto start_error = moves ? std::nullopt : check_for_etcd(config.directory())) return start_error;
  return check_directory("wal-dir", config.directory().log());
}

void report_contradictions(const Settings& settings, const Settings& of_file, CheckedConfig& checked) {
  if (!settings.contains("config-file")) return;
  std::vector<std::string> reported_elsewhere;
  const Settings used = with_plain_values(settings, reported_elsewhere);
  for (const auto& [name, in_file] : with_plain_values(of_file, reported_elsewhere)) {
    const Setting& setting = used.at(name);
    if (!is_from_environment(setting) || setting.value == in_file.value) continue;
    // The values are not printed, because some are secret.
    const std::string text = setting.origin + " contradicts " + in_file.origin;
    checked.warnings.push_back(text + "; kvd uses the variable, whereas etcd would use the file");
    if (checked.config.joins) continue;
    const bool omits_members = name == "initial-cluster" &&
                               checked.config.initial_cluster.size() <
                                   parse_initial_cluster(in_file.value).value_or(InitialCluster()).size();
    if (omits_members || (name == "initial-cluster-state" && in_file.value == "existing"))
      checked.first_start_errors.push_back(text + ", and could found a new, empty cluster" + kRemedy);
  }
  check_data_directory(settings, of_file, checked);
}

}  // namespace tools::kvd
