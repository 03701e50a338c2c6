#include "libraft/disk/direct_reads.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <string>
#include <thread>

#include "libraft/base/descriptor.h"

namespace raft {
namespace {

/// The disk works for these reads a quarter of the time.
constexpr int kPausePerRead = 3;
constexpr std::chrono::milliseconds kDirectPauseMin{20};
constexpr std::chrono::milliseconds kDirectPauseMax{200};

thread_local DirectReads* direct_reads = nullptr;

}  // namespace

DirectReads::DirectReads() : windows_(std::make_unique_for_overwrite<std::array<Window, kWindows>>()) {
  direct_reads = this;
}

DirectReads::~DirectReads() {
  direct_reads = nullptr;
}

std::uint64_t DirectReads::next_number() {
  static std::atomic<std::uint64_t> last = 0;
  return ++last;
}

std::optional<std::ptrdiff_t> DirectReads::read(const File& file, std::uint64_t offset,
                                                std::span<char> into) {
  if (direct_reads == nullptr) return std::nullopt;
  std::size_t done = 0;
  while (done < into.size()) {
    const Window* const window = direct_reads->window_with(file, offset + done);
    if (window == nullptr) return std::nullopt;
    if (window->is_unreadable) return -1;
    const std::size_t from = offset + done - window->begin;
    if (from >= window->size) break;
    const std::size_t count = std::min(window->size - from, into.size() - done);
    std::ranges::copy(std::span(window->bytes).subspan(from, count), into.subspan(done).begin());
    done += count;
  }
  return static_cast<std::ptrdiff_t>(done);
}

/// The end of a file is never taken from an earlier read, because the file may have grown.
const DirectReads::Window* DirectReads::window_with(const File& file, std::uint64_t offset) {
  auto* window = std::ranges::find_if(*windows_, [&](const Window& one) {
    return one.file == file.number && offset >= one.begin && offset - one.begin < one.size;
  });
  if (window == windows_->end()) {
    window = std::ranges::min_element(*windows_, {}, &Window::last_use);
    window->file = file.number;
    window->begin = offset - (offset % kAlignment);
    if (!fill(*window, file.descriptor)) return nullptr;
  }
  window->last_use = ++uses_;
  return window;
}

/// The file is opened again, because other threads use its descriptor, and its name may be gone.
bool DirectReads::fill(Window& window, int descriptor) {
  window.size = 0;
  const std::string path = "/proc/self/fd/" + std::to_string(descriptor);
  Descriptor direct(::open(path.c_str(), O_RDONLY | O_DIRECT | O_CLOEXEC));
  if (!direct) {
    if (errno != EMFILE && errno != ENFILE) has_fallen_back_ = true;  // a lack of descriptors passes
    return false;
  }
  const auto began = std::chrono::steady_clock::now();
  const ssize_t got =
      ::pread(*direct, window.bytes.data(), window.bytes.size(), static_cast<off_t>(window.begin));
  window.is_unreadable = got < 0 && errno == EIO;
  if (got < 0 && errno == EINVAL) has_fallen_back_ = true;
  direct.reset();  // before the pause
  owed_pause_ += kPausePerRead * (std::chrono::steady_clock::now() - began);
  if (owed_pause_ >= kDirectPauseMin) {
    std::this_thread::sleep_for(std::min<std::chrono::nanoseconds>(owed_pause_, kDirectPauseMax));
    owed_pause_ = {};
  }
  if (got > 0) window.size = static_cast<std::size_t>(got);
  return window.is_unreadable || got >= 0;
}

}  // namespace raft
