#include "libraft/base/utf8.h"

#include <boost/locale/utf.hpp>

namespace raft {

std::size_t utf8_length(std::string_view bytes) {
  namespace utf = boost::locale::utf;
  const char* next = bytes.data();
  const utf::code_point point = utf::utf_traits<char>::decode(next, next + bytes.size());
  return utf::is_valid_codepoint(point) ? static_cast<std::size_t>(next - bytes.data()) : 0;
}

bool is_utf8(std::string_view bytes) {
  while (!bytes.empty()) {
    const std::size_t length = utf8_length(bytes);
    if (length == 0) return false;
    bytes.remove_prefix(length);
  }
  return true;
}

}  // namespace raft
