#include "tools/common/output/progress.h"

#include <unistd.h>

#include <algorithm>
#include <iostream>
#include <utility>

#include "tools/common/output/text.h"

namespace tools {
namespace {

constexpr std::chrono::milliseconds kRedrawInterval{100};
constexpr std::size_t kBarWidth = 24;

std::string bar(double fraction) {
  const auto full = static_cast<std::size_t>(fraction * static_cast<double>(kBarWidth));
  return '[' + std::string(full, '#') + std::string(kBarWidth - full, '.') + ']';
}

}  // namespace

Progress::Progress(std::ostream* out, std::string activity, std::string unit)
    : out_(out), activity_(std::move(activity)), unit_(std::move(unit)), started_at_(Clock::now()) {}

Progress::Progress(std::string activity, std::string unit)
    : Progress(::isatty(STDERR_FILENO) == 1 ? &std::cerr : nullptr, std::move(activity), std::move(unit)) {}

Progress::~Progress() {
  erase();
}

void Progress::erase() {
  if (std::exchange(visible_, false)) *out_ << "\r\033[K" << std::flush;
}

void Progress::update(std::uint64_t done, std::uint64_t total) {
  const auto now = Clock::now();
  if (out_ == nullptr || now - last_drawn_at_ < kRedrawInterval) return;
  last_drawn_at_ = now;
  visible_ = true;
  *out_ << '\r' << line(done, total, now - started_at_) << "\033[K" << std::flush;
}

std::string Progress::line(std::uint64_t done, std::uint64_t total,
                           std::chrono::duration<double> elapsed) const {
  std::string text = activity_ + ' ';
  if (total > 0) {
    const double fraction = std::min(1.0, static_cast<double>(done) / static_cast<double>(total));
    text += bar(fraction) + ' ' + std::to_string(static_cast<int>(fraction * 100)) + "%  ";
  }
  const bool is_size = unit_ == "bytes";
  const auto amount = [is_size](std::uint64_t count) {
    return is_size ? format_bytes(count) : std::to_string(count);
  };
  text += amount(done);
  if (total > 0) text += '/' + amount(total);
  if (!is_size) text += ' ' + unit_;
  if (elapsed.count() >= 0.5)
    text += "  " + amount(static_cast<std::uint64_t>(static_cast<double>(done) / elapsed.count())) + "/s";
  return text;
}

}  // namespace tools
