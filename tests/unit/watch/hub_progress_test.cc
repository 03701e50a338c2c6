// The progress notifications that follow a request.
#include <chrono>
#include <memory>
#include <utility>
#include <vector>

#include "tests/unit/watch/hub_fixture.h"

namespace kv::progress_test {
namespace {

using namespace std::chrono_literals;

class Progress : public HubTest {
 protected:
  /// Opens a stream with a watch for a key that nobody writes.
  std::shared_ptr<Recorder> watch(Hub::StreamId id, bool progress_notify = true) {
    auto sink = open(id);
    hub().create(id, {.key = "quiet", .progress_notify = progress_notify});
    sink->calls.clear();
    return sink;
  }
  /// One turn of the thread. Returns whether the hub wants another one.
  bool turn(Clock::duration later = 1ms) {
    now_ += later;
    return hub().report_progress(now_).has_value();
  }
  void request(Hub::StreamId id) {
    hub().request_progress(id);
    turn();
  }
  void write(Clock::duration later = 1ms) {
    put("busy");
    turn(later);
  }
  static Calls taken(Recorder& sink) { return std::exchange(sink.calls, {}); }
};

TEST_F(Progress, NewRevisionsFollowARequestUntilKubernetesMayAskAgain) {
  const auto sink = watch(1);
  request(1);
  write();
  write(120ms);
  EXPECT_EQ(taken(*sink), (Calls{"progress -1 at 1", "progress 0 at 2", "progress 0 at 3"}));
  write(50ms);
  EXPECT_EQ(taken(*sink), Calls{});
}

TEST_F(Progress, AnIdleStoreSendsNothingAndNeedsNoTimer) {
  const auto sink = watch(1);
  request(1);
  EXPECT_FALSE(turn());
  EXPECT_FALSE(turn(100ms));
  EXPECT_EQ(taken(*sink), Calls{"progress -1 at 1"});
}

TEST_F(Progress, OthersGetNothingNew) {
  const auto plain = watch(1, false);
  const auto silent = watch(2);
  const auto mixed = watch(3, false);
  hub().create(3, {.key = "quiet", .progress_notify = true});
  request(1);
  request(3);
  write();
  EXPECT_EQ(taken(*plain), Calls{"progress -1 at 1"});
  EXPECT_EQ(taken(*silent), Calls{});
  EXPECT_EQ(taken(*mixed), (Calls{"created 1 at 1", "progress -1 at 1", "progress 1 at 2"}));
}

TEST_F(Progress, OneNotificationServesAStreamWhoseWatchesAllWantIt) {
  const auto sink = watch(1);
  hub().create(1, {.key = "calm", .progress_notify = true});
  request(1);
  taken(*sink);
  write();
  EXPECT_EQ(taken(*sink), Calls{"progress -1 at 2"});
}

TEST_F(Progress, AnEventNeedsNoNotificationUnlessALaterRevisionFollows) {
  const auto sink = watch(1);
  request(1);
  taken(*sink);
  put("quiet");
  sink->queued = 0;
  turn();
  put("quiet");
  sink->queued = 0;
  write();
  EXPECT_EQ(taken(*sink), (Calls{"events 0 at 2: +quiet@2", "events 0 at 3: +quiet@3", "progress 0 at 4"}));
}

TEST_F(Progress, ARequestIsAnsweredAfterTheEventsThatTheWatcherHasMissed) {
  put("a");
  put("b");
  const auto sink = open(1);
  const auto plain = open(2);
  for (const Hub::StreamId id : {1, 2}) {
    hub().create(id, {.key = "a", .start_revision = 2, .progress_notify = id == 1});
    request(id);
  }
  turn(10s);
  EXPECT_EQ(taken(*sink), Calls{"created 0 at 3"});
  settle();
  turn();
  sink->queued = 0;
  write(100ms);
  EXPECT_EQ(taken(*sink), (Calls{"events 0 at 2: +a@2", "progress -1 at 3", "progress 0 at 4"}));
  EXPECT_EQ(taken(*plain), (Calls{"created 0 at 3", "events 0 at 2: +a@2"}));
}

TEST_F(Progress, AMemberThatIsBehindTheStartOfTheWatchAnswersWhenItHasReachedIt) {
  const auto sink = open(1);
  hub().create(1, {.key = "quiet", .start_revision = 3, .progress_notify = true});
  request(1);
  write();
  EXPECT_EQ(taken(*sink), Calls{"created 0 at 1"});
  write();
  EXPECT_EQ(taken(*sink), Calls{"progress -1 at 3"});
}

TEST_F(Progress, NoNotificationOvertakesTheEventsOfAWatcherThatFallsBehind) {
  const auto sink = watch(1);
  request(1);
  taken(*sink);
  put("quiet", Collect::kNothing);
  write();
  EXPECT_EQ(taken(*sink), Calls{});
  settle();
  sink->queued = 0;
  turn();
  EXPECT_EQ(sink->received[0], " quiet@2");
  EXPECT_EQ(sink->calls.back(), "progress 0 at 3");
}

TEST_F(Progress, ASlowStreamGetsOnlyTheNewestRevision) {
  const auto sink = watch(1);
  request(1);
  taken(*sink);
  sink->queued = 1;
  for (int i = 0; i < 20; ++i) write();
  EXPECT_TRUE(turn());
  sink->queued = 0;
  EXPECT_FALSE(turn());
  EXPECT_EQ(taken(*sink), Calls{"progress 0 at 21"});
}

TEST_F(Progress, AStreamMayCloseOrLoseItsWatchWhileItWaits) {
  const auto closed = watch(1);
  const auto emptied = open(2);
  hub().create(2, {.key = "quiet", .start_revision = 9, .progress_notify = true});
  request(1);
  request(2);
  hub().close(1);
  hub().cancel(2, 0);
  write();
  EXPECT_EQ(taken(*closed), Calls{"progress -1 at 1"});
  EXPECT_EQ(taken(*emptied), (Calls{"created 0 at 1", "canceled 0"}));
}

TEST_F(Progress, StreamsTakeTurnsAndGetLessTheMoreIsWritten) {
  constexpr Hub::StreamId kStreams = 20;
  constexpr std::size_t kRequests = 10;
  std::vector<std::shared_ptr<Recorder>> sinks;
  for (Hub::StreamId id = 1; id <= kStreams; ++id) sinks.push_back(watch(id));
  const auto run_for_a_second = [&](int writes) {
    for (int i = 0; i < writes; ++i) {
      for (Hub::StreamId id = 1; i % (writes / kRequests) == 0 && id <= kStreams; ++id)
        hub().request_progress(id);
      write(Clock::duration(1s) / writes);
    }
  };
  struct Load {
    int writes;
    std::size_t fewest;
    std::size_t most;
  };
  for (const Load load : {Load{500, 40, 52}, Load{8000, 2, 8}, Load{20000, 0, 0}}) {
    run_for_a_second(load.writes);  // this uses up what was saved before
    for (const auto& sink : sinks) taken(*sink);
    run_for_a_second(load.writes);
    for (const auto& sink : sinks) {
      EXPECT_GE(sink->calls.size() - kRequests, load.fewest) << load.writes;
      EXPECT_LE(sink->calls.size() - kRequests, load.most) << load.writes;
    }
  }
}

}  // namespace
}  // namespace kv::progress_test
