#include "libkv/api/locks/election_observer.h"

#include <utility>

#include "libkv/api/call/unary.h"
#include "libkv/api/kv/convert.h"
#include "libkv/api/locks/recipe.h"

namespace kv::api {
mvccpb::KeyValue to_message(const KeyValue& kv) {
  mvccpb::KeyValue message;
  message.set_key(kv.key);
  message.set_value(kv.value);
  message.set_create_revision(kv.create_revision);
  message.set_mod_revision(kv.mod_revision);
  message.set_version(kv.version);
  message.set_lease(kv.lease);
  return message;
}

v3electionpb::LeaderResponse leader_response(const Header& header, mvccpb::KeyValue kv) {
  v3electionpb::LeaderResponse response;
  fill_header(header.origin, header.revision, *response.mutable_header());
  *response.mutable_kv() = std::move(kv);
  return response;
}

/// Forwards the events of a watch to the call's thread. Called on the thread of all watches.
class ElectionObserver::Sink final : public WatchSink {
 public:
  Sink(std::weak_ptr<ElectionObserver> weak_observer, rpc::CallPtr call, std::uint64_t number)
      : weak_observer_(std::move(weak_observer)), call_(std::move(call)), number_(number) {}

  void created(const WatchCreated& created) override {
    if (created.refused) notify_watch_lost();
  }
  void events(const WatchEvents& events) override {
    std::vector<mvccpb::Event> copied;
    for (const Event* event : events.events)
      copied.emplace_back().ParseFromString(std::string(event->message(false)));
    call_->post_urgent([weak_observer = weak_observer_, number = number_, copied = std::move(copied),
                        revision = events.revision] {
      if (const auto observer = weak_observer.lock()) observer->on_events(number, copied, revision);
    });
  }
  void canceled(const WatchCanceled&) override { notify_watch_lost(); }
  void progress(std::int64_t, std::int64_t) override {}
  void ended(WatchEnd why) override {
    const auto error =
        why == WatchEnd::kStorageError ? status_of(ReadFault{}) : status_of(ServerError::kStopped);
    refuse(call_, recipe_error(error));
  }
  [[nodiscard]] std::size_t queued_bytes() const override { return call_->queued_bytes(); }

 private:
  void notify_watch_lost() {
    call_->post_urgent([weak_observer = weak_observer_, number = number_] {
      if (const auto observer = weak_observer.lock()) observer->on_watch_lost(number);
    });
  }

  const std::weak_ptr<ElectionObserver> weak_observer_;
  const rpc::CallPtr call_;
  const std::uint64_t number_;
};

ElectionObserver::ElectionObserver(const Context& context, rpc::CallPtr call, std::string name)
    : context_(context), call_(std::move(call)), name_(std::move(name)) {}

void ElectionObserver::begin(Caller caller) {
  caller_ = std::move(caller);
  read_leader();
}

void ElectionObserver::read_leader() {
  stream_.reset();
  context_.server.read([self = shared_from_this()](const auto& view) {
    if (!view) return refuse(self->call_, recipe_error(status_of(view.error().error)));
    self->call_->post_urgent([self, view = *view] { self->on_leader_read(view); });
  });
}

void ElectionObserver::on_leader_read(const ReadView& view) {
  if (auto status = queue_access_error(context_, caller_, name_)) return refuse(call_, std::move(*status));
  const auto oldest = view.range(range_of_oldest(name_));
  if (!oldest) return refuse(call_, recipe_error(status_of(oldest.error())));
  has_leader_ = !oldest->kvs.empty();
  if (!has_leader_) {
    RangeOp queue = range_of_oldest(name_);
    return watch({.key = std::move(queue.key),
                  .range_end = std::move(queue.range_end),
                  .start_revision = view.revision() + 1,
                  .no_deletes = true});
  }
  const KeyValue& kv = oldest->kvs.front();
  send_leader(to_message(kv), view.revision());
  watch({.key = kv.key, .range_end = {}, .start_revision = view.revision() + 1});
}

void ElectionObserver::watch(WatchRequest request) {
  stream_ =
      context_.server.watches().open(std::make_shared<Sink>(weak_from_this(), call_, ++watch_number_), {});
  if (!stream_->create(std::move(request))) {
    refuse(call_, recipe_error(status_of(ServerError::kTooManyRequests)));
  }
}

void ElectionObserver::on_events(std::uint64_t number, const std::vector<mvccpb::Event>& events,
                                 std::int64_t revision) {
  if (number != watch_number_ || stream_ == nullptr) return;
  // There was no leader before. Read again instead of using the event: the leader may have changed since.
  if (!has_leader_) return read_leader();
  if (auto status = queue_access_error(context_, caller_, name_)) return refuse(call_, std::move(*status));
  for (const auto& event : events) {
    if (event.type() == mvccpb::Event::DELETE) return read_leader();
    send_leader(event.kv(), revision);
  }
}

void ElectionObserver::on_watch_lost(std::uint64_t number) {
  if (number == watch_number_ && stream_ != nullptr) read_leader();
}

void ElectionObserver::send_leader(mvccpb::KeyValue kv, std::int64_t revision) {
  call_->send(leader_response({context_.server.origin(), revision}, std::move(kv)).SerializeAsString());
}

}  // namespace kv::api
