#include "libraft/base/bytes.h"
#include "libraft/base/checksum.h"
#include "libraft/base/text_record.h"
#include "libraft/directory/lineage.h"
#include "libraft/directory/procedure.h"
#include "libraft/disk/log_format.h"
#include "libraft/disk/repair.h"
#include "libraft/log/record.h"
#include "libraft/log/segment.h"
#include "libraft/node/member_commands.h"
#include "tests/fuzz/target.h"

namespace fuzz {

/// The records of the Raft log, and the files of LevelDB that contain them.
const Target kLogRecords{
    .name = "log_records",
    .parse =
        [](std::string_view input) {
          static_cast<void>(raft::read_log_tail(input, raft::RecordEnd::kNeverZero));
          raft::Manifest manifest;
          static_cast<void>(raft::apply_manifest_record(input, manifest));
          raft::read_write_batch(input, [](std::string_view, const std::optional<std::string_view>&) {});
          static_cast<void>(raft::decode_entry(raft::Index(1), input));
          static_cast<void>(raft::decode_state(1, input));
          static_cast<void>(raft::decode_member_command(input));
          static_cast<void>(raft::decode_member_table(input, false));
          static_cast<void>(raft::decode_member_info(input));
          // With a correct checksum, the rest of the record is decoded as well.
          std::string record(input);
          raft::ByteWriter(record).u64(raft::checksum(input));
          static_cast<void>(raft::decode_entry(raft::Index(1), record));
          static_cast<void>(raft::decode_segment_list(record, "list"));
          static_cast<void>(raft::decode_state(1, record + static_cast<char>(raft::kEndMark)));
          static_cast<void>(raft::decode_lineage(input));
          static_cast<void>(raft::decode_lineage(raft::with_checksum_line(input)));
          static_cast<void>(raft::decode_procedure(raft::with_checksum_line(input)));
          static_cast<void>(raft::decode_order("resync", input));
          static_cast<void>(raft::decode_procedure(input));
        },
    .corpus =
        [] {
          constexpr std::size_t kChecksumBytes = 8;
          std::string entry;
          raft::encode_entry({.index = raft::Index(1),
                              .term = raft::Term(2),
                              .payload = std::make_shared<const std::string>("payload")},
                             3, entry);
          std::string state;
          raft::encode_state({.sequence = 1, .last = raft::Index(1), .commit = raft::Index(1)}, state);
          const std::string list = raft::encode_segment_list({.numbers = {0, 2}, .sequence = 1});
          const raft::PeerAddress member{raft::NodeId(1), {{"host", 1}}};
          return std::vector<std::string>{
              raft::encode_member_command({.member = member, .initial = {member}}),
              raft::encode_member_table(
                  raft::NodeTable({raft::member_at(member, false),
                                   {.id = raft::NodeId(2), .name = "1", .peer_urls = {"http://[::1]:1"}}},
                                  {{raft::NodeId(3), {}}})),
              list.substr(0, list.size() - kChecksumBytes),
              "kvd lineage, format 1\nstart 7 000000000000001f 120\n",
              "kvd recovery, format 2\nkind resync\naside a\n",
              "kvd resync, format 1\naside snap-diverged-1\n",
              raft::encode_older_recovery({.aside = "before-recovery-1f-2"}),
              entry,
              entry.substr(0, entry.size() - kChecksumBytes),
              state,
              state.substr(0, state.size() - kChecksumBytes - 1)};
        },
};

}  // namespace fuzz
