#include "tools/common/cli/options.h"

#include <gtest/gtest.h>

#include "tools/common/cli/help.h"

namespace tools {
namespace {

constexpr std::array kOwn = {
    OptionSpec{.name = "prefix", .help = "all below"},
    OptionSpec{.name = "limit", .kind = ValueKind::kCount, .placeholder = "N", .help = "at most N"},
    OptionSpec{.name = "order", .kind = ValueKind::kChoice, .placeholder = "O", .choices = "ASCEND|DESCEND"},
    OptionSpec{.name = "default", .kind = ValueKind::kText, .placeholder = "V"},
};
constexpr std::array kCommon = {
    OptionSpec{.name = "write-out",
               .letter = 'w',
               .kind = ValueKind::kText,
               .placeholder = "FORMAT",
               .help = "how to print",
               .default_value = "simple"},
    OptionSpec{.name = "timeout", .kind = ValueKind::kDuration, .placeholder = "TIME", .default_value = "5s"},
    OptionSpec{.name = "command-timeout", .placeholder = "TIME", .alias_of = "timeout"},
    OptionSpec{.name = "quiet", .letter = 'q', .help = "no words"},
};
constexpr std::array<std::string_view, 2> kPrefixes = {"KVCTL_", "ETCDCTL_"};

using Variables = std::map<std::string, std::string>;

Outcome<ParsedOptions> parse(const std::vector<std::string>& words, const Variables& variables = {}) {
  const Environment environment = [&variables](const std::string& name) -> std::optional<std::string> {
    const auto found = variables.find(name);
    if (found == variables.end()) return std::nullopt;
    return found->second;
  };
  return parse_options({kOwn, kCommon}, words, environment, kPrefixes);
}

std::string fault(const std::vector<std::string>& words, const Variables& variables = {}) {
  const auto parsed = parse(words, variables);
  if (parsed) return "none";
  EXPECT_EQ(parsed.error().exit, kExitUsage);
  return parsed.error().text;
}

TEST(OptionsDeathTest, AskingForAnOptionThatDoesNotExistAborts) {
  const ParsedOptions parsed = parse({}).value();
  EXPECT_TRUE(parsed.exists("limit"));
  EXPECT_FALSE(parsed.exists("limits"));
  EXPECT_DEATH(static_cast<void>(parsed.number("limits")), "--limits");
  EXPECT_DEATH(static_cast<void>(parsed.is_on("prefx")), "--prefx");
  EXPECT_DEATH(static_cast<void>(parsed.is_set("command-timeout")), "--command-timeout");  // only an alias
}

TEST(Options, MayStandBetweenArguments) {
  const auto parsed = parse({"-w", "json", "key", "--prefix", "end", "--limit=3"});
  ASSERT_TRUE(parsed);
  EXPECT_EQ(parsed->arguments(), (std::vector<std::string>{"key", "end"}));
  EXPECT_EQ(parsed->text("write-out"), "json");
  EXPECT_TRUE(parsed->is_on("prefix"));
  EXPECT_EQ(parsed->number("limit"), 3);
  EXPECT_FALSE(parsed->is_on("quiet"));
  EXPECT_EQ(parsed->duration("timeout"), std::chrono::seconds(5));
  EXPECT_FALSE(parsed->is_set("timeout"));
}

TEST(Options, TheOptionOfACommandReplacesACommonOne) {
  constexpr std::array kLonger = {OptionSpec{
      .name = "timeout", .kind = ValueKind::kDuration, .placeholder = "TIME", .default_value = "10s"}};
  const auto timeout = [&](const std::vector<std::string>& words, const char* variable) {
    const Environment environment = [variable](const std::string& name) -> std::optional<std::string> {
      if (name == "KVCTL_TIMEOUT" && variable != nullptr) return variable;
      return std::nullopt;
    };
    const auto parsed = parse_options({kLonger, kCommon}, words, environment, kPrefixes);
    EXPECT_TRUE(parsed) << parsed.error().text;
    return parsed ? parsed->duration("timeout") : std::chrono::nanoseconds(0);
  };
  EXPECT_EQ(timeout({}, nullptr), std::chrono::seconds(10));
  EXPECT_EQ(timeout({"--timeout=1s"}, "3s"), std::chrono::seconds(1));
  EXPECT_EQ(timeout({"--command-timeout", "2s"}, "3s"), std::chrono::seconds(2));
  EXPECT_EQ(timeout({}, "3s"), std::chrono::seconds(3));
}

TEST(Options, ShortOptionsAcceptAllFormsOfValues) {
  for (const auto& words :
       {std::vector<std::string>{"-w", "json"}, {"-wjson"}, {"-w=json"}, {"--write-out=json"}}) {
    const auto parsed = parse(words);
    ASSERT_TRUE(parsed);
    EXPECT_EQ(parsed->text("write-out"), "json");
  }
}

TEST(Options, SwitchesDoNotTakeTheNextWordAsTheirValue) {
  const auto parsed = parse({"--prefix", "key", "-q", "end"});
  ASSERT_TRUE(parsed);
  EXPECT_EQ(parsed->arguments(), (std::vector<std::string>{"key", "end"}));
  EXPECT_TRUE(parsed->is_on("prefix"));
  EXPECT_TRUE(parsed->is_on("quiet"));
  EXPECT_EQ(parse({"-qw", "json", "x"})->text("write-out"), "json");
}

TEST(Options, AnOptionIsAValueOnlyAfterAnEqualsSign) {
  for (const std::string word : {"--prefix", "--limit=3", "-q", "--"}) {
    EXPECT_EQ(fault({"--default", word, "x"}),
              "the value of --default is missing; if it is the next word, write --default=VALUE");
    EXPECT_EQ(parse({"--default=" + word, "x"})->text("default"), word);
  }
}

TEST(Options, AValueMayLookLikeAnOption) {
  EXPECT_EQ(parse({"--default", "--zebra", "x"})->text("default"), "--zebra");
  EXPECT_EQ(parse({"--default", "-quiet"})->text("default"), "-quiet");
  EXPECT_EQ(parse({"--default", "a=b=c"})->text("default"), "a=b=c");
  EXPECT_EQ(parse({"--default", ""})->text("default"), "");
}

TEST(Options, SwitchesCanBeTurnedOff) {
  EXPECT_FALSE(parse({"--prefix=false"})->is_on("prefix"));
  EXPECT_TRUE(parse({"--prefix=true"})->is_on("prefix"));
  EXPECT_FALSE(parse({"--prefix", "--prefix=false"})->is_on("prefix"));
}

TEST(Options, TheLastValueIsUsed) {
  EXPECT_EQ(parse({"--limit", "1", "--limit", "2"})->number("limit"), 2);
}

TEST(Options, AnEmptyValueIsAccepted) {
  const auto parsed = parse({"--default=", "key"});
  ASSERT_TRUE(parsed);
  EXPECT_TRUE(parsed->is_set("default"));
  EXPECT_EQ(parsed->text("default"), "");
  EXPECT_EQ(parsed->arguments().size(), 1U);
  EXPECT_EQ(parse({"", "-"})->arguments(), (std::vector<std::string>{"", "-"}));
}

TEST(Options, EverythingAfterTwoDashesIsAnArgument) {
  EXPECT_EQ(parse({"--", "-x", "--limit", "--"})->arguments(),
            (std::vector<std::string>{"-x", "--limit", "--"}));
}

TEST(Options, ChoicesMayBeInAnyCase) {
  EXPECT_EQ(parse({"--order", "descend"})->text("order"), "DESCEND");
}

TEST(Options, AnAliasSetsTheOptionItself) {
  EXPECT_EQ(parse({"--command-timeout", "300ms"})->duration("timeout"), std::chrono::milliseconds(300));
}

TEST(Options, ErrorsNameTheOption) {
  EXPECT_EQ(fault({"--limt", "3"}), "unknown option --limt; did you mean --limit?");
  EXPECT_EQ(fault({"--zebra"}), "unknown option --zebra");
  EXPECT_EQ(fault({"-q-limit"}),
            "unknown option -q-limit; did you mean --limit? If not, write -- before an argument that starts "
            "with -");
  EXPECT_TRUE(fault({"--=x"}).starts_with("unknown option --"));
  EXPECT_EQ(fault({"--lim", "3"}), "unknown option --lim; did you mean --limit?");
  EXPECT_EQ(fault({"-x"}), "unknown option -x; write -- before an argument that starts with -");
  EXPECT_EQ(fault({"--limit", "many"}),
            "invalid value \"many\" for --limit: must be an integer of 0 or more");
  EXPECT_EQ(fault({"--limit", "-1"}), "invalid value \"-1\" for --limit: must be an integer of 0 or more");
  EXPECT_EQ(fault({"--order", "x"}), "invalid value \"x\" for --order: must be one of ASCEND|DESCEND");
  EXPECT_EQ(fault({"--prefix=maybe"}), "invalid value \"maybe\" for --prefix: must be true or false");
  EXPECT_EQ(fault({"--timeout", "soon"}),
            "invalid value \"soon\" for --timeout: must be a duration such as 300ms, 5s or 1m30s");
  EXPECT_NE(fault({"--limit"}), "none");
}

TEST(Options, TheEnvironmentSetsOnlyCommonOptions) {
  const Variables variables = {{"KVCTL_TIMEOUT", "7s"},
                               {"ETCDCTL_WRITE_OUT", "json"},
                               {"ETCDCTL_TIMEOUT", "9s"},
                               {"KVCTL_LIMIT", "3"}};
  const auto parsed = parse({}, variables);
  ASSERT_TRUE(parsed);
  EXPECT_EQ(parsed->duration("timeout"), std::chrono::seconds(7));
  EXPECT_EQ(parsed->text("write-out"), "json");
  EXPECT_TRUE(parsed->is_set("write-out"));
  EXPECT_EQ(parsed->number("limit"), 0);
  EXPECT_EQ(parse({"-w", "raw"}, variables)->text("write-out"), "raw");
  EXPECT_EQ(parse({}, {{"ETCDCTL_COMMAND_TIMEOUT", "9s"}})->duration("timeout"), std::chrono::seconds(9));
}

TEST(Options, AnErrorInTheEnvironmentNamesTheVariable) {
  EXPECT_EQ(fault({}, {{"KVCTL_TIMEOUT", "soon"}}),
            "environment variable KVCTL_TIMEOUT: invalid value \"soon\" for --timeout: must be a duration "
            "such as 300ms, 5s or 1m30s");
}

TEST(Options, FindArgumentsSkipsOptionsAndTheirValues) {
  const std::vector<std::string> words = {"-w", "json", "--quiet", "member", "--timeout=3s",
                                          "-q", "list", "--",      "x"};
  EXPECT_EQ(find_arguments(words, {{}, kCommon}, 9), (std::vector<std::size_t>{3, 6}));
  EXPECT_EQ(find_arguments(words, {{}, kCommon}, 1), (std::vector<std::size_t>{3}));
  EXPECT_EQ(find_arguments({"--timeout"}, {{}, kCommon}, 2), (std::vector<std::size_t>{}));
}

TEST(Help, IsGeneratedFromTheTable) {
  const CommandSpec spec{.name = "get",
                         .arguments = "KEY",
                         .summary = "Print a key",
                         .details = "One line.\nAnother.",
                         .options = kCommon,
                         .examples = "tool get a"};
  EXPECT_EQ(command_help("tool", spec, "More: tool help"),
            "Print a key.\n"
            "\n"
            "Usage:\n"
            "  tool get [OPTIONS] KEY\n"
            "\n"
            "One line.\n"
            "Another.\n"
            "\n"
            "Options:\n"
            "  -w, --write-out FORMAT  how to print (default: simple)\n"
            "  --timeout TIME           (default: 5s)\n"
            "  --command-timeout TIME  the same as --timeout\n"
            "  -q, --quiet             no words\n"
            "\n"
            "Examples:\n"
            "  tool get a\n"
            "\n"
            "More: tool help\n");
}

}  // namespace
}  // namespace tools
