// The datagram protocols of systemd: sd_notify(3) and the journal's native protocol. systemd documents both
// as stable, so that programs can use them without libsystemd, which not every toolchain has.
#pragma once

#include <sys/uio.h>

#include <chrono>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace tools::kvd {

inline constexpr const char* kJournalSocket = "/run/systemd/journal/socket";

/// Sends a message to a Unix socket: a path, or an abstract name that begins with '@'. Returns whether it was
/// sent.
bool send_datagram(std::string_view address, std::string_view message);

/// Encodes a journal entry. Each field is NAME=VALUE, and the value may contain any bytes.
std::string encode_journal_entry(std::span<const iovec> fields);

/// Returns the interval in which systemd expects WATCHDOG=1 from this process, given the values of
/// $WATCHDOG_USEC and $WATCHDOG_PID, which may be null.
std::optional<std::chrono::microseconds> watchdog_interval(const char* usec, const char* pid);

}  // namespace tools::kvd
