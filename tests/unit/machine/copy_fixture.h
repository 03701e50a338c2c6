// A state with many small generations, which is sent to other members as a copy.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "libkv/machine/state_machine.h"
#include "libraft/base/check.h"

namespace kv::copying {

using Chunks = std::vector<std::string>;

inline std::unique_ptr<KvStateMachine> open_member(leveldb::Env& env, raft::Index log_base = raft::Index(1)) {
  return KvStateMachine::open({.env = &env,
                               .path = "/snap",
                               .members = {{.id = raft::NodeId(1), .peer_urls = {"http://one:1"}}},
                               .value_cache_bytes = 1U << 16U,
                               .write_buffer_bytes = 512,
                               .cluster_id = 7,
                               .log_base = log_base,
                               .first = {raft::Index(1), raft::Term(1)}})
      .value();
}

inline void execute(KvStateMachine& machine, const Operation& operation) {
  const raft::Entry entry{
      .index = machine.applied().index.next(),
      .term = raft::Term(3),
      .type = raft::EntryType::kCommand,
      .payload = std::make_shared<const std::string>(encode_command(raft::NodeId(1), 1, operation))};
  RAFT_CHECK(machine.apply({&entry, 1}));
}

/// Gives a new state about one generation for every eight keys.
inline void populate(KvStateMachine& machine, int keys, std::uint32_t version = kSupportedVersion) {
  execute(machine, RaiseVersionOp{.version = version, .members = {raft::NodeId(1)}});
  for (int i = 0; i < keys; ++i) {
    execute(machine, PutOp{.key = std::to_string(i), .value = std::string(400, 'v')});
    if (i == 0) RAFT_CHECK(machine.defragment([] { return true; }));  // takes the history out of the root
    if (i % 5 == 0) RAFT_CHECK(machine.sync());                       // ends a table
  }
}

inline raft::Result<Chunks> chunks_of(raft::SnapshotSource& source, std::size_t bytes_max = 300) {
  for (Chunks chunks;;) {
    ASSIGN_OR_RETURN(std::string chunk, source.read(bytes_max));
    if (chunk.empty()) return chunks;
    chunks.push_back(std::move(chunk));
  }
}

/// Writes those of the chunks that the machine has not kept.
inline raft::Result<std::unique_ptr<raft::SnapshotSink>> deliver(KvStateMachine& to, raft::EntryId last,
                                                                 std::span<const std::string> chunks,
                                                                 raft::TransferId transfer = 1) {
  ASSIGN_OR_RETURN(auto sink,
                   to.receive_snapshot({.from = raft::NodeId(2), .transfer = transfer, .last = last}));
  for (std::size_t i = sink->kept_chunks(); i < chunks.size(); ++i) RETURN_IF_ERROR(sink->write(chunks[i]));
  return sink;
}

inline raft::Result<void> install_chunks(KvStateMachine& to, raft::EntryId last, const Chunks& chunks,
                                         raft::TransferId transfer = 1) {
  ASSIGN_OR_RETURN(auto sink, deliver(to, last, chunks, transfer));
  RETURN_IF_ERROR(sink->finish());
  return to.install(std::move(sink));
}

}  // namespace kv::copying
