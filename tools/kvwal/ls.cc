// kvwal ls: lists the files of a log or of an archive, and the entries of each term.
#include <cinttypes>
#include <cstdio>
#include <filesystem>
#include <iostream>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "libkv/backup/archive.h"
#include "tools/common/output/format.h"
#include "tools/common/output/layout.h"
#include "tools/common/output/text.h"
#include "tools/common/output/timestamp.h"
#include "tools/kvwal/commands.h"
#include "tools/kvwal/source.h"

namespace tools::kvwal {
namespace {

/// The sizes of files by their names.
using Files = std::map<std::string, std::uint64_t>;

Files files_of(const std::string& directory) {
  Files files;
  std::error_code error;
  const auto add = [&](const std::filesystem::directory_entry& entry) {
    // LevelDB's own files contain no entries.
    const std::string name = entry.path().filename();
    if (name == "CURRENT" || name == "LOCK" || name.starts_with("LOG") || name.starts_with("MANIFEST-"))
      return;
    const std::uint64_t bytes = entry.file_size(error);
    if (!error) files.emplace(entry.path().lexically_relative(directory).string(), bytes);
  };
  for (const auto& entry : std::filesystem::directory_iterator(directory, error)) {
    add(entry);
    if (!entry.path().filename().string().starts_with("segment-")) continue;
    for (const auto& inner : std::filesystem::directory_iterator(entry.path(), error)) add(inner);
  }
  return files;
}

/// Consecutive entries of one term.
struct Run {
  raft::Term term;
  raft::Index first;
  raft::Index last;
  std::uint64_t time = 0;     // of the first one that has a time
  std::uint64_t cluster = 0;  // only in an archive
};

void add_entry(std::vector<Run>& runs, const raft::Entry& entry, std::uint64_t cluster) {
  if (runs.empty() || cluster != runs.back().cluster || entry.term != runs.back().term ||
      entry.index != runs.back().last.next())
    runs.push_back({.term = entry.term, .first = entry.index, .last = entry.index, .cluster = cluster});
  runs.back().last = entry.index;
  if (runs.back().time == 0) runs.back().time = entry.time;
}

void print_json(Format format, const Files& files, const std::vector<Run>& runs) {
  JsonList objects(std::cout, format);
  for (const auto& [name, bytes] : files) {
    JsonWriter json;
    json.begin_object().key("file").string(name).key("bytes").unsigned_number(bytes).end_object();
    objects.add(json.text());
  }
  for (const Run& run : runs) {
    JsonWriter json;
    json.begin_object().key("term").unsigned_number(run.term.value());
    json.key("first").unsigned_number(run.first.value()).key("last").unsigned_number(run.last.value());
    if (run.time != 0) json.key("time").string(format_timestamp(run.time));
    if (run.cluster != 0) json.key("cluster").string(id_text(run.cluster));
    objects.add(json.end_object().text());
  }
  objects.finish();
}

void print_files(const Files& files) {
  if (!is_for_people(std::cout)) {
    for (const auto& [name, bytes] : files) std::printf("%-30s %12" PRIu64 " bytes\n", name.c_str(), bytes);
    return;
  }
  std::vector<std::vector<std::string>> rows;
  for (const auto& [name, bytes] : files) rows.push_back({format_bytes(bytes), name});
  std::cout << '\n' << draw_columns({"size", "file"}, rows);
}

void print_table(const Files& files, const std::vector<Run>& runs) {
  std::uint64_t cluster = 0;
  for (const Run& run : runs) {
    if (std::exchange(cluster, run.cluster) != run.cluster)
      std::printf("cluster %s\n", id_text(cluster).c_str());
    std::printf("term %-8" PRIu64 " entries %" PRIu64 " to %" PRIu64 "%s\n", run.term.value(),
                run.first.value(), run.last.value(),
                run.time == 0 ? "" : (", from " + format_timestamp(run.time)).c_str());
  }
  print_files(files);
}

}  // namespace

Outcome<void> list(const ParsedOptions& parsed) {
  const Source source = source_of(parsed.arguments().front(), parsed);
  const std::string& given = source.path;
  std::vector<Run> runs;
  std::uint64_t cluster = 0;
  const auto add = [&](const raft::Entry& entry) { add_entry(runs, entry, cluster); };
  const std::vector<std::uint64_t> histories = kv::backup::histories_in(given);
  Outcome<void> read = histories.empty() ? read_entries(source, raft::Index(), add) : Outcome<void>();
  for (const std::uint64_t history : histories) {
    cluster = history;
    if (auto one = read_history(given, history, raft::Index(), add); read) read = std::move(one);
  }
  if (!read && read.error().exit != kExitData) return read;
  const auto log = wal_directory(source);
  const auto files = files_of(log ? *log : given);
  if (format_of(parsed) != Format::kSimple) {
    print_json(format_of(parsed), files, runs);
  } else {
    print_table(files, runs);
  }
  return read;
}

}  // namespace tools::kvwal
