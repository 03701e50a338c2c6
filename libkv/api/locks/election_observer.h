// Implements Election/Observe.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "libkv/api/call/caller.h"
#include "libkv/api/context.h"
#include "libkv/api/kv/encode.h"
#include "libkv/api/proto/election.pb.h"
#include "libkv/watch/watches.h"

namespace kv::api {

v3electionpb::LeaderResponse leader_response(const Header& header, mvccpb::KeyValue kv);
mvccpb::KeyValue to_message(const KeyValue& kv);

/// Sends a LeaderResponse with the current leader's key, and another one whenever its value or the leader
/// changes, until the call ends. Used on the call's thread only.
class ElectionObserver : public std::enable_shared_from_this<ElectionObserver> {
 public:
  ElectionObserver(const Context& context, rpc::CallPtr call, std::string name);

  /// Starts with the permissions of `caller`.
  void begin(Caller caller);
  /// Must be called when the call ends.
  void cancel() { stream_.reset(); }

 private:
  class Sink;

  /// Reads the current leader, and continues with a watch from that revision.
  void read_leader();

  void on_leader_read(const ReadView& view);
  void watch(WatchRequest request);
  void on_events(std::uint64_t number, const std::vector<mvccpb::Event>& events, std::int64_t revision);
  void on_watch_lost(std::uint64_t number);
  void send_leader(mvccpb::KeyValue kv, std::int64_t revision);

  const Context& context_;
  const rpc::CallPtr call_;
  const std::string name_;
  Caller caller_;

  std::unique_ptr<WatchStream> stream_;
  bool has_leader_ = false;         // there is a leader, whose key is watched
  std::uint64_t watch_number_ = 0;  // number of watches so far; events of earlier watches are ignored
};

}  // namespace kv::api
