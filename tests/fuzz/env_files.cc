#include "libraft/base/check.h"
#include "tests/fuzz/target.h"
#include "tools/kvctl/files/env_file.h"

namespace fuzz {
namespace {

/// What export accepts, apply reads back.
void check_variable(const std::string& name, const std::string& value) {
  if (!tools::kvctl::why_no_variable(name, value).empty()) return;
  const auto again = tools::kvctl::parse_env_file(tools::kvctl::env_assignment(name, value));
  RAFT_CHECK(again && again->size() == 1 && again->at(name) == value);
}

void parse_variables(std::string_view input) {
  check_variable("WHOLE", std::string(input));
  const auto variables = tools::kvctl::parse_env_file(input);
  if (!variables) {
    RAFT_CHECK(variables.error().exit == tools::kExitData && variables.error().text.starts_with("line "));
    return;
  }
  for (const auto& [name, value] : *variables) check_variable(name, value);
}

}  // namespace

const Target kEnvFiles{
    .name = "env_files",
    .parse = parse_variables,
    .corpus =
        [] {
          return std::vector<std::string>{
              "# text\nexport A=1 # more\nB = two words\nC=\nD=#fff\nE=a\\ b\\\nc\n",
              "\uFEFFA=\"\\\"\\$ \\d\"\r\nB='two\r\nlines'\\''s' # text\r\n; text\r\n",
              tools::kvctl::env_assignment("A", "it's\r\n$(x) `y` \\ \u00e4\U0001F600\r"),
              std::string("\xff\xfe"
                          "A\0=\0\x0d\x27\n\0",
                          10)};
        },
};

}  // namespace fuzz
