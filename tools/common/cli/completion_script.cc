// The scripts that connect the shells' completion with the program. PROGRAM stands for the program's name.
#include <string>

#include "tools/common/cli/completion.h"

namespace tools {
namespace {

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

std::optional<std::string> completion_script(std::string_view program, std::string_view shell) {
  const std::string_view template_text = shell == "bash"   ? kBash
                                         : shell == "zsh"  ? kZsh
                                         : shell == "fish" ? kFish
                                                           : "";
  if (template_text.empty()) return std::nullopt;
  constexpr std::string_view kName = "PROGRAM";
  std::string script(template_text);
  for (auto at = script.find(kName); at != std::string::npos; at = script.find(kName, at + program.size())) {
    script.replace(at, kName.size(), program);
  }
  return script;
}

}  // namespace tools
