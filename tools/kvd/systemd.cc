#include "tools/kvd/systemd.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <utility>

namespace tools::kvd {

DatagramSender::DatagramSender(std::string address)
    : address_(std::move(address)),
      socket_(address_.empty() ? -1 : ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0)) {}

bool DatagramSender::send(std::string_view message) const {
  sockaddr_un target{.sun_family = AF_UNIX};
  if (!socket_ || address_.size() >= sizeof target.sun_path) return false;
  address_.copy(target.sun_path, address_.size());
  if (address_.front() == '@') target.sun_path[0] = '\0';
  const auto length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + address_.size());
  return TEMP_FAILURE_RETRY(::sendto(*socket_, message.data(), message.size(), MSG_NOSIGNAL,
                                     reinterpret_cast<const sockaddr*>(&target), length)) >= 0;
}

std::string encode_journal_entry(std::span<const iovec> fields) {
  std::string entry;
  for (const iovec& part : fields) {
    const std::string_view field(static_cast<const char*>(part.iov_base), part.iov_len);
    const std::string_view name = field.substr(0, field.find('='));
    const std::string_view value = field.substr(name.size() + 1);
    entry.append(name).append("\n");
    const std::uint64_t size = value.size();
    for (unsigned shift = 0; shift < 64; shift += 8) entry += static_cast<char>(size >> shift);
    entry.append(value).append("\n");
  }
  return entry;
}

std::optional<std::chrono::microseconds> watchdog_interval(const char* usec, const char* pid) {
  if (usec == nullptr || (pid != nullptr && pid != std::to_string(::getpid()))) return std::nullopt;
  const std::string_view text(usec);
  const char* const end = text.data() + text.size();
  std::chrono::microseconds::rep count = 0;
  if (std::from_chars(usec, end, count).ptr != end || count <= 0) return std::nullopt;
  return std::chrono::microseconds(count);
}

}  // namespace tools::kvd
