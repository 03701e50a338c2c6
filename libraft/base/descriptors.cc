#include "libraft/base/descriptors.h"

#include <atomic>

namespace raft {
namespace {

std::atomic<bool> descriptors_are_awaited = true;
std::atomic<bool> descriptors_were_lacking = false;

}  // namespace

void set_waits_for_descriptors(bool waits) {
  descriptors_are_awaited = waits;
}

bool waits_for_descriptors() {
  return descriptors_are_awaited;
}

void note_lack_of_descriptors() {
  descriptors_were_lacking = true;
}

bool has_lacked_descriptors() {
  return descriptors_were_lacking;
}

}  // namespace raft
