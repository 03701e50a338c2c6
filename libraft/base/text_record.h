// Reads and writes the small text files of a data directory, such as `identity` and `lineage`.
//
// Each begins with a line that names its format. Every further line is a list of words with single spaces
// between them, and usually the first word says what the others are. In most files, the last line is a
// checksum of the lines before it:
//
//     kvd lineage, format 1
//     start 1 00000000000000e5 0
//     checksum 0123456789abcdef
//
// The reader accepts any text, and takes what is missing or malformed for 0 or for an empty word. A decoder
// then encodes its result again, and compares that with the file. So it accepts exactly what its encoder can
// write, without a check of each field.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/export.h"

namespace raft {

/// Appends the line with the checksum.
RAFT_EXPORT std::string with_checksum_line(std::string_view lines);

/// One line of a record. Its words are counted from 0. It refers to the text of the record.
class RAFT_EXPORT RecordLine {
 public:
  explicit RecordLine(std::string_view text = {}) : text_(text) {}

  /// The word at `position` and everything after it, for a value that may contain spaces.
  [[nodiscard]] std::string_view rest(std::size_t position) const;
  [[nodiscard]] std::string_view word(std::size_t position) const;
  [[nodiscard]] std::uint64_t decimal(std::size_t position) const;
  [[nodiscard]] std::uint64_t hex(std::size_t position) const;
  /// Splits rest() at its commas.
  [[nodiscard]] std::vector<std::string> list(std::size_t position) const;

 private:
  std::string_view text_;
};

/// The lines of a record. It refers to the text, which must outlive it.
class RAFT_EXPORT TextRecord {
 public:
  explicit TextRecord(std::string_view text);

  /// The line with this number, counted from 0, or an empty one.
  [[nodiscard]] RecordLine line(std::size_t number) const;
  /// The lines that begin with the word `key`.
  [[nodiscard]] std::vector<RecordLine> all(std::string_view key) const;
  /// The first of these, or an empty line.
  [[nodiscard]] RecordLine first(std::string_view key) const;
  [[nodiscard]] bool has_line(std::string_view text) const;

  /// For a record with a checksum. Succeeds if its text is `encoded`. Otherwise it is damaged (kCorruption),
  /// or it is intact, and so has a format that this version does not know (kMismatch). `name` is that of the
  /// file.
  [[nodiscard]] Result<void> check(std::string_view encoded, const std::string& name) const;

 private:
  std::string_view text_;
  std::vector<RecordLine> lines_;
};

}  // namespace raft
