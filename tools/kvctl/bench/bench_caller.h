// Makes the calls of one benchmark stream, one after the other.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "libkv/rpc/client.h"
#include "tools/kvctl/bench/bench_plan.h"
#include "tools/kvctl/bench/bench_token.h"

namespace tools::kvctl {

/// call() may be called from any thread while no other call is in progress. `done` is called on the thread of
/// the channel's loop.
class BenchCaller {
 public:
  using Done = std::function<void(const kv::rpc::Status&)>;

  BenchCaller(const RequestTemplate& request_template, const BenchToken& token, Done done)
      : template_(request_template), token_(token), done_(std::move(done)) {}
  virtual ~BenchCaller() = default;
  /// `key` is the index of the key in the key space. Calls without a key ignore it.
  virtual void call(kv::rpc::Channel& channel, std::uint64_t key) = 0;

 protected:
  const RequestTemplate& template_;
  const BenchToken& token_;
  const Done done_;
};

/// Makes a unary call each time or, for the lease-keep-alive benchmark, sends a message on a stream that
/// stays open. `request_template` and `token` must outlive the caller, and the caller must outlive the loop
/// of its channel.
std::unique_ptr<BenchCaller> make_bench_caller(const BenchPlan& plan, const RequestTemplate& request_template,
                                               const BenchToken& token, BenchCaller::Done done);

}  // namespace tools::kvctl
