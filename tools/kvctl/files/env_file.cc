#include "tools/kvctl/files/env_file.h"

#include <algorithm>
#include <array>

#include "libraft/base/file_text.h"
#include "libraft/base/url.h"
#include "libraft/base/utf8.h"

namespace tools::kvctl {
namespace {

constexpr std::string_view kBlanks = " \t";
/// Linux starts no program that has a longer NAME=value in its environment.
constexpr std::size_t kVariableBytesMax = (128U << 10U) - 1;

bool is_name_character(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
}

/// Whether UTF-8 has a noncharacter or a byte order mark, which systemd.exec(5) rules out.
bool has_noncharacter(std::string_view text) {
  for (std::size_t size = 0; !text.empty(); text.remove_prefix(size)) {
    size = raft::utf8_length(text);
    if (size < 3) continue;
    std::uint32_t code = static_cast<unsigned char>(text[0]) & (0x7FU >> size);
    for (const char c : text.substr(1, size - 1)) code = code << 6U | (static_cast<unsigned char>(c) & 0x3FU);
    if (code == 0xFEFF || (code >= 0xFDD0 && code <= 0xFDEF) || (code & 0xFFFEU) == 0xFFFE) return true;
  }
  return false;
}

/// A carriage return before a single quote is no line end, but part of a value: env_assignment() writes it
/// so. To get through the conversion, it becomes a byte that UTF-8 does not have.
Outcome<std::string> text_of_env_file(std::string bytes) {
  const bool is_utf8 = raft::is_utf8(bytes);
  for (std::size_t at = 0; is_utf8 && (at = bytes.find("\r'", at)) != std::string::npos;) bytes[at] = '\xff';
  auto text = raft::text_of_file(bytes);
  if (!text) return refuse(kExitData, text.error().text());
  if (is_utf8) std::ranges::replace(*text, '\xff', '\r');
  return std::move(*text);
}

/// Consumes the text of an environment file.
class EnvParser {
 public:
  explicit EnvParser(std::string_view text) : text_(text), rest_(text) {}

  Outcome<std::map<std::string, std::string>> variables() {
    std::map<std::string, std::string> all;
    for (skip(" \t\n"); !rest_.empty(); skip(" \t\n")) {
      if (!next_is("#;")) TRY(read_assignment(all));
      rest_.remove_prefix(std::min(rest_.find('\n'), rest_.size()));
    }
    return all;
  }

 private:
  [[nodiscard]] bool next_is(std::string_view one_of) const {
    return !rest_.empty() && one_of.contains(rest_.front());
  }
  [[nodiscard]] bool at_line_end() const { return rest_.empty() || next_is("\n"); }
  char take() {
    const char c = rest_.front();
    rest_.remove_prefix(1);
    return c;
  }
  std::string skip(std::string_view all_of) {
    std::string skipped;
    while (next_is(all_of)) skipped += take();
    return skipped;
  }
  [[nodiscard]] std::unexpected<Failure> error(const std::string& text) const {
    const auto line = std::ranges::count(text_.substr(0, text_.size() - rest_.size()), '\n') + 1;
    return refuse(kExitData, "line " + std::to_string(line) + ": " + text);
  }

  std::string read_name() {
    std::string name;
    while (next_is(".-") || (!rest_.empty() && is_name_character(rest_.front()))) name += take();
    skip(kBlanks);
    return name;
  }

  Outcome<void> read_assignment(std::map<std::string, std::string>& all) {
    std::string name = read_name();
    if (name == "export" && !next_is("=")) name = read_name();
    if (name.empty() || !next_is("="))
      return error("expected NAME=value, with a name of ASCII letters, digits, _, . and -");
    take();
    std::string value;
    if (const bool has_blank = !skip(kBlanks).empty(); next_is("'\"")) {
      TRY(read_quoted(value));
    } else if (!has_blank || !next_is("#")) {
      TRY(read_bare(value));
    }
    if (!raft::is_utf8(value)) return error("the value of " + name + " is not UTF-8; save the file as UTF-8");
    all[name] = std::move(value);
    return {};
  }

  /// Reads up to the end of the line, or to a comment.
  Outcome<void> read_bare(std::string& value) {
    for (std::string blanks; blanks = skip(kBlanks), !at_line_end() && (blanks.empty() || !next_is("#"));) {
      value += blanks;
      TRY(read_character(value, false));
    }
    return {};
  }

  /// Reads adjacent parts in quotes, as in 'it'"'"'s' and 'it'\''s'.
  Outcome<void> read_quoted(std::string& value) {
    while (next_is("'\"\\")) TRY(next_is("\\") ? read_character(value, false) : read_part(value));
    skip(kBlanks);
    if (at_line_end() || next_is("#")) return {};
    return error("text follows the closing quote; put the whole value into one pair of quotes");
  }

  Outcome<void> read_part(std::string& value) {
    const std::string_view start = rest_;
    const char mark = take();
    while (!rest_.empty() && rest_.front() != mark) {
      if (mark == '"') {
        TRY(read_character(value, true));
      } else {
        value += take();
      }
    }
    if (rest_.empty()) {
      rest_ = start;
      return error("a quote is not closed");
    }
    take();
    return {};
  }

  /// Reads one character, or one escape, outside of single quotes.
  Outcome<void> read_character(std::string& value, bool is_quoted) {
    const char c = take();
    const bool name_follows = !rest_.empty() && is_name_character(rest_.front());
    if (c == '`' || (c == '$' && (name_follows || next_is("{([$!?#*@-"))))
      return error("a shell would expand $ or `, but kvctl does not; write the result, or use single quotes");
    const std::string_view escaped = is_quoted ? "\"\\$`" : "\"\\$`' #";
    if (c != '\\' || (is_quoted && !next_is(escaped) && !next_is("\nnrt"))) {
      value += c;
    } else if (next_is("\n")) {
      take();
    } else if (next_is(escaped)) {
      value += take();
    } else {
      return error(
          "programs disagree about this backslash; put the value into single quotes, where backslashes, "
          "tabs and line breaks stand for themselves");
    }
    return {};
  }

  const std::string_view text_;
  std::string_view rest_;
};

}  // namespace

Outcome<std::map<std::string, std::string>> parse_env_file(std::string_view bytes) {
  TRY_ASSIGN(const std::string text, text_of_env_file(std::string(bytes)));
  return EnvParser(text).variables();
}

std::string_view why_no_variable(std::string_view name, std::string_view value) {
  if (name.empty() || !std::ranges::all_of(name, is_name_character) || (name[0] >= '0' && name[0] <= '9'))
    return "a name has only ASCII letters, digits and _, and begins with no digit";
  if (value.contains('\0')) return "the value has a NUL";
  if (!raft::is_utf8(value)) return "the value is not UTF-8";
  if (has_noncharacter(value)) return "the value has a byte order mark or a noncharacter of Unicode";
  if (name.size() + 1 + value.size() > kVariableBytesMax) return "Linux limits a variable to 128 KiB";
  return "";
}

bool is_interpreted_variable(std::string_view name) {
  constexpr auto kBeginnings = std::to_array<std::string_view>(
      {"BASH_", "COMP_", "DYLD_", "GLIBC_", "LD_", "MALLOC_", "READLINE_", "ZSH_"});
  static const auto names = raft::split_list(
      // Shells. They evaluate a value that is assigned to one of their numbers, which can run commands.
      "_ BASH BASHOPTS BASHPID CDPATH DIRSTACK EGID ENV EPOCHREALTIME EPOCHSECONDS EUID EXECIGNORE FCEDIT "
      "FPATH FUNCNAME FUNCNEST GID GLOBIGNORE GROUPS HISTCMD HISTFILE HOME IFS INPUTRC LINENO MAIL MAILCHECK "
      "MAILPATH OLDPWD OPTARG OPTERR OPTIND PATH PIPESTATUS POSIXLY_CORRECT PPID PROMPT_COMMAND PS0 PS1 PS2 "
      "PS3 PS4 PWD RANDOM SECONDS SHELL SHELLOPTS SHLVL SRANDOM TMOUT UID ZDOTDIR "
      // The C library, and others that load code.
      "GCONV_PATH GETCONF_DIR HOSTALIASES LOCALDOMAIN LOCPATH NLSPATH RESOLV_HOST_CONF RES_OPTIONS TZDIR "
      "OPENSSL_CONF OPENSSL_ENGINES OPENSSL_MODULES JAVA_TOOL_OPTIONS JDK_JAVA_OPTIONS _JAVA_OPTIONS "
      "NODE_OPTIONS NODE_PATH PERL5LIB PERL5OPT PERLLIB PYTHONHOME PYTHONPATH PYTHONSTARTUP RUBYLIB RUBYOPT",
      ' ');
  return std::ranges::count(names, name) > 0 ||
         std::ranges::any_of(kBeginnings, [name](auto beginning) { return name.starts_with(beginning); });
}

// Backslashes are never used: systemd reads them differently after a quote, and in some Asian locales, a
// shell takes one for the second byte of a character.
std::string env_assignment(std::string_view name, std::string_view value) {
  const auto is_plain = [](char c) {
    return is_name_character(c) || std::string_view("%+,-./:@").contains(c);
  };
  std::string line = std::string(name) + '=';
  if (std::ranges::all_of(value, is_plain)) return line.append(value) + '\n';
  line += '\'';
  for (const char c : value) {
    line += c;
    if (c == '\'') line += R"("'"')";
    if (c == '\r') line += "''";
  }
  return line + "'\n";
}

}  // namespace tools::kvctl
