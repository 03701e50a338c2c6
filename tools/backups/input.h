// Reads snapshots of kvd and etcd from a file, a pipe, the data directory of a member, or a running member.
#pragma once

#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "libkv/directory/data_directory.h"
#include "libkv/snapshot/state_sink.h"
#include "libraft/base/descriptor.h"
#include "libraft/base/error.h"
#include "tools/common/cli/options.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/output/text.h"

namespace tools {

/// How many bytes to read at once.
inline constexpr std::size_t kReadBytes = 1U << 20U;

/// Thread: any.
inline void print_warning(const std::string& text) {
  std::fprintf(stderr, "%s: warning: %s\n", program_invocation_short_name, text.c_str());
}

/// A script that has forgotten to set a variable must not get the default of these options.
inline Outcome<void> check_not_empty(const ParsedOptions& parsed, std::initializer_list<std::string> names) {
  for (const std::string& name : names) {
    if (parsed.exists(name) && parsed.is_set(name) && parsed.text(name).empty())
      return refuse_usage("--" + name + " is empty; give it a value, or leave it out");
  }
  return {};
}

/// Whether the newest state of an input is only looked at, or is saved or restored.
enum class Use : std::uint8_t { kLook, kCopy };

/// The bytes of a snapshot, from beginning to end.
class Input {
 public:
  explicit Input(std::string name) : name_(std::move(name)) {}
  virtual ~Input() = default;

  /// Returns the next bytes, or an empty string at the end.
  [[nodiscard]] Outcome<std::string> read() { return peeked_.empty() ? next() : std::exchange(peeked_, {}); }
  /// Returns the header without consuming it, even from a pipe. The first call must precede read().
  [[nodiscard]] Outcome<kv::SnapshotHeader> header();
  /// Returns the total size for a progress line, or 0 if it is not known.
  [[nodiscard]] virtual std::uint64_t bytes_total() const { return 0; }
  /// Continues at the beginning, with the same bytes. Fails with kExitUsage if they can only be read once.
  [[nodiscard]] virtual Outcome<void> rewind() {
    return refuse_usage(name() + ": can only be read once, and this command reads it twice; specify a file");
  }
  /// Fails if the state may lack acknowledged writes, and names the way to get the most. A time or a revision
  /// can be read all the same.
  [[nodiscard]] virtual Outcome<void> check_whole(Use /*use*/) const { return {}; }
  /// Checks what read() does not read. Called after the end.
  [[nodiscard]] virtual Outcome<void> verify_rest() { return {}; }
  /// Whether it comes from a member that could not prove that it was current (current_member.h).
  [[nodiscard]] virtual bool is_unconfirmed() const { return false; }
  /// Returns the name of the input in messages.
  [[nodiscard]] const std::string& name() const { return name_; }
  /// Returns a time at which the cluster had this state, or 0. Unless the source of the state knows a later
  /// one, write_state() sets it to that of the last write.
  [[nodiscard]] std::uint64_t state_time() const { return state_time_; }
  void set_state_time(std::uint64_t time) { state_time_ = time; }

 private:
  /// Like read(), for the bytes that header() has not read.
  virtual Outcome<std::string> next() = 0;

  const std::string name_;
  std::uint64_t state_time_ = 0;
  std::string peeked_;
  std::optional<kv::SnapshotHeader> header_;
};

/// Returns the first command for a damaged snapshot or data directory. `log` is as for open_input().
inline std::string salvage_command(const std::string& path, const std::string& log = "") {
  return "kvsnap salvage " + shell_word(path) + (log.empty() ? "" : " --wal-dir " + shell_word(log)) +
         " salvaged.snap";
}

/// Returns the failure for an error in the content of a snapshot. If it is damaged, the message says how to
/// save the rest.
Failure damage_in(const std::string& path, const raft::Error& error);

/// Returns the failure for an error in the content of `input`, with its name.
inline Failure failure_in(const Input& input, const raft::Error& error) {
  Failure failure = damage_in(input.name(), error);
  failure.text = input.name() + ": " + failure.text;
  return failure;
}

template <class T>
Outcome<T> outcome_in(const Input& input, raft::Result<T> result) {
  return result ? outcome_of(std::move(result)) : refuse(failure_in(input, result.error()));
}

/// Passes the rest of `input` to `take`, piece by piece. Shows the progress if standard error is a terminal.
Outcome<void> read_pieces(Input& input, const std::string& activity,
                          const std::function<Outcome<void>(std::string_view bytes)>& take);

/// Writes the state in `options.path` from the snapshot in `input`, and returns its header.
Outcome<kv::SnapshotHeader> write_state(Input& input, const std::string& activity,
                                        const kv::StateSinkOptions& options);

/// Fails with kExitData if standard input is a terminal that edits lines, and so would damage a snapshot.
Outcome<void> check_binary_standard_input();

/// Opens a file. Exit codes of failures: 66, 74 and 77.
Outcome<raft::Descriptor> open_for_reading(const std::string& path);

/// Fails if `log` is not empty, but cannot be read, or `path` is no data directory of kvd.
Outcome<void> check_takes_log(const std::string& path, const std::string& log);

/// Opens a file, standard input if `path` is "-", a data directory, or a running member if `path` is its URL.
/// Snapshots and data directories of etcd are converted to snapshots of kvd while they are read. Exit codes
/// of failures: 65 if the state is damaged, 66 if there is nothing, 69 if a member of etcd is running, 74 or
/// 77 if the file cannot be opened.
/// `log` is the directory with the log of a data directory, or empty if it is where the member last had it.
Outcome<std::unique_ptr<Input>> open_input(const std::string& path, const std::string& log = "");

inline constexpr OptionSpec kContextOption =
    text_option("context", "NAME", "connect to a URL with this context of kvctl");
inline constexpr OptionSpec kPasswordFileOption =
    text_option("password-file", "FILE", "file with the password of the context's user, or of KVCTL_USER");

inline constexpr OptionSpec kWalDirOption =
    text_option("wal-dir", "DIR", "log of the data directory, if it has moved since kvd ran");

/// The same for a command that may have kContextOption, and an option with the name `log_option`. In both,
/// context:NAME can take the place of a URL.
Outcome<std::unique_ptr<Input>> open_input(const std::string& path, const ParsedOptions& parsed,
                                           const char* log_option = "wal-dir");

/// Returns `verified`, the result for one part of `path`. If that is a data directory which kvd would refuse,
/// also prints the reason and the remedy as a warning.
Outcome<void> with_verdict_of_start(Outcome<void> verified, const std::string& path, const std::string& log);

/// Whether `path` is a data directory of etcd, or a file with a database of etcd.
bool is_from_etcd(const std::string& path);

/// Opens such a file or directory. With kWarn, a wrong checksum is only a warning, if the structure is
/// intact.
enum class WrongChecksum : std::uint8_t { kRefuse, kWarn };
Outcome<std::unique_ptr<Input>> open_etcd(const std::string& path, WrongChecksum wrong_checksum);

/// Whether `path` is a database of etcd without a checksum and without its log, so that it may be incomplete.
bool is_copied_etcd_database(const std::string& path);

/// Whether a running member has locked this log.
bool is_log_locked(const std::string& log);

/// Returns the data directory `root`. `log` is as for open_input().
kv::DataDirectory find_directory(const std::string& root, const std::string& log);

/// Opens the state in a data directory, and applies the committed entries of its log in memory. Changes no
/// file and takes no lock, so the member can be running, and can start and stop at any time. If the log
/// cannot be used, Input::check_whole() fails, or this function if that is a given `log`. Exit codes of
/// failures: 65 if the state is damaged, 66 if there is none, 77 without permission.
Outcome<std::unique_ptr<Input>> open_directory(const std::string& directory, const std::string& log);

}  // namespace tools
