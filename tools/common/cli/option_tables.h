// Finds options in their tables, and reads command lines.
#pragma once

#include <expected>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tools/common/cli/options.h"

namespace tools {

/// The options of a command and those that all commands have, as one table. An option of the command replaces
/// a common option with the same name.
class OptionTables {
 public:
  OptionTables(std::span<const OptionSpec> own, std::span<const OptionSpec> common)
      : own_(own), common_(common) {}

  [[nodiscard]] const OptionSpec* find(std::string_view name) const;
  [[nodiscard]] const OptionSpec* find(char letter) const;
  [[nodiscard]] bool has_letters() const;
  /// Returns the option that `spec` is an alias of, or `spec` itself if it is not an alias.
  [[nodiscard]] const OptionSpec& resolve(const OptionSpec& spec) const;
  /// Returns whether the option must have a value.
  [[nodiscard]] bool takes_value(const OptionSpec& spec) const {
    const ValueKind kind = resolve(spec).kind;
    return kind != ValueKind::kSwitch && kind != ValueKind::kUnknown;
  }
  [[nodiscard]] std::vector<std::string_view> names() const;

  [[nodiscard]] std::span<const OptionSpec> own() const { return own_; }
  [[nodiscard]] std::span<const OptionSpec> common() const { return common_; }

 private:
  std::span<const OptionSpec> own_;
  std::span<const OptionSpec> common_;
};

/// An option of a command line with its value, or an argument.
struct CommandLineItem {
  const OptionSpec* option = nullptr;  ///< null: an argument
  std::string name;                    ///< of the option, without dashes; an alias is not resolved
  std::string value;                   ///< "true" for a switch without a value; not checked
};

struct CommandLineError {
  std::string option;        ///< as it was written, with its dashes
  bool lacks_value = false;  ///< if false, there is no such option
};

/// Reads options in all their forms: --name VALUE, --name=VALUE, -n VALUE, -nVALUE, -n=VALUE, and several
/// switches as -abc. If no option has a one-letter form, -name means --name, as in etcd. Words after -- are
/// arguments.
std::expected<std::vector<CommandLineItem>, CommandLineError> read_command_line(
    const std::vector<std::string>& words, const OptionTables& tables);

}  // namespace tools
