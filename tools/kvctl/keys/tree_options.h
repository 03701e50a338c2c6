// Reads the common options of ls, tree and du, which treat keys as paths.
#pragma once

#include <string>

#include "tools/common/keys/tree_options.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/past_state.h"

namespace tools::kvctl {

inline constexpr auto kTreeOptions = concat(kDelimiterOption, kPastStateOptions);

struct TreeOptions {
  std::string prefix;
  std::string delimiter;
  std::int64_t revision = 0;
};

inline Outcome<TreeOptions> tree_options(const Context& context) {
  TreeOptions options{.prefix = {}, .delimiter = context.options.text("delim")};
  if (!context.options.arguments().empty()) options.prefix = context.options.arguments()[0];
  if (options.delimiter.empty()) return refuse_usage("--delim must not be empty");
  TRY_ASSIGN(const PastState state, past_state(context.client, context.options));
  options.revision = state.revision;
  return options;
}

}  // namespace tools::kvctl
