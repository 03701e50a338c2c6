#include "libkv/api/monitoring/metrics_renderer.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "libkv/rpc/grpc/gzip.h"
#include "libraft/base/thread_name.h"

namespace kv::api {
namespace {

using Clock = std::chrono::steady_clock;

/// However many requests there are, the thread pauses for this many times as long as it has rendered. It has
/// the normal priority, because a busy machine must be monitored as well.
constexpr int kPauseFactor = 3;
constexpr std::chrono::milliseconds kPauseMax{100};

}  // namespace

MetricsRenderer::MetricsRenderer(std::function<std::string()> render)
    : render_(std::move(render)), thread_([this] { run(); }) {}

MetricsRenderer::~MetricsRenderer() {
  waiting_.close();
  thread_.join();
}

void MetricsRenderer::run() {
  raft::set_thread_name("metrics");
  std::vector<Request> requests;
  while (waiting_.pop_all(requests)) {
    const auto began = Clock::now();
    const auto page = std::make_shared<const std::string>(render_());
    const auto compressed = std::ranges::any_of(requests, &Request::gzip)
                                ? std::make_shared<const std::string>(rpc::gzip(*page))
                                : nullptr;
    const auto took = Clock::now() - began;
    for (const Request& one : requests) one.receive(one.gzip ? compressed : page);
    requests.clear();
    std::this_thread::sleep_for(std::min<Clock::duration>(kPauseFactor * took, kPauseMax));
  }
}

}  // namespace kv::api
