// Carries out the plan of a salvage (libkv/salvage/plan.h), and chooses between its two results.
//
// The exact replay is a state that the member really had, but it may be old. A state that is rebuilt from the
// damaged database may be newer, but can lack any record. So the exact one is built first. The database is
// only rebuilt if there is no exact state, or if the database leads to a later entry or revision. The exact
// state then supplies records that the database has lost.
//
// The rebuilt state wins, with one exception: if its users, roles or leases may be damaged, it must also have
// a higher revision than the exact state. For example, the exact replay ends at entry 230 and revision 90,
// and the rebuilt state, with damaged tables, at entry 240. It is used if it has revision 91, but not if
// those ten entries have changed no key.
//
// The invariant is that no file of the member or of its backups changes: all states are built in overlays or
// in a temporary directory.
#include "tools/backups/salvaged_member.h"

#include <algorithm>
#include <utility>

#include "libkv/machine/states/state_directory.h"
#include "libraft/base/text.h"
#include "tools/backups/salvage_report.h"
#include "tools/backups/salvage_sources.h"

namespace tools {
namespace {

struct SalvagedInput final : Input {
  SalvagedInput(const std::string& root, const std::string& log, const std::string& work)
      : Input(root), sources(root, log, work) {}

  Outcome<std::string> next() override { return outcome_of(snapshot->read(kReadBytes)); }
  Outcome<void> rewind() override {
    TRY_ASSIGN(snapshot, machine->open_snapshot());
    return {};
  }

  MemberSources sources;
  kv::RebuiltState rebuilt;
  kv::KvStateMachine* machine = nullptr;  // of `sources` or of `rebuilt`
  std::unique_ptr<raft::SnapshotSource> snapshot;
};

/// Returns a plan whose intact state is open. Each round reads another state, so this ends.
Outcome<kv::SalvagePlan> settle_plan(MemberSources& sources) {
  for (;;) {
    kv::SalvagePlan plan = kv::plan_salvage(sources.facts());
    if (!plan.exact || sources.is_open(plan.exact->state)) return plan;
    TRY(sources.open_state(plan.exact->state));
  }
}

/// Returns the state of the damaged database, with the records that it has lost taken from `exact`, which may
/// be null. The log can make records again too, if the database has an end mark from before their entries. A
/// second state is therefore cut off at that mark, and rolled forward with the log.
Outcome<kv::RebuiltState> rebuild(MemberSources& sources, const kv::Replay& replay,
                                  const kv::KvStateMachine* exact) {
  const kv::DamagedDatabase& database = *sources.database();
  std::vector<const kv::KvStateMachine*> donors;
  if (exact != nullptr) donors.push_back(exact);
  // Changes after the last end mark must not be applied twice.
  const auto until = replay.spans.empty() ? std::nullopt : database.last_mark();
  TRY_ASSIGN(kv::RebuiltState rebuilt, sources.rebuild(until, donors));
  const auto logged = sources.facts().log.indexes.first_not_in({}, raft::Index());
  if (rebuilt.content.missing.empty() || !logged) return rebuilt;
  TRY_ASSIGN(const auto mark, database.first_mark_from(raft::Index(logged->first - 1)));
  if (!mark || mark->revision >= rebuilt.content.missing.back().last) return rebuilt;
  TRY_ASSIGN(const kv::RebuiltState earlier, sources.rebuild(mark, donors));
  TRY(sources.apply(*earlier.machine, {{.is_archived = false, .last = database.end().last.index}}));
  donors.push_back(earlier.machine.get());
  return sources.rebuild(until, donors);
}

}  // namespace

Outcome<SalvagedMember> salvage_member(const std::string& directory, const std::string& log,
                                       const std::string& work) {
  TRY(check_readable(directory));
  auto input = std::make_unique<SalvagedInput>(directory, log, work);
  MemberSources& sources = input->sources;
  TRY(sources.open());
  TRY_ASSIGN(const kv::SalvagePlan plan, settle_plan(sources));
  std::optional<kv::Replay> used = plan.exact;
  if (used) {
    TRY_ASSIGN(input->machine, sources.open_state(used->state));
    TRY(sources.apply(*input->machine, used->spans));
  }
  // A database whose last end marks are lost has more revisions than its last entry suggests.
  bool rebuilds = plan.last_resort && (!used || plan.last_resort->last > input->machine->applied().index ||
                                       sources.database()->revision() > input->machine->view().revision());
  if (rebuilds) {
    TRY_ASSIGN(input->rebuilt, rebuild(sources, *plan.last_resort, input->machine));
    TRY(sources.apply(*input->rebuilt.machine, plan.last_resort->spans));
    // The users of an intact state are not given up for entries that have changed no key.
    rebuilds = !used || !input->rebuilt.content.tables_damaged ||
               input->rebuilt.machine->view().revision() > input->machine->view().revision();
  }
  if (rebuilds) {
    used = plan.last_resort;
    input->machine = input->rebuilt.machine.get();
  }
  const bool is_empty =
      !used || (sources.facts().states[used->state].kind == kv::SourceState::Kind::kFirst &&
                used->spans.empty() && !(plan.is_end_known && plan.known_last == used->last));
  if (is_empty) {
    const std::string damage = raft::joined(sources.damage(), "; ");
    if (sources.identities().empty() && sources.log() == MemberSources::Log::kMissing)
      return refuse(kExitNoInput, directory + ": has no data of a member; " + damage);
    return refuse(
        kExitData,
        directory + ": nothing can be salvaged, so restore a backup; " + damage +
            (sources.facts().log.last == raft::Index() ? "" : "; kvwal dump can still read the log"));
  }
  SalvagedMember member{
      .machine = input->machine,
      .root = sources.directory().root(),
      .separate_log = sources.directory().has_separate_log() ? sources.directory().log() : ""};
  TRY_ASSIGN(member.report, report_salvage(sources, plan, *used, *input->machine,
                                           rebuilds ? &input->rebuilt.content : nullptr));
  if (!member.report.has_all_of_member && !sources.unread_backups().empty()) {
    return refuse(
        kExitNoInput,
        "the backups may have what " + directory + " has lost, but " + sources.unread_backups() +
            "; mount their disk or, to do without them, run the command with KVSNAP_CONFIG=/nonexistent");
  }
  TRY(input->rewind());
  member.input = std::move(input);
  return member;
}

}  // namespace tools
