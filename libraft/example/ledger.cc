// One node of a replicated bank ledger, with its state in LevelDB. Start one process for each port:
//   ledger DIRECTORY ID PORT...
// A line of input is a transfer, "FROM TO AMOUNT", or the name of an account, whose balance is printed.
// Money comes from the account "bank".
#include <leveldb/write_batch.h>
#include <libraft/disk/disk_env.h>
#include <libraft/disk/state_database.h>
#include <libraft/node/node.h>

#include <filesystem>
#include <iostream>
#include <sstream>

namespace {

raft::Result<void> check(const leveldb::Status& status) {
  if (status.ok()) return {};
  return raft::fail(raft::ErrorCode::kIo, "ledger", status.ToString());
}

/// The rows are "index", and "account/NAME" for each account. A record of a snapshot is "KEY VALUE".
class Ledger final : public raft::DiskState {
 public:
  raft::Result<void> open(const std::string& path) {
    reads_.verify_checksums = true;
    ASSIGN_OR_RETURN(db_, raft::open_state_database(*env_, path));
    return {};
  }
  raft::Result<std::int64_t> balance(const std::string& account) { return get("account/" + account); }

  raft::Result<raft::Index> last_stored() override {
    ASSIGN_OR_RETURN(const std::int64_t index, get("index"));
    return raft::Index(index);
  }
  raft::Result<std::string> apply(raft::Index index, std::string_view command) override {
    std::string from;
    std::string to;
    std::int32_t amount = 0;
    if (!(std::istringstream(std::string(command)) >> from >> to >> amount) || amount <= 0 || from == to)
      return "invalid";
    ASSIGN_OR_RETURN(const std::int64_t has, balance(from));
    ASSIGN_OR_RETURN(const std::int64_t other_has, balance(to));
    if (has < amount && from != "bank") return "refused";
    leveldb::WriteBatch batch;  // atomic, and not synced
    batch.Put("account/" + from, std::to_string(has - amount));
    batch.Put("account/" + to, std::to_string(other_has + amount));
    batch.Put("index", std::to_string(index.value()));
    RETURN_IF_ERROR(check(db_->Write({}, &batch)));
    return "done";
  }
  raft::Result<void> sync() override {
    leveldb::WriteBatch empty;
    leveldb::WriteOptions options;
    options.sync = true;
    return check(db_->Write(options, &empty));
  }
  raft::Result<Records> save() override {
    return Records([row = first_row()]() -> raft::Result<std::optional<std::string>> {
      RETURN_IF_ERROR(check(row->status()));
      if (!row->Valid()) return std::nullopt;
      std::string record = row->key().ToString() + " " + row->value().ToString();
      row->Next();
      return record;
    });
  }
  raft::Result<void> load(raft::Index index, Records records) override {
    const auto row = first_row();
    for (; row->Valid(); row->Next()) RETURN_IF_ERROR(check(db_->Delete({}, row->key())));
    RETURN_IF_ERROR(check(row->status()));
    while (true) {
      ASSIGN_OR_RETURN(const auto record, records());
      if (!record) return check(db_->Put({}, "index", std::to_string(index.value())));
      const std::size_t space = record->find(' ');
      RETURN_IF_ERROR(check(db_->Put({}, record->substr(0, space), record->substr(space + 1))));
    }
  }

 private:
  raft::Result<std::int64_t> get(const std::string& key) {
    std::string value = "0";
    const leveldb::Status status = db_->Get(reads_, key, &value);
    if (!status.IsNotFound()) RETURN_IF_ERROR(check(status));
    return std::stoll(value);
  }
  /// An iterator does not see later writes.
  std::unique_ptr<leveldb::Iterator> first_row() {
    std::unique_ptr<leveldb::Iterator> row(db_->NewIterator(reads_));
    row->SeekToFirst();
    return row;
  }

  const std::unique_ptr<leveldb::Env> env_ = raft::make_disk_env({});
  std::unique_ptr<leveldb::DB> db_;
  leveldb::ReadOptions reads_;
};

raft::Result<std::string> perform(raft::Node& node, Ledger& ledger, const std::string& line) {
  if (line.contains(' ')) return node.propose(line);
  raft::Result<std::int64_t> balance;
  RETURN_IF_ERROR(node.read([&] { balance = ledger.balance(line); }));
  RETURN_IF_ERROR(balance);
  return std::to_string(*balance);
}

raft::Result<void> run(const std::vector<std::string>& arguments) {
  raft::NodeOptions options;
  options.directory = arguments[0] + "/node";
  options.self = raft::NodeId(std::stoull(arguments[1]));
  for (std::size_t i = 2; i < arguments.size(); ++i)
    options.members.push_back({raft::NodeId(i - 1), {{"127.0.0.1", std::uint16_t(std::stoi(arguments[i]))}}});
  options.replica.compaction = {.entries = 100, .keep_entries = 20};  // so that a short trial sees snapshots
  options.log = [](raft::LogLevel, std::string_view line) { std::cerr << std::string(line) + "\n"; };
  std::filesystem::create_directories(arguments[0]);
  Ledger ledger;
  RETURN_IF_ERROR(ledger.open(arguments[0] + "/accounts"));
  ASSIGN_OR_RETURN(const auto node, raft::Node::start(options, ledger));
  for (std::string line; std::getline(std::cin, line);) {
    const auto result = perform(*node, ledger, line);
    std::cout << (result ? *result : "error: " + result.error().text()) << '\n' << std::flush;
  }
  return {};
}

}  // namespace

int main(int argc, char** argv) {
  const auto ran = argc < 4
                       ? raft::fail(raft::ErrorCode::kInvalidArgument, "usage", "ledger DIRECTORY ID PORT...")
                       : run({argv + 1, argv + argc});
  if (!ran) std::cerr << ran.error().text() << '\n';
  return ran ? 0 : 1;
}
