#include "tools/kvctl/transfer/mirror_writer.h"

#include "libkv/client/txn.h"

namespace tools::kvctl {
namespace {

/// Maximum size of a transaction. By default, a server accepts 1.5 MiB.
constexpr std::size_t kTransactionBytesMax = 1 << 20;

}  // namespace

Outcome<void> MirrorWriter::put(const mvccpb::KeyValue& kv) {
  const std::string key = options_.mapping.translate(kv.key());
  return add({.key = key, .request = put_op(key, kv.value())});
}

Outcome<void> MirrorWriter::apply(const mvccpb::Event& event) {
  if (event.type() == mvccpb::Event::PUT) return put(event.kv());
  const std::string key = options_.mapping.translate(event.kv().key());
  return add({.key = key, .request = remove_op({key})});
}

Outcome<void> MirrorWriter::add(Operation operation) {
  const std::size_t bytes = operation.request.ByteSizeLong() + operation.key.size();
  while (!pending_.empty() && (keys_.contains(operation.key) || pending_.size() >= options_.operations_max ||
                               bytes_ + bytes > kTransactionBytesMax)) {
    std::size_t complete = pending_.size();  // up to the end of the last revision that is complete
    while (complete > 0 && !pending_[complete - 1].ends_revision) --complete;
    TRY(write_first(complete > 0 ? complete : pending_.size()));
  }
  bytes_ += bytes;
  keys_.insert(operation.key);
  pending_.push_back(std::move(operation));
  return {};
}

Outcome<void> MirrorWriter::flush() {
  if (pending_.empty()) return {};
  return write_first(pending_.size());
}

etcdserverpb::TxnRequest MirrorWriter::transaction(std::span<const Operation> part) const {
  Txn txn;
  for (const Operation& operation : part)
    txn.when(mod_revision_of(operation.key) < known_revision_ + 1).then(operation.request);
  return std::move(txn.request);
}

Outcome<void> MirrorWriter::write(std::span<const Operation> part) {
  for (bool done = false; !done;) {
    const auto response = client_.call(transaction(part));
    if (response) {
      // If the comparisons were false, the keys have been changed by another client or by an earlier attempt.
      // The next attempt takes these changes into account.
      known_revision_ = response->header().revision();
      done = response->succeeded();
    } else if ((!response.error().is_temporary() && response.error().code != ErrorCode::kOutcomeUnknown) ||
               !options_.should_retry(failure_of(response.error()))) {
      return refuse(response.error());
    }
  }
  return {};
}

std::size_t MirrorWriter::cut(std::span<const Operation> part) {
  std::size_t first = 0;
  for (std::size_t i = 1; i < part.size() && first < part.size() / 2; ++i) {
    if (part[i - 1].ends_revision) first = i;
  }
  return first == 0 ? part.size() / 2 : first;
}

Outcome<void> MirrorWriter::write_first(std::size_t count) {
  TRY(splitter_.write<Operation>(
      std::span(pending_).first(count), [this](auto part) { return write(part); }, cut));
  written_ += count;
  pending_.erase(pending_.begin(), pending_.begin() + static_cast<std::ptrdiff_t>(count));
  keys_.clear();
  bytes_ = 0;
  for (const Operation& left : pending_) {
    keys_.insert(left.key);
    bytes_ += left.request.ByteSizeLong() + left.key.size();
  }
  return {};
}

}  // namespace tools::kvctl
