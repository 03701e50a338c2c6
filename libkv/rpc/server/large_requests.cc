#include "libkv/rpc/server/large_requests.h"

#include <algorithm>
#include <utility>

namespace kv::rpc {
namespace {

/// Enough requests are under way for this rate, however distant the other members are, and at least so many.
constexpr double kLargeBytesPerSecond = 200e6;
constexpr std::size_t kOpenLargeRequestsMin = 2;
/// If none has ended for this time, as without a leader, all begin, so that their time limits do too.
constexpr std::chrono::seconds kStuckTime{1};
/// Under constant load, one request in each period runs alone, which shows whether the latency has risen.
/// All threads choose the same moment.
constexpr std::chrono::seconds kMeasurementPeriod{2};

}  // namespace

LargeRequests::Turn::~Turn() {
  if (round_ != all_.round_) return;
  --all_.open_;
  all_.open_bytes_ -= bytes_;
  if (was_alone_) all_.measured_period_ = all_.period();
  if (!all_.waiting_.empty()) all_.loop_.at_turn_end([&all = all_] { all.start_waiting(false); });
}

void LargeRequests::Turn::on_success() {
  if (!has_begun() || began_ == all_.loop_.now()) return;  // it was no write
  const std::chrono::duration<double> took = all_.loop_.now() - began_;
  // A single slow write must not let in a flood.
  all_.latency_ = all_.latency_.count() == 0 ? took : std::min(all_.latency_ * (was_alone_ ? 2 : 1), took);
}

LargeRequests::~LargeRequests() {
  while (!waiting_.empty()) waiting_.pop();  // they and their lines refer to each other
}

std::shared_ptr<LargeRequests::Turn> LargeRequests::enter(std::shared_ptr<Line>& line, std::size_t bytes) {
  if (bytes <= kLargeRequestBytes) return nullptr;
  auto turn = std::make_shared<Turn>(*this, bytes);
  if (waiting_.empty() && has_room()) {
    measured_period_ = period();
    begin(*turn);
    return turn;
  }
  if (waiting_.empty()) loop_.arm_after(stuck_timer_, kStuckTime);
  if (!line) line = std::make_shared<Line>();
  waiting_.push(line->flow, {.turn = turn, .line = line});
  return turn;
}

std::int64_t LargeRequests::period() const {
  return loop_.now().time_since_epoch() / kMeasurementPeriod;
}

bool LargeRequests::has_room() const {
  if (!waiting_.empty() && measured_period_ != period()) return open_ == 0;
  return open_ < kOpenLargeRequestsMin ||
         static_cast<double>(open_bytes_) < kLargeBytesPerSecond * latency_.count();
}

void LargeRequests::begin(Turn& turn) {
  turn.round_ = round_;
  turn.was_alone_ = open_ == 0 && (waiting_.empty() || measured_period_ != period());
  turn.began_ = loop_.now();
  ++open_;
  open_bytes_ += turn.bytes_;
}

void LargeRequests::start_waiting(bool all) {
  if (all) {
    ++round_;
    open_ = open_bytes_ = 0;
  }
  while (!waiting_.empty() && (all || has_room())) {
    const Waiting next = waiting_.pop();
    const auto turn = next.turn.lock();
    if (!turn) continue;
    waiting_.charge(next.line->flow, turn->bytes_);
    begin(*turn);
    std::exchange(turn->start, nullptr)();
  }
  waiting_.empty() ? stuck_timer_.disarm() : loop_.arm_after(stuck_timer_, kStuckTime);
}

}  // namespace kv::rpc
