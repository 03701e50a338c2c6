#include "tools/common/cli/completion.h"

#include <algorithm>
#include <boost/algorithm/string/replace.hpp>
#include <set>

#include "libraft/base/text.h"
#include "tools/common/cluster/url.h"
#include "tools/common/output/text.h"

namespace tools {
namespace {

/// The names of the arguments, e.g. KEY and RANGE_END for "KEY [RANGE_END]".
std::vector<std::string_view> argument_names(std::string_view arguments) {
  std::vector<std::string_view> names = split_list(arguments, ' ');
  for (std::string_view& name : names) {
    if (name.starts_with('[')) name.remove_prefix(1);
    name = name.substr(0, name.find(']'));
  }
  return names;
}

bool is_placeholder(std::string_view name) {
  return std::ranges::any_of(name, [](char c) { return c >= 'A' && c <= 'Z'; });
}

/// `subject` is the name of an option, or the first word of a command.
std::string specific_placeholder(std::string_view placeholder, std::string_view subject) {
  const bool is_generic = placeholder == "ID" || placeholder == "NAME" || placeholder.starts_with("NAME[");
  return is_generic ? raft::upper_case(std::string(subject)) : std::string(placeholder);
}

/// Completes the last of `words`, the command line without the program's name. An invalid command line has no
/// completions.
class Completer {
 public:
  Completer(const std::vector<std::string>& words, const CompletionTables& tables)
      : tables_(tables), previous_words_(words) {
    if (previous_words_.empty()) return;
    word_ = std::move(previous_words_.back());
    previous_words_.pop_back();
    asks_for_help_ = !previous_words_.empty() && previous_words_.front() == "help";
    if (asks_for_help_) previous_words_.erase(previous_words_.begin());
  }

  /// Returns what the shells' scripts read: the kind, then one word per line, followed by a tab and its
  /// description.
  std::string run() {
    const auto positions = find_arguments(previous_words_, options(), 2);
    find_command(positions);
    if (std::ranges::find(previous_words_, "--") != previous_words_.end()) {
      add_paths("files", 0);  // for the command after --
    } else if (const OptionSpec* option = option_without_value()) {
      suggest_value(*option, 0);
    } else if (word_.starts_with('-')) {
      suggest_option();
    } else if (command_ == nullptr) {
      suggest_command(positions.empty() ? "" : previous_words_[positions[0]] + " ");
    } else if (!asks_for_help_) {
      suggest_argument();
    }
    return paths_.empty() ? "words\n" + lines_ : paths_;
  }

 private:
  [[nodiscard]] OptionTables options() const {
    return {command_ == nullptr ? std::span<const OptionSpec>() : command_->options, tables_.common};
  }

  void find_command(const std::vector<std::size_t>& positions) {
    std::string name;
    for (const std::size_t position : positions) {
      name += (name.empty() ? "" : " ") + previous_words_[position];
      ++command_words_;
      const auto found = std::ranges::find(tables_.commands, name, &CommandSpec::name);
      if (found == tables_.commands.end()) continue;
      command_ = &*found;
      return;
    }
  }

  /// The option before the word, if the word is its value.
  [[nodiscard]] const OptionSpec* option_without_value() const {
    if (previous_words_.empty()) return nullptr;
    const std::string_view last = previous_words_.back();
    const OptionSpec* option = last.starts_with("--")                      ? options().find(last.substr(2))
                               : last.size() == 2 && last.starts_with('-') ? options().find(last[1])
                                                                           : nullptr;
    return option != nullptr && options().takes_value(*option) ? option : nullptr;
  }

  void add(std::string_view text, std::string_view help = {}, std::size_t skip = 0) {
    if (!text.starts_with(std::string_view(word_).substr(skip))) return;
    const std::string whole = word_.substr(0, skip) + std::string(text);
    if (suggested_.insert(whole).second) lines_ += whole + "\t" + std::string(help) + "\n";
  }

  /// `skip` is the number of bytes before the path, as in --data-dir=PATH.
  void add_paths(const std::string& kind, std::size_t skip) {
    paths_ = kind + " " + std::to_string(skip) + "\n";
  }

  void suggest_option() {
    if (const auto equals = word_.find('='); equals != std::string::npos) {
      const OptionSpec* option = options().find(std::string_view(word_).substr(0, equals).substr(2));
      if (option != nullptr) suggest_value(*option, equals + 1);
      return;
    }
    for (const OptionTables tables = options(); const OptionSpec& option : tables.all()) {
      if (option.alias_of.empty() && option.support == Support::kSupported)
        add("--" + std::string(option.name), option.help);
    }
  }

  void suggest_value(const OptionSpec& given, std::size_t skip) {
    const OptionSpec& option = options().resolve(given);
    if (option.kind == ValueKind::kSwitch) return suggest("true|false", skip);
    suggest(option.choices.empty() ? specific_placeholder(option.placeholder, option.name)
                                   : std::string(option.choices),
            skip);
  }

  /// Suggests the next word of the commands that begin with `noun`: commands may have two words, such as
  /// "member list". `noun` is empty, or ends with a space.
  void suggest_command(const std::string& noun) {
    for (const CommandSpec& command : tables_.commands) {
      if (!command.name.starts_with(noun)) continue;
      const std::string_view rest = command.name.substr(noun.size());
      const auto end = rest.find(' ');
      add(rest.substr(0, end), end == std::string_view::npos ? command.summary : std::string_view());
    }
  }

  void suggest_argument() {
    const std::size_t given =
        find_arguments(previous_words_, options(), previous_words_.size()).size() - command_words_;
    const auto names = argument_names(command_->arguments);
    const std::string_view command = command_->name;
    if (names.empty() || command.ends_with(" add")) return;  // what is added has a new name
    if (given >= names.size() && !names.back().ends_with("...")) return;
    suggest(
        specific_placeholder(names[std::min(given, names.size() - 1)], command.substr(0, command.find(' '))),
        0);
  }

  /// `names`: the words to choose from, or the placeholder of the value in --help. Several are separated by
  /// '|'.
  void suggest(std::string_view names, std::size_t skip) {
    for (const std::string_view name : split_list(names, '|')) {
      if (name == "FILE" || name == "NEW-FILE" || name == "DAMAGED" || name.starts_with("SNAPSHOT")) {
        add_paths("files", skip);
      } else if (name.ends_with("DIR") || name == "ARCHIVE" || name == "BACKUPS") {
        add_paths("directories", skip);
      } else if (name == "COMMAND") {
        suggest_command("");
      } else if (!is_placeholder(name)) {
        if (!name.empty() && name != "-") add(name, {}, skip);
      } else if (tables_.source) {
        for (const std::string& word : tables_.source(name, word_.substr(skip))) {
          if (shell_word(word) == word) add(word, {}, skip);
        }
      }
    }
  }

  const CompletionTables& tables_;
  std::vector<std::string> previous_words_;
  std::string word_;
  bool asks_for_help_ = false;
  const CommandSpec* command_ = nullptr;
  std::size_t command_words_ = 0;
  std::set<std::string> suggested_;
  std::string lines_;  // for these words
  std::string paths_;  // the output instead, if the shell is to complete a path
};

// The scripts that connect the shells' completion with the program. PROGRAM stands for the program's name.
constexpr std::string_view kBash =
    R"(# bash completion for PROGRAM. To load it: source <(PROGRAM completion bash)
_PROGRAM() {
  local line=${COMP_LINE:0:COMP_POINT} rest word typed kind i
  local -a words=() lines=()
  # readline also splits words at = : and @. Parts without a space between them are joined again.
  for ((i = 0; i <= COMP_CWORD; i++)); do
    rest=${line#"${line%%[![:space:]]*}"}
    word=${COMP_WORDS[i]}
    ((i < COMP_CWORD)) || word=$rest
    if ((i > 0)) && [[ $rest == "$line" ]]; then
      words[-1]+=$word
    else
      words+=("$word")
    fi
    line=${rest:${#word}}
  done
  words=("${words[@]//[\"\'\\]/}")
  typed=${word//[\"\'\\]/}
  [[ -n ${typed//[=:@]/} ]] || typed=
  word=${words[-1]}
  [[ ${word%"$typed"} != *@ ]] || typed=@$typed
  mapfile -t lines < <("$1" __complete "${words[@]:1}" 2>/dev/null)
  kind=${lines[0]-words}
  lines=("${lines[@]:1}")
  lines=("${lines[@]%%$'\t'*}")
  if [[ $kind != words ]]; then
    [[ $kind == files* ]] && kind="-f ${kind#* }" || kind="-d ${kind#* }"
    mapfile -t lines < <(compgen "${kind% *}" -- "${word:${kind#* }}")
    lines=("${lines[@]/#/"${word:0:${kind#* }}"}")
    compopt -o filenames
  elif [[ ${#lines[@]} -eq 1 && ${lines[0]} == */ ]]; then
    compopt -o nospace
  fi
  # readline replaces only the text after the last = or :, or from the last @ on.
  COMPREPLY=("${lines[@]#"${word%"$typed"}"}")
}
complete -F _PROGRAM PROGRAM
)";

constexpr std::string_view kZsh = R"(#compdef PROGRAM
# zsh completion for PROGRAM. To load it: source <(PROGRAM completion zsh)
_PROGRAM() {
  local line
  local -a lines names directories
  lines=("${(@f)$("${(Q)words[1]}" __complete "${(@Q)words[2,CURRENT-1]}" "${(Q)PREFIX}" 2>/dev/null)}")
  case $lines[1] in
    files*) compset -p ${lines[1]#* }; _files ;;
    directories*) compset -p ${lines[1]#* }; _files -/ ;;
    words)
      for line in "${(@)lines[2,-1]}"; do
        line=${${line//:/\\:}/$'\t'/:}
        if [[ ${line%%:} == */ ]]; then directories+=("$line"); else names+=("$line"); fi
      done
      _describe -t words PROGRAM names -- directories -S ''
      ;;
  esac
}
if [[ $funcstack[1] == _PROGRAM ]]; then _PROGRAM "$@"; else compdef _PROGRAM PROGRAM; fi
)";

constexpr std::string_view kFish =
    R"(# fish completion for PROGRAM. To load it: PROGRAM completion fish | source
function __PROGRAM_complete
    set -l words (commandline -opc)
    set -l word (commandline -ct)
    set -l program $words[1]
    set -e words[1]
    set -l lines ($program __complete $words "$word" 2>/dev/null)
    set -l kind (string split ' ' -- $lines[1])
    set -e lines[1]
    switch "$kind[1]"
        case files directories
            set -l begin (string sub -l $kind[2] -- "$word")
            set -l name (string sub -s (math $kind[2] + 1) -- "$word")
            if test $kind[1] = files
                string replace -r '^' -- "$begin" (__fish_complete_path "$name")
            else
                string replace -r '^' -- "$begin" (__fish_complete_directories "$name" '')
            end
        case words
            string join \n -- $lines
    end
end
complete -c PROGRAM -f -a '(__PROGRAM_complete)'
)";

}  // namespace

std::optional<std::string> completion_output(std::string_view program, const std::vector<std::string>& words,
                                             const CompletionTables& tables) {
  if (words.size() == 2 && words[0] == "completion") return completion_script(program, words[1]);
  if (words.empty() || words[0] != "__complete") return std::nullopt;
  return Completer({words.begin() + 1, words.end()}, tables).run();
}

std::optional<std::string> completion_script(std::string_view program, std::string_view shell) {
  if (shell != "bash" && shell != "zsh" && shell != "fish") return std::nullopt;
  const std::string script(shell == "bash" ? kBash : shell == "zsh" ? kZsh : kFish);
  return boost::replace_all_copy(script, "PROGRAM", program);
}

}  // namespace tools
