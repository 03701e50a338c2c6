#include "libkv/backup/service_record.h"

#include <algorithm>
#include <fstream>
#include <iomanip>
#include <locale>
#include <sstream>

#include "libraft/base/durable_file.h"

namespace kv::backup {
namespace {

constexpr std::string_view kRecordHead = "kvd backup service, format 1\n";
constexpr std::size_t kRecordedErrorBytesMax = 1500;
constexpr std::size_t kServiceRecordBytesMax = 32U << 10U;

}  // namespace

std::string encode_service_record(const ServiceRecord& record) {
  std::ostringstream text;
  text.imbue(std::locale::classic());
  text << kRecordHead << record.written << ' ' << record.archive << ' ' << record.remote << ' '
       << record.max_loss << ' ' << std::quoted(record.mount) << ' ' << std::quoted(record.remote_mount)
       << ' ' << record.keep_days << '\n';
  for (const auto& [step, one] : record.steps) {
    text << step_name(step) << ' ' << one.succeeded << ' ' << one.due << ' ' << one.deadline << ' '
         << std::quoted(one.error.substr(0, kRecordedErrorBytesMax)) << '\n';
  }
  return text.str() + "end\n";
}

std::optional<ServiceRecord> decode_service_record(std::string_view text) {
  if (!text.starts_with(kRecordHead)) return std::nullopt;
  std::istringstream words{std::string(text.substr(kRecordHead.size()))};
  words.imbue(std::locale::classic());
  ServiceRecord record;
  words >> record.written >> record.archive >> record.remote >> record.max_loss >>
      std::quoted(record.mount) >> std::quoted(record.remote_mount) >> record.keep_days;
  for (std::string name; words >> name;) {
    if (name == "end") return record;
    StepRecord one;
    words >> one.succeeded >> one.due >> one.deadline >> std::quoted(one.error);
    if (const auto known = std::ranges::find(kStepNames, name); known != kStepNames.end())
      record.steps[static_cast<Step>(known - kStepNames.begin())] = one;
  }
  return std::nullopt;
}

std::optional<ServiceRecord> read_service_record(const std::string& home) {
  std::ifstream file(home + kServiceRecordFile, std::ios::binary);
  if (!file) return std::nullopt;
  return decode_service_record(raft::read_up_to(file, kServiceRecordBytesMax)).value_or(ServiceRecord());
}

}  // namespace kv::backup
