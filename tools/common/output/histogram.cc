#include "tools/common/output/histogram.h"

#include <algorithm>
#include <bit>
#include <cmath>

namespace tools {

// Values below 2^kSubBits have a bucket each. Above that, each power of two is divided into kSubBuckets
// buckets of equal width.

std::size_t Histogram::bucket_of(std::uint64_t value) {
  if (value < kSubBuckets) return value;
  const int shift = static_cast<int>(std::bit_width(value)) - 1 - kSubBits;
  return static_cast<std::size_t>(shift + 1) * kSubBuckets + ((value >> shift) - kSubBuckets);
}

std::uint64_t Histogram::upper_bound(std::size_t bucket) {
  if (bucket < kSubBuckets) return bucket;
  const std::size_t shift = bucket / kSubBuckets - 1;
  const std::uint64_t sub = bucket % kSubBuckets + kSubBuckets;
  return (sub << shift) + ((std::uint64_t{1} << shift) - 1);
}

void Histogram::record(std::uint64_t value) {
  ++buckets_[bucket_of(value)];
  ++count_;
  sum_ += static_cast<double>(value);
  maximum_ = std::max(maximum_, value);
}

void Histogram::merge(const Histogram& other) {
  for (std::size_t i = 0; i < kBuckets; ++i) buckets_[i] += other.buckets_[i];
  count_ += other.count_;
  sum_ += other.sum_;
  maximum_ = std::max(maximum_, other.maximum_);
}

double Histogram::mean() const {
  return count_ == 0 ? 0 : sum_ / static_cast<double>(count_);
}

std::uint64_t Histogram::quantile(double fraction) const {
  if (count_ == 0) return 0;
  const double rank = std::ceil(std::clamp(fraction, 0.0, 1.0) * static_cast<double>(count_));
  std::uint64_t cumulative_count = 0;
  for (std::size_t i = 0; i < kBuckets; ++i) {
    cumulative_count += buckets_[i];
    if (cumulative_count > 0 && static_cast<double>(cumulative_count) >= rank) {
      return std::min(upper_bound(i), maximum_);
    }
  }
  return maximum_;
}

}  // namespace tools
