#include "libkv/backup/remote_names.h"

#include <algorithm>
#include <charconv>
#include <optional>

#include "libraft/base/units.h"

namespace kv::backup {
namespace {

constexpr std::string_view kPieceFolder = "log/";
/// Indexes and revisions are below this, so sums of them cannot overflow.
constexpr std::uint64_t kNumberLimit = std::uint64_t{1} << 63U;

/// Removes a field and the character that ends it from `text`.
std::string_view take_field(std::string_view& text, char end) {
  const std::string_view field = text.substr(0, text.find(end));
  text.remove_prefix(std::min(text.size(), field.size() + 1));
  return field;
}

/// Returns 0 for invalid text. The caller notices that, because it formats the name again.
std::uint64_t take_number(std::string_view& text, char end, int base = 10) {
  const std::string_view field = take_field(text, end);
  std::uint64_t value = 0;
  std::from_chars(field.data(), field.data() + field.size(), value, base);
  return base == 10 && value >= kNumberLimit ? 0 : value;
}

/// Returns the size in `name`, or nothing if the name does not belong to `stem`.
std::optional<std::uint64_t> size_in(std::string_view name, const std::string& stem) {
  if (name.size() <= stem.size()) return std::nullopt;
  std::string_view rest = name.substr(stem.size() + 1);
  const bool is_encrypted = name.ends_with(kEncryptedSuffix);
  const bool has_writer = std::ranges::count(rest, '.') > (is_encrypted ? 1 : 0);
  const std::uint64_t writer = has_writer ? take_number(rest, '.', 16) : 0;
  const std::uint64_t bytes = take_number(rest, '.');
  return stored_name(stem, bytes, is_encrypted, writer) == name ? std::optional(bytes) : std::nullopt;
}

template <class Item>
void add_if_complete(Catalog& catalog, std::vector<Item>& items, Item item, std::uint64_t bytes) {
  const auto expected = size_in(item.path, remote_stem(item));
  if (!expected) return;
  if (!item.path.ends_with(kEncryptedSuffix)) item.key = kNoKey;
  if (*expected == bytes) {
    items.push_back(std::move(item));
  } else {
    catalog.unfinished.push_back({.cluster = item.cluster, .written = item.time, .path = item.path});
  }
}

void add_listed_piece(Catalog& catalog, std::string_view name, std::uint64_t bytes) {
  std::string_view rest = name.substr(kPieceFolder.size());
  rest = take_field(rest, '.');
  Piece piece{.bytes = bytes, .path = std::string(name)};
  piece.cluster = take_number(rest, '-', 16);
  piece.first = take_number(rest, '-');
  piece.last.index = take_number(rest, '-');
  piece.written = piece.last.time = piece.time = take_number(rest, '-');
  if (!rest.empty()) {
    piece.branch = take_number(rest, '-');
    piece.key = take_number(rest, '-', 16);
    piece.before = take_number(rest, '-', 16);
    piece.last.hash = take_number(rest, '-', 16);
    piece.last.time = take_number(rest, '-');
    piece.undated.index = take_number(rest, '-');
    piece.undated.time = take_number(rest, '-');
  }
  if (piece.first > 0 && piece.first <= piece.last.index && piece.branch > 0)
    add_if_complete(catalog, catalog.pieces, std::move(piece), bytes);
}

void add_listed_backup(Catalog& catalog, std::string_view name, std::uint64_t bytes) {
  std::string_view rest = name.substr(0, name.find('.'));
  const auto time = parse_backup_name(std::string(take_field(rest, 'Z')) + "Z.snap");
  if (!time) return;
  take_field(rest, '-');
  Backup backup{.time = *time, .path = std::string(name)};
  backup.cluster = take_number(rest, '-', 16);
  backup.index = take_number(rest, '-');
  backup.revision = static_cast<std::int64_t>(take_number(rest, '-'));
  if (!rest.empty()) {
    backup.branch = take_number(rest, '-');
    backup.key = take_number(rest, '-', 16);
    backup.changed = take_number(rest, '-');
  }
  if (backup.branch > 0) add_if_complete(catalog, catalog.backups, std::move(backup), bytes);
}

}  // namespace

std::string remote_stem(const Backup& backup) {
  const std::string name = backup_name(backup.time);
  std::string stem = name.substr(0, name.find('.')) + "-" + raft::format_hex(backup.cluster) + "-" +
                     std::to_string(backup.index) + "-" + std::to_string(backup.revision);
  if (backup.key != 0) {
    stem += "-" + std::to_string(backup.branch) + "-" + raft::format_hex(backup.key) + "-" +
            std::to_string(backup.changed.value_or(0));
  }
  return stem + ".snap";
}

std::string remote_stem(const Piece& piece) {
  std::string stem = std::string(kPieceFolder) + raft::format_hex(piece.cluster) + "-" +
                     std::to_string(piece.first) + "-" + std::to_string(piece.last.index) + "-" +
                     std::to_string(piece.time);
  if (piece.key != 0) {
    stem += "-" + std::to_string(piece.branch) + "-" + raft::format_hex(piece.key) + "-" +
            raft::format_hex(piece.before) + "-" + raft::format_hex(piece.last.hash) + "-" +
            std::to_string(piece.last.time);
    if (piece.undated.index != 0)
      stem += "-" + std::to_string(piece.undated.index) + "-" + std::to_string(piece.undated.time);
  }
  return stem + ".kvlog";
}

std::string stored_name(const std::string& stem, std::uint64_t bytes, bool is_encrypted,
                        std::uint64_t writer) {
  return stem + (writer == 0 ? "" : "." + raft::format_hex(writer)) + "." + std::to_string(bytes) +
         std::string(is_encrypted ? kEncryptedSuffix : "");
}

Catalog parse_listing(std::string_view listing) {
  Catalog catalog;
  while (!listing.empty()) {
    std::string_view line = take_field(listing, '\n');
    const std::uint64_t bytes = take_number(line, ' ');
    (line.starts_with(kPieceFolder) ? add_listed_piece : add_listed_backup)(catalog, line, bytes);
  }
  return catalog;
}

}  // namespace kv::backup
