#include "libkv/rpc/server/large_requests.h"

#include <chrono>
#include <utility>

namespace kv::rpc {
namespace {

/// Of all threads together: one can be written while another is applied, and shorter ones share an fsync.
constexpr std::size_t kOpenLargeRequestsMin = 2;
constexpr std::size_t kOpenLargeBytesMin = 1536U << 10U;
/// If none has ended for this time, as without a leader, all begin, so that their time limits do too.
constexpr std::chrono::seconds kStuckTime{1};
/// Under constant load, one request in each period runs alone, which shows whether the delay has risen.
/// All threads choose the same moment.
constexpr std::chrono::seconds kMeasurementPeriod{2};

}  // namespace

LargeRequests::Turn::~Turn() {
  if (round_ != all_.round_) return;
  --all_.open_;
  --all_.totals_.open;
  all_.open_bytes_ -= bytes_;
  all_.totals_.open_bytes -= bytes_;
  if (was_alone_) all_.measured_period_ = all_.period();
  if (!all_.waiting_.empty()) all_.loop_.at_turn_end([&all = all_] { all.start_waiting(false); });
}

void LargeRequests::Turn::on_success() {
  if (!has_begun() || began_ == all_.loop_.now()) return;  // it was no write
  all_.window_.on_success(bytes_, all_.loop_.now() - began_, was_alone_, all_.loop_.now());
}

LargeRequests::~LargeRequests() {
  while (!waiting_.empty()) waiting_.pop();  // they and their lines refer to each other
}

std::shared_ptr<LargeRequests::Turn> LargeRequests::enter(std::shared_ptr<Line>& line, std::size_t bytes) {
  if (bytes <= kLargeRequestBytes) {
    if (totals_.last_small_period < period()) totals_.last_small_period = period();
    return nullptr;
  }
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
  if (period() > totals_.last_small_period + 1) return true;
  if (!waiting_.empty() && measured_period_ != period()) return open_ == 0;
  return open_ == 0 || totals_.open < kOpenLargeRequestsMin || totals_.open_bytes < kOpenLargeBytesMin ||
         open_bytes_ < window_.bytes();
}

void LargeRequests::begin(Turn& turn) {
  turn.round_ = round_;
  turn.was_alone_ = open_ == 0 && (waiting_.empty() || measured_period_ != period());
  turn.began_ = loop_.now();
  ++open_;
  ++totals_.open;
  open_bytes_ += turn.bytes_;
  totals_.open_bytes += turn.bytes_;
}

void LargeRequests::start_waiting(bool all) {
  if (all) {
    ++round_;
    totals_.open -= open_;
    totals_.open_bytes -= open_bytes_;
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
