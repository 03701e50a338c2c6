#include "libkv/directory/backup_notes.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <fstream>

#include "libraft/base/checksum.h"
#include "libraft/base/descriptor.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/system_error.h"
#include "libraft/base/text_record.h"
#include "libraft/base/units.h"

namespace kv {
namespace {

constexpr std::string_view kNoteHead = "kvd note, format 1\n";
constexpr std::size_t kNoteBytesMax = 512;

std::string render_note(const std::vector<std::uint64_t>& numbers) {
  std::string text(kNoteHead);
  for (const std::uint64_t number : numbers) text += std::to_string(number) + "\n";
  return text + "checksum " + std::to_string(raft::checksum(text)) + "\n";
}

}  // namespace

raft::Result<void> write_note(const std::string& path, const std::vector<std::uint64_t>& numbers) {
  return write_text_note(path, render_note(numbers));
}

raft::Result<void> write_text_note(const std::string& path, std::string_view text) {
  const std::string partial = path + ".new";
  ::unlink(partial.c_str());
  raft::Descriptor file(::open(partial.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR));
  if (!file) return raft::fail(raft::system_error(partial, errno));
  // The member must be able to read what a tool has written as root.
  ::fchmod(*file, S_IRUSR | S_IWUSR | S_IRGRP | S_IROTH);
  if (raft::write_all(*file, text) && file.close() && std::rename(partial.c_str(), path.c_str()) == 0)
    return {};
  return raft::fail(raft::system_error(path, errno));
}

std::optional<std::vector<std::uint64_t>> read_note(const std::string& path, std::size_t count) {
  std::ifstream file(path, std::ios::binary);
  const std::string text = raft::read_up_to(file, kNoteBytesMax);
  const raft::TextRecord record(text);
  std::vector<std::uint64_t> numbers(count);
  for (std::size_t i = 0; i < count; ++i) numbers[i] = record.line(i + 1).decimal(0);
  if (render_note(numbers) != text) return std::nullopt;
  return numbers;
}

raft::Result<void> write_confirmation(const std::string& path, const Confirmation& confirmation) {
  return write_note(path, {confirmation.cluster, confirmation.index, confirmation.time});
}

std::optional<Confirmation> read_confirmation(const std::string& path) {
  const auto note = read_note(path, 3);
  if (!note) return std::nullopt;
  return Confirmation{.cluster = (*note)[0], .index = (*note)[1], .time = (*note)[2]};
}

std::string archiver_report_path(const std::string& home, std::uint64_t archive) {
  return home + "/" + std::string(kArchiverPrefix) + std::to_string(archive);
}

raft::Result<void> write_archiver_report(const std::string& path, const ArchiverReport& report) {
  return write_note(path, {report.cluster, report.archived, report.complete_until,
                           report.uploaded_until ? 1U : 0U, report.uploaded_until.value_or(0)});
}

ArchiverReports read_archiver_reports(const std::string& home, std::uint64_t cluster) {
  ArchiverReports reports;
  for (const auto& path : raft::list_directory(home).value_or(raft::Paths())) {
    const std::string name = path.filename().string();
    if (!name.starts_with(kArchiverPrefix)) continue;
    const auto id = raft::parse_number<std::uint64_t>(name.substr(kArchiverPrefix.size()));
    if (!id) continue;
    const auto note = read_note(path.string(), 5);
    if (!note || (*note)[0] != cluster) continue;
    reports[*id] = {.cluster = cluster, .archived = (*note)[1], .complete_until = (*note)[2]};
    if ((*note)[3] != 0) reports[*id].uploaded_until = (*note)[4];
  }
  return reports;
}

std::optional<std::uint64_t> archived_by_all(const ArchiverReports& reports) {
  if (reports.empty()) return std::nullopt;
  return std::ranges::min_element(reports, {}, [](const auto& one) { return one.second.archived; })
      ->second.archived;
}

}  // namespace kv
