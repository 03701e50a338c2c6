#include "libkv/server/space/history_compactor.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "libkv/mvcc/revision.h"
#include "libraft/base/bytes.h"

namespace kv {
namespace {

constexpr int kChecksPerPeriod = 50;
constexpr std::uint8_t kKeepsHistoryFlag = 1;

}  // namespace

HistoryCompactor::HistoryCompactor(const AutoCompactionOptions& options, MemberContext& context,
                                   const KvStateMachine& machine, Time now, KeptHistory kept)
    : context_(context),
      machine_(machine),
      check_interval_(options.mode == AutoCompactionOptions::Mode::kPeriodic
                          ? options.period / kChecksPerPeriod
                          : std::chrono::milliseconds::max()),
      kept_(std::move(kept)),
      inherited_(machine.view().revision()),
      schedule_(options, now) {}

void HistoryCompactor::check(Time now, std::uint64_t wall_time) {
  report_clock(now, wall_time);
  if (keeps_history_ && kept_.applies) return;
  const ReadView view = machine_.view();
  const auto revision = schedule_.due(
      {.now = now,
       .revision = view.revision(),
       .compacted = view.compacted_revision(),
       .leads = context_.is_leader(),
       .stored_revision = [&](std::chrono::milliseconds age) { return stored_revision(view, age); }});
  if (!revision) return;
  context_.report(raft::LogLevel::kInfo, "auto-compaction", {{"revision", std::to_string(*revision)}});
  context_.propose(CompactOp{*revision}, [](const auto&) {});
}

/// If the wall clock is set forward while the member runs, that is ignored. If it is set back, that counts.
void HistoryCompactor::report_clock(Time now, std::uint64_t wall_time) {
  if (!first_check_) first_check_.emplace(now, wall_time);
  const auto elapsed = std::chrono::duration_cast<std::chrono::milliseconds>(now - first_check_->first);
  const std::uint64_t time =
      std::min(wall_time, first_check_->second + static_cast<std::uint64_t>(elapsed.count()));
  std::string body;
  raft::ByteWriter writer(body);
  writer.u64(time);
  if (keeps_history_) writer.u8(kKeepsHistoryFlag);
  if (!context_.is_leader() || keeps_history_)
    context_.send_to_others(context_.members(), {.kind = ComponentMessageKind::kClock, .body = body});
  const std::lock_guard lock(mutex_);
  clocks_[context_.self()] = time;
}

void HistoryCompactor::on_message(raft::NodeId from, const ComponentMessage& message) {
  raft::ByteReader reader(message.body);
  const std::uint64_t time = reader.u64();
  if (!reader.ok()) return;
  const bool keeps = !reader.rest().empty() && (reader.u8() & kKeepsHistoryFlag) != 0;
  if (keeps && !keeps_history_.exchange(true) && kept_.note) kept_.note();
  const std::lock_guard lock(mutex_);
  clocks_[from] = time;
}

/// Returns 0 unless a majority has reported its time. An old report only makes the result earlier.
std::uint64_t HistoryCompactor::time_of_majority() {
  const std::vector<MemberInfo> members = context_.members();
  std::vector<std::uint64_t> times;
  const std::lock_guard lock(mutex_);
  for (const MemberInfo& member : members) {
    if (!member.learner) times.push_back(clocks_[member.id]);
  }
  std::ranges::sort(times, std::greater());
  return times.empty() ? 0 : times[times.size() / 2];
}

std::int64_t HistoryCompactor::stored_revision(const ReadView& view, std::chrono::milliseconds age) {
  const std::int64_t inherited = inherited_;
  if (inherited <= std::max(view.compacted_revision(), kRevisionOfEmptyStore)) return 0;
  const std::uint64_t time = time_of_majority();
  const auto span = static_cast<std::uint64_t>(age.count());
  if (time <= span) return 0;
  const auto found = view.revisions_around(time - span);
  return found && found->before ? std::min(found->before->revision, inherited) : 0;
}

}  // namespace kv
