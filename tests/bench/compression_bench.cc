// Prints how well and how fast values are compressed, with and without the dictionary.
// Usage: compression_bench DIRECTORY...   Each file is a value. compression_ratios.py makes such directories.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <span>
#include <string>
#include <vector>

#include "libkv/mvcc/rows/compressed_value.h"
#include "libraft/base/check.h"

namespace {

constexpr int kRounds = 20;

std::vector<std::string> values_in(const std::filesystem::path& directory) {
  std::vector<std::string> values;
  for (const auto& file : std::filesystem::directory_iterator(directory)) {
    std::string& value = values.emplace_back(file.file_size(), '\0');
    RAFT_CHECK(std::ifstream(file.path(), std::ios::binary).read(value.data(), std::ssize(value)));
  }
  return values;
}

/// Calls `work` with each index below `count`. Returns the microseconds for one call in the median round.
double microseconds(std::size_t count, const auto& work) {
  std::vector<std::chrono::duration<double, std::micro>> rounds(kRounds);
  for (auto& round : rounds) {
    const auto began = std::chrono::steady_clock::now();
    for (std::size_t i = 0; i < count; ++i) work(i);
    round = std::chrono::steady_clock::now() - began;
  }
  std::ranges::sort(rounds);
  return rounds[kRounds / 2].count() / static_cast<double>(count);
}

void measure(const std::vector<std::string>& values, kv::ValueEncoding newest) {
  std::vector<std::string> compressed(values.size());
  const double to_compress = microseconds(
      values.size(), [&](std::size_t i) { compressed[i] = kv::compress_value(values[i], newest); });
  std::vector<std::string> again = values;
  const double to_decompress = microseconds(values.size(), [&](std::size_t i) {
    RAFT_CHECK(compressed[i].empty() || kv::decompress_value(compressed[i], again[i]));
  });
  RAFT_CHECK(again == values);
  double plain_bytes = 0;
  double stored_bytes = 0;
  for (std::size_t i = 0; i < values.size(); ++i) {
    plain_bytes += static_cast<double>(values[i].size());
    stored_bytes += static_cast<double>((compressed[i].empty() ? values[i] : compressed[i]).size());
  }
  std::printf("   %6.2f %6.1f %6.1f", plain_bytes / stored_bytes, to_compress, to_decompress);
}

}  // namespace

int main(int argc, char** argv) {
  std::printf("Ratio, and microseconds to compress and to decompress a value\n%39s%23s%23s\n", "values",
              "LZ4 only", "with the dictionary");
  for (const std::filesystem::path directory : std::span(argv + 1, argv + argc)) {
    const std::vector<std::string> values = values_in(directory);
    std::printf("%-32s %6zu", directory.filename().c_str(), values.size());
    measure(values, kv::ValueEncoding::kLz4);
    measure(values, kv::ValueEncoding::kDictionary);
    std::printf("\n");
  }
}
