// kvwal verify: checks an archive, or every record of a log, the chain of checksums, and the beginning and
// the end of the log, also against the state beside it.
#include <leveldb/env.h>

#include <cinttypes>
#include <cstdio>
#include <filesystem>
#include <iostream>

#include "libkv/backup/archive.h"
#include "libkv/directory/member_files.h"
#include "libkv/machine/states/complete_state.h"
#include "libkv/machine/states/state_directory.h"
#include "libraft/core/describe.h"
#include "libraft/disk/disk_env.h"
#include "libraft/disk/read_only.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/output/layout.h"
#include "tools/common/output/text.h"
#include "tools/common/output/timestamp.h"
#include "tools/kvwal/commands.h"
#include "tools/kvwal/source.h"

namespace tools::kvwal {
namespace {

/// A running member can delete entries between the moments at which its state and its log are read. This is
/// so rare that a second attempt succeeds.
constexpr int kAttempts = 3;

/// A log that is named by itself need not be that of the directory above, unless it is in the usual place.
Outcome<void> check_is_own(const Source& source, const kv::DataDirectory& member,
                           const std::vector<kv::StoredState>& stored, const raft::InspectedLog& inspected) {
  std::error_code ignored;
  const bool is_usual =
      std::filesystem::equivalent(member.log(), kv::DataDirectory(member.root()).log(), ignored);
  if (!member.identity() || (member.log() == source.path && !is_usual)) return {};
  TRY_ASSIGN(kv::Survey survey, kv::MemberFiles(member).survey());
  const raft::LogState& log = inspected.log.state;
  for (const kv::StoredState& state : stored) {
    if (state.installed_at <= log.base.index && !inspected.damage)
      survey.parts.opened = raft::OpenedParts::of(state.applied, log);
  }
  const auto fault = raft::find_foreign_log(survey.parts);
  return fault ? refuse(kExitData, kv::explain(*fault, survey).error().text()) : Outcome<void>();
}

/// Reads the log, and compares it with the databases in `states`, if there are any.
Outcome<raft::InspectedLog> inspect_with_states(leveldb::Env& env, const Source& source,
                                                const kv::DataDirectory& member) {
  const std::string& directory = member.log();
  const std::string states = std::filesystem::path(member.states()).lexically_normal();
  for (int attempt = 1;; ++attempt) {
    // The states come first, because the log of a running member must be at least as new.
    TRY_ASSIGN(const auto stored, kv::stored_states(env, states));
    TRY_ASSIGN(const auto installed, kv::state_directories(env, states));
    TRY_ASSIGN(raft::InspectedLog inspected, inspect(directory));
    TRY(check_is_own(source, member, stored, inspected));
    const auto compared = kv::compare_with_log(stored, inspected.log.state);
    if (inspected.damage) {
      if (!compared) inspected.damage->what += "; " + compared.error().text();
      return inspected;
    }
    if (!installed.empty() && installed.front() > inspected.log.state.base.index) {
      return refuse(kExitData, kv::state_path(states, installed.back()) + ": is newer than the log in " +
                                   directory + ", which must be an outdated copy");
    }
    if (compared) return inspected;
    if (attempt == kAttempts) {
      Failure failure = failure_of(compared.error());
      failure.text = directory + ": " + failure.text + source.advice();
      return refuse(std::move(failure));
    }
  }
}

/// Reads the tables completely, because LevelDB skips some bytes when it reads entries. Only the root
/// database of a log has tables.
Outcome<void> verify_files(leveldb::Env& env, const std::string& directory) {
  TRY_ASSIGN(const auto database,
             raft::ReadOnlyDatabase::open(env, directory, raft::LogRecoveryMode::kTolerateTornTail));
  return outcome_of(database->verify());
}

void print_log_json(const raft::InspectedLog& inspected) {
  const auto& state = inspected.log.state;
  JsonWriter json;
  json.begin_object().key("ok").boolean(true).key("first").unsigned_number(state.base.index.next().value());
  json.key("last").unsigned_number(state.last.value()).key("committed").unsigned_number(state.commit.value());
  json.key("term").unsigned_number(state.hard_state.term.value());
  if (state.hard_state.voted_for) json.key("voted_for").string(raft::describe(*state.hard_state.voted_for));
  json.key("bytes")
      .unsigned_number(state.payload_bytes)
      .key("torn_bytes")
      .unsigned_number(inspected.torn_bytes);
  std::cout << json.end_object().text() << '\n';
}

/// Adds the result to `json`, or prints it if that is null.
Outcome<void> verify_history(const std::string& directory, std::uint64_t cluster, JsonWriter* json) {
  raft::Index first;
  raft::Entry last;
  TRY(read_history(directory, cluster, raft::Index(), [&](const raft::Entry& entry) {
    if (first == raft::Index()) first = entry.index;
    last = entry;
  }));
  if (json != nullptr) {
    json->begin_object().key("cluster").string(id_text(cluster)).key("first").unsigned_number(first.value());
    json->key("last").unsigned_number(last.index.value());
    if (last.time != 0) json->key("end").string(format_timestamp(last.time));
    json->end_object();
    return {};
  }
  std::printf("%s: OK, entries %" PRIu64 " to %" PRIu64 ", until %s, cluster %s\n", directory.c_str(),
              first.value(), last.index.value(),
              last.time == 0 ? "an unknown time" : format_timestamp(last.time).c_str(),
              id_text(cluster).c_str());
  return {};
}

}  // namespace

Outcome<void> verify(const ParsedOptions& parsed) {
  const Source source = source_of(parsed.arguments().front(), parsed);
  const std::string& given = source.path;
  const bool is_json = format_of(parsed) != Format::kSimple;
  if (const std::vector<std::uint64_t> histories = kv::backup::histories_in(given); !histories.empty()) {
    Outcome<void> all;
    JsonWriter json;
    json.begin_object().key("histories").begin_array();
    for (const std::uint64_t cluster : histories) {
      if (auto verified = verify_history(given, cluster, is_json ? &json : nullptr); all)
        all = std::move(verified);
    }
    if (is_json) std::cout << json.end_array().key("ok").boolean(all.has_value()).end_object().text() << '\n';
    return all;
  }
  TRY_ASSIGN(const std::string directory, wal_directory(source));
  const auto env = raft::make_posix_env({});
  TRY_ASSIGN(const raft::InspectedLog inspected,
             inspect_with_states(*env, source, data_directory(source, directory)));
  if (inspected.damage) return refuse(damage_failure(source, inspected));
  if (auto whole = verify_files(*env, directory); !whole) {
    if (whole.error().exit == kExitData) whole.error().text += source.advice();
    return whole;
  }
  if (is_json) {
    print_log_json(inspected);
    return {};
  }
  const raft::RecoveredLog& log = inspected.log;
  std::printf("%s: OK\n", directory.c_str());
  const raft::Index base = log.state.base.index;
  if (log.entries == 0) {
    std::printf("entries   none after %" PRIu64 "\n", base.value());
  } else {
    std::printf("entries   %" PRIu64 " to %" PRIu64 "\n", base.next().value(), log.state.last.value());
  }
  std::printf("committed %" PRIu64 "\n", log.state.commit.value());
  const std::uint64_t bytes = log.state.payload_bytes;
  std::cout << "payload   "
            << (is_for_people(std::cout) ? format_bytes(bytes) : std::to_string(bytes) + " bytes") << '\n';
  std::printf("term      %" PRIu64 "\n", log.state.hard_state.term.value());
  const auto& voted_for = log.state.hard_state.voted_for;
  std::printf("voted for %s\n", voted_for ? raft::describe(*voted_for).c_str() : "none");
  if (inspected.torn_bytes > 0) {
    std::printf("torn tail %" PRIu64
                " bytes of an incomplete write, which was never acknowledged; removed at the next start\n",
                inspected.torn_bytes);
  }
  return {};
}

}  // namespace tools::kvwal
