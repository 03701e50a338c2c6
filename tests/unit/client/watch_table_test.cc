// The table of watches against a model of a server, with requests and responses that are delayed at random.
// --gtest_random_seed=N runs other seeds.
#include "libkv/client/watch_table.h"

#include <gtest/gtest.h>

#include <list>
#include <random>

namespace kv::client {
namespace {

using etcdserverpb::WatchRequest;
using etcdserverpb::WatchResponse;

constexpr std::size_t kBufferBytes = 600;
constexpr std::size_t kResponseBytesMax = 400;

/// Each revision writes one of three keys. The server is kvd, or etcd, whose confirmations overtake other
/// responses. Both ignore a progress request while a watch of the stream is behind, or starts in the future.
class WatchModel {
 public:
  explicit WatchModel(unsigned seed) : random_(seed), is_kvd_(seed % 2 == 0), compacts_(seed % 3 == 0) {}

  void act() {
    const auto choice = below(100);
    if (choice < 15) history_.push_back(static_cast<char>('a' + below(3)));
    if (choice == 15 && compacts_) compacted_ = std::max(compacted_, revision() - below(30));
    if (choice == 16 && below(4) == 0) table_.lose_streams("");
    if (choice == 17) ++token_;
    if (choice == 18) table_.ask_for_revisions();
    if (choice == 19) table_.repeat_progress_requests();
    if (choice >= 20 && choice < 23 && readers_.size() < 6) add();
    if (choice >= 23 && choice < 36 && !readers_.empty()) {
      const auto reader = std::next(readers_.begin(), below(std::ssize(readers_)));
      if (choice == 23) table_.request_progress(reader->watch);
      if (choice > 24 && reader->reads) read(*reader);
      if (choice == 24 && below(2) == 0) {
        table_.remove(reader->watch);
        readers_.erase(reader);
      }
    }
    if (choice >= 36) run_streams();
    carry_out();
  }

  /// Without further faults, every watch that is read gets all its events and answers, whatever the others
  /// do.
  void finish(bool reads_all) {
    for (int round = 0; round < 5000 && !is_complete(reads_all); ++round) {
      if (round % 20 == 0) table_.repeat_progress_requests();
      for (Reader& reader : readers_) {
        if (reader.reads || reads_all) read(reader);
      }
      carry_out();
      run_streams();
      carry_out();
    }
    EXPECT_TRUE(is_complete(reads_all));
  }

  int pauses = 0;
  int compactions = 0;

 private:
  struct Reader {
    Watch watch;
    bool reads = false;
    std::int64_t next = 0;  // all events before it were seen
  };
  struct Served {
    char key = 0;
    std::int64_t start = 0;
    std::int64_t next = 0;
  };
  struct Stream {
    int token = 0;
    std::deque<std::string> requests;
    std::deque<WatchResponse> responses;
    std::map<std::int64_t, Served> watches;
    std::int64_t next_id = 0;
  };

  std::int64_t below(std::int64_t end) {
    return std::uniform_int_distribution<std::int64_t>(0, end - 1)(random_);
  }
  [[nodiscard]] std::int64_t revision() const { return std::ssize(history_) - 1; }
  /// Returns the first revision from `from` on that writes the key of the reader.
  [[nodiscard]] std::size_t next_event(const Reader& reader, std::int64_t from) const {
    return history_.find(reader.watch.options.range.key, static_cast<std::size_t>(from));
  }

  [[nodiscard]] bool is_complete(bool reads_all) const {
    return std::ranges::all_of(readers_, [&](const Reader& reader) {
      const Watch& watch = reader.watch;
      if (!reader.reads && !reads_all) return true;
      if (watch.error) return watch.buffer.empty();
      // Nothing can be reported before the start revision.
      const bool is_answered = watch.progress_requests == 0 || watch.resume > revision();
      return reader.next > 0 && next_event(reader, reader.next) == std::string::npos && is_answered;
    });
  }

  void add() {
    const std::int64_t start = below(2) == 0 ? 0 : std::max<std::int64_t>(1, revision() - 30 + below(50));
    WatchOptions options{.range = {std::string(1, static_cast<char>('a' + below(3)))},
                         .revision = start,
                         .progress = below(2) == 0,
                         .buffer_bytes = kBufferBytes};
    readers_.push_back({Watch(std::move(options)), below(3) != 0, start});
    table_.add(readers_.back().watch);
  }

  void read(Reader& reader) {
    const auto taken = table_.take(reader.watch);
    WatchResponse response;
    ASSERT_TRUE(!taken || response.ParseFromString(taken->bytes));
    for (const auto& event : response.events()) {
      if (event.kv().mod_revision() < taken->first) continue;
      ASSERT_EQ(event.kv().mod_revision(), next_event(reader, reader.next))
          << "an event was lost or repeated";
      reader.next = event.kv().mod_revision() + 1;
    }
    if (reader.next > 0) {
      ASSERT_LE(reader.watch.next_revision, next_event(reader, reader.next))
          << "progress is ahead of an event";
    }
  }

  void carry_out() {
    if (table_.needs_stream()) {
      const StreamId id{++last_stream_};
      streams_[id].token = token_;
      table_.open_stream(id, {.token = std::to_string(token_), .can_replace_token = true});
      if (is_kvd_) table_.trust(id);
    }
    for (auto& [id, request] : table_.take_effects().requests) streams_.at(id).requests.push_back(request);
    std::erase_if(streams_, [this](const auto& one) { return !table_.is_open(one.first); });
    for (Reader& reader : readers_) {
      const Watch& watch = reader.watch;
      if (reader.next == 0 && watch.was_created) reader.next = watch.created_at + 1;
      pauses += watch.state == Watch::State::kPaused ? 1 : 0;
      ASSERT_LT(watch.buffer_bytes, kBufferBytes + kResponseBytesMax);
      if (!watch.error || watch.tokens_refused == kTokensRefusedMax) continue;
      ASSERT_EQ(watch.error->code, ErrorCode::kCompacted) << watch.error->text;
      ASSERT_LT(watch.resume, compacted_);
      ++compactions;
    }
  }

  void run_streams() {
    for (auto& [id, stream] : streams_) {
      if (!stream.requests.empty() && below(2) == 0) handle_request(stream);
      if (!stream.watches.empty() && stream.responses.size() < 8) send_events(stream);
      if (stream.responses.empty() || table_.is_blocked() || below(2) == 0) continue;
      table_.receive(id, stream.responses.front().SerializeAsString());
      stream.responses.pop_front();
    }
  }

  [[nodiscard]] WatchResponse response_for(std::int64_t id) const {
    WatchResponse response;
    response.mutable_header()->set_revision(revision());
    response.set_watch_id(id);
    return response;
  }

  void handle_request(Stream& stream) {
    WatchRequest request;
    ASSERT_TRUE(request.ParseFromString(stream.requests.front()));
    stream.requests.pop_front();
    if (request.has_create_request()) return create(stream, request.create_request());
    if (request.has_cancel_request() && stream.watches.erase(request.cancel_request().watch_id()) > 0)
      stream.responses.emplace_back(response_for(request.cancel_request().watch_id())).set_canceled(true);
    const auto is_synced = [&](const auto& one) {
      return one.second.next > revision() && one.second.start <= revision();
    };
    if (request.has_progress_request() && std::ranges::all_of(stream.watches, is_synced))
      stream.responses.push_back(response_for(-1));
  }

  void create(Stream& stream, const etcdserverpb::WatchCreateRequest& request) {
    WatchResponse response = response_for(stream.token == token_ ? stream.next_id++ : -1);
    response.set_created(true);
    if (stream.token == token_) {
      const std::int64_t start = request.start_revision();
      stream.watches[response.watch_id()] = {request.key().front(), start,
                                             start > 0 ? start : revision() + 1};
    } else {
      response.set_canceled(true);
      response.set_cancel_reason("etcdserver: invalid auth token");
    }
    auto place = stream.responses.end();
    while (!is_kvd_ && place != stream.responses.begin() && !std::prev(place)->created()) --place;
    stream.responses.insert(place, response);
  }

  void send_events(Stream& stream) {
    auto& [id, watch] = *std::next(stream.watches.begin(), below(std::ssize(stream.watches)));
    WatchResponse response = response_for(id);
    if (watch.next < compacted_) {
      response.set_canceled(true);
      response.set_compact_revision(compacted_);
      stream.responses.push_back(response);
      stream.watches.erase(response.watch_id());
      return;
    }
    for (auto left = 1 + below(9); left > 0 && watch.next <= revision(); --left, ++watch.next) {
      if (history_[static_cast<std::size_t>(watch.next)] == watch.key)
        response.add_events()->mutable_kv()->set_mod_revision(watch.next);
    }
    const bool reports = watch.next > revision() && watch.start <= revision() && below(40) == 0;
    if (!response.events().empty() || reports) stream.responses.push_back(response);
  }

  std::mt19937 random_;
  const bool is_kvd_;
  const bool compacts_;
  std::string history_ = "--";  // the key of each revision
  std::int64_t compacted_ = 0;
  int token_ = 0;
  std::map<StreamId, Stream> streams_;
  std::uint64_t last_stream_ = 0;
  std::list<Reader> readers_;
  WatchTable table_{{.watches = 4, .buffer_bytes = 2 * kBufferBytes}};
};

TEST(WatchTable, ReturnsEveryEventOnceWithBoundedBuffersAndNoWatchHoldsUpAnother) {
  int pauses = 0;
  int compactions = 0;
  constexpr unsigned kSeeds = 120;
  const unsigned first = kSeeds * static_cast<unsigned>(GTEST_FLAG_GET(random_seed));
  for (unsigned seed = first; seed < first + kSeeds && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    WatchModel model(seed);
    for (int step = 0; step < 1500 && !HasFailure(); ++step) model.act();
    model.finish(false);
    model.finish(true);
    pauses += model.pauses;
    compactions += model.compactions;
  }
  EXPECT_GT(pauses, 0);
  EXPECT_GT(compactions, 0);
}

std::string confirmation(std::int64_t id, std::int64_t revision) {
  WatchResponse response;
  response.mutable_header()->set_revision(revision);
  response.set_watch_id(id);
  response.set_created(id >= 0);
  return response.SerializeAsString();
}

TEST(WatchTable, AnAnswerThatAConfirmationHasOvertakenDoesNotSkipTheHistory) {
  constexpr StreamId kStream{1};
  WatchTable table;
  Watch live({.range = {"a"}});
  Watch replay({.range = {"a"}, .revision = 2});
  table.open_stream(kStream, {});
  table.add(live);
  table.receive(kStream, confirmation(0, 9));
  table.request_progress(live);
  table.add(replay);
  table.request_progress(replay);
  table.receive(kStream, confirmation(1, 9));
  table.receive(kStream, confirmation(-1, 9));
  EXPECT_TRUE(table.take(live));
  EXPECT_EQ(replay.resume, 2);
  table.receive(kStream, confirmation(-1, 9));
  EXPECT_EQ(replay.resume, 10);
}

}  // namespace
}  // namespace kv::client
