#include "tools/backups/external.h"

#include <fnmatch.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <mutex>
#include <set>
#include <sstream>

#include "tools/backups/input.h"

namespace tools {
namespace {

constexpr std::size_t kRememberedWarningsMax = 1000;
constexpr std::size_t kProgramErrorBytesMax = 600;
constexpr std::string_view kRcloneVariable = "RCLONE_";

/// Each option of rclone is also a variable. These would hide files, skip work, or redirect output.
constexpr std::array kIgnoredRcloneOptions = {"INCLUDE*",
                                              "EXCLUDE*",
                                              "FILTER*",
                                              "FILES_FROM*",
                                              "HASH_FILTER",
                                              "METADATA_*CLUDE*",
                                              "METADATA_FILTER*",
                                              "M??_AGE",
                                              "M??_SIZE",
                                              "MAX_DEPTH",
                                              "DRY_RUN",
                                              "INTERACTIVE",
                                              "IGNORE_EXISTING",
                                              "IGNORE_SIZE",
                                              "IGNORE_TIMES",
                                              "IMMUTABLE",
                                              "UPDATE",
                                              "COMPARE_DEST",
                                              "COPY_DEST",
                                              "BACKUP_DIR",
                                              "SUFFIX",
                                              "NAME_TRANSFORM",
                                              "DELETE_EXCLUDED",
                                              "ERROR_ON_NO_TRANSFER",
                                              "RC",
                                              "HELP",
                                              "VERSION",
                                              "ABSOLUTE",
                                              "CSV",
                                              "DIRS_ONLY",
                                              "PROGRESS*",
                                              "LOG_FILE*",
                                              "SYSLOG",
                                              "LOG_SYSTEMD",
                                              "USE_JSON_LOG"};

EnvironmentVariables rclone_variables() {
  const std::string unset(1, '\0');  // see ChildOptions::variables
  // With these, rclone would assume that it writes to the journal.
  EnvironmentVariables variables = {{"INVOCATION_ID", unset}, {"JOURNAL_STREAM", unset}};
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view text = *entry;
    const std::string name(text.substr(0, text.find('=')));
    const auto matches = [&](const char* option) {
      return ::fnmatch(option, &name[kRcloneVariable.size()], 0) == 0;
    };
    if (!name.starts_with(kRcloneVariable) || std::ranges::none_of(kIgnoredRcloneOptions, matches)) continue;
    warn_hourly(name + " is ignored, because it would change what rclone transfers or reports");
    variables.emplace_back(name, unset);
  }
  // Older versions lack these options. Newer ones would otherwise leave temporary files with names that do
  // not say whose they are, and create a misspelt container.
  for (const char* name : {"RCLONE_INPLACE", "RCLONE_AZUREBLOB_NO_CHECK_CONTAINER"}) {
    if (std::getenv(name) == nullptr) variables.emplace_back(name, "true");
  }
  return variables;
}

/// Returns the lines without their times and control characters.
std::vector<std::string> messages_in(const std::string& text) {
  std::vector<std::string> messages;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    std::ranges::replace_if(line, [](char c) { return static_cast<unsigned char>(c) < ' '; }, ' ');
    line.erase(0, line.find_first_not_of("0123456789/:. "));
    // A local directory, and a remote that is defined by variables, need no configuration file.
    const bool is_noise =
        line.ends_with("not found - using defaults") || line.contains("filippo.io/age/report");
    if (!line.empty() && !is_noise) messages.push_back(line);
  }
  return messages;
}

void pass_on(const std::string& program, std::string message) {
  for (const std::string& prefix : {program + ": ", std::string("warning: ")}) {
    if (message.starts_with(prefix)) message.erase(0, prefix.size());
  }
  if (message.starts_with("INFO") || message.starts_with("DEBUG")) {
    std::fprintf(stderr, "%s: %s\n", program.c_str(), message.c_str());
  } else {
    warn_hourly(program + ": " + message);
  }
}

}  // namespace

void warn_hourly(const std::string& text) {
  static std::mutex mutex;
  static std::set<std::string> printed;
  static std::chrono::steady_clock::time_point until;
  const std::lock_guard lock(mutex);
  if (const auto now = std::chrono::steady_clock::now();
      now > until || printed.size() >= kRememberedWarningsMax) {
    printed.clear();
    until = now + std::chrono::hours(1);
  }
  if (printed.insert(text).second) print_warning(text);
}

Outcome<FinishedProgram> run_installed(const std::vector<std::string>& words, std::string_view input) {
  const std::string& program = words.front();
  const EnvironmentVariables variables = program == "rclone" ? rclone_variables() : EnvironmentVariables();
  TRY_ASSIGN(FinishedProgram done, run_collecting({.words = words, .variables = variables}, input));
  if (done.exit_code == kExitNotFound)
    return refuse(kExitNotFound, program + ": is not installed; run: apt install " + program);
  if (const int signal = done.exit_code - exit_code_of_signal(0); signal > 0)
    return refuse(kExitOs, program + ": was ended by signal " + std::to_string(signal));
  for (const std::string& message : messages_in(std::exchange(done.error, {}))) {
    if (done.exit_code == 0 || message.starts_with("DEBUG")) {
      pass_on(program, message);
    } else {
      done.error.append(done.error.empty() ? "" : " ").append(message);
    }
  }
  done.error.erase(0, done.error.size() - std::min(done.error.size(), kProgramErrorBytesMax));
  return done;
}

}  // namespace tools
