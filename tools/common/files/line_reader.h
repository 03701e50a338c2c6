// Reads lines of limited length from a stream.
#pragma once

#include <cstddef>
#include <istream>
#include <string>

#include "tools/common/cli/outcome.h"

namespace tools {

/// Maximum length of a line of user input.
inline constexpr std::size_t kInputLineBytesMax = 16U << 20U;

/// Passes each line through raft::text_of_file(), and reads nothing beyond it. Not thread-safe.
class LineReader {
 public:
  enum class Next { kLine, kEnd, kTooLong, kFailed };

  LineReader(std::istream& in, std::size_t bytes_max) : in_(in), bytes_max_(bytes_max) {}

  /// Reads the next line into `line`, without its line end, which the last line may lack. After kTooLong,
  /// `line` is its beginning, and the next call continues it. After kFailed, nothing can be read.
  Next next(std::string& line);

  /// Returns the number of the line that next() read last, starting from 1.
  [[nodiscard]] std::size_t number() const { return number_; }
  /// Returns what is wrong with that line after kFailed: kExitData if it is not text, otherwise kExitIo.
  [[nodiscard]] const Failure& failure() const { return failure_; }

 private:
  std::istream& in_;
  const std::size_t bytes_max_;
  std::string mark_;     // the byte order mark of UTF-16, if the input began with it
  bool is_cut_ = false;  // the last result was kTooLong
  std::size_t number_ = 0;
  Failure failure_{kExitIo, "cannot be read"};
};

/// Reads the rest of `in` into `out`. Returns kTooLong if it has more than `bytes_max` bytes.
enum class ReadAll { kDone, kTooLong, kFailed };
ReadAll read_all(std::istream& in, std::size_t bytes_max, std::string& out);

}  // namespace tools
