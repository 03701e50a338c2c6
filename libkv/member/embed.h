// Runs a member in this process, and uses it through the client. libkv/example/member.cc shows how.
#pragma once

#include "libkv/client/client.h"
#include "libkv/member/member.h"

namespace kv::member {

/// Starts a member in the background, waits until it is ready, which needs a quorum, and returns a client
/// that calls it without a socket. The endpoints in `settings` are replaced. Errors are those of
/// Member::start(); `stop` only cancels the start.
///
/// The member stops when the client and all copies of its settings() are destroyed. If it has to stop earlier
/// (see Member::tick), it logs the reason, and further calls fail with kUnreachable and that reason. Like
/// kvd, it restarts by itself if its data must be replaced (Member::must_restart), and is unreachable until
/// it is ready again.
KV_EXPORT raft::Result<std::unique_ptr<client::Client>> embed(Config config, const raft::LogSink& log = {},
                                                              client::Settings settings = {},
                                                              const std::stop_token& stop = {});

}  // namespace kv::member
