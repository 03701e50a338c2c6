#include "libraft/base/descriptors.h"

#include <atomic>
#include <string>
#include <utility>

#include "libraft/base/thread.h"

namespace raft {
namespace {

std::atomic<std::chrono::milliseconds> descriptor_wait_max{std::chrono::seconds(30)};
std::atomic<bool> descriptors_were_lacking = false;

// These have no destructors, which would run before that of a static object that stops a member.
thread_local const std::stop_token* end_of_wait = nullptr;
thread_local int no_wait_depth = 0;
thread_local bool lacked_without_wait = false;

}  // namespace

void set_descriptor_wait(std::chrono::milliseconds limit) {
  descriptor_wait_max = limit;
}

std::chrono::milliseconds descriptor_wait() {
  if (no_wait_depth > 0 || (end_of_wait != nullptr && end_of_wait->stop_requested())) return {};
  return descriptor_wait_max;
}

DescriptorWaitUntil::DescriptorWaitUntil(std::stop_token stop)
    : stop_(std::move(stop)), outer_(std::exchange(end_of_wait, &stop_)) {}

DescriptorWaitUntil::~DescriptorWaitUntil() {
  end_of_wait = outer_;
}

NoDescriptorWait::NoDescriptorWait() {
  ++no_wait_depth;
}

NoDescriptorWait::~NoDescriptorWait() {
  if (--no_wait_depth == 0) lacked_without_wait = false;
}

Result<void> NoDescriptorWait::check() {
  if (!lacked_without_wait) return {};
  return fail(
      ErrorCode::kUnavailable, "",
      "Too many open files; raise the limit with ulimit -n, or with LimitNOFILE= in a unit of systemd");
}

void note_if_lack_of_descriptors(std::string_view error) {
  if (!names_lack_of_descriptors(error)) return;
  descriptors_were_lacking = true;
  lacked_without_wait = no_wait_depth > 0;
}

bool has_lacked_descriptors() {
  return descriptors_were_lacking;
}

bool is_final_shortage(std::string_view error) {
  return descriptor_wait_max.load().count() == 0 &&
         (names_lack_of_descriptors(error) || error.contains(kNoThread));
}

}  // namespace raft
