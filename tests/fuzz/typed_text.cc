#include <sstream>

#include "libraft/base/check.h"
#include "libraft/base/file_text.h"
#include "tests/fuzz/target.h"
#include "tools/common/cluster/id.h"
#include "tools/common/files/line_reader.h"
#include "tools/common/output/text.h"
#include "tools/common/output/timestamp.h"

namespace fuzz {

/// What people type or paste: points in time, durations, sizes, and the lines of files.
const Target kTypedText{
    .name = "typed_text",
    .parse =
        [](std::string_view input) {
          constexpr std::uint64_t kNow = 1'800'000'000'000;
          if (const auto time = tools::parse_timestamp(input, kNow))
            RAFT_CHECK(tools::parse_timestamp(tools::format_timestamp(*time), kNow).value() == *time);
          if (const auto id = tools::parse_id(input)) RAFT_CHECK(tools::parse_id(tools::id_text(*id)) == id);
          if (const auto size = tools::parse_size(input))
            RAFT_CHECK(tools::parse_size(std::to_string(*size)) == size);
          if (const auto duration = tools::parse_duration(input)) RAFT_CHECK(duration->count() >= 0);
          const std::string quoted = tools::quote(input);
          std::string_view rest = quoted;
          RAFT_CHECK(tools::unquote(rest) == input);
          std::istringstream in{std::string(input)};
          tools::LineReader reader(in, 1000);
          std::string lines;
          std::string line;
          auto next = reader.next(line);
          for (; next == tools::LineReader::Next::kLine; next = reader.next(line)) lines += line + '\n';
          // Line by line, the text is the same as in one piece.
          const auto whole = raft::text_of_file(input);
          if (next == tools::LineReader::Next::kEnd)
            RAFT_CHECK(whole && (lines == *whole || lines == *whole + '\n'));
        },
    .corpus =
        [] {
          return std::vector<std::string>{"1 day 2 hours ago",
                                          "2026-12-17T14:00:05.120+01:00",
                                          "Thu Dec 17 02:00:05 PM CET 2026",
                                          "@1797516005.12",
                                          "yesterday 12:16",
                                          "1:30:05.5 PM +0545",
                                          "today",
                                          "1.5 GiB",
                                          "2w3d1.5h",
                                          "dec:-9223372036854775808",
                                          "backups/2026-12-17T020000Z.snap",
                                          "\uFEFFput\u00a0k \"a\\\"\u00a0\"\r\r\n'b''c'\r",
                                          std::string("\xff\xfe\x61\0\r\0\n\0\x3d\xd8\0\xde", 12)};
        },
};

}  // namespace fuzz
