// Inputs that pass on the bytes of another one.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "libkv/snapshot/stream_reader.h"
#include "tools/backups/input.h"
#include "tools/common/files/atomic_file.h"

namespace tools {

/// An input whose header can be looked at before it is read, even if it is a pipe.
class PeekedInput final : public Input {
 public:
  static Outcome<std::unique_ptr<PeekedInput>> open(std::unique_ptr<Input> input) {
    kv::StreamReader reader({}, kv::FileChecksum::kAllowed);
    std::string peeked;
    while (!reader.header()) {
      TRY_ASSIGN(const std::string bytes, input->read(kReadBytes));
      if (bytes.empty()) return refuse(failure_in(*input, reader.finish().error()));
      if (auto pushed = reader.push(bytes); !pushed) return refuse(failure_in(*input, pushed.error()));
      peeked += bytes;
    }
    return std::make_unique<PeekedInput>(std::move(input), std::move(peeked), *reader.header());
  }
  /// Only for open().
  PeekedInput(std::unique_ptr<Input> input, std::string peeked, kv::SnapshotHeader header)
      : Input(input->name()),
        input_(std::move(input)),
        peeked_(std::move(peeked)),
        header_(std::move(header)) {}

  [[nodiscard]] const kv::SnapshotHeader& header() const { return header_; }
  Outcome<std::string> read(std::size_t bytes_max) override {
    if (peeked_.empty()) return input_->read(bytes_max);
    std::string bytes = peeked_.substr(0, bytes_max);
    peeked_.erase(0, bytes_max);
    return bytes;
  }
  [[nodiscard]] std::uint64_t bytes_total() const override { return input_->bytes_total(); }

 private:
  std::unique_ptr<Input> input_;
  std::string peeked_;
  kv::SnapshotHeader header_;
};

/// Writes everything that is read from another input to a file.
class CopiedInput final : public Input {
 public:
  CopiedInput(Input& input, AtomicFile& copy) : Input(input.name()), input_(input), copy_(copy) {}

  Outcome<std::string> read(std::size_t bytes_max) override {
    TRY_ASSIGN(std::string bytes, input_.read(bytes_max));
    TRY(copy_.write(bytes));
    return bytes;
  }
  [[nodiscard]] std::uint64_t bytes_total() const override { return input_.bytes_total(); }

 private:
  Input& input_;
  AtomicFile& copy_;
};

}  // namespace tools
