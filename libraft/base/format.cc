#include "libraft/base/format.h"

namespace raft::detail {

std::string format_arguments(std::string_view format, std::format_args arguments) {
  return std::vformat(format, arguments);
}

}  // namespace raft::detail
