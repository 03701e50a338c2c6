#include "tools/kvctl/files/export_files.h"

#include <algorithm>
#include <functional>

#include "libkv/client/pages.h"
#include "libraft/base/url.h"
#include "tools/common/files/atomic_file.h"
#include "tools/common/files/spool.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/files/directory_writer.h"
#include "tools/kvctl/files/env_file.h"
#include "tools/kvctl/keys/history.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

constexpr std::uint64_t kUnfitKeysNamedMax = 100;
/// An environment file waits in memory up to this size, until all keys have been checked.
constexpr std::size_t kEnvBytesHeld = 16U << 20U;

/// Where the keys go, without their prefix. Nothing is visible before `finish`.
struct ExportTarget {
  std::string_view noun;  ///< what a key becomes
  /// Returns the reason for which a key cannot be added, or an empty string.
  std::function<std::string_view(const std::string& name, const std::string& value)> why_unfit;
  std::function<Outcome<void>(const std::string& name, const std::string& value)> add;
  std::function<Outcome<void>()> finish;
};

Outcome<ExitCode> export_into(const Context& context, const std::string& prefix, const ExportTarget& target) {
  TRY_ASSIGN(const PastState state, past_state(context.client, context.options));
  Pages pages(context.client, {.range = prefix_range(prefix),
                               .revision = state.revision,
                               .serializable = context.settings.serializable});
  std::uint64_t keys = 0;
  std::uint64_t unfit = 0;
  std::string reasons;
  while (pages.more()) {
    TRY_ASSIGN(const auto page, pages.next());
    for (const auto& kv : page.kvs()) {
      ++keys;
      const std::string name = kv.key().substr(prefix.size());
      if (const std::string_view reason = target.why_unfit(name, kv.value()); reason.empty()) {
        TRY(target.add(name, kv.value()));
      } else if (++unfit <= kUnfitKeysNamedMax) {
        reasons += "\n  " + quote(kv.key()) + ": " + std::string(reason);
      }
    }
  }
  if (keys == 0) return refuse(kExitNo, "no key begins with " + quote(prefix) + "; nothing was written");
  if (unfit > 0) {
    return refuse(kExitData, "nothing was written, because " + count_with_noun(unfit, "key") + " cannot be " +
                                 std::string(target.noun) + ":" + reasons);
  }
  TRY(target.finish());
  context.notify("exported " + count_with_noun(keys, "key") + " at revision " +
                 std::to_string(pages.revision()));
  if (context.options.is_set("to"))
    print_counts(context, {{"keys", keys}, {"revision", static_cast<std::uint64_t>(pages.revision())}});
  return kExitOk;
}

Outcome<ExitCode> export_directory(const Context& context, const std::string& prefix) {
  if (!context.options.is_set("to")) return refuse_usage("--format dir needs --to DIR");
  DirectoryWriter writer(context.options.text("to"));
  TRY(writer.open());
  return export_into(context, prefix,
                     {.noun = "a file",
                      .why_unfit = [&](auto& name, auto&) { return writer.why_no_file(name); },
                      .add = [&](auto& name, auto& value) { return writer.add(name, value); },
                      .finish = [&] { return writer.finish(); }});
}

Outcome<ExitCode> export_variables(const Context& context, const std::string& prefix) {
  const std::string allowed = context.options.text("allow");
  const bool to_file = context.options.is_set("to") && context.options.text("to") != "-";
  AtomicFile file(context.options.text("to"));
  if (to_file) TRY(file.open());
  Spool lines(kEnvBytesHeld);
  const auto why_unfit = [&](const std::string& name, const std::string& value) -> std::string_view {
    if (is_interpreted_variable(name) && std::ranges::count(raft::split_list(allowed, ','), name) == 0)
      return "a shell or a loader interprets this name; if you trust its writers, add it to --allow";
    return why_no_variable(name, value);
  };
  const auto add = [&](const std::string& name, const std::string& value) {
    lines.append(env_assignment(name, value));
    return Outcome<void>();
  };
  const auto finish = [&]() -> Outcome<void> {
    for (std::uint64_t offset = 0; offset < lines.size(); offset += kEnvBytesHeld) {
      TRY_ASSIGN(const std::string part, lines.read(offset, kEnvBytesHeld));
      if (to_file) TRY(file.write(part));
      if (!to_file) context.io.out << value_for(context.io.out, part);
    }
    if (!to_file) return context.flush();
    TRY(file.keep_access());
    return file.finish();
  };
  return export_into(context, prefix,
                     {.noun = "a variable", .why_unfit = why_unfit, .add = add, .finish = finish});
}

}  // namespace

Outcome<void> check_directory_prefix(const std::string& prefix) {
  if (prefix.empty()) return refuse_usage("the prefix is empty; specify one that ends with a slash");
  if (prefix.ends_with('/')) return {};
  return refuse_usage("the prefix must end with a slash, so that it covers no other keys: write " +
                      shell_word(prefix + '/'));
}

Outcome<ExitCode> export_files(const Context& context, const std::string& prefix) {
  TRY(check_directory_prefix(prefix));
  if (context.options.is_on("metadata")) return refuse_usage("--metadata needs --format jsonl");
  if (context.options.is_set("to") && context.options.text("to").empty())
    return refuse_usage("--to is empty");
  return context.options.text("format") == "dir" ? export_directory(context, prefix)
                                                 : export_variables(context, prefix);
}

}  // namespace tools::kvctl
