// Formats messages.
#pragma once

#include <format>
#include <string>
#include <string_view>

#include "libraft/base/strong.h"
#include "libraft/export.h"

namespace raft {
namespace detail {

RAFT_EXPORT std::string format_arguments(std::string_view format, std::format_args arguments);

/// Converts an argument to a type that std::format knows. A std::formatter for each of our types would be
/// compiled again in every source that uses it.
template <class T>
const T& printable(const T& argument) {
  return argument;  // NOLINT(bugprone-return-const-ref-from-parameter): used within the same call
}
template <class T, class Tag>
T printable(const Strong<T, Tag>& argument) {
  return argument.value();
}

}  // namespace detail

/// Formats like std::format, and also takes strong types such as Term and Index:
///
///     formatted("entry {} is missing in {}", index, path)
///
/// Use it for messages in place of std::format and of `+`. It compiles several times faster than either,
/// because the caller only collects the arguments, and the code that formats them is compiled once.
template <class... Arguments>
[[nodiscard]] std::string formatted(
    std::format_string<decltype(detail::printable(std::declval<const Arguments&>()))...> format,
    const Arguments&... arguments) {
  // make_format_args() takes no temporaries, so the converted arguments need names.
  return [format](const auto&... printable) {
    return detail::format_arguments(format.get(), std::make_format_args(printable...));
  }(detail::printable(arguments)...);
}

}  // namespace raft
