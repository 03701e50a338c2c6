#include "tools/kvd/move.h"

#include <sys/stat.h>
#include <unistd.h>
#include <yaml-cpp/yaml.h>

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <map>
#include <thread>

#include "libkv/member/move.h"
#include "libkv/move/move.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/url.h"
#include "tools/common/files/line_reader.h"

namespace tools::kvd {
namespace {

constexpr std::size_t kSettingsBytesMax = 1U << 20U;

Outcome<std::string> read_settings_file(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  if (!in) return refuse_errno(errno == EACCES ? kExitNoPermission : kExitNoInput, path);
  std::string text;
  if (read_all(in, kSettingsBytesMax, text) == ReadAll::kTooLong)
    return refuse(kExitConfig, path + ": is larger than 1 MiB");
  return text;
}

/// Reads a file in /proc in which a zero byte ends each word.
Outcome<std::vector<std::string>> read_words(const std::string& path) {
  TRY_ASSIGN(const std::string text, read_settings_file(path));
  const auto words = raft::split_list(text, '\0');
  return std::vector<std::string>(words.begin(), words.end() - (words.empty() ? 0 : 1));
}

/// Each variable has the form NAME=value.
void replace_environment(const std::vector<std::string>& variables) {
  ::clearenv();
  ::setenv("PATH", "", 1);  // otherwise `environ` would be null without variables
  for (const std::string& variable : variables) {
    const auto equals = variable.find('=');
    if (equals != std::string::npos)
      ::setenv(variable.substr(0, equals).c_str(), variable.c_str() + equals + 1, 1);
  }
}

Outcome<void> use_process(const std::string& pid, std::vector<std::string>& command) {
  if (pid.empty() || pid.find_first_not_of("0123456789") != std::string::npos)
    return refuse_usage("--pid is '" + pid + "', but must be the ID of one process of etcd");
  const std::string process = "/proc/" + pid;
  TRY_ASSIGN(command, read_words(process + "/cmdline"));
  TRY_ASSIGN(auto variables, read_words(process + "/environ"));
  // etcd was started without those that only kvd needs.
  for (char** variable = environ; *variable != nullptr; ++variable) {
    if (std::string_view(*variable).starts_with("KVD_")) variables.emplace_back(*variable);
  }
  if (::chdir((process + "/cwd").c_str()) != 0) return refuse_errno(kExitNoPermission, process + "/cwd");
  replace_environment(variables);
  return {};
}

Outcome<Manifest> use_manifest(const std::string& path, const std::string& image,
                               std::vector<std::string>& command) try {
  TRY_ASSIGN(std::string text, read_settings_file(path));
  const YAML::Node pod = YAML::Load(text);
  const YAML::Node container = pod["spec"]["containers"][0];
  if (!container["command"]) return refuse(kExitConfig, path + ": the first container has no command");
  for (const char* list : {"command", "args"}) {
    for (const YAML::Node& word : container[list]) command.push_back(word.as<std::string>());
  }
  std::vector<std::string> variables;
  for (const YAML::Node& variable : container["env"])
    variables.push_back(variable["name"].as<std::string>() + "=" + variable["value"].as<std::string>(""));
  replace_environment(variables);
  if (image.empty()) return Manifest();
  // Only these bytes change, so that comments and the layout stay.
  const auto old = container["image"].as<std::string>();
  const auto at = text.find(old, static_cast<std::size_t>(container["image"].Mark().pos));
  if (at != std::string::npos) text.replace(at, old.size(), image);
  if (YAML::Load(text)["spec"]["containers"][0]["image"].as<std::string>() != image)
    return refuse(kExitConfig, path + ": the image cannot be replaced by '" + image + "'");
  return Manifest{path, std::move(text)};
} catch (const YAML::Exception& error) {
  return refuse(kExitConfig, path + ": is not the manifest of a pod: " + error.msg);
}

constexpr std::chrono::minutes kKubeletTimeout{5};
constexpr std::chrono::milliseconds kConversionPollInterval{100};

/// If root created the files as itself, a service with a user of its own could not open them.
template <class Change>
auto as_owner(const Config& config, const Change& change) -> decltype(change()) {
  struct stat found{};
  if (::geteuid() != 0 || ::stat(config.directory().top().c_str(), &found) != 0 || found.st_uid == 0)
    return change();
  const auto failure = [&] {
    return raft::fail(raft::ErrorCode::kIo, config.data_dir,
                      "cannot run as the owner of the directory: " + std::string(std::strerror(errno)));
  };
  if (::setegid(found.st_gid) != 0 || ::seteuid(found.st_uid) != 0) return failure();
  auto changed = change();
  if (::seteuid(0) != 0 || ::setegid(::getgid()) != 0) return failure();
  return changed;
}

/// The kubelet runs every file in its directory as a pod, unless the name begins with a dot.
raft::Result<void> write_manifest(const Manifest& manifest) {
  std::error_code error;
  const std::filesystem::path path = std::filesystem::canonical(manifest.path, error);
  if (error) return raft::fail(raft::ErrorCode::kIo, manifest.path, error.message());
  const std::string hidden = path.parent_path() / ("." + path.filename().string() + ".kvd");
  RETURN_IF_ERROR(raft::write_durably(hidden, manifest.text));
  std::filesystem::permissions(hidden, std::filesystem::status(path, error).permissions(), error);
  return raft::rename_durably(hidden, path);
}

raft::Result<kv::bbolt::Database> lock_restored(const Config& config) {
  auto locked = kv::move::lock_restored_member(config.directory());
  if (!locked && locked.error().code == raft::ErrorCode::kMismatch)
    locked.error().what +=
        "; --convert-restored does not apply, so run kvd move with the same options to take it over";
  return locked;
}

}  // namespace

Outcome<Manifest> use_settings_of_etcd(std::vector<std::string>& arguments) {
  std::map<std::string, std::string> own;
  bool has_others = false;
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const std::string& word = arguments[i];
    const std::string name = word.substr(0, word.find('='));
    if (name != "--pid" && name != "--manifest" && name != "--image") {
      has_others = true;
      continue;
    }
    if (name == word && ++i == arguments.size()) return refuse_usage(name + ": requires a value");
    own[name] = name == word ? arguments[i] : word.substr(name.size() + 1);
  }
  if (own.empty()) return Manifest();
  const bool of_process = own.contains("--pid");
  if (has_others || (of_process ? own.size() > 1 : !own.contains("--manifest")))
    return refuse_usage(
        "kvd move takes either the options of etcd, or --pid, or --manifest with or without --image");
  if (own.contains("--image") && own["--image"].empty()) return refuse_usage("--image: requires a value");
  arguments.clear();
  Manifest manifest;
  if (of_process) {
    TRY(use_process(own["--pid"], arguments));
  } else {
    TRY_ASSIGN(manifest, use_manifest(own["--manifest"], own["--image"], arguments));
  }
  if (!arguments.empty()) arguments.erase(arguments.begin());  // the program
  return manifest;
}

raft::Result<void> move_back_command(const Config& config, bool discards_writes) {
  ASSIGN_OR_RETURN(const std::string done,
                   as_owner(config, [&] { return kv::move::move_back(config.data_dir, discards_writes); }));
  std::fputs(done.c_str(), stdout);
  return {};
}

raft::Result<void> move_command(const Config& config, const Manifest& manifest) {
  const bool was_converted = config.directory().is_moving() && !config.directory().has_etcd_database();
  const bool has_earlier_data = config.directory().has_etcd_database() && config.directory().is_in_use();
  ASSIGN_OR_RETURN(const auto check, as_owner(config, [&] { return kv::member::order_move(config); }));
  if (has_earlier_data)
    std::fputs(
        "kvd: the data of the earlier move is kept under names that end in .replaced-N; see DAMAGED DATA in "
        "kvd-recovery(7)\n",
        stderr);
  if (was_converted)
    std::fputs(
        "kvd: the data was converted before; to do that with other options, first run kvd move --back\n",
        stderr);
  if (check == kv::member::DataCheck::kTooBusy)
    std::fputs("kvd: warning: etcd is too busy; its data will only be checked when it is converted\n",
               stderr);
  ASSIGN_OR_RETURN(auto description, kv::move::describe_conversion(config.directory()));
  if (manifest.path.empty()) {
    std::fputs(
        description
            ? description->c_str()
            : "kvd accepts the settings of this member. etcd is running, and nothing has changed for it.\n",
        stdout);
    if (config.directory().is_moving())
      std::puts(description ? "Next, start kvd with the settings of etcd."
                            : "Next, stop etcd and start kvd with the same settings: it then converts the "
                              "data.\nAfter that, kvd move prints the result and how to roll back.");
    return {};
  }
  RETURN_IF_ERROR(write_manifest(manifest));
  std::printf("%s has the image of kvd.\n", manifest.path.c_str());
  std::fflush(stdout);
  const auto deadline = std::chrono::steady_clock::now() + kKubeletTimeout;
  while (!description) {
    if (std::chrono::steady_clock::now() > deadline) {
      return raft::fail(raft::ErrorCode::kTimeout, config.data_dir,
                        "was not converted within 5 minutes; see the logs of the kubelet and of the pod, and "
                        "move no other member yet; "
                        "etcd's data is unchanged, so you can put its image back");
    }
    std::this_thread::sleep_for(kConversionPollInterval);
    ASSIGN_OR_RETURN(description, kv::move::describe_conversion(config.directory()));
  }
  std::fputs(description->c_str(), stdout);
  return {};
}

bool must_convert_restored(const Config& config) {
  // A token names another cluster than the restored one. Any start continues an interrupted move.
  return config.convert_restored && !config.join_token &&
         config.directory().state() == kv::DataDirectory::State::kOfEtcd && !config.directory().is_moving();
}

raft::Result<void> check_restored(const Config& config) {
  RETURN_IF_ERROR(lock_restored(config));
  return {};
}

raft::Result<void> convert_restored(const Config& config, const raft::LogSink& log) {
  ASSIGN_OR_RETURN(const auto etcd_cannot_start, lock_restored(config));
  log_event(log, raft::LogLevel::kInfo, "converting-restored-data", {{"data_dir", config.data_dir}});
  RETURN_IF_ERROR(kv::member::order_move(config));
  return {};
}

}  // namespace tools::kvd
