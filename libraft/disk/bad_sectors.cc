#include "libraft/disk/bad_sectors.h"

#include <leveldb/env.h>

#include <algorithm>

#include "libraft/disk/database.h"

namespace raft {
namespace {

/// The kernel reads no less than this, however small the sectors are.
constexpr std::uint64_t kUnreadablePageBytes = 4096;
constexpr std::size_t kDamagedPieceBytes = 64U << 10U;
/// A message names this many spans of a file.
constexpr std::size_t kNamedSpansMax = 4;

bool has_bad_sector(const Result<std::string>& bytes) {
  return !bytes && bytes.error().code == ErrorCode::kCorruption;
}

std::string describe_pages(const std::set<std::uint64_t>& pages) {
  std::string text;
  std::size_t spans = 0;
  for (const std::uint64_t page : pages) {
    if (page == 0 || !pages.contains(page - 1)) {
      if (++spans > kNamedSpansMax) return text + " and others";
      text += (spans == 1 ? "" : ", ") + std::to_string(page * kUnreadablePageBytes);
    }
    if (!pages.contains(page + 1)) text += " to " + std::to_string(((page + 1) * kUnreadablePageBytes) - 1);
  }
  return text;
}

}  // namespace

Result<std::string> BadSectors::read(const leveldb::RandomAccessFile& file, const std::string& path,
                                     std::uint64_t size, std::uint64_t offset, std::size_t bytes) {
  if (auto whole = read_at(file, offset, bytes, path); !has_bad_sector(whole)) return whole;
  std::string content;
  while (content.size() < bytes) {
    const std::uint64_t at = offset + content.size();
    const auto wanted =
        std::min<std::uint64_t>(bytes - content.size(), kUnreadablePageBytes - (at % kUnreadablePageBytes));
    auto page = read_at(file, at, wanted, path);
    if (has_bad_sector(page)) {
      if (at >= size) break;
      pages_[path].insert(at / kUnreadablePageBytes);
      page = std::string(std::min(wanted, size - at), '\xff');
    }
    if (!page) return page;
    content += *page;
    if (page->size() < wanted) break;
  }
  return content;
}

Result<std::string> BadSectors::read_whole(leveldb::Env& env, const std::string& path) {
  if (auto whole = read_file(env, path); !has_bad_sector(whole)) return whole;
  std::uint64_t size = 0;
  RETURN_IF_ERROR(to_result(env.GetFileSize(path, &size), path));
  ASSIGN_OR_RETURN(const auto file, open_for_reading(env, path));
  std::string content;
  for (;;) {
    ASSIGN_OR_RETURN(const std::string piece, read(*file, path, size, content.size(), kDamagedPieceBytes));
    content += piece;
    if (piece.size() < kDamagedPieceBytes) return content;
  }
}

std::string BadSectors::describe() const {
  std::string text;
  for (const auto& [path, pages] : pages_) {
    text += text.empty() ? "the disk cannot read bytes " : ", and bytes ";
    text.append(describe_pages(pages)).append(" of ").append(path);
  }
  return text.empty() ? text : text + ", which count as damaged";
}

}  // namespace raft
