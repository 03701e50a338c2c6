#include "libkv/etcd/bbolt/database.h"
#include "libkv/etcd/database_reader.h"
#include "libkv/etcd/database_writer.h"
#include "tests/fuzz/sample_state.h"
#include "tests/fuzz/target.h"
#include "tests/unit/etcd/bbolt/database_fixture.h"

namespace fuzz {
namespace {

/// Returns the state as a database of etcd.
std::string etcd_database(const SampleState& state) {
  const kv::Database& database = *state.store_->core()->database;
  const auto stream = kv::EtcdSnapshotStream::open(database.snapshot(state.store_->core()));
  std::string all;
  while ((*stream)->bytes_left() != 0) all += *(*stream)->read(1U << 20U);
  return all;
}

}  // namespace

/// bbolt files: the snapshots and the databases of etcd.
const Target kDatabaseFiles{
    .name = "database_files",
    .parse =
        [](std::string_view input) {
          auto database = kv::bbolt::open(std::string(input));
          if (!database) return;
          static_cast<void>(kv::bbolt::read_all(*database));
          static_cast<void>(kv::bbolt::check_pages(*database));
          static_cast<void>(kv::verify_etcd_checksum(database->file()));
          const auto source = kv::open_etcd_database(std::move(*database));
          if (!source) return;
          for (;;) {
            const auto bytes = (*source)->read(1U << 20U);
            if (!bytes || bytes->empty()) return;
          }
        },
    .corpus =
        [] {
          return std::vector<std::string>{
              etcd_database(SampleState()),
              kv::bbolt::write({{"key", {{"long", std::string(5000, 'l')}, {"short", "s"}}}, {"meta", {}}})};
        },
};

}  // namespace fuzz
