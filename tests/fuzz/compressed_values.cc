#include <string>
#include <vector>

#include "libkv/mvcc/rows/compressed_value.h"
#include "libkv/mvcc/rows/dictionary.h"
#include "libraft/base/check.h"
#include "tests/fuzz/target.h"

namespace fuzz {

/// Compressed values, without the checksums that keep mutations from them in a record.
const Target kCompressedValues{
    .name = "compressed_values",
    .parse =
        [](std::string_view input) {
          std::string value(kv::decompressed_size(input), '\0');
          RAFT_CHECK(value.size() <= 65536 && value.size() / 8 <= input.size());
          if (!kv::decompress_value(input, value)) return;
          const std::string again = kv::compress_value(value, kv::ValueEncoding::kDictionary);
          std::string same(kv::decompressed_size(again), '\0');
          RAFT_CHECK(again.empty() || (kv::decompress_value(again, same) && same == value));
        },
    .corpus =
        [] {
          std::string object("k8s\0", 4);
          for (std::size_t at = 1000; at < 31000; at += 500) object += kv::dictionary_bytes().substr(at, 30);
          std::vector<std::string> corpus;
          for (const std::size_t zeros : {1000U, 20000U}) {
            for (const auto encoding : {kv::ValueEncoding::kLz4, kv::ValueEncoding::kDictionary})
              corpus.push_back(kv::compress_value(object + std::string(zeros, '\0'), encoding));
          }
          return corpus;
        },
};

}  // namespace fuzz
