#include "libkv/rpc/http/http_exchange.h"

#include <algorithm>

#include "libkv/rpc/server/server_worker.h"

namespace kv::rpc {

// Posted functions must be copyable, so they hold their data by shared_ptr.

void HttpExchangeImpl::with_writer(std::function<void(HttpResponseWriter&)> work) {
  inbox_->post([self = shared_from_this(), work = std::move(work)] {
    if (self->writer_ != nullptr) work(*self->writer_);
  });
}

void HttpExchangeImpl::answer(HttpResponse response) {
  if (inbox_->on_own_thread()) {
    // At once, so that the connection knows how much is queued before it serves the next request.
    if (writer_ != nullptr) writer_->respond(std::move(response));
    return;
  }
  auto shared = std::make_shared<HttpResponse>(std::move(response));
  with_writer([shared](HttpResponseWriter& writer) { writer.respond(std::move(*shared)); });
}

void HttpExchangeImpl::begin(HttpResponse head) {
  head.headers.insert(head.headers.end(), added_headers.begin(), added_headers.end());
  with_writer([head = std::move(head)](HttpResponseWriter& writer) { writer.begin(head); });
}

void HttpExchangeImpl::announce_chunk(std::size_t bytes) {
  with_writer([bytes](HttpResponseWriter& writer) { writer.announce_chunk(bytes); });
}

void HttpExchangeImpl::write(std::string piece) {
  queued_bytes_ += piece.size();
  with_writer([this, piece = std::move(piece)](HttpResponseWriter& writer) {
    streamed_ += piece.size();
    writer.stream(piece);
  });
}

void HttpExchangeImpl::end() {
  with_writer([](HttpResponseWriter& writer) { writer.finish_stream(); });
}

void HttpExchangeImpl::report_limit(std::string_view limit) {
  with_writer([name = std::string(limit)](HttpResponseWriter& writer) { writer.report_limit(name); });
}

void HttpExchangeImpl::change_source(std::function<void(ResponseSource&)> change) {
  with_writer([change = std::move(change)](HttpResponseWriter& writer) {
    change(writer.call().source);
    writer.call().on_source_changed();
  });
}

void HttpExchangeImpl::post_next_piece(std::function<void()> work) {
  post_piece(0, [work = std::move(work)](std::size_t) { work(); });
}

void HttpExchangeImpl::post_piece(std::size_t unmade_bytes, std::function<void(std::size_t)> work) {
  change_source([unmade_bytes, work = std::move(work)](ResponseSource& source) {
    source.unmade_bytes = unmade_bytes;
    source.make_piece = work;
  });
}

void HttpExchangeImpl::hold_memory(std::size_t bytes) {
  change_source([bytes](ResponseSource& source) { source.memory_bytes = bytes; });
}

void HttpExchangeImpl::hold_data(const std::function<bool()>& is_outdated, std::size_t final_bytes) {
  change_source([is_outdated, final_bytes](ResponseSource& source) {
    source.is_outdated = is_outdated;
    source.final_bytes = final_bytes;
  });
}

void HttpExchangeImpl::on_sent(std::size_t bytes) {
  const std::size_t counted = std::min(bytes, streamed_);
  streamed_ -= counted;
  queued_bytes_ -= counted;
}

void HttpExchangeImpl::read_body(const BodyReader& reader) {
  if (writer_ == nullptr) return;
  body_reader_ = reader;
  pause_body(is_body_paused_);
}

void HttpExchangeImpl::pause_body(bool paused) {
  is_body_paused_ = paused;
  if (writer_ != nullptr && wants_body()) writer_->resume_body();
}

void HttpExchangeImpl::on_body(std::string_view piece, bool is_last) {
  const BodyReader reader = body_reader_;  // it may complete the response
  reader(piece, is_last);
}

void HttpExchangeImpl::post_urgent(std::function<void()> work) {
  inbox_->push(shared_from_this(), UrgentWork{std::move(work)});
}

void HttpExchangeImpl::deliver(InboxItem&& item) {
  auto* const urgent = std::get_if<UrgentWork>(&item);
  Work& work = urgent != nullptr ? urgent->work : std::get<Work>(item);
  if (writer_ == nullptr) return work();
  urgent != nullptr ? writer_->run_urgent(std::move(work)) : writer_->run(std::move(work));
}

void HttpExchangeImpl::post(std::function<void()> work) {
  inbox_->push(shared_from_this(), Work(std::move(work)));
}

void HttpExchangeImpl::post_slow(std::function<void()> work) {
  post_task(SlowTask::whole(std::move(work)));
}

void HttpExchangeImpl::post_sliced(Steps steps) {
  post_task(SlowTask::sliced(std::move(steps)));
}

void HttpExchangeImpl::post_task(SlowTask task) {
  task.is_abandoned = [self = shared_from_this()] { return self->is_over_.load(); };
  post([self = shared_from_this(), task = std::move(task)]() mutable {
    if (self->writer_ != nullptr) self->writer_->run_slow(std::move(task));
  });
}

void HttpExchangeImpl::on_closed(std::function<void()> closed) {
  if (writer_ == nullptr) return closed();
  closed_ = std::move(closed);
}

void HttpExchangeImpl::set_deadline(Timer::Clock::time_point when, const std::function<void()>& expired) {
  if (writer_ == nullptr) return;
  expired_ = expired;
  writer_->worker().loop().arm(deadline_, when);
}

void HttpExchangeImpl::delay_stop() {
  if (writer_ != nullptr && !std::exchange(delays_stop_, true)) writer_->worker().on_unary_started();
}

void HttpExchangeImpl::on_stop(const std::function<void()>& end) {
  if (writer_ != nullptr) stopped_ = end;
}

bool HttpExchangeImpl::stop() {
  if (!stopped_) return false;
  post_urgent(std::exchange(stopped_, nullptr));
  return true;
}

void HttpExchangeImpl::complete() {
  if (std::exchange(delays_stop_, false)) writer_->worker().on_unary_finished();
  stopped_ = nullptr;
  deadline_.disarm();
  expired_ = nullptr;
  writer_ = nullptr;
  closed_ = nullptr;
  is_over_ = true;
  body_reader_ = nullptr;
}

void HttpExchangeImpl::disconnect() {
  const auto closed = std::move(closed_);
  complete();
  if (closed) closed();
}

}  // namespace kv::rpc
