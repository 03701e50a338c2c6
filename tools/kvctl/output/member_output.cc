#include "tools/kvctl/output/member_output.h"

#include <sstream>

#include "libraft/base/text.h"
#include "tools/common/cluster/join_token.h"
#include "tools/common/output/escape.h"
#include "tools/common/output/table.h"
#include "tools/common/output/terminal.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::Member;
using etcdserverpb::MemberListResponse;

/// Formats an ID like Go's %16x, with leading spaces.
std::string padded(std::uint64_t id) {
  const std::string text = id_text(id);
  return std::string(16 - text.size(), ' ') + text;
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

void print_members(const Context& context, const MemberListResponse& response) {
  const Format format = context.settings.format;
  std::vector<std::vector<std::string>> rows;
  std::ostringstream fields;
  for (const Member& member : response.members()) {
    rows.push_back(member_row(member));
    print_fields(fields, member);
    if (format == Format::kSimple) print_row(context.io.out, rows.back());
    if (format == Format::kJsonl) context.io.out << to_json(member, context.settings.hex) << '\n';
  }
  if (format == Format::kTable)
    context.io.out << draw_table({"ID", "status", "name", "peer addrs", "client addrs", "is learner"}, rows);
  if (format == Format::kJson || format == Format::kFields)
    show_response(context, response, "", fields.str());
}

std::string change_text(const etcdserverpb::ResponseHeader& header, std::uint64_t member,
                        const std::string& what) {
  return "Member " + padded(member) + ' ' + what + " cluster " + padded(header.cluster_id()) + '\n';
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
