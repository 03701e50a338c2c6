#include "libkv/client/loss_handler.h"

#include <utility>

namespace kv::client {

Result<void> LossHandler::set(std::shared_ptr<LossHandler>& owner, LeaseHub& hub, std::stop_token lost,
                              std::function<void()> handler, const Executor& executor) {
  if (!handler) return fail(ErrorCode::kInvalidArgument, "the handler is empty");
  if (Delivery::is_default(executor)) RETURN_IF_ERROR(hub.start());
  auto once = [handler = std::move(handler), was_called = false] mutable {
    if (!std::exchange(was_called, true)) handler();
    return Delivery::Next::kEnd;
  };
  remove(owner);
  const auto stored = std::make_shared<LossHandler>();
  stored->delivery_ =
      std::make_shared<Delivery>(executor, std::bind_front(&LeaseHub::post_handler, &hub), std::move(once));
  owner = stored;
  // From here on, the handler may run, and destroy the owner.
  stored->on_stop_.emplace(std::move(lost), [delivery = stored->delivery_] { delivery->schedule(); });
  return {};
}

void LossHandler::remove(std::shared_ptr<LossHandler>& owner) {
  if (const auto removed = std::exchange(owner, nullptr)) removed->delivery_->cancel();
}

}  // namespace kv::client
