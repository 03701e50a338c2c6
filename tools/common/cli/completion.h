// Shell completion, derived from the tables that also parse the command line. The shells' scripts only pass
// the typed words to the program and offer what it prints.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tools/common/cli/options.h"

namespace tools {

/// The possible completions of the last word of a command line.
struct Suggestions {
  enum class Kind { kWords, kFiles, kDirectories };
  struct Word {
    std::string text;  ///< the complete word, including what was typed
    std::string help;  ///< description, one line; may be empty

    bool operator==(const Word&) const = default;
  };

  Kind kind = Kind::kWords;
  std::size_t skip = 0;  ///< kFiles and kDirectories: number of bytes before the path, as in --data-dir=PATH
  std::vector<Word> words;  ///< only for kWords

  bool operator==(const Suggestions&) const = default;
};

/// Returns the values of a placeholder of --help, such as KEY or MEMBER, that begin with `begin`. Used for
/// values that only a server knows.
using ValueSource =
    std::function<std::vector<std::string>(std::string_view placeholder, const std::string& begin)>;

struct CompletionTables {
  std::vector<CommandSpec> commands;
  std::span<const OptionSpec> common;  ///< the options of every command
  ValueSource source = {};             ///< may be empty: suggest no such values
};

/// Returns the completions for the last of `words`, the command line without the program's name. There are
/// none for an invalid command line.
Suggestions complete(const std::vector<std::string>& words, const CompletionTables& tables);

/// Returns the script that makes bash, zsh or fish call `PROGRAM __complete WORD...`, or nothing for another
/// shell.
std::optional<std::string> completion_script(std::string_view program, std::string_view shell);

/// Returns the output of `PROGRAM completion SHELL` and `PROGRAM __complete WORD...`, or nothing if `words`
/// is neither of them.
std::optional<std::string> completion_output(std::string_view program, const std::vector<std::string>& words,
                                             const CompletionTables& tables);

}  // namespace tools
