// Reads lines of limited length from a stream.
#pragma once

#include <cstddef>
#include <istream>
#include <string>
#include <string_view>

namespace tools {

/// Maximum length of a line of user input.
inline constexpr std::size_t kInputLineBytesMax = 16U << 20U;

/// Not thread-safe.
class LineReader {
 public:
  enum class Next { kLine, kEnd, kTooLong, kFailed };

  enum class Content {
    /// Text as editors save it. Byte order marks at the beginning of lines are skipped, and UTF-16 that has
    /// one is converted to UTF-8. Until a line has ended with \n, a single \r ends a line as well.
    kText,
    kBytes,  ///< only the line ends are removed
  };

  LineReader(std::istream& in, std::size_t bytes_max, Content content = Content::kText)
      : in_(in), bytes_max_(bytes_max), content_(content), ends_at_cr_(content == Content::kText) {}

  /// Reads the next line into `line`, without the \n or \r\n at its end. The last line may lack it. After
  /// kTooLong, `line` is its beginning, and the next call continues it. After kFailed, nothing can be read.
  Next next(std::string& line);

  /// Returns the number of the line that next() read last, starting from 1.
  [[nodiscard]] std::size_t number() const { return number_; }

 private:
  enum class Encoding { kUnknown, kUtf8, kUtf16Little, kUtf16Big };

  Next read_line(std::string& line);
  /// Returns the next byte in UTF-8 without consuming it, or EOF.
  int peek();
  int take();
  /// Reads the next character into `decoded_`, unless the input has ended.
  void decode();
  int take_utf16_unit();

  std::istream& in_;
  const std::size_t bytes_max_;
  const Content content_;
  bool ends_at_cr_;
  bool is_cut_ = false;  // the last result was kTooLong
  Encoding encoding_ = Encoding::kUnknown;
  std::string decoded_;          // read from `in_`, and not consumed yet
  std::size_t empty_lines_ = 0;  // read from `in_`, and not returned yet
  std::size_t number_ = 0;
};

/// Replaces the no-break spaces outside of quotes, which text from web pages and word processors has, with
/// ordinary ones. Quotes count only at the beginning of a word, as in YAML, JSON and kvctl txn.
std::string with_plain_spaces(std::string_view line);

/// Reads the rest of `in` into `out`. Returns kTooLong if it has more than `bytes_max` bytes.
enum class ReadAll { kDone, kTooLong, kFailed };
ReadAll read_all(std::istream& in, std::size_t bytes_max, std::string& out);

}  // namespace tools
