#include "libraft/net/options.h"

namespace raft {

/// They are not shortened, because TCP needs as long as before to repair a loss.
void TransportLimits::scale_to(std::chrono::milliseconds election_timeout) {
  constexpr std::chrono::milliseconds kUsual{1000};
  if (election_timeout <= kUsual) return;
  for (auto* timeout :
       {&connect_timeout, &handshake_timeout, &stall_timeout, &tcp_user_timeout, &silence_timeout})
    *timeout = *timeout * election_timeout.count() / kUsual.count();
}

std::vector<std::string> TransportLimits::validate() const {
  std::vector<std::string> errors;
  const auto positive = [&errors](bool good, const char* option) {
    if (!good) errors.push_back(std::string(option) + " must be above 0");
  };
  positive(queue_bytes_max > 0, "queue_bytes_max");
  positive(queue_messages_max > 0, "queue_messages_max");
  positive(connections_max > 0, "connections_max");
  positive(descriptors_max > 0, "descriptors_max");
  positive(connect_timeout.count() > 0, "connect_timeout");
  positive(handshake_timeout.count() > 0, "handshake_timeout");
  positive(stall_timeout.count() > 0, "stall_timeout");
  positive(tcp_user_timeout.count() > 0, "tcp_user_timeout");
  positive(silence_timeout.count() > 0, "silence_timeout");
  positive(reconnect_delay_min.count() > 0, "reconnect_delay_min");
  if (reconnect_delay_max < reconnect_delay_min) {
    errors.emplace_back("reconnect_delay_max is below reconnect_delay_min");
  }
  return errors;
}

}  // namespace raft
