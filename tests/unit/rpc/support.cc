#include "tests/unit/rpc/support.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <sstream>
#include <utility>

#include "tests/support/wait_limit.h"

namespace kv::rpc::test {

void Signal::raise(int by) {
  // notify_all() is called with the lock held, because the waiting thread may destroy the signal right after.
  std::lock_guard lock(mutex_);
  count_ += by;
  changed_.notify_all();
}

bool Signal::wait(int count, std::chrono::milliseconds timeout) {
  std::unique_lock lock(mutex_);
  return changed_.wait_for(lock, timeout, [&] { return count_ >= count; });
}

int Signal::count() const {
  std::lock_guard lock(mutex_);
  return count_;
}

TaskThread::TaskThread() : thread_([this] { run(); }) {}

TaskThread::~TaskThread() {
  {
    std::lock_guard lock(mutex_);
    stop_ = true;
  }
  ready_.notify_all();
  thread_.join();
}

void TaskThread::add(std::function<void()> work) {
  {
    std::lock_guard lock(mutex_);
    work_.push_back(std::move(work));
  }
  ready_.notify_one();
}

void TaskThread::run() {
  std::unique_lock lock(mutex_);
  while (true) {
    ready_.wait(lock, [this] { return stop_ || !work_.empty(); });
    if (work_.empty()) return;
    auto work = std::move(work_.front());
    work_.pop_front();
    lock.unlock();
    work();
    work = nullptr;
    lock.lock();
  }
}

namespace {

class Chat final : public StreamHandler {
 public:
  Chat(CallPtr call, Signal& done) : call_(std::move(call)), done_(done) {}
  void on_message(std::string_view message) override { call_->send(std::string(message)); }
  void on_half_close() override { call_->finish({}); }
  void on_done() override { done_.raise(); }

 private:
  CallPtr call_;
  Signal& done_;
};

class Count final : public StreamHandler {
 public:
  explicit Count(CallPtr call) : call_(std::move(call)) {}
  void on_message(std::string_view) override { ++count_; }
  void on_half_close() override { call_->reply(std::to_string(count_)); }
  void on_done() override {}

 private:
  CallPtr call_;
  int count_ = 0;
};

/// Sends messages while little data is queued, and then checks again on the connection's thread.
class Flood final : public StreamHandler, public std::enable_shared_from_this<Flood> {
 public:
  Flood(CallPtr call, TestServer& server) : call_(std::move(call)), server_(server) {}

  void on_message(std::string_view message) override {
    left_ = std::stoi(std::string(message));
    pump(call_);
  }
  void on_half_close() override {}
  void on_done() override { server_.done.raise(); }

 private:
  static constexpr std::size_t kMessageBytes = 1 << 20;
  static constexpr std::size_t kQueuedMax = 4 * kMessageBytes;

  void pump(const CallPtr& call) {
    while (left_ > 0 && call->queued_bytes() < kQueuedMax) {
      call->send(std::string(kMessageBytes, 'x'));
      --left_;
      std::lock_guard lock(server_.mutex);
      server_.queued_bytes_max = std::max(server_.queued_bytes_max, call->queued_bytes());
    }
    if (left_ == 0) return call->finish({});
    if (call->cancelled()) return;
    server_.task_thread.add([this, call] {
      call->post([this, call] {
        if (!call->cancelled()) pump(call);
      });
    });
  }

  CallPtr call_;
  TestServer& server_;
  int left_ = 0;
};

class Pieces final : public ResponsePieces {
 public:
  Pieces(std::size_t mebibytes, TestServer& server) : mebibytes_(mebibytes), server_(server) {}
  ~Pieces() override { server_.released.raise(); }

  [[nodiscard]] std::size_t size() const override { return mebibytes_ << 20U; }
  [[nodiscard]] std::size_t memory_bytes() const override { return 0; }
  std::expected<std::string, Status> next(std::size_t) override {
    server_.made.raise();
    return std::string(1 << 20, 'p');
  }

 private:
  std::size_t mebibytes_;
  TestServer& server_;
};

}  // namespace

TestServer::TestServer(ServerOptions options, std::optional<TlsOptions> tls) {
  server = Server::create(options, {}, [this](raft::LogLevel, std::string_view line) {
    std::lock_guard lock(mutex);
    log.emplace_back(line);
  });
  add_unary();
  add_streams();
  add_http();
  auto bound = server->listen("127.0.0.1", reserved_.number(), std::move(tls));
  if (!bound) ADD_FAILURE() << bound.error().text();
  port = bound.value_or(0);
  server->start();
}

TestServer::~TestServer() {
  server.reset();
}

void TestServer::add_unary() {
  server->add_unary("/test.Echo/Unary",
                    [](const CallPtr& call, std::string_view request) { call->reply(std::string(request)); });
  server->add_unary("/test.Echo/Elsewhere", [this](const CallPtr& call, std::string_view request) {
    task_thread.add([call, text = std::string(request)] { call->reply(text); });
  });
  server->add_unary("/test.Echo/Fail", [](const CallPtr& call, std::string_view request) {
    call->finish({static_cast<Code>(request.at(0)), std::string(request.substr(1))});
  });
  server->add_unary("/test.Echo/Name", [](const CallPtr& call, std::string_view) {
    call->reply(std::string(call->certificate_name()));
  });
  server->add_unary("/test.Echo/Metadata", [](const CallPtr& call, std::string_view) {
    std::string text;
    for (const auto& [name, value] : call->metadata()) text += name + "=" + value + ";";
    call->reply(text);
  });
  server->add_unary("/test.Echo/Heavy", [this](const CallPtr& call, std::string_view) {
    call->post([this, call] {
      made.raise();
      call->reply(std::string(1 << 20, 'h'));
    });
  });
  server->add_unary("/test.Echo/Pieces", [this](const CallPtr& call, std::string_view request) {
    call->post_slow([this, call, mebibytes = std::stoul(std::string(request))] {
      call->reply_in_pieces(std::make_shared<Pieces>(mebibytes, *this));
    });
  });
  server->add_unary("/test.Echo/Outdated", [this](const CallPtr& call, std::string_view request) {
    call->hold_data([] { return true; }, 0);
    call->reply_in_pieces(std::make_shared<Pieces>(std::stoul(std::string(request)), *this));
  });
  server->add_unary("/test.Echo/Steps", [this](const CallPtr& call, std::string_view request) {
    std::size_t count = 0;
    std::size_t bytes = 0;
    std::istringstream(std::string(request)) >> count >> bytes;
    const auto held = std::make_shared<Pieces>(0, *this);
    call->post_sliced([this, call, held, count, bytes, step = std::size_t{0}]() mutable {
      if (step == 0) slow_tasks.raise();
      if (++step < count) return std::optional(step * bytes);
      call->reply("done");
      return std::optional<std::size_t>();
    });
  });
  server->add_unary("/test.Echo/Slow", [this](const CallPtr& call, std::string_view) {
    call->post_slow([this, call] {
      slow_tasks.raise();
      slow_tasks_end.wait();
      call->reply("done");
    });
  });
  server->add_unary("/test.Echo/Hang", [this](const CallPtr& call, std::string_view) {
    {
      std::lock_guard lock(mutex);
      hung.push_back(call);
    }
    hanging.raise();
  });
}

void TestServer::add_streams() {
  server->add_stream("/test.Echo/Chat",
                     [this](const CallPtr& call) { return std::make_unique<Chat>(call, done); });
  server->add_stream("/test.Echo/Count", [](const CallPtr& call) { return std::make_unique<Count>(call); });
  server->add_stream("/test.Echo/Flood",
                     [this](const CallPtr& call) { return std::make_unique<Flood>(call, *this); });
}

void TestServer::add_http() {
  server->set_http([this](HttpRequest request, std::function<void(HttpResponse)> answer) {
    HttpResponse response;
    response.headers.emplace_back("X-Test", "yes");
    if (request.target == "/echo") {
      response.body = request.method + " " + request.body;
    } else if (request.target == "/pieces") {
      request.exchange->added_headers = {{"X-Added", "yes"}};
      request.exchange->begin(response);
      return request.exchange->end();
    } else if (request.target == "/keep") {
      return request.exchange->read_body([exchange = request.exchange](std::string_view, bool) {
        static_cast<void>(exchange->hold_request(2U << 20U));
      });
    } else if (request.target == "/large") {
      response.body.assign(1 << 20, 'z');
    } else {
      response.status = 404;
    }
    made.raise();
    answer(std::move(response));
  });
}

std::vector<CallPtr> TestServer::hung_calls() {
  std::lock_guard lock(mutex);
  return hung;
}

bool TestServer::logged(std::string_view text) {
  std::lock_guard lock(mutex);
  return std::ranges::any_of(log, [&](const std::string& line) { return line.contains(text); });
}

TestClient::TestClient(std::uint16_t port, std::optional<ClientTlsOptions> tls) : loop(ClientLoop::create()) {
  auto connected = Channel::connect(*loop, {.host = "127.0.0.1",
                                            .port = port,
                                            .tls = std::move(tls),
                                            .connect_timeout = raft::testing::kWaitLimit});
  if (!connected) {
    ADD_FAILURE() << connected.error().text();
    return;
  }
  channel = std::move(*connected);
}

UnaryResult TestClient::call(std::string_view method, std::string request, CallOptions options) {
  if (!options.timeout) options.timeout = raft::testing::kWaitLimit;
  return channel->call("/test.Echo/" + std::string(method), std::move(request), std::move(options));
}

StreamEvents StreamLog::events() {
  return {.on_message =
              [this](std::string message) {
                {
                  std::lock_guard lock(mutex);
                  messages.push_back(std::move(message));
                }
                messages_seen.raise();
              },
          .on_done =
              [this](Status outcome) {
                status = std::move(outcome);
                done.raise();
              }};
}

}  // namespace kv::rpc::test
