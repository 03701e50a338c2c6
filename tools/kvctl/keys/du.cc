// du: prints the size and number of the keys below a prefix, by directory.
#include "libkv/client/pages.h"
#include "tools/common/keys/key_usage.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/history.h"
#include "tools/kvctl/keys/tree_options.h"

namespace tools::kvctl {
namespace {

constexpr std::array kOwnDuOptions = {
    OptionSpec{.name = "history", .help = "also count older revisions, and keys that were deleted"},
    count_option("largest", "N", "print the N largest keys instead of directories"),
};
constexpr auto kDuOptions = concat(kTreeOptions, kDepthOptions, kOwnDuOptions);

struct KeySize {
  std::uint64_t bytes = 0;  ///< without the key, which KeyUsage adds
  std::int64_t changes = 0;
};

/// Adds all versions of the keys up to `last` (0: the latest revision) that have not been compacted.
Outcome<void> add_history(Client& client, const KeyRange& range, std::int64_t last, KeyUsage& usage) {
  Pages latest(client, {.range = {range.key}, .revision = last, .keys_only = true});
  TRY(latest.next());
  TRY_ASSIGN(const std::int64_t oldest, oldest_revision(client, range.key, latest.revision()));
  std::map<std::string, KeySize> sizes;
  const auto add = [&sizes](const mvccpb::KeyValue& kv) {
    KeySize& size = sizes[kv.key()];
    size.bytes += kv.value().size() + (size.changes++ == 0 ? 0 : kv.key().size());
  };
  TRY(for_each_key(client, {.range = range, .revision = oldest}, add));
  TRY(replay_history(client, {.range = range, .revision = oldest + 1}, latest.revision(),
                     [&add](const mvccpb::Event& event) { add(event.kv()); }));
  for (const auto& [key, size] : sizes) usage.add(key, size.bytes, size.changes);
  return {};
}

Outcome<ExitCode> run_du(Context& context) {
  TRY_ASSIGN(const TreeOptions options, tree_options(context));
  KeyUsage usage({.prefix = options.prefix,
                  .delimiter = options.delimiter,
                  .depth = static_cast<std::uint64_t>(context.options.number("depth")),
                  .largest = static_cast<std::size_t>(context.options.number("largest"))});
  const auto visit = [&](const mvccpb::KeyValue& kv) {
    usage.add(kv.key(), kv.value().size(), kv.version());
  };
  if (context.options.is_on("history")) {
    TRY(add_history(context.client, prefix_range(options.prefix), options.revision, usage));
  } else {
    TRY(for_each_key(context.client,
                     {.range = prefix_range(options.prefix),
                      .revision = options.revision,
                      .serializable = context.settings.serializable},
                     visit));
  }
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
                       "keys, and how often these keys have been written since they were created. Only\n"
                       "--history includes older revisions. Exits with code 1 if no key was found.",
                   .options = kDuOptions,
                   .examples = "kvctl du --depth 1 | sort -n\n"
                               "kvctl du --history --largest 10 -w table"},
          .run = run_du};
}

}  // namespace tools::kvctl
