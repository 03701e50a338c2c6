#include "tests/sim/cluster/clone.h"

#include <utility>

namespace sim {

Clone::Clone(const Server& original, raft::NodeId address, std::function<void(kv::member::Config&)> configure)
    : committed_(original.context().raft.highest_committed()),
      raft_(verdict_, original.context().coverage),
      kv_(verdict_, original.context().queue, original.context().options.sessions),
      server_(address,
              {original.context().options, original.context().queue, original.context().network,
               original.context().trace, original.context().coverage, verdict_, raft_, kv_,
               original.context().tree, true},
              {.configure = std::move(configure),
               .identified = [](std::uint64_t, raft::NodeId) {},
               .started = [] {},
               .failed = [this](const raft::Error&) { server_.stop(false); },
               .replaced = [this] { server_.stop(false); },
               .find = [&original](const std::string& host) { return original.find(host); }}),
      member_(original.member()->self(), server_,
              [this, address] { server_.context().network.lose_connections(address); }) {
  verdict_.fork();
  server_.clone(original, member_);
}

}  // namespace sim
