// kvwal stat: shows what the entries of a log consist of, and which keys are written most.
#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <map>
#include <string>
#include <vector>

#include "tools/common/output/format.h"
#include "tools/common/output/text.h"
#include "tools/common/output/timestamp.h"
#include "tools/kvwal/commands.h"
#include "tools/kvwal/selection.h"
#include "tools/kvwal/source.h"

namespace tools::kvwal {
namespace {

constexpr std::size_t kLargestShown = 10;

struct Total {
  std::uint64_t count = 0;
  std::uint64_t bytes = 0;

  void add(std::uint64_t more) {
    ++count;
    bytes += more;
  }
};
using Totals = std::map<std::string, Total, std::less<>>;
using Row = std::pair<std::string, Total>;

class Statistics {
 public:
  void add(const LogEntry& entry) {
    const raft::Entry& raw = entry.entry;
    if (all_.count == 0) first_ = raw.index;
    last_ = raw.index;
    if (raw.time != 0) {
      if (begin_ == 0) begin_ = raw.time;
      end_ = raw.time;
    }
    all_.add(raw.bytes().size());
    largest_ = std::max<std::uint64_t>(largest_, raw.bytes().size());
    types_[std::string(type_of(entry))].add(raw.bytes().size());
    if (entry.command) count_puts(entry.command->operation);
  }

  void print_text() const {
    if (all_.count == 0) {
      std::printf("no entries\n");
      return;
    }
    std::printf("entries   %" PRIu64 " (%" PRIu64 " to %" PRIu64 ")\n", all_.count, first_.value(),
                last_.value());
    std::printf("payload   %s, largest %s, average %s\n", format_bytes(all_.bytes).c_str(),
                format_bytes(largest_).c_str(), format_bytes(all_.bytes / all_.count).c_str());
    if (begin_ != 0)
      std::printf("time      %s to %s\n", format_timestamp(begin_).c_str(), format_timestamp(end_).c_str());
    if (seconds() > 0) {
      std::printf(
          "rate      %.1f entries/s, %s/s\n", static_cast<double>(all_.count) / seconds(),
          format_bytes(static_cast<std::uint64_t>(static_cast<double>(all_.bytes) / seconds())).c_str());
    }
    print_rows("type", sorted(types_));
    print_rows("key", sorted(keys_));
    print_rows("prefix", sorted(prefixes_));
  }

  void print_json() const {
    JsonWriter json;
    json.begin_object().key("entries").unsigned_number(all_.count).key("bytes").unsigned_number(all_.bytes);
    json.key("first").unsigned_number(first_.value()).key("last").unsigned_number(last_.value());
    json.key("largest").unsigned_number(largest_);
    if (begin_ != 0) {
      json.key("begin").string(format_timestamp(begin_)).key("end").string(format_timestamp(end_));
    }
    write_rows(json, "types", "type", sorted(types_));
    write_rows(json, "keys", "key", sorted(keys_));
    write_rows(json, "prefixes", "prefix", sorted(prefixes_));
    std::printf("%s\n", json.end_object().text().c_str());
  }

 private:
  /// Counts the keys that are written, also those in both branches of transactions.
  void count_puts(const auto& operation) {
    if (const auto* put = std::get_if<kv::PutOp>(&operation)) {
      const std::size_t bytes = put->key.size() + put->value.size();
      keys_[put->key].add(bytes);
      prefixes_[put->key.substr(0, put->key.rfind('/') + 1)].add(bytes);
    }
    if (const auto* txn = std::get_if<kv::TxnOp>(&operation)) {
      for (const kv::Op& op : txn->success) count_puts(op.value);
      for (const kv::Op& op : txn->failure) count_puts(op.value);
    }
  }

  [[nodiscard]] double seconds() const { return static_cast<double>(end_ - begin_) / 1000; }

  /// The largest totals first.
  static std::vector<Row> sorted(const Totals& totals) {
    std::vector<Row> rows(totals.begin(), totals.end());
    std::ranges::stable_sort(rows, std::greater(), [](const Row& row) { return row.second.bytes; });
    rows.resize(std::min(rows.size(), kLargestShown));
    return rows;
  }

  static void print_rows(const char* title, const std::vector<Row>& rows) {
    if (rows.empty()) return;
    std::printf("\n%10s %10s  %s\n", "entries", "size", title);
    for (const auto& [name, total] : rows) {
      std::printf("%10" PRIu64 " %10s  %s\n", total.count, format_bytes(total.bytes).c_str(),
                  std::string_view(title) == "type" ? name.c_str() : quote(name).c_str());
    }
  }

  static void write_rows(JsonWriter& json, std::string_view list, std::string_view name,
                         const std::vector<Row>& rows) {
    json.key(list).begin_array();
    for (const auto& [text, total] : rows) {
      json.begin_object().member(name, text);
      json.key("entries").unsigned_number(total.count).key("bytes").unsigned_number(total.bytes).end_object();
    }
    json.end_array();
  }

  raft::Index first_;
  raft::Index last_;
  std::uint64_t begin_ = 0;  // the time of the first entry that has one
  std::uint64_t end_ = 0;
  Total all_;
  std::uint64_t largest_ = 0;
  Totals types_;
  Totals keys_;
  Totals prefixes_;  // the keys up to their last slash
};

}  // namespace

Outcome<void> stat(const ParsedOptions& parsed) {
  TRY_ASSIGN(const Selection selection, Selection::make(parsed));
  Statistics statistics;
  const auto read = read_entries(source_of(parsed.arguments().front(), parsed), selection.from(),
                                 [&](const raft::Entry& raw) {
                                   const LogEntry entry(raw);
                                   if (selection.contains(entry)) statistics.add(entry);
                                 });
  if (!read && read.error().exit != kExitData) return read;
  if (format_of(parsed) != Format::kSimple) {
    statistics.print_json();
  } else {
    statistics.print_text();
  }
  return read;
}

}  // namespace tools::kvwal
