#include "tests/sim/directory/lone_member.h"

#include <utility>

#include "libkv/legacy/conversion.h"
#include "libkv/member/participant.h"
#include "libraft/base/check.h"
#include "tests/sim/cluster/server.h"

namespace sim {
namespace {

bool is_in_tree(const std::string& path, const std::string& tree) {
  return path == tree || path.starts_with(tree + "/");
}

}  // namespace

LoneMember::LoneMember(std::uint64_t seed) : random(seed) {
  config.data_dir = kRoot;
  config.listen_peer_urls = raft::parse_urls("http://a:1").value();
  config.environment.disk = &disk;
  config.environment.random = [this] { return random.next(); };
}

raft::Result<void> LoneMember::start() {
  const auto no_step = [](const std::string&) {};
  const raft::LogSink no_log = [](raft::LogLevel, std::string_view) {};
  kv::member::Config completed = config;
  RETURN_IF_ERROR(kv::member::prepare_start(completed, no_log, {.step = no_step, .waiting = no_step}));
  if (!is_older_release) kv::legacy::convert_directory(directory(), no_log);
  if (is_older_release && !directory().identity()) begin_flat_directory(directory());
  const auto stored = directory().identity();
  if (!stored && stored.error().code == raft::ErrorCode::kIo) return raft::fail(stored.error());
  const kv::Identity identity = stored.value_or(new_identity);
  const raft::NodeId self(identity.member);
  const kv::member::MemberList list{
      .cluster = identity.cluster,
      .self = self,
      .members = {{.id = self, .name = "a", .peer_urls = {"http://a:1"}},
                  {.id = raft::NodeId(99), .name = "b", .peer_urls = {"http://b:1"}}},
      .is_initial_member = true};
  auto opened = kv::member::Storage::open(completed, list, {}, no_log, no_step);
  Disk::run_background();
  ASSIGN_OR_RETURN(storage_, std::move(opened));
  RETURN_IF_ERROR(kv::member::write_last_start(directory(), {.name = config.name, .peer_urls = {}}));
  RETURN_IF_ERROR(kv::MemberFiles(directory()).record_log_and_place(identity));

  const raft::LogState& log = storage_->log().initial_state();
  // Terms must not be what tells two histories apart.
  term_ = raft::Term(log.hard_state.term.value() + random.below(2));
  for (raft::Index next = storage_->machine().applied().index.next(); next <= log.last; next = next.next()) {
    ASSIGN_OR_RETURN(const auto entries, storage_->log().read(next, next, 0));
    RETURN_IF_ERROR(storage_->machine().apply(entries));
  }
  return {};
}

void LoneMember::stop() {
  Disk::run_background();
  storage_.reset();
  Disk::run_background();
}

void LoneMember::cut_power() {
  disk.cut_power(0);
  stop();
  disk.power_on(random);
}

void LoneMember::put(const std::string& key) {
  const raft::Index index = storage_->machine().applied().index.next();
  const std::string command = kv::encode_command(raft::NodeId(1), index.value(), kv::PutOp{.key = key});
  const std::vector<raft::Entry> entries{{.index = index,
                                          .term = term_,
                                          .type = raft::EntryType::kCommand,
                                          .payload = std::make_shared<const std::string>(command)}};
  RAFT_CHECK(storage_->log().append({.hard_state = raft::HardState{.term = term_}, .entries = entries}));
  RAFT_CHECK(storage_->machine().apply(entries));
  Disk::run_background();
}

void LoneMember::sync_state() {
  RAFT_CHECK(storage_->machine().sync());
  Disk::run_background();
}

void LoneMember::compact_log() {
  RAFT_CHECK(storage_->machine().sync() && storage_->log().truncate_prefix(storage_->machine().applied()));
  Disk::run_background();
}

Names LoneMember::keys() const {
  const auto found = storage_->machine().view().range({.key = "k", .range_end = "l"});
  Names keys;
  for (const kv::KeyValue& one : found.value().kvs) keys.push_back(one.key);
  return keys;
}

Files LoneMember::copy_of(const std::string& path) const {
  Files copy;
  for (auto& [name, bytes] : disk.image()) {
    if (is_in_tree(name, path)) copy[name.substr(path.size())] = std::move(bytes);
  }
  return copy;
}

void LoneMember::replace(const std::string& path, const Files& copy) {
  Files image = disk.image();
  std::erase_if(image, [&](const auto& file) { return is_in_tree(file.first, path); });
  for (const auto& [name, bytes] : copy) image[path + name] = bytes;
  disk.restore(image);
}

}  // namespace sim
