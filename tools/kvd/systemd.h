// The datagram protocols of systemd: sd_notify(3) and the journal's native protocol. systemd documents both
// as stable, so that programs can use them without libsystemd, which not every toolchain has.
#pragma once

#include <sys/uio.h>

#include <chrono>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "libraft/base/descriptor.h"

namespace tools::kvd {

inline constexpr const char* kJournalSocket = "/run/systemd/journal/socket";

/// Sends messages to a Unix socket, also after the process has run out of file descriptors. Thread-safe.
class DatagramSender {
 public:
  /// `address` is a path, or an abstract name that begins with '@'. If it is empty, nothing is sent.
  explicit DatagramSender(std::string address);

  /// Returns whether the message was sent.
  [[nodiscard]] bool send(std::string_view message) const;

 private:
  const std::string address_;
  const raft::Descriptor socket_;
};

/// Encodes a journal entry. Each field is NAME=VALUE, and the value may contain any bytes.
std::string encode_journal_entry(std::span<const iovec> fields);

/// Returns the interval in which systemd expects WATCHDOG=1 from this process, given the values of
/// $WATCHDOG_USEC and $WATCHDOG_PID, which may be null.
std::optional<std::chrono::microseconds> watchdog_interval(const char* usec, const char* pid);

}  // namespace tools::kvd
