// An HttpExchange without a connection.
#pragma once

#include <functional>
#include <string>

#include "libkv/rpc/server.h"

namespace kv::api::testing {

/// Runs tasks at once.
struct FakeExchange final : rpc::HttpExchange {
  void begin(rpc::HttpResponse /*head*/) override {}
  void write(std::string /*piece*/) override {}
  void end() override {}
  [[nodiscard]] std::size_t queued_bytes() const override { return 0; }
  void post(std::function<void()> work) override { work(); }
  void post_slow(std::function<void()> work) override { work(); }
  void on_closed(std::function<void()> /*closed*/) override {}
};

}  // namespace kv::api::testing
