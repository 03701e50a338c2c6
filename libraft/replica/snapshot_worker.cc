#include "libraft/replica/snapshot_worker.h"

#include <utility>

namespace raft {

std::optional<SnapshotResult> SnapshotWorker::run(SnapshotJob job) {
  return std::visit([this](const auto& one) { return run(one); }, job);
}

std::optional<SnapshotResult> SnapshotWorker::run(const OpenSource& job) {
  auto source = machine_.open_snapshot();
  if (!source) return JobFailed{job.transfer, true, std::move(source.error())};
  const EntryId last = (*source)->info().last;
  sources_[job.transfer] = std::move(*source);
  return SourceOpened{job.transfer, last};
}

std::optional<SnapshotResult> SnapshotWorker::run(const ReadChunk& job) {
  const auto source = sources_.find(job.transfer);
  if (source == sources_.end()) return std::nullopt;  // closed meanwhile
  auto bytes = source->second->read(job.bytes_max);
  if (!bytes) {
    sources_.erase(source);
    return JobFailed{job.transfer, true, std::move(bytes.error())};
  }
  if (bytes->empty()) return ChunkRead{job.transfer, nullptr};
  return ChunkRead{job.transfer, std::make_shared<const std::string>(std::move(*bytes))};
}

std::optional<SnapshotResult> SnapshotWorker::run(const CloseSource& job) {
  if (const auto closed = sources_.extract(job.transfer); closed && job.is_installed)
    closed.mapped()->confirm();
  return std::nullopt;
}

SnapshotResult SnapshotWorker::sink_failed(TransferId transfer, Error error) {
  if (sink_.sink) sink_.sink->discard();
  sink_ = {};
  return JobFailed{transfer, false, std::move(error)};
}

std::optional<SnapshotResult> SnapshotWorker::run(const OpenSink& job) {
  sink_ = {};  // first, so that there are never two besides the current state
  const TransferId transfer = job.snapshot.transfer;
  auto sink = machine_.receive_snapshot(job.snapshot);
  if (!sink) return sink_failed(transfer, std::move(sink.error()));
  const std::uint64_t next = (*sink)->kept_chunks();
  sink_ = {transfer, std::move(*sink), next};
  return ChunksStored{transfer, next};
}

std::optional<SnapshotResult> SnapshotWorker::run(const WriteChunk& job) {
  if (!sink_.sink || sink_.transfer != job.transfer) return std::nullopt;
  if (job.number == sink_.next) {
    if (auto written = sink_.sink->write(*job.bytes); !written) {
      return sink_failed(job.transfer, std::move(written.error()));
    }
    ++sink_.next;
  }
  return ChunksStored{job.transfer, sink_.next};
}

std::optional<SnapshotResult> SnapshotWorker::run(const FinishSink& job) {
  if (!sink_.sink || sink_.transfer != job.transfer) return std::nullopt;
  auto info = sink_.sink->finish();
  if (!info) return sink_failed(job.transfer, std::move(info.error()));
  std::lock_guard lock(mutex_);
  finished_ = std::exchange(sink_, {});
  return SinkFinished{job.transfer, std::move(*info)};
}

std::optional<SnapshotResult> SnapshotWorker::run(const DropSink& job) {
  std::unique_ptr<SnapshotSink> dropped =
      sink_.transfer == job.transfer ? std::exchange(sink_, {}).sink : take_finished(job.transfer);
  if (dropped) dropped->discard();
  return std::nullopt;
}

std::unique_ptr<SnapshotSink> SnapshotWorker::take_finished(TransferId transfer) {
  std::lock_guard lock(mutex_);
  if (finished_.transfer != transfer) return nullptr;
  return std::exchange(finished_, {}).sink;
}

}  // namespace raft
