#include "libkv/machine/command.h"
#include "libkv/machine/command_version.h"
#include "libkv/machine/encoding/outcome_codec.h"
#include "libraft/base/check.h"
#include "tests/fuzz/target.h"

namespace fuzz {

/// The payloads of log entries.
const Target kCommands{
    .name = "commands",
    .parse =
        [](std::string_view input) {
          static_cast<void>(kv::peek_header(input));
          static_cast<void>(kv::decode_outcome(input));
          const auto command = kv::decode_command(input);
          if (!command) return;
          static_cast<void>(kv::describe(command->operation));
          const std::string again = kv::encode_command(command->origin, command->sequence, command->operation,
                                                       command->session, command->principal, command->term);
          RAFT_CHECK(kv::decode_command(again).value() == *command);
        },
    .corpus =
        [] {
          const raft::NodeId origin(1);
          const kv::PutOp put{.key = "key", .value = "value", .lease = 5, .prev_kv = true};
          kv::TxnOp txn;
          txn.compares.push_back({.target = kv::Compare::Target::kMod, .key = "c"});
          txn.success.push_back({put});
          txn.failure.push_back({kv::RangeOp{.key = "a", .range_end = "b"}});
          txn.failure.push_back({txn});
          const kv::SessionTag session{
              .session = {.opened_index = 5, .nonce = 6}, .sequence = 3, .acknowledged = 2};
          const kv::MemberInfo member{.id = origin, .name = "a", .peer_urls = {"http://a:1", "http://b:1"}};
          kv::Operation compressed = kv::PutOp{.key = "key", .value = std::string(1100, 'v')};
          kv::compress_values(compressed, kv::kCompressionVersion);
          return std::vector<std::string>{
              kv::encode_command(origin, 2, compressed, session, {}, raft::Term(4)),
              kv::encode_command(origin, 2, put),
              kv::encode_command(origin, 2, txn, session, kv::Principal{.user = "alice", .revision = 3},
                                 raft::Term(7)),
              kv::encode_command(origin, 2, kv::AddMemberOp{.member = member}),
              kv::encode_command(origin, 2, kv::UpdateMemberOp{origin, {"http://a:1"}}),
              kv::encode_command(origin, 2,
                                 kv::LeaseCheckpointOp{.term = raft::Term(5), .leases = {{7, 60}}}),
              kv::encode_command(origin, 2, kv::RaiseVersionOp{.version = 2, .members = {origin}}),
              kv::encode_command(origin, 2,
                                 kv::RoleGrantPermissionOp{
                                     .role = "r", .permission = {kv::PermissionType::kRead, "a", "b"}})};
        },
};

}  // namespace fuzz
