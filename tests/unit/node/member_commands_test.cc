#include "libraft/node/member_commands.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "libraft/base/random.h"

namespace raft {
namespace {

TEST(MemberCommands, RandomChangesLeaveATableThatIsReadAsItWasWritten) {
  const std::vector<std::string> hosts{"a", "::1", "", "[x]", "a://b"};
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    const auto any_address = [&](std::uint64_t id) {
      return PeerAddress{NodeId(id),
                         {{hosts[random.next() % hosts.size()], static_cast<std::uint16_t>(random.next())}}};
    };
    const bool has_tls = seed % 2 == 0;
    NodeTable table;
    for (std::uint64_t step = 0; step < 30; ++step) {
      const auto kind = static_cast<MemberCommand::Kind>(1 + (random.next() % 3));
      const bool replaces = kind == MemberCommand::Kind::kReplace && !table.list().empty();
      const MemberCommand command{
          .kind = kind,
          .member = any_address(replaces ? 100 + step : 1 + (random.next() % 9)),
          .initial = {any_address(1), any_address(2)},
          .lost = replaces ? table.list()[random.next() % table.list().size()].id : NodeId()};
      ASSERT_EQ(decode_member_command(encode_member_command(command)).value(), command);
      ASSERT_EQ(address_of(member_at(command.member, has_tls)), command.member);
      const std::string before = encode_member_table(table);
      if (!apply_member_command(table, command, has_tls)) {
        ASSERT_EQ(encode_member_table(table), before);
      } else if (kind == MemberCommand::Kind::kRemove) {
        ASSERT_EQ(std::ranges::count(table.list(), command.member.id, program_id), 0);
      }
      if (step % 4 == 0) table.configured({.voters = table.target().voters});
      const std::string bytes = encode_member_table(table);
      const NodeTable read = decode_member_table(bytes, has_tls).value();
      ASSERT_EQ(read.list(), table.list());
      ASSERT_EQ(read.order, table.order);
      ASSERT_EQ(read.removed(), table.removed());
      ASSERT_FALSE(decode_member_table(bytes.substr(0, bytes.size() - 1), has_tls));
    }
  }
}

}  // namespace
}  // namespace raft
