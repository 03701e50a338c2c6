// Damages snapshots and data directories in many places: verify names each damage, and salvage saves the
// rest.
#include <random>
#include <sstream>

#include "libkv/mvcc/rows/record.h"
#include "libkv/snapshot/block_decompressor.h"
#include "libkv/snapshot/format.h"
#include "libraft/base/bytes.h"
#include "tests/unit/salvage/kvsnap_fixture.h"
#include "tools/backups/input.h"
#include "tools/backups/summary.h"
#include "tools/kvsnap/commands.h"

namespace tools::kvsnap {
namespace {

namespace fs = std::filesystem;

constexpr std::int64_t kLease = 7;

std::string random_value(std::mt19937& random, std::size_t bytes) {
  std::string value(bytes, '\0');
  for (char& c : value) c = static_cast<char>(random());
  return value;
}

/// Keys that are written, written again and deleted, with leases, and at the end users and roles.
std::vector<kv::Operation> operations(std::size_t keys, std::size_t value_bytes) {
  std::mt19937 random(1);
  std::vector<kv::Operation> all = {kv::LeaseGrantOp{.lease = kLease, .ttl = 60}};
  for (std::size_t i = 0; i < keys; ++i) {
    all.emplace_back(kv::PutOp{.key = "key/" + std::to_string(i),
                               .value = random_value(random, value_bytes),
                               .lease = i % 10 == 0 ? kLease : 0});
    if (i % 5 == 4) all.emplace_back(kv::PutOp{.key = "key/" + std::to_string(i / 2), .value = "again"});
    if (i % 7 == 6) all.emplace_back(kv::DeleteRangeOp{.key = "key/" + std::to_string(i / 3)});
  }
  for (const kv::Operation& operation : std::initializer_list<kv::Operation>{
           kv::UserAddOp{.name = "root", .password_hash = "r"},
           kv::UserGrantRoleOp{.user = "root", .role = "root"}, kv::RoleAddOp{.name = "writer"},
           kv::UserAddOp{.name = "alice", .password_hash = "a"},
           kv::UserGrantRoleOp{.user = "alice", .role = "writer"}, kv::AuthEnableOp{}}) {
    all.push_back(operation);
  }
  return all;
}

/// Where the parts of a snapshot are.
class SnapshotMap {
 public:
  struct Block {
    std::size_t begin = 0;  // in the file
    std::size_t end = 0;
  };
  struct Change {
    std::size_t begin = 0;  // in the decompressed rows
    std::size_t end = 0;
    std::string key;
    std::optional<std::string> value;
  };

  explicit SnapshotMap(std::string_view file) {
    std::size_t at = kv::kPreludeBytes + *kv::decode_prelude(file.substr(0, kv::kPreludeBytes));
    kv::BlockDecompressor decompressor;
    std::string rows;
    while (file[at] == static_cast<char>(kv::Tag::kBlock)) {
      const std::size_t data = at + 1 + kv::kBlockHeadBytes;
      const kv::BlockHead head = kv::decode_block_head(file.substr(at + 1, kv::kBlockHeadBytes));
      rows += decompressor.decompress(file.substr(data, head.compressed_bytes), head.row_bytes);
      blocks.push_back({.begin = at, .end = data + head.compressed_bytes});
      at = blocks.back().end;
    }
    for (std::size_t row = 0; row < rows.size();) {
      const kv::SnapshotRow found = **kv::decode_row(std::string_view(rows).substr(row));
      add(row, found);
      row += found.bytes;
    }
  }

  /// Returns the keys if the bytes from `begin` to `end` of the file are lost.
  [[nodiscard]] std::map<std::string, std::string> keys_without(std::size_t begin, std::size_t end) const {
    std::map<std::string, std::string> keys;
    for (const Change& change : changes) {
      bool lost = false;
      for (std::size_t i = 0; i < blocks.size(); ++i) {
        lost = lost || (begin < blocks[i].end && end > blocks[i].begin &&
                        change.begin < (i + 1) * kv::kBlockBytesMax && change.end > i * kv::kBlockBytesMax);
      }
      if (lost) continue;
      keys.erase(change.key);
      if (change.value) keys.emplace(change.key, *change.value);
    }
    return keys;
  }

  std::vector<Block> blocks;
  std::vector<Change> changes;

 private:
  void add(std::size_t begin, const kv::SnapshotRow& row) {
    if (!row.key.starts_with(kv::kRecordPrefix)) return;
    const kv::ParsedKey parsed = *kv::parse_key(row.key);
    if (parsed.is_mark) return;
    const auto decoded = kv::decode_record(parsed.revision, row.value);
    const kv::Record& record = decoded->record;
    changes.push_back({.begin = begin,
                       .end = begin + row.bytes,
                       .key = std::string(record.key),
                       .value = record.deleted ? std::nullopt : std::optional(std::string(record.value))});
  }
};

class Salvage : public ::testing::Test {
 protected:
  /// Salvages `path` and returns the keys of the new snapshot.
  std::map<std::string, std::string> salvaged_keys(const std::string& path,
                                                   const std::string& auth = "reset") {
    const std::string output = directory_.path() + "/salvaged.snap";
    fs::remove(output);
    std::ostringstream report;
    const auto done = salvage_to(path, output, report, report, auth);
    report_ = report.str();
    EXPECT_TRUE(done) << done.error().text << '\n' << report_;
    if (const auto found = verify_path(output); found && has_users_) {
      EXPECT_EQ(found->auth.enabled, auth != "off") << report_;
    }
    return done ? keys_of(output) : std::map<std::string, std::string>();
  }

  const raft::testing::TemporaryDirectory directory_;
  std::string report_;
  bool has_users_ = true;
};

class SalvageFile : public Salvage {
 protected:
  SalvageFile() {
    DataDirectory member(directory_.path() + "/member");
    member.apply(operations(900, 1000));
    whole_ = member.snapshot();
  }

  /// Expects that verify finds the damage, and that salvage saves everything outside of the lost bytes.
  void expect_rest(const std::string& damaged, std::size_t begin, std::size_t end, const std::string& what) {
    SCOPED_TRACE(what + " at byte " + std::to_string(begin) + " of " + std::to_string(whole_.size()));
    const std::string path = directory_.path() + "/damaged.snap";
    write_bytes(path, damaged);
    const auto verified = verify_path(path);
    ASSERT_FALSE(verified);
    EXPECT_EQ(verified.error().exit, kExitData);
    EXPECT_NE(verified.error().text.find("byte "), std::string::npos) << verified.error().text;
    EXPECT_NE(verified.error().text.find("kvsnap salvage"), std::string::npos) << verified.error().text;
    EXPECT_TRUE(salvaged_keys(path) == SnapshotMap(whole_).keys_without(begin, end)) << report_;
    EXPECT_EQ(read_bytes(path), damaged);
  }

  std::string whole_;
};

TEST_F(SalvageFile, SavesEverythingOutsideOfTheDamagedBlock) {
  const SnapshotMap map(whole_);
  ASSERT_GE(map.blocks.size(), 3U);
  const SnapshotMap::Block& block = map.blocks[1];
  const std::size_t middle = (block.begin + block.end) / 2;
  // The header, all parts of a block, and the trailer.
  for (const std::size_t at :
       {std::size_t{0}, std::size_t{13}, std::size_t{40}, map.blocks[0].end - 1, block.begin, block.begin + 2,
        block.begin + 6, block.begin + 12, middle, block.end - 1, map.blocks.back().begin + 50,
        map.blocks.back().end, whole_.size() - 50, whole_.size() - 1}) {
    std::string damaged = whole_;
    damaged[at] = static_cast<char>(damaged[at] ^ (1 << (at % 8)));
    expect_rest(damaged, at, at + 1, "flipped");
  }
}

TEST_F(SalvageFile, SavesTheRestIfBytesAreMissing) {
  const SnapshotMap map(whole_);
  const std::size_t middle = (map.blocks[1].begin + map.blocks[1].end) / 2;
  for (const std::size_t at : {std::size_t{0}, map.blocks[0].begin, middle, map.blocks[1].end - 5}) {
    for (const std::size_t bytes : {std::size_t{10}, std::size_t{300'000}}) {
      std::string damaged = whole_;
      damaged.erase(at, bytes);
      expect_rest(damaged, at, at + bytes, "removed " + std::to_string(bytes) + " bytes");
    }
  }
  for (const std::size_t at : {middle, map.blocks[1].end, map.blocks.back().end, whole_.size() - 1})
    expect_rest(whole_.substr(0, at), at, whole_.size(), "truncated");
}

TEST_F(SalvageFile, MakesTheStateConsistent) {
  const SnapshotMap map(whole_);
  const std::string path = directory_.path() + "/damaged.snap";
  // The users are at the end, the leases and the state of authentication at the beginning.
  write_bytes(path, whole_.substr(0, map.blocks.back().begin));
  salvaged_keys(path, "off");
  EXPECT_NE(report_.find("authentication is disabled"), std::string::npos) << report_;
  EXPECT_NE(report_.find("revisions "), std::string::npos) << report_;
  std::string damaged = whole_;
  damaged[map.blocks[0].begin + 100] ^= 1;
  write_bytes(path, damaged);
  salvaged_keys(path, "keep");
  EXPECT_NE(report_.find("authentication is enabled"), std::string::npos) << report_;
  EXPECT_NE(report_.find("1 leases of existing keys are missing"), std::string::npos) << report_;
}

TEST_F(SalvageFile, TheOperatorChoosesIfEitherEndIsLost) {
  const SnapshotMap map(whole_);
  const std::string path = directory_.path() + "/damaged.snap";
  const std::string output = directory_.path() + "/new.snap";
  for (unsigned lost = 0; lost < 4; ++lost) {
    const bool lacks_users = (lost & 2U) != 0;
    std::string damaged = whole_;
    damaged[map.blocks[(lost & 1U) != 0 ? 0 : 1].begin + 100] ^= 1;
    if (lacks_users) damaged.resize(map.blocks.back().begin);
    write_bytes(path, damaged);
    for (const std::string auth : {"", "keep", "reset", "off"}) {
      std::ostringstream report;
      fs::remove(output);
      const auto done = salvage_to(path, output, report, report, auth);
      SCOPED_TRACE(auth + ": " + report.str());
      ASSERT_EQ(!done, lacks_users && auth == "keep");
      ASSERT_EQ(fs::exists(output), done.has_value());
      EXPECT_EQ(report.str().contains("users may be missing"), lacks_users);
      if (!done) continue;
      const SnapshotSummary found = verify_path(output).value();
      EXPECT_EQ(found.auth.enabled, lost == 0 || auth != "off");
      EXPECT_EQ(found.users, lost != 0 && (auth == "reset" || auth.empty()) ? 1U : lacks_users ? 0U : 2U);
    }
  }
}

TEST_F(SalvageFile, DoesNotMistakeRowsInAValueForRowsOfTheSnapshot) {
  DataDirectory member(directory_.path() + "/hostile");
  has_users_ = false;
  std::string forged;
  for (std::int64_t revision = 2; revision < 8000; ++revision) {
    std::string row;
    kv::encode_record({revision, 0}, {.key = "forged", .value = "value", .create = revision, .version = 1},
                      row);
    raft::ByteWriter writer(forged);
    writer.bytes(kv::record_key({revision, 0}));
    writer.bytes(row);
  }
  std::mt19937 random(2);
  for (int i = 0; i < 3; ++i) {
    member.apply({kv::PutOp{.key = "a" + std::to_string(i), .value = random_value(random, 100'000)},
                  kv::PutOp{.key = "b" + std::to_string(i), .value = forged}});
  }
  whole_ = member.snapshot();
  const SnapshotMap map(whole_);
  for (const auto& block : map.blocks) {
    std::string damaged = whole_;
    damaged[block.end - 1] ^= 1;
    expect_rest(damaged, block.end - 1, block.end, "flipped");
  }
}

class SalvageDirectory : public Salvage {
 protected:
  SalvageDirectory() {
    DataDirectory member(whole_);
    const std::vector<kv::Operation> all = operations(300, 500);
    const auto table_end = all.begin() + static_cast<std::ptrdiff_t>(all.size() / 2);
    member.apply({all.begin(), table_end});
    member.reopen();
    member.apply({table_end, all.end()});
    member.close();
    keys_ = keys_of(whole_);
    // The log files are preallocated, which would make the copies large. A segment needs its zeros.
    for (const auto& file : fs::recursive_directory_iterator(whole_)) {
      if (file.path().extension() == ".log" && !file.path().string().contains("/wal/segment-"))
        fs::resize_file(file, read_bytes(file.path()).find_last_not_of('\0') + 1);
    }
  }

  /// Returns how many keys are missing or different after `change` was made to one file.
  std::size_t lost_keys(const fs::path& file, const std::function<void(std::string&)>& change) {
    const std::string damaged = directory_.path() + "/damaged";
    fs::remove_all(damaged);
    fs::copy(whole_, damaged, fs::copy_options::recursive);
    std::string bytes = read_bytes(damaged / file);
    const std::string before = bytes;
    change(bytes);
    write_bytes(damaged / file, bytes);
    if (bytes == before) return 0;
    const auto verified = verify_path(damaged);
    const auto found = salvaged_keys(damaged);
    EXPECT_EQ(read_bytes(damaged / file), bytes);
    std::size_t lost = 0;
    for (const auto& [key, value] : keys_) {
      const auto same = found.find(key);
      lost += same == found.end() || same->second != value ? 1 : 0;
    }
    EXPECT_TRUE(lost == 0 || report_.contains("writes may be lost") || report_.contains(" are lost") ||
                report_.contains("\n  revision"))
        << report_;
    EXPECT_TRUE(lost == 0 || !report_.contains("Nothing was lost")) << report_;
    // Some bytes have no meaning, and nothing is lost with them.
    EXPECT_TRUE(!verified || lost == 0) << "verify did not find the damage";
    if (!verified) {
      EXPECT_NE(verified.error().text.find(damaged), std::string::npos) << verified.error().text;
    }
    return lost;
  }

  const std::string whole_ = directory_.path() + "/member";
  std::map<std::string, std::string> keys_;
};

TEST_F(SalvageDirectory, SavesEverythingOutsideOfTheDamagedBlock) {
  constexpr std::size_t kKeysInBlock = 20;  // a block has at least 4 KiB, and the values 500 bytes
  for (const auto& entry : fs::recursive_directory_iterator(whole_)) {
    if (!entry.is_regular_file() || entry.file_size() == 0) continue;
    const fs::path file = fs::relative(entry.path(), whole_);
    SCOPED_TRACE(file.string());
    const std::size_t used = read_bytes(entry.path()).find_last_not_of('\0') + 1;
    for (const std::size_t at : {std::size_t{0}, used / 2, used - std::min(used, std::size_t{60})}) {
      EXPECT_LE(lost_keys(file, [&](std::string& bytes) { bytes[at] ^= 4; }), kKeysInBlock)
          << "flipped at " << at;
    }
    EXPECT_LE(lost_keys(file, [&](std::string& bytes) { bytes.erase(used / 2, 10); }), 2 * kKeysInBlock)
        << "removed";
  }
}

}  // namespace
}  // namespace tools::kvsnap
