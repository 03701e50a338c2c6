#include <chrono>

#include "libkv/client/pages.h"
#include "tools/common/progress.h"
#include "tools/common/units.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/past_state.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

constexpr std::array kExportOwnOptions = {
    text_option("prefix", "PREFIX", "only keys that start with PREFIX"),
    OptionSpec{.name = "metadata", .help = "include revisions, version and lease; import ignores them"},
};
constexpr auto kExportOptions = concat(kExportOwnOptions, kPastStateOptions);

struct Exported {
  std::uint64_t keys = 0;
  std::int64_t revision = 0;
};

Outcome<Exported> export_range(Context& context, KeyRange range) {
  TRY_ASSIGN(const PastState state, past_state(context.client, context.options));
  Progress progress(context.progress(), "exporting", "keys");
  Pages pages(
      context.client,
      {.range = std::move(range), .revision = state.revision, .serializable = context.settings.serializable});
  const KvJsonOptions json_options{.metadata = context.options.is_on("metadata"),
                                   .hex_ids = context.settings.hex};
  Exported done;
  while (pages.more()) {
    TRY_ASSIGN(const auto page, pages.next());
    for (const auto& kv : page.kvs()) {
      context.io.out << kv_json(kv, json_options) << '\n';
    }
    if (!context.io.out) return refuse(kExitIo, "");
    done.keys += static_cast<std::uint64_t>(page.kvs_size());
    progress.update(done.keys, pages.total());
  }
  done.revision = pages.revision();
  return done;
}

Outcome<ExitCode> run_export(Context& context) {
  const std::string prefix = context.options.text("prefix");
  const KeyRange range = prefix_range(prefix);
  const auto began = std::chrono::steady_clock::now();
  TRY_ASSIGN(const Exported done, export_range(context, range));
  const auto took =
      std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::steady_clock::now() - began);
  if (auto* err = context.notices()) {
    *err << "exported " << done.keys << " keys at revision " << done.revision << " in "
         << format_duration(took) << '\n';
  }
  return kExitOk;
}

}  // namespace

Command export_command() {
  return {.spec = {.name = "export",
                   .arguments = "",
                   .summary = "Print keys and values in JSON Lines format",
                   .details = "Prints one JSON object per line, sorted by key, all as of the same revision.\n"
                              "kvctl import reads this format.",
                   .options = kExportOptions,
                   .examples = "kvctl export > backup.jsonl\n"
                               "kvctl export --prefix app/ | jq -r .key"},
          .run = run_export};
}

}  // namespace tools::kvctl
