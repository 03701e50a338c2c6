// Suggestions for misspelled words.
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace tools {

/// Returns the element of `known` that `word` is most likely a misspelling of, or an empty string if none is
/// similar.
std::string_view nearest(std::string_view word, std::span<const std::string_view> known);

}  // namespace tools
