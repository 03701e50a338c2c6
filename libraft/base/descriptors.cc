#include "libraft/base/descriptors.h"

#include <atomic>

namespace raft {
namespace {

std::atomic<std::chrono::milliseconds> descriptor_wait_max{std::chrono::seconds(30)};
std::atomic<bool> descriptors_were_lacking = false;

}  // namespace

void set_descriptor_wait(std::chrono::milliseconds limit) {
  descriptor_wait_max = limit;
}

std::chrono::milliseconds descriptor_wait() {
  return descriptor_wait_max;
}

void note_lack_of_descriptors() {
  descriptors_were_lacking = true;
}

bool has_lacked_descriptors() {
  return descriptors_were_lacking;
}

}  // namespace raft
