// du: prints the size and number of the keys below a prefix, by directory.
#include "libkv/client/pages.h"
#include "tools/common/key_usage.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/tree_options.h"

namespace tools::kvctl {
namespace {

constexpr auto kDuOptions = concat(kTreeOptions, kDepthOptions);

Outcome<ExitCode> run_du(Context& context) {
  TRY_ASSIGN(const TreeOptions options, tree_options(context));
  KeyUsage usage({.prefix = options.prefix,
                  .delimiter = options.delimiter,
                  .depth = static_cast<std::uint64_t>(context.options.number("depth"))});
  const auto visit = [&](const mvccpb::KeyValue& kv) {
    usage.add(kv.key(), kv.value().size(), kv.version());
  };
  TRY(for_each_key(context.client,
                   {.range = prefix_range(options.prefix),
                    .revision = options.revision,
                    .serializable = context.settings.serializable},
                   visit));
  TRY(usage.print(context.io.out, "kvctl du", context.settings.format));
  if (auto* notices = context.notices()) *notices << usage.notice();
  return usage.empty() ? kExitNo : kExitOk;
}

}  // namespace

Command du_command() {
  return {.spec = {.name = "du",
                   .arguments = "[PREFIX]",
                   .summary = "Print the size and number of keys, by directory",
                   .details =
                       "Prints for each directory the size of its keys and values in bytes, the number of\n"
                       "keys, and how often these keys have been written since they were created. The size\n"
                       "does not include older revisions. Exits with code 1 if no key was found.",
                   .options = kDuOptions,
                   .examples = "kvctl du --depth 1 | sort -n\n"
                               "kvctl du app/ -w table"},
          .run = run_du};
}

}  // namespace tools::kvctl
