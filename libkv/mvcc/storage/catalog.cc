#include "libkv/mvcc/storage/catalog.h"

#include <algorithm>
#include <set>
#include <utility>

#include "libkv/mvcc/storage/row_batch.h"
#include "libraft/base/checksum.h"

namespace kv {
namespace {

constexpr std::uint8_t kCatalogVersion = 1;

struct RowBit {
  std::pair<std::uint64_t, std::uint64_t> word;
  std::uint64_t mask = 0;
};

/// A word has 64 end marks, the first changes of 64 revisions, or 8 further changes of each of 8 revisions.
/// So many small revisions and one huge one both need little memory.
RowBit bit_of(std::string_view key) {
  const auto parsed = parse_key(key);
  if (!parsed) return {};
  if (parsed->is_mark) return {.word = {0, parsed->batch / 64}, .mask = 1ULL << (parsed->batch % 64)};
  const auto main = static_cast<std::uint64_t>(parsed->revision.main);
  const std::uint64_t sub = parsed->revision.sub;
  if (sub == 0) return {.word = {1, main / 64}, .mask = 1ULL << (main % 64)};
  return {.word = {2 + sub / 8, main / 8}, .mask = 1ULL << (main % 8 * 8 + sub % 8)};
}

}  // namespace

void GenerationUsage::add(const GenerationSize& rows) {
  const std::lock_guard lock(mutex_);
  size_ = {size_.bytes + rows.bytes, size_.dead + rows.dead};
  has_changed_ = true;
}

void GenerationUsage::clear_size() {
  const std::lock_guard lock(mutex_);
  size_ = {};
  has_changed_ = true;
}

void GenerationUsage::mark_dead(std::string_view key, std::uint64_t bytes) {
  const RowBit bit = bit_of(key);
  const std::lock_guard lock(mutex_);
  std::uint64_t& word = words_[bit.word];
  if ((word & bit.mask) == bit.mask) return;
  word |= bit.mask;
  size_.dead += bytes;
  has_changed_ = true;
}

bool GenerationUsage::is_dead(std::string_view key) const {
  Word none;
  return is_dead(key, none);
}

bool GenerationUsage::is_dead(std::string_view key, Word& last) const {
  const RowBit bit = bit_of(key);
  if (last.place != bit.word) {
    const std::lock_guard lock(mutex_);
    const auto found = words_.find(bit.word);
    last = {.place = bit.word, .bits = found == words_.end() ? 0 : found->second};
  }
  return (last.bits & bit.mask) != 0;
}

GenerationSize GenerationUsage::size() const {
  const std::lock_guard lock(mutex_);
  return size_;
}

std::shared_ptr<GenerationUsage> GenerationUsage::copy() const {
  auto other = std::make_shared<GenerationUsage>();
  const std::lock_guard lock(mutex_);
  other->size_ = size_;
  other->words_ = words_;
  return other;
}

std::optional<TableRow> GenerationUsage::take_changed_row(std::uint64_t number) {
  const std::lock_guard lock(mutex_);
  if (!std::exchange(has_changed_, false)) return std::nullopt;
  std::string value;
  raft::ByteWriter writer(value);
  writer.u8(kCatalogVersion);
  writer.varint(size_.bytes);
  writer.varint(size_.dead);
  for (const auto& [word, bits] : words_) {
    writer.varint(word.first);
    writer.varint(word.second);
    writer.u64(bits);
  }
  return close_row(numbered_key(kCatalogPrefix, number), std::move(value), number);
}

raft::Result<void> GenerationUsage::add_row(std::string_view key, std::string_view value) {
  ASSIGN_OR_RETURN(NumberedRow row, open_numbered_row(kCatalogPrefix, key, value, kCatalogVersion));
  const std::lock_guard lock(mutex_);
  size_.bytes += row.fields.varint();
  size_.dead += row.fields.varint();
  while (!row.fields.rest().empty()) {
    const std::uint64_t kind = row.fields.varint();
    const std::uint64_t position = row.fields.varint();
    words_[{kind, position}] |= row.fields.u64();
  }
  has_changed_ = false;
  if (!row.fields.done()) return malformed_row(row.where);
  return {};
}

bool is_well_formed(const GenerationList& generations, std::uint64_t next_number) {
  std::set<std::uint64_t> numbers;
  for (const Generation& one : generations) {
    if (one.number >= next_number || !numbers.insert(one.number).second) return false;
  }
  return !generations.empty() && generations.back().number != Generation::kRoot &&
         std::ranges::is_sorted(generations, {}, &Generation::first);
}

bool has_valid_size(const Generation& generation) {
  const GenerationSize size = generation.usage->size();
  return generation.number == Generation::kRoot || size.dead <= size.bytes;
}

std::size_t generation_of(const GenerationList& generations, std::string_view key) {
  const auto after =
      std::ranges::upper_bound(generations.begin() + 1, generations.end(), key, {}, &Generation::first);
  return static_cast<std::size_t>(after - generations.begin()) - 1;
}

GenerationList frozen(GenerationList generations) {
  for (Generation& one : generations) one.usage = one.usage->copy();
  return generations;
}

TableRow catalog_row(std::string_view last_key, const GenerationList& generations) {
  std::string value;
  raft::ByteWriter writer(value);
  writer.u8(kCatalogVersion);
  writer.bytes(last_key);
  for (const Generation& one : generations) {
    writer.varint(one.number);
    writer.bytes(one.first);
  }
  return close_row(std::string(kCatalogPrefix), std::move(value));
}

raft::Result<GenerationCatalog> decode_catalog(std::string_view value) {
  const std::string where(kCatalogPrefix);
  ASSIGN_OR_RETURN(auto fields, open_row(value, raft::checksum(where), kCatalogVersion, where));
  GenerationCatalog catalog{.last_key = std::string(fields.bytes()), .generations = {}};
  GenerationList& list = catalog.generations;
  while (!fields.rest().empty()) {
    list.push_back({.number = fields.varint(), .first = std::string(fields.bytes())});
    if (!is_history(list.back().first)) fields.reject();
  }
  if (!fields.done() || !is_history(catalog.last_key) || !is_well_formed(list)) {
    return malformed_row(where);
  }
  return catalog;
}

TableRow journal_row(const std::string& mark_key, std::string_view changes) {
  std::string value(1, static_cast<char>(kCatalogVersion));
  value += changes;
  return close_row(mark_key + '\0', std::move(value));
}

bool is_journal(std::string_view key) {
  return key.size() == kMarkKeyBytes + 1;
}

raft::Result<std::string_view> decode_journal(std::string_view key, std::string_view value) {
  const std::string where = "a journal row";
  ASSIGN_OR_RETURN(const auto fields, open_row(value, raft::checksum(key), kCatalogVersion, where));
  const bool is_valid = fields.ok() && for_each_change(fields.rest(), [](const RowChange&) {});
  if (!is_valid) return malformed_row(where);
  return fields.rest();
}

std::string key_after(const std::string& key) {
  return key == kRecordPrefix ? key : key + '\1';
}

}  // namespace kv
