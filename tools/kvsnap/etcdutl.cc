// kvsnap under the name etcdutl: the commands, defaults and output of etcd's tool, for existing scripts.
#include <array>
#include <filesystem>
#include <iostream>
#include <string>
#include <system_error>
#include <utility>

#include "libkv/api/context.h"
#include "libkv/directory/layout.h"
#include "tools/backups/input.h"
#include "tools/backups/snapshot_status.h"
#include "tools/common/cli/program.h"
#include "tools/common/output/format.h"
#include "tools/kvsnap/commands.h"

namespace tools::kvsnap {
namespace {

constexpr auto kEtcdutlCommon = std::to_array<OptionSpec>({
    {.name = "help", .letter = 'h', .help = "print help and exit"},
    {.name = "version", .help = "print the version of kvsnap and exit"},
    with_letter('w', choice_option("write-out", "FORMAT", "simple|table|json|fields|protobuf",
                                   "output format: simple, table, json or fields", "simple")),
    duration_option("timeout", "has no effect"),
});
constexpr auto kEtcdutlRestore =
    concat(kRestoreOptions, std::array{count_option("initial-memory-map-size", "N", "has no effect")});
constexpr std::array kEtcdutlHash = {
    count_option("rev", "N", "hash the history up to revision N (0: latest)")};
constexpr std::array kEtcdutlDefrag = {text_option("data-dir", "DIR", "has no effect")};
constexpr auto kEtcdutlMigrate =
    concat(kEtcdutlDefrag, std::array{text_option("target-version", "VERSION", "has no effect"),
                                      OptionSpec{.name = "force", .help = "has no effect"}});

Outcome<void> etcdutl_restore(const ParsedOptions& parsed) {
  Settings settings;
  for (const OptionSpec& option : kRestoreOptions) {
    if (parsed.is_set(option.name) && (option.name != "initial-cluster" || !parsed.text(option.name).empty()))
      settings.emplace(option.name,
                       Setting{.value = parsed.text(option.name), .origin = parsed.origin(option.name)});
  }
  if (parsed.text("data-dir").empty() && !parsed.is_set("output-dir"))
    settings["data-dir"] = {.value = parsed.text("name") + ".etcd", .origin = "--data-dir"};
  const ParsedOptions options(std::move(settings), {kRestoreOptions, kEtcdutlCommon}, parsed.arguments());
  TRY(restore_with(options, std::nullopt, std::cerr));
  // Scripts for etcd move the folder `member` away, and expect nothing else. kvd writes the file
  // `identity` again at its start.
  const auto guard = std::filesystem::path(options.text("data-dir")) / "identity";
  std::error_code ignored;
  if (!options.text("data-dir").empty() && kv::layout::is_leftover(guard))
    std::filesystem::remove(guard, ignored);
  return {};
}

/// etcdutl accepts protobuf only where it prints no result.
Outcome<Format> result_format(const ParsedOptions& parsed) {
  TRY(require_format("this command", format_of(parsed), {kSimple, kTable, kJson, kFields}));
  return format_of(parsed);
}

Outcome<void> etcdutl_status(const ParsedOptions& parsed) {
  TRY_ASSIGN(const Format format, result_format(parsed));
  return print_snapshot_status(parsed.arguments().front(), std::cin, std::cout, format,
                               /*follows_etcd=*/true);
}

Outcome<void> etcdutl_hash(const ParsedOptions& parsed) {
  TRY_ASSIGN(const Format format, result_format(parsed));
  TRY_ASSIGN(const auto input, open_input(parsed.arguments().front()));
  TRY_ASSIGN(const SnapshotHash found, hash_snapshot(*input, parsed.number("rev")));
  JsonWriter json;
  json.begin_object().key("hash").unsigned_number(found.hash).key("hashRevision").number(found.revision);
  json.key("compactRevision").number(found.compacted);
  const std::string sum = std::to_string(found.hash);
  const std::string revision = std::to_string(found.revision);
  const std::string compacted = std::to_string(found.compacted);
  const ListItem item{.cells = {sum, revision, compacted},
                      .json = json.end_object().take(),
                      .fields = "\"Hash\" : " + sum + "\n\"Hash revision\" : " + revision +
                                "\n\"Compact revision\" : " + compacted + "\n"};
  print_list(std::cout, format == kJson ? kJsonl : format, {"hash", "hash revision", "compact revision"},
             {item});
  return {};
}

Outcome<void> etcdutl_defrag(const ParsedOptions& /*parsed*/) {
  return refuse_usage(
      "kvd releases space only while it runs, and goes on serving meanwhile; start the member, and run: "
      "etcdctl defrag");
}

Outcome<void> etcdutl_migrate(const ParsedOptions& /*parsed*/) {
  return refuse_usage(
      "kvd migrates its data directory by itself; to get the data in the format of etcd, run: kvsnap convert "
      "--format etcd DATA_DIR FILE");
}

Outcome<void> etcdutl_version(const ParsedOptions& /*parsed*/) {
  const std::string version(kv::api::kEtcdVersion);
  std::cout << "etcdutl version: " << version << "\nAPI version: " << version.substr(0, version.rfind('.'))
            << '\n';
  return {};
}

constexpr auto kEtcdutlCommands = std::to_array<Command>({
    {.spec = {.name = "snapshot restore",
              .arguments = "SNAPSHOT",
              .summary = "Create the data directory of a member of a new cluster",
              .details = "This is kvsnap restore with the default --data-dir NAME.etcd. Unlike etcd's tool, "
                         "it increases\nthe revision unless --bump-revision is 0.",
              .options = kEtcdutlRestore},
     .run = etcdutl_restore},
    {.spec = {.name = "snapshot status",
              .arguments = "FILE",
              .summary = "Verify a snapshot and print its status"},
     .run = etcdutl_status},
    {.spec = {.name = "hashkv",
              .arguments = "SNAPSHOT",
              .summary = "Print the hash of the history",
              .options = kEtcdutlHash},
     .run = etcdutl_hash},
    {.spec = {.name = "defrag", .summary = "Not supported: use etcdctl defrag", .options = kEtcdutlDefrag},
     .run = etcdutl_defrag},
    {.spec = {.name = "migrate", .summary = "Not supported: use kvsnap convert", .options = kEtcdutlMigrate},
     .run = etcdutl_migrate},
    {.spec = {.name = "version", .summary = "Print the version of etcd's API"}, .run = etcdutl_version},
});

}  // namespace

int run_etcdutl(int argc, char** argv) {
  return run_program(
      {.name = "etcdutl",
       .usage = "This is kvsnap with the commands of etcdutl. It creates data directories for kvd.\n\n"
                "Usage:\n  etcdutl COMMAND [OPTIONS]\n",
       .common = kEtcdutlCommon,
       .commands = kEtcdutlCommands},
      argc, argv);
}

}  // namespace tools::kvsnap
