// Says where a salvaged state comes from, and what it lacks.
#pragma once

#include "tools/backups/salvage_sources.h"
#include "tools/backups/salvaged_member.h"

namespace tools {

/// `machine` has the result of `used`, one of the replays of `plan`. `rebuilt` is null if that began with an
/// intact state.
Outcome<SalvageReport> report_salvage(MemberSources& sources, const kv::SalvagePlan& plan,
                                      const kv::Replay& used, const kv::KvStateMachine& machine,
                                      const kv::SalvagedState* rebuilt);

}  // namespace tools
