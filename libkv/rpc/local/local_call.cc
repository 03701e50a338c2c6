#include "libkv/rpc/local/local_call.h"

#include <utility>

#include "libkv/rpc/grpc/grpc_call.h"
#include "libkv/rpc/grpc/grpc_frame.h"
#include "libkv/rpc/http/request_head.h"
#include "libkv/rpc/limits.h"
#include "libraft/base/check.h"
#include "libraft/base/delayed_wakeups.h"
#include "libraft/base/waiting.h"

namespace kv::rpc {
namespace {

/// The I/O thread learns the size of a stream's queue in steps of this size, so small messages do not wake
/// it.
constexpr std::size_t kQueueStepBytes = kPieceBytesMin;

Status deadline_exceeded() {
  return {Code::kDeadlineExceeded, "context deadline exceeded"};
}

}  // namespace

LocalCall::LocalCall(std::shared_ptr<LocalConnection> connection, LocalRequest request)
    : connection_(std::move(connection)),
      request_(std::move(request)),
      is_unary_(request_.message.has_value()),
      large_request_bytes_(
          request_.message && request_.message->size() > kRequestWindowBytes ? request_.message->size() : 0),
      is_half_closed_(is_unary_),
      is_borrowed_(!request_.on_ready && connection_->options.never_blocks != nullptr &&
                   connection_->options.never_blocks(request_.path)) {
  if (request_.message) requests_.push_back(std::move(*request_.message));
}

// The client's side

void LocalCall::start() {
  if (connection_->add(shared_from_this())) return;
  const std::lock_guard lock(mutex_);
  is_closed_ = true;
  is_borrowed_ = false;
  set_end(server_stopped());
}

void LocalCall::abort(Status status) {
  std::unique_lock lock(mutex_);
  if (end_ && (is_unary_ || responses_.empty())) return;
  is_cancelled_ = true;
  responses_.clear();
  end_.reset();
  set_end(status);
  close(std::move(status), lock);
  changed_.notify_one();
}

void LocalCall::cancel() {
  const bool is_late = request_.deadline && Clock::now() >= *request_.deadline;
  abort(is_late ? deadline_exceeded() : Status{Code::kCancelled, "context canceled"});
}

std::variant<std::monostate, std::string, UnaryResult> LocalCall::take() {
  const std::lock_guard lock(mutex_);
  if (is_unary_ || responses_.empty()) {
    if (end_) return take_result();
    return {};
  }
  std::string message = std::move(responses_.front());
  responses_.pop_front();
  taken_bytes_ += kFramePrefixBytes + message.size();
  set_queued(queued_bytes_ - kFramePrefixBytes - message.size());
  return message;
}

UnaryResult LocalCall::take_result() {
  UnaryResult result{.status = end_.value_or(Status()), .response = {}, .sent = is_sent_};
  if (!is_unary_ || !result.status.ok()) return result;
  if (responses_.empty()) {
    result.status = {Code::kInternal, "grpc: OK without a response message"};
  } else {
    result.response = std::move(responses_.front());
  }
  return result;
}

UnaryResult LocalCall::wait(const std::stop_token& stop) {
  const std::stop_callback on_stop(stop, [this] { cancel(); });
  std::unique_lock lock(mutex_);
  while (is_borrowed_ || !end_) {
    if (!items_.empty()) {
      run_borrowed(lock);
      lock.lock();
    } else if (!request_.deadline) {
      changed_.wait(lock);
    } else if (changed_.wait_until(lock, raft::waitable(*request_.deadline)) == std::cv_status::timeout) {
      lock.unlock();
      cancel();
      lock.lock();
    }
  }
  return take_result();
}

/// An exception ends the process, as on an I/O thread. Otherwise the call would keep the server from
/// stopping.
void LocalCall::run_borrowed(std::unique_lock<std::mutex>& lock) noexcept {
  if (std::holds_alternative<Work>(items_.front())) {
    hand_over();
    return lock.unlock();
  }
  InboxItem item = std::move(items_.front());
  items_.pop_front();
  lock.unlock();
  const raft::DelayedWakeups wakeups;
  deliver(std::move(item));
  raft::DelayedWakeups::lend_thread();
}

void LocalCall::hand_over() {
  is_borrowed_ = false;
  for (InboxItem& item : items_) connection_->inbox->push(shared_from_this(), std::move(item));
  items_.clear();
}

// Any thread

void LocalCall::pass(InboxItem&& item) {
  std::unique_lock lock(mutex_);
  pass(std::move(item), lock);
}

void LocalCall::pass(InboxItem&& item, std::unique_lock<std::mutex>& lock) {
  if (!is_borrowed_) {
    connection_->inbox->push(shared_from_this(), std::move(item));
    return lock.unlock();
  }
  items_.push_back(std::move(item));
  lock.unlock();
  changed_.notify_one();
}

void LocalCall::close(Status status, std::unique_lock<std::mutex>& lock) {
  if (is_closed_.exchange(true)) return lock.unlock();
  pass(std::move(status), lock);
}

void LocalCall::set_end(Status status) {
  if (end_) return;
  end_ = std::move(status);
  if (request_.on_ready) request_.on_ready();
}

void LocalCall::finish_at_limit(std::string_view limit, Status status) {
  std::unique_lock lock(mutex_);
  if (!is_closed_) limit_ = limit;
  close(std::move(status), lock);
}

/// The message goes straight to the client. The server exists, because the call is not closed.
void LocalCall::send(std::string message) {
  std::unique_lock lock(mutex_);
  if (is_closed_) return;
  const std::size_t size = message.size();
  if (size > request_.response_bytes_max)
    return close(message_too_large(size, request_.response_bytes_max), lock);
  if (is_unary_ && !responses_.empty())
    return close({Code::kInternal, "grpc: more than one response message"}, lock);
  connection_->worker().count_bytes(0, size);
  method_->observer->sent();
  response_bytes_ += size;
  responses_.push_back(std::move(message));
  if (is_unary_) return;
  set_queued(queued_bytes_ + kFramePrefixBytes + size);
  request_.on_ready();
}

void LocalCall::reply(std::string message) {
  send(std::move(message));
  finish({});
}

/// The client needs the whole message in its memory, so it is assembled in place.
void LocalCall::reply_in_pieces(const std::shared_ptr<ResponsePieces>& pieces) {
  if (pieces->size() > request_.response_bytes_max)
    return finish(message_too_large(pieces->size(), request_.response_bytes_max));
  post_sliced([self = shared_from_this(), pieces, message = std::string()]() mutable {
    if (message.size() < pieces->size()) {
      message.reserve(pieces->size());
      auto piece = pieces->next(kPieceBytes);
      if (piece) {
        message += *piece;
        return std::optional(pieces->memory_bytes());
      }
      self->finish(std::move(piece.error()));
    } else {
      self->reply(std::move(message));
    }
    return std::optional<std::size_t>();
  });
}

void LocalCall::post_task(SlowTask task) {
  task.is_abandoned = [self = shared_from_this()] { return self->is_closed_.load(); };
  post([this, task = std::move(task)]() mutable {
    task.continues = sent_bytes > kPieceBytes;
    connection_->worker().shared().slow_tasks->add(connection_->account, std::move(task));
  });
}

// Slow clients. That of a unary call takes its response at once, so only streams are paced.

std::size_t LocalCall::counted_queue() const {
  return queued_bytes_ / kQueueStepBytes * kQueueStepBytes;
}

void LocalCall::set_queued(std::size_t bytes) {
  if (queued_bytes_.exchange(bytes) / kQueueStepBytes != bytes / kQueueStepBytes) change_source([] {});
}

void LocalCall::change_source(Work change) {
  if (is_unary_) return;
  connection_->inbox->push(shared_from_this(), UrgentWork{[this, change = std::move(change)] {
                             change();
                             on_source_changed();
                           }});
}

void LocalCall::hold_memory(std::size_t bytes) {
  change_source([this, bytes] { source.memory_bytes = bytes; });
}

void LocalCall::hold_data(const std::function<bool()>& is_outdated, std::size_t final_bytes) {
  change_source([this, is_outdated, final_bytes] {
    source.is_outdated = is_outdated;
    source.final_bytes = final_bytes;
  });
}

void LocalCall::on_source_changed() {
  RAFT_CHECK(may_block());
  ServerWorker& worker = connection_->worker();
  const std::size_t queued = counted_queue();
  const std::size_t taken = taken_bytes_;
  progress.add(taken - std::exchange(sent_bytes, taken), worker.loop().now());
  if (queued == 0) progress.restart(worker.loop().now());
  const std::size_t bytes = queued + source.reserved_bytes();
  connection_->count_responses(std::exchange(counted_bytes_, bytes), bytes);
  worker.stalls().watch(*this);
  for (const Work& task : proceed(queued, *worker.shared().slow_tasks, connection_->account)) {
    if (!is_closed_) task();
  }
  read_requests();
}

Holding LocalCall::review() {
  on_source_changed();
  return {.connection = connection_.get(),
          .response_bytes = counted_queue(),
          .stalled = progress.stalled(connection_->worker().loop().now())};
}

void LocalCall::give_up(std::string_view limit) {
  const Status status{Code::kInternal, "the server has ended the call, because its responses were not read"};
  finish_at_limit(limit, status);
  abort(status);
}

// The owner's thread

void LocalCall::deliver(InboxItem&& item) {
  if (auto* status = std::get_if<Status>(&item)) return end(std::move(*status));
  if (is_closed_) return;
  if (auto* urgent = std::get_if<UrgentWork>(&item)) return urgent->work();
  if (auto* work = std::get_if<Work>(&item)) {
    if (!must_park(counted_queue(), *connection_->account)) return (*work)();
    return parked_tasks.push_back(std::move(*work));
  }
  if (std::holds_alternative<StartCall>(item)) open();
  if (auto* message = std::get_if<SendMessage>(&item)) requests_.push_back(std::move(message->bytes));
  if (std::holds_alternative<HalfClose>(item)) is_half_closed_ = true;
  read_requests();
}

void LocalCall::on_timer() {
  is_cancelled_ = true;
  finish(deadline_exceeded());
}

void LocalCall::open() {
  ServerWorker& worker = connection_->worker();
  const Method* const method = worker.shared().registry.find(request_.path);
  const Status fault = RequestHead::fault_of(request_.metadata);
  {
    const std::lock_guard lock(mutex_);
    if (is_closed_) return;  // the client may have been told that the call was not sent
    is_sent_ = true;
    if (fault.ok()) method_ = method;
  }
  if (!fault.ok()) return finish_at_limit("header_size", fault);
  if (method == nullptr) return finish(worker.shared().registry.unimplemented_status(request_.path));
  method->observer->started();
  began_ = Clock::now();
  if (request_.deadline && request_.on_ready) worker.loop().arm(*this, *request_.deadline);
  if (method->unary) return delay_stop();
  RAFT_CHECK(may_block());
  handler_ = method->stream(shared_from_this());
}

void LocalCall::pause_requests(bool paused) {
  is_paused_ = paused;
  if (!paused) post_urgent([this] { read_requests(); });
}

void LocalCall::read_requests() {
  if (method_ == nullptr) return;
  while (!is_closed_ && !requests_.empty() && !is_paused_ && counted_queue() <= kStreamQueueBytesMax) {
    const std::string message = std::move(requests_.front());
    requests_.pop_front();
    dispatch(message);
  }
  if (is_closed_ || !requests_.empty() || !std::exchange(is_half_closed_, false)) return;
  if (handler_) return handler_->on_half_close();
  if (!is_dispatched_) finish({Code::kInternal, "grpc: the request ended without a message"});
}

void LocalCall::dispatch(std::string_view message) {
  const std::size_t limit = connection_->options.receive_message_bytes_max;
  if (message.size() > limit)
    return finish_at_limit("message_size", message_too_large(message.size(), limit));
  connection_->worker().count_bytes(message.size(), 0);
  method_->observer->received();
  if (handler_) return handler_->on_message(message);
  if (!method_->unary) return;
  if (std::exchange(is_dispatched_, true))
    return finish({Code::kInternal, "grpc: more than one request message for a unary method"});
  method_->unary(shared_from_this(), message);
}

/// Runs once. The call is closed, so no other thread changes what is read here without the lock.
void LocalCall::end(Status status) {
  RAFT_CHECK(is_closed_);
  disarm();
  PacedCall::unlink();
  if (counted_bytes_ > 0) connection_->count_responses(std::exchange(counted_bytes_, 0), 0);
  parked_tasks.clear();
  requests_.clear();
  source = {};
  if (!limit_.empty()) connection_->worker().shared().report_limit(std::string(peer()), limit_);
  if (method_ != nullptr) {
    const auto took = Clock::now() - began_;
    method_->observer->handled(status.code, took);
    if (on_end) on_end(*this, {status.code, took, response_bytes_});
  }
  if (const auto handler = std::move(handler_)) handler->on_done();
  {
    const std::lock_guard lock(mutex_);
    hand_over();  // the I/O thread drops late tasks before the server is destroyed
    set_end(std::move(status));
  }
  changed_.notify_one();
  connection_->remove(*this);
}

}  // namespace kv::rpc
