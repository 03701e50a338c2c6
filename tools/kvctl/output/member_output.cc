#include "tools/kvctl/output/member_output.h"

#include <array>
#include <charconv>
#include <cstdio>

#include "libraft/base/text.h"
#include "tools/common/escape.h"
#include "tools/common/join_token.h"
#include "tools/common/table.h"
#include "tools/common/terminal.h"
#include "tools/kvctl/output/message_json.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::Member;
using etcdserverpb::MemberListResponse;

/// Formats an ID like Go's %16x, with leading spaces.
std::string padded(std::uint64_t id) {
  std::array<char, 24> text{};
  std::snprintf(text.data(), text.size(), "%16llx", static_cast<unsigned long long>(id));
  return text.data();
}

std::vector<std::string> member_row(const Member& member) {
  return {id_text(member.id()),
          member.name().empty() ? "unstarted" : "started",
          member.name(),
          raft::joined(member.peerurls(), ","),
          raft::joined(member.clienturls(), ","),
          bool_text(member.islearner())};
}

void print_fields(std::ostream& out, const Member& member) {
  out << "\"ID\" : " << member.id() << "\n\"Name\" : " << quote(member.name()) << '\n';
  for (const std::string& url : member.peerurls()) out << "\"PeerURL\" : " << quote(url) << '\n';
  for (const std::string& url : member.clienturls()) out << "\"ClientURL\" : " << quote(url) << '\n';
  out << "\"IsLearner\" : " << bool_text(member.islearner()) << "\n\n";
}

/// In double quotes, as etcdctl prints it, unless a shell would read that as something else.
std::string variable_value(const std::string& text) {
  const bool is_literal = text.find_first_of("$`!\"\\") == std::string::npos && printable(text) == text;
  return is_literal ? '"' + text + '"' : shell_word(text);
}

}  // namespace

void print_members(std::ostream& out, const Style& style, const MemberListResponse& response) {
  std::vector<std::vector<std::string>> rows;
  for (const Member& member : response.members()) rows.push_back(member_row(member));
  switch (style.format) {
    case Format::kSimple:
      for (const auto& row : rows) print_row(out, row);
      break;
    case Format::kTable:
      out << draw_table({"ID", "status", "name", "peer addrs", "client addrs", "is learner"}, rows);
      break;
    case Format::kJson:
      out << to_json(response, style.hex) << '\n';
      break;
    case Format::kJsonl:
      for (const Member& member : response.members()) out << to_json(member, style.hex) << '\n';
      break;
    case Format::kFields:
      fields::print_header(out, response.header());
      for (const Member& member : response.members()) print_fields(out, member);
      break;
    default:
      break;
  }
}

void print(std::ostream& out, const Style& style, const MemberChange& change) {
  switch (style.format) {
    case Format::kSimple:
      out << "Member " << padded(change.member) << ' ' << change.what << " cluster "
          << padded(change.header.cluster_id()) << '\n';
      break;
    case Format::kJson:
    case Format::kJsonl:
      out << to_json(change.response, style.hex) << '\n';
      break;
    case Format::kFields:
      fields::print_header(out, change.header);
      out << "\"ID\" : " << change.member << '\n';
      break;
    default:
      break;
  }
}

std::string start_settings(const etcdserverpb::MemberAddResponse& response, const std::string& name,
                           const std::string& peer_urls) {
  std::string cluster;
  for (const Member& member : response.members()) {
    const std::string& its_name = member.id() == response.member().id() ? name : member.name();
    for (const std::string& url : member.peerurls()) {
      cluster += (cluster.empty() ? "" : ",") + its_name + "=" + url;
    }
  }
  return "ETCD_NAME=" + variable_value(name) + "\nETCD_INITIAL_CLUSTER=" + variable_value(cluster) +
         "\nETCD_INITIAL_ADVERTISE_PEER_URLS=" + variable_value(peer_urls) +
         "\nETCD_INITIAL_CLUSTER_STATE=\"existing\"\n";
}

std::string join_command(const etcdserverpb::MemberAddResponse& response, const std::string& name) {
  JoinToken token{.cluster = response.header().cluster_id(),
                  .member = response.member().id(),
                  .name = name,
                  .peer_urls = {response.member().peerurls().begin(), response.member().peerurls().end()}};
  std::string peers;
  for (const Member& member : response.members()) {
    if (member.id() == token.member || member.name().empty()) continue;
    peers += (peers.empty() ? "" : ",") + raft::joined(member.peerurls(), ",");
  }
  return "# kvd join --peer " + shell_word(peers) + " --token " + encode_join_token(token) + '\n';
}

}  // namespace tools::kvctl
