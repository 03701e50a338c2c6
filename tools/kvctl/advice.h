// What kvctl advises the user to do, and how that is printed so that it is safe to paste.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "tools/common/output/format.h"

namespace tools::kvctl {

using CommandWords = std::vector<std::string>;

struct AdvisedCommand {
  enum class Scope : std::uint8_t {
    kNoCluster,        ///< it is printed as it is
    kCluster,          ///< it gets the options with which the user has chosen the cluster
    kOnlyThisCluster,  ///< it also gets --expect-cluster
  };

  CommandWords words;  ///< the program and its arguments
  Scope scope = Scope::kNoCluster;

  bool operator==(const AdvisedCommand&) const = default;
};

/// A command that does not connect to a cluster.
AdvisedCommand local_command(CommandWords words);
/// A command of kvctl that only reads. `name` may end with options.
AdvisedCommand kvctl_command(const CommandWords& name, const CommandWords& arguments = {});
/// A command of kvctl that changes something, or whose output decides about a change.
AdvisedCommand guarded_command(const CommandWords& name, const CommandWords& arguments = {});

struct Advice {
  /// Prose without a final period, with all warnings about the commands. Somebody may paste it too, so it
  /// contains stored text only if is_plain_word() accepts that.
  std::string text;
  std::vector<AdvisedCommand> commands;
  std::string machine;  ///< where to run them, such as "the machine of a"; empty: where kvctl has run
  /// The prose advises something else first, so the commands must not stand alone.
  bool is_alternative = false;

  bool operator==(const Advice&) const = default;
};

/// The cluster that advice is about.
struct AdvisedCluster {
  CommandWords options;  ///< see Context::cluster_options
  std::uint64_t id = 0;  ///< 0: not known; guarded commands then get a placeholder, which kvctl refuses
};

/// Whether a shell reads `text` as one word, and as nothing but text.
bool is_plain_word(std::string_view text);

/// Returns `label` and the prose, wrapped to `columns`, and then a line for each command. Commands are never
/// wrapped, because half of one could lack --expect-cluster.
std::string advice_lines(std::string_view label, const Advice& advice, const AdvisedCluster& cluster,
                         std::size_t columns);

/// The same for a message: without a label and without the last newline.
std::string advice_message(const Advice& advice, const AdvisedCluster& cluster);

/// Returns the prose and the commands as one line.
std::string advice_in_one_line(const Advice& advice, const AdvisedCluster& cluster);

/// The same for scripts: only the commands if they are the next step and can be run here.
std::string next_step(const Advice& advice, const AdvisedCluster& cluster);

/// Writes these members of an object: "next", see next_step(); "advice", the prose; "commands", a list of
/// arguments for each command; and "machine" if they are to be run elsewhere.
void write_advice(JsonWriter& json, const Advice& advice, const AdvisedCluster& cluster);

}  // namespace tools::kvctl
