// The handler for the loss of a lease or a lock.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <stop_token>

#include "libkv/client/delivery.h"
#include "libkv/client/lease_hub.h"

namespace kv::client {

class LossHandler {
 public:
  /// Replaces the one in `owner`. See Lease::on_lost().
  static Result<void> set(std::shared_ptr<LossHandler>& owner, LeaseHub& hub, std::stop_token lost,
                          std::function<void()> handler, const Executor& executor);
  static void remove(std::shared_ptr<LossHandler>& owner);

 private:
  std::shared_ptr<Delivery> delivery_;
  std::optional<std::stop_callback<std::function<void()>>> on_stop_;
};

}  // namespace kv::client
