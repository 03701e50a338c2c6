// Where the client calls the handlers of a program.
#pragma once

#include <concepts>
#include <functional>
#include <memory>
#include <utility>

namespace kv::client {

/// An executor of Asio, such as io_context::get_executor() or a strand, or by default a thread of the client.
/// To pass one of Asio, include <boost/asio.hpp>. A handler that may still be called counts as work, so
/// io_context::run() keeps running until the handler is removed or has been called for the last time. The
/// context must outlive the object that has the handler.
///
/// An exception from a handler leaves io_context::run(). On a thread of the client, it ends the program.
class Executor {
 public:
  Executor() = default;
  template <class AsioExecutor>
    requires(!std::same_as<AsioExecutor, Executor>)
  Executor(const AsioExecutor& executor)  // not explicit, so that callers pass their executor itself
      : post_([executor](std::function<void()> task) { post(executor, std::move(task)); }), hold_([executor] {
          return std::make_shared<decltype(make_work_guard(executor))>(make_work_guard(executor));
        }) {}

 private:
  friend class Delivery;

  std::function<void(std::function<void()>)> post_;
  std::function<std::shared_ptr<void>()> hold_;
};

}  // namespace kv::client
