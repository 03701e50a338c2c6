#include "libkv/watch/event.h"

#include "libkv/mvcc/read/wire_sink.h"

namespace kv {
namespace {

template <class Sink>
void describe_plain(const Change& change, Sink& sink) {
  sink.template number<1>(change.deleted ? 1 : 0);
  sink.template message<2>([&change](auto& inner) { describe(change.kv, inner); });
}

template <class Sink>
void describe_previous(const Change& change, Sink& sink) {
  if (change.previous)
    sink.template message<3>([&change](auto& inner) { describe(*change.previous, inner); });
}

Event to_event(Change change) {
  Event event{
      .revision = change.revision, .key = {}, .deleted = change.deleted, .is_create = change.is_create()};
  SizeSink size;
  describe_plain(change, size);
  event.plain_bytes = size.bytes();
  describe_previous(change, size);
  event.encoded.resize_and_overwrite(size.bytes(), [&](char* to, std::size_t) {
    WriteSink write(to);
    describe_plain(change, write);
    describe_previous(change, write);
    return size.bytes();
  });
  event.key = std::move(change.kv.key);
  return event;
}

}  // namespace

std::vector<RevisionEvents> to_events(std::vector<Change> changes) {
  std::vector<RevisionEvents> all;
  for (Change& change : changes) {
    if (all.empty() || all.back().revision != change.revision.main) {
      all.push_back({.revision = change.revision.main, .events = {}, .bytes = sizeof(RevisionEvents)});
    }
    all.back().events.push_back(to_event(std::move(change)));
    all.back().bytes += all.back().events.back().bytes();
  }
  return all;
}

}  // namespace kv
