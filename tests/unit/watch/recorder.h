// A sink that records all calls. Its queue is emptied only when a test does so.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "libkv/watch/watches.h"

namespace kv {

class Recorder final : public WatchSink {
 public:
  void created(const WatchCreated& created) override {
    calls.push_back("created " + std::to_string(created.watch_id) + " at " +
                    std::to_string(created.revision) + (created.refused ? " refused" : ""));
    if (created.refused) refusals.push_back(*created.refused);
  }
  void events(const WatchEvents& events) override {
    std::string line =
        "events " + std::to_string(events.watch_id) + " at " + std::to_string(events.revision) + ":";
    for (const Event* event : events.events) {
      line += (event->deleted ? " -" : " +") + event->key + "@" + std::to_string(event->revision.main);
      received[events.watch_id] += ' ' + event->key + '@' + std::to_string(event->revision.main);
      queued += event->message(events.request->prev_kv).size();
      messages.push_back(event->shared_message(events.request->prev_kv));
      EXPECT_EQ(*messages.back(), event->message(events.request->prev_kv));
      copies += messages.back().get() == &event->encoded ? 0 : 1;
      if (events.request->prev_kv && event->encoded.size() > event->plain_bytes) line += "(prev)";
    }
    calls.push_back(line);
  }
  void canceled(const WatchCanceled& canceled) override {
    std::string line = "canceled " + std::to_string(canceled.watch_id);
    if (canceled.compacted != 0) line += " compacted " + std::to_string(canceled.compacted);
    if (!canceled.reason.empty())
      line += " " + canceled.reason + " after " + std::to_string(canceled.revision);
    calls.push_back(line);
  }
  void progress(std::int64_t watch_id, std::int64_t revision) override {
    calls.push_back("progress " + std::to_string(watch_id) + " at " + std::to_string(revision));
  }
  void ended(WatchEnd why) override { calls.push_back("ended " + std::to_string(static_cast<int>(why))); }
  [[nodiscard]] std::size_t queued_bytes() const override { return queued; }
  [[nodiscard]] bool is_memory_short() const override { return is_short; }
  [[nodiscard]] std::optional<std::string> refusal(const WatchRequest&) const override { return denial; }

  std::optional<std::string> denial;
  std::vector<std::string> calls;
  std::vector<WatchRefusal> refusals;
  std::map<std::int64_t, std::string> received;  // for each watch: key@revision of all events
  std::vector<std::shared_ptr<const std::string>> messages;
  bool is_short = false;
  int copies = 0;          // messages that needed memory of their own
  std::size_t queued = 0;  // a test sets it to 0 to empty the queue
};

}  // namespace kv
