// Finds the lines in which two texts differ.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>
#include <vector>

namespace tools {

/// Lines of the first text, and those that take their place in the second one.
struct Hunk {
  std::span<const std::string_view> removed;
  std::span<const std::string_view> added;
};

/// Returns the lines of `text`, each with its newline if it has one.
std::vector<std::string_view> split_lines(std::string_view text);

/// Returns the hunks that turn `before` into `after`, in order. They have as few lines as possible, unless
/// that is more than 1,000: then a single hunk reaches from the first difference to the last.
std::vector<Hunk> diff_lines(std::span<const std::string_view> before,
                             std::span<const std::string_view> after);

}  // namespace tools
